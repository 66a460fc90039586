import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, test } from "node:test";

import { Decimal, connect } from "../src/index.js";
import { TestNode, mockServer } from "./node.js";

const node = new TestNode();
let store;
before(async () => (store = connect((await node.start()).url).store("main")));
after(() => node.stop());

test("a whole float is a number, and stays a float through an update", async () => {
  await node.run("set", "//main/r", '{"t":21.0,"price":{"$dec":"1.50"}}', "--type=json");
  await store.update("r", (old) => ({ ...old, t: old.t + 1, tag: { $dec: "1" }, gone: undefined }));
  assert.deepEqual(await store.get("r"), { t: 22, price: new Decimal("1.50"), tag: { $dec: "1" } });
  assert.equal(await node.run("get", "//main/r.t"), "22.0\n");
});

test("a watch has a list whole, and a query takes arguments", async () => {
  await store.set("shop", { cart: [{ n: 1 }] });
  const changes = store.watch("shop");
  await changes.next();
  await store.append("shop.cart", { n: 2 });
  const { path, value } = (await changes.next()).value;
  await changes.return();
  assert.deepEqual([path, value], ["shop.cart", [{ n: 1 }, { n: 2 }]]);
  const choice = { where: "n in $some", args: { some: [2, 3] } };
  assert.deepEqual((await store.query("shop.cart.*", choice)).rows.map((row) => row.value), [{ n: 2 }]);
  assert.equal((await store.removeWhere("shop.cart.*", choice)).removed, 1);
  await assert.rejects(store.query("shop.*", { wher: "false" }), TypeError);
});

test("a snapshot stays the same object, also when React subscribes twice", async () => {
  await store.set("list", [{}]);
  const { subscribe, getSnapshot } = store.follow("list");
  subscribe(() => {})();
  assert.equal(getSnapshot(), undefined);
  await new Promise((resolve) => {
    const stop = subscribe(() => resolve(stop()));
  });
  assert.deepEqual(getSnapshot(), [{}]);
  assert.equal(getSnapshot(), getSnapshot());
});

test("a refused write is not sent again, and stays in doubt after a lost answer", async (t) => {
  for (const kinds of [["unsupported"], ["outcome_unknown", "unsupported"]]) {
    const seen = [];
    const url = await mockServer(t, ({ headers }, response) => {
      const kind = kinds[seen.push("idempotency-key" in headers) - 1];
      response.writeHead(kind === "unsupported" ? 409 : 504).end(JSON.stringify({ error: { kind, message: "" } }));
    });
    await assert.rejects(connect(url).store("main").add("n", 1), { kind: kinds[0] });
    assert.deepEqual(seen, kinds.map(() => true));
  }
});

test("a write sets a time to live, and `expire` changes it", async () => {
  await store.set("brief", { a: 1 }, { ttlMs: 900_000 });
  assert.ok((await store.timeToLive("brief")) > 800_000);
  await store.expire("brief", null);
  assert.equal(await store.timeToLive("brief"), null);
  await store.expire("brief", 1);
  for await (const value of store.follow("brief")) if (value === null) break;
});

test("`held` marks an entry, so that no other held entry may lie inside it", async () => {
  await store.set("present", { inner: 1 });
  await store.expire("present", 900_000, { held: true });
  await store.expire("present.inner", 900_000, { held: false });
  await assert.rejects(store.expire("present.inner", 900_000, { held: true }), /inside the lock or kept entry/);
});

test("a lock is released after an error, and its loss aborts the signal", async () => {
  await assert.rejects(store.lock("l", () => store.lock("l", assert.fail, { wait: false })), /another holder/);
  assert.equal(await store.lock("l", () => 7, { wait: false }), 7);
  const lose = async (lock) => {
    await Promise.all([once(lock.signal, "abort"), store.remove("l")]);
    await assert.rejects(store.set("fenced", 1, { if: lock }), { kind: "precondition_failed" });
  };
  await assert.rejects(store.lock("l", lose, { ttlMs: 4_000 }), { kind: "precondition_failed" });
});

test("each member is tried once for a leader, and only with plain writes to its store", async (t) => {
  const calls = [];
  const member = (name, status, headers) =>
    mockServer(t, (request, response) => {
      calls.push([name, request.headers["idempotency-key"]]);
      response.writeHead(status, request.url.includes("/shop/") ? headers : {}).end("1");
    });
  const follows = { "Dhlrs-Leader": "d" };
  const cluster = connect(await Promise.all([member("a", 200, follows), member("b", 502), member("c", 200, follows), member("d", 200)]));
  for (let n = 0; n < 5; n++) await cluster.store("shop").set("n", n);
  await cluster.store("shop").get("n");
  await cluster.store("own").set("n", 1);
  await cluster.store("shop").set("n", 1, { if: "missing" });
  assert.equal(calls.map(([name]) => name).join(""), "abacddaaa");
  assert.equal(calls[1][1], calls[2][1]);
});
