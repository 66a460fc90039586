import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { Decimal, Float, Timestamp, connect } from "dhlrs";

import { TestNode } from "./node.js";

const node = new TestNode("--name", "test/main", "--store", "main", "--store", "field=replicated");
let client, store;
before(async () => {
  client = connect((await node.start()).url, { exactFloats: true });
  store = client.store("main");
});
after(() => node.stop());

const VALUES = {
  nothing: null, yes: true, int: -5, largest: 2n ** 63n - 1n, smallest: -(2n ** 63n), unsafe: 2n ** 53n + 1n,
  float: 1.5, whole: new Float(3), zero: new Float(-0), huge: 1e300, rounded: 2 ** 60, tiny: 5e-324,
  nan: NaN, inf: Infinity, minusInf: -Infinity, text: 'a "b"\n\\ \u2028 ü 😀', empty: "", digits: "9007199254740993",
  bytes: Uint8Array.from({ length: 256 }, (_, at) => at), decimal: new Decimal("-12.50"),
  time: new Timestamp("2026-11-21T10:15:30.123456789Z"), early: new Timestamp(-1n),
  list: [1, new Float(1), "a", null, new Decimal("1.0"), 2n ** 62n], emptyList: [], emptyBag: {},
};

test("each value comes back with its type", async () => {
  await store.set("values", VALUES);
  assert.deepEqual(await store.get("values"), VALUES);
  for (const [label, value] of Object.entries(VALUES)) {
    await store.set(["single", label], value);
    assert.deepEqual(await store.get(["single", label]), value, label);
  }
  const types = Object.fromEntries((await store.children("values")).rows.map((row) => [row.label, row.type]));
  assert.deepEqual([types.whole, types.rounded, types.largest, types.time], ["float", "float", "int", "timestamp"]);
  assert.equal((await node.run("get", "//main/values.time")).trim(), "2026-11-21T10:15:30.123456789Z");
  assert.equal((await node.run("get", "//main/values.largest")).trim(), "9223372036854775807");
});

test("labels that look like syntax are labels", async () => {
  const labels = ["__proto__", "$dec", "$bag", "$value", "a.b", ".", "..", "#0", "*", "a?b", "a/b", "a\\", "a~1", "x&y=z", "50% + ü"];
  await store.set("odd", Object.fromEntries(labels.map((label) => [label, { [label]: "1.5" }])));
  const odd = await store.get("odd");
  assert.deepEqual(Object.keys(odd), labels);
  assert.equal(Object.getPrototypeOf(odd), Object.prototype);
  for (const [at, row] of (await store.children("odd")).rows.entries()) {
    assert.deepEqual(Object.entries(await store.get(row.path)), [[labels[at], "1.5"]]);
    assert.equal(await store.get(["odd", row.label, row.label]), "1.5");
  }
});

test("a Map gives numeric labels their order, and an update keeps it", async () => {
  const order = async () => (await store.children("numbered")).rows.map((row) => row.label);
  await store.set("numbered", new Map([["b", 0], ["10", 0], ["2", 0]]));
  assert.deepEqual(await order(), ["b", "10", "2"]);
  await store.update("numbered", (own) => ({ ...own, 1: 0 }));
  assert.deepEqual(await order(), ["b", "10", "2", "1"]);
});

test("a path that would name another bag node is refused", async () => {
  await store.set("kept", 1);
  for (const path of [".", "..", [""], [undefined]]) await assert.rejects(store.remove(path), { kind: "bad_address" });
  await assert.rejects(store.remove(undefined), TypeError);
  assert.equal(await store.get("kept"), 1);
});

test("a value that a store would change is refused", async () => {
  const loop = {};
  loop.again = loop;
  for (const value of [undefined, [undefined], () => {}, new Set()]) await assert.rejects(store.set("bad", value), TypeError);
  for (const value of [2n ** 63n, loop]) await assert.rejects(store.set("bad", value), RangeError);
  assert.throws(() => new Timestamp("2026-02-30T00:00:00Z"), TypeError);
  assert.throws(() => new Decimal(12.5), TypeError);
  assert.throws(() => new Decimal("1") + 1, TypeError);
  assert.equal(await store.get("bad"), undefined);
});

test("patch, append, add and remove change what they name", async () => {
  await store.set("o", { status: "new", note: "x" });
  await store.patch("o", { note: null, total: new Decimal("1.50"), weight: new Float(2) });
  await store.add("o.total", new Decimal("0.25"));
  await store.add("o.count", 2n ** 60n);
  const { label, path } = await store.append("o.log", { at: new Date(5) });
  await store.remove("o.status", { reason: "a & b + c" });
  assert.equal(path, `o.log.${label}`);
  const log = [{ at: new Timestamp(5_000_000n) }];
  assert.deepEqual(await store.get("o"), { total: new Decimal("1.75"), weight: new Float(2), count: 2n ** 60n, log });
});

test("a patch or a transaction keeps values that look like types", async () => {
  for (const value of [{ list: [new Decimal("1")] }, { $dec: "1" }]) {
    await store.remove("plain");
    await store.patch("plain.patched", value);
    await store.transaction([{ op: "set", path: "plain.set", value }]);
    assert.deepEqual(await store.get("plain"), { patched: value, set: value });
  }
});

