import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect } from "../src/index.js";
import { TestNode } from "./node.js";

const node = new TestNode("--store", "tech-a=replicated", "--store", "tech-b=replicated");
let client;
before(async () => {
  client = connect((await node.start()).url);
  await client.store("tech-a").set("orders", { o1: { due: 3 }, o2: { due: 1 } });
  await client.store("tech-b").set("orders", { o3: { due: 2 } });
});
after(() => node.stop());

const places = ({ rows }) => rows.map(({ store, label }) => `${store}/${label}`);

test("a query sorts, counts and pages across stores", async () => {
  const all = client.store("tech-*");
  const first = await all.query("orders.*", { sort: "due", limit: 2, count: true });
  assert.deepEqual([places(first), first.count, first.more], [["tech-a/o2", "tech-b/o3"], 3, true]);
  assert.deepEqual(places(await all.query("orders.*", { sort: "due", limit: 2, after: first.after })), ["tech-a/o1"]);
  assert.deepEqual(await all.conflicts("orders"), []);
});

test("a live query shows a new store, and a moved record in one store at a time", { timeout: 60_000 }, async (t) => {
  const results = client.store("tech-*").follow("orders.*", { where: "due == 3", signal: t.signal })[Symbol.asyncIterator]();
  assert.deepEqual(places((await results.next()).value), ["tech-a/o1"]);
  await node.run("store", "add", "tech-c=replicated");
  const { hash } = (await client.store("tech-a").upload("a photo")).$file;
  const moved = await client.store("tech-a").move("orders.o1", { store: "tech-c", reason: "closer" });
  assert.deepEqual([moved.path, moved.changed], ["orders.o1", true]);
  assert.deepEqual(places((await results.next()).value), ["tech-c/o1"]);
  await assert.rejects(client.store("tech-a").fetch("orders.o1", { hash }), { kind: "missing" });
});

test("a retry with its key does not repeat a move that was undone meanwhile", async () => {
  const send = () => fetch(`${node.url}/v2/stores/tech-b/orders.o3?move&store=tech-a`, { method: "POST", headers: { "Idempotency-Key": "k" } });
  const first = await (await send()).json();
  await client.store("tech-a").move("orders.o3", { store: "tech-b" });
  assert.deepEqual(await (await send()).json(), first);
  assert.deepEqual(await client.store("tech-b").get("orders.o3"), { due: 2 });
});

test("other calls refuse a prefix", async () => {
  const all = client.store("tech-*");
  const calls = [all.get("orders"), all.set("a", 1), all.matches("orders.*"), all.transaction([]), all.watch("orders.*").next(),
    all.removeWhere("orders.*", { where: "true" }), all.history(), client.store("tech-a").move("orders.o2", { store: "tech-*" })];
  await Promise.all(calls.map((call) => assert.rejects(call, /works only in a query/)));
  await assert.rejects(client.store("tech-a").move("orders.o2", { store: undefined }), TypeError);
});
