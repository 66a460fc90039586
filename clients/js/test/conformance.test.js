// The conformance suite, by `connect`.

import { test } from "node:test";

import { Decimal, connect } from "../src/index.js";
import { execute, passes, setup } from "./conformance.js";
import { TestNode } from "./node.js";
import { freePort } from "./ports.js";

test("each kind of store passes the conformance suite", (t) => run(t, (store, call) => execute(store, call, Decimal)));

test("it also passes in batches", (t) => run(t, async (store, call) => {
  const company = [store.get("company"), store.set("company", 1, { if: "present" })];
  const [outcome] = await Promise.all([execute(store, call, Decimal), Promise.allSettled(company)]);
  return outcome;
}));

async function run(t, way) {
  const node = new TestNode(...setup.serve);
  t.after(() => node.stop());
  // The only member of a cluster is its own peer, so it needs its port before it starts.
  node.listenUrl = `ws://127.0.0.1:${await freePort()}`;
  await node.start("--peer", node.listenUrl);
  const connection = connect(node.url);
  for (const store of setup.stores) await passes(t, store, (name, call) => way(connection.store(name), call));
}