test("attributes are read and written by path", async () => {
  await store.set("dressed", 1);
  await store.set("dressed?price", new Decimal("2.0"));
  await store.set("dressed", 2);
  assert.deepEqual(await store.get("dressed?price"), new Decimal("2.0"));
  assert.deepEqual(await store.get("dressed?"), { price: new Decimal("2.0") });
  assert.deepEqual((await store.children("dressed")).node.attrs, { price: new Decimal("2.0") });
  assert.equal(await store.get("dressed?other"), undefined);
});

test("a failed condition has its kind, hint and status", async () => {
  const { revision } = await store.set("guarded", 1, { if: "missing" });
  await store.set("guarded", 2, { if: revision });
  for (const condition of [revision, "missing"]) {
    await assert.rejects(store.set("guarded", 3, { if: condition }), { kind: "precondition_failed", status: 412, hint: /read/ });
  }
  await assert.rejects(store.set("unguarded", 3, { if: "present" }), { status: 412 });
  await assert.rejects(client.store("other").get("a"), { kind: "no_store", status: 404 });
});

test("concurrent updates lose nothing, also of a missing bag node", async () => {
  const count = async () => {
    for (let turn = 0; turn < 10; turn++) await store.update("counted", (own = { n: 0 }) => ({ n: own.n + 1 }));
  };
  await Promise.all(Array.from({ length: 8 }, count));
  assert.deepEqual(await store.get("counted"), { n: 80 });
});

test("an update keeps the attributes and types that its function leaves alone", async () => {
  await store.set("record", { ...VALUES, inner: { n: 1 } });
  await store.set("record?own", new Float(1));
  await store.set("record.inner?__proto__", 2n ** 62n);
  await store.set("record.inner.n?$dec", "1");
  const exported = () => node.run("export", "//main/record", "--typed");
  const first = await exported();
  await store.update("record", (own) => ({ ...own, whole: own.whole + 1, inner: { n: 2 } }));
  assert.notEqual(await exported(), first);
  await store.update("record", (own) => ({ ...own, whole: 3, inner: { n: 1 } }));
  assert.equal(await exported(), first);
});

test("an update gives up after its attempts", async () => {
  let calls = 0;
  const interfere = async () => (await store.set("busy", ++calls), 0);
  await assert.rejects(store.update("busy", interfere, { attemptsMax: 3 }), { status: 412 });
  assert.equal(calls, 3);
});

test("a transaction applies all steps or none", async () => {
  const steps = [{ op: "set", path: ["t", "a.b"], value: { n: 2n ** 62n }, if: "missing" }, { op: "add", path: "t.sum", value: 2 }];
  await store.transaction(steps);
  await assert.rejects(store.transaction(steps), { status: 412 });
  assert.deepEqual(await store.get("t"), { "a.b": { n: 2n ** 62n }, sum: 2 });
});

test("children come in pages, and matches as rows", async () => {
  await store.set("paged", [{ n: 1 }, { n: new Decimal("2.0") }, { n: 3 }]);
  const first = await store.children("paged", { limit: 2 });
  const second = await store.children("paged", { after: first.after });
  assert.deepEqual([first.node.children, first.rows.length, await store.get(second.rows[0].path), second.after], [3, 2, { n: 3 }, null]);
  assert.deepEqual((await store.matches("paged.*.n")).map((row) => row.value), [1, new Decimal("2.0"), 3]);
  await assert.rejects(store.get("paged.*"), { kind: "usage" });
});

test("a replicated store has a history", async () => {
  const field = client.store("test/main/field");
  await field.set("level", new Float(1));
  const event = (await field.history("level")).find((row) => row.kind === "set");
  assert.deepEqual([event.path, event.value, event.time instanceof Timestamp], ["level", new Float(1), true]);
});

test("an equal value is written again only with `confirm`", async () => {
  const field = client.store("field");
  const writes = [];
  for (const confirm of [false, false, true]) {
    await field.set("gate", "shut", { confirm });
    writes.push((await field.history("gate")).filter((row) => row.value === "shut").length);
  }
  assert.deepEqual(writes, [1, 1, 2]);
});

test("an attachment comes back unchanged", async () => {
  const bytes = Uint8Array.from({ length: 200_000 }, (_, at) => at % 251);
  const { size } = await client.store("field").attach("photo", new Blob([bytes]).stream(), { name: "a b.png", type: "image/png" });
  const answer = await client.store("field").fetch("photo");
  assert.deepEqual([size, answer.headers.get("Content-Type")], [bytes.length, "image/png"]);
  assert.deepEqual(new Uint8Array(await answer.arrayBuffer()), bytes);
});

test("the node lists its stores and its status", async () => {
  assert.deepEqual((await client.stores()).stores.map((own) => own.name).sort(), ["field", "main"]);
  assert.equal((await client.status()).node, "test/main");
});

test("the token goes with requests and streams", async (t) => {
  const locked = new TestNode("--http-tokens", "tokens");
  t.after(() => locked.stop());
  writeFileSync(join(locked.folder, "tokens"), "example-token-for-this-test read\n", { mode: 0o600 });
  const { url } = await locked.start();
  const reader = connect(url, { token: "example-token-for-this-test" }).store("main");
  await assert.rejects(connect(url).store("main").watch().next(), { kind: "no_token", status: 401 });
  await assert.rejects(reader.set("a", 1), { kind: "denied", status: 403 });
  for await (const change of reader.watch()) return assert.deepEqual([change.kind, change.value], ["state", {}]);
});
