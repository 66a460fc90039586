import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect } from "../src/index.js";
import { TestNode, warningsOf } from "./node.js";

const NUMBERS = Array.from({ length: 2_050 }, (_, at) => at);

const node = new TestNode();
let store;
before(async () => {
  store = connect((await node.start()).url).store("main");
  await store.set("seats", new Map(NUMBERS.map((at) => [`s${at}`, at])));
});
after(() => node.stop());

async function first(values) {
  for await (const value of values) return value;
}

test("a result without a limit is whole, and any other tells whether more rows exist", async () => {
  for (const ask of [(query) => store.query("seats.*", query), (query) => first(store.follow("*.*", query))]) {
    assert.equal((await ask({ limit: 7 })).more, true);
    const { rows, more } = await ask();
    assert.deepEqual([rows.length, more], [NUMBERS.length, false]);
  }
});

test("`queryAll` gives each row, and warns only of notes", async (t) => {
  const warnings = warningsOf(t);
  const values = [];
  for await (const { value } of store.queryAll("seats.*", { sort: "$value", desc: true })) values.push(value);
  assert.deepEqual([values, warnings], [NUMBERS.toReversed(), []]);
  await first(store.queryAll("seats.*", { where: "pirce > 1" }));
  assert.match(warnings.pop(), /pirce/);
});

test("`queryAll` gives a record once, even if its sort value rises", async () => {
  await store.set("prices", { a: 1, b: 2, c: 3 });
  for await (const { path, value } of store.queryAll("prices.*", { sort: "$value", limit: 2 })) if (value < 100) await store.add(path, 10);
  assert.deepEqual(await store.get("prices"), { a: 11, b: 12, c: 13 });
  await store.remove("prices");
});

test("a followed result keeps `more` current beyond its limit", { timeout: 60_000 }, async (t) => {
  await store.set("hall.rows.r1", 1);
  const results = store.follow("hall.rows.*", { limit: 1, signal: t.signal })[Symbol.asyncIterator]();
  assert.equal((await results.next()).value.more, false);
  await store.set("hall.rows.r2", 2);
  assert.equal((await results.next()).value.more, true);
});
