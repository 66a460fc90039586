import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect } from "../src/index.js";
import { TestNode, mockServer, warningsOf } from "./node.js";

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

test("a result tells whether more rows exist, and the default limit warns", async (t) => {
  const warnings = warningsOf(t);
  const { after } = await store.query("seats.*", { limit: 1 });
  for (const ask of [(query) => store.query("seats.*", query), (query) => first(store.follow("*.*", query))]) {
    assert.equal((await ask({ where: "$value < 7" })).more, false);
    assert.equal((await ask({ limit: 7 })).more, true);
    assert.equal((await store.query("seats.*", { after })).more, true);
    assert.deepEqual(warnings, []);
    assert.equal((await ask()).more, true);
    assert.match(warnings.pop(), /more records match.*queryAll/);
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

test("without `more` from the node, a cursor or a full live result stands for it", async (t) => {
  let answer;
  const url = await mockServer(t, ({ method }, response) => {
    const json = JSON.stringify({ rows: [{}, {}], count: null, after: null, notes: [], ...answer });
    if (method === "GET") response.end(json);
    else response.writeHead(200, { "Content-Type": "text/event-stream" }).write(`event: state 0\ndata: ${json}\n\n`);
  });
  const earlier = connect(url).store("main");
  const read = (limit) => earlier.query("*", { limit });
  const follow = (limit) => first(earlier.follow("*", { limit }));
  for (const [own, ask, limit, more] of [
    [{}, read, 2, false], [{ after: "c" }, read, 2, true], [{}, follow, 2, true], [{}, follow, 3, false], [{ more: false }, follow, 2, false],
  ]) {
    answer = own;
    assert.equal((await ask(limit)).more, more);
  }
});
