// The conformance suite, by `connect`.

import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import { connect } from "../src/index.js";
import { execute, passes, setup } from "./conformance.js";
import { TestNode } from "./node.js";

test("each kind of store passes the conformance suite", async (t) => {
  const node = new TestNode(...setup.serve);
  t.after(() => node.stop());
  // The only member of a cluster is its own peer, so it needs its port before it starts.
  const socket = createServer().listen(0, "127.0.0.1");
  await once(socket, "listening");
  node.listenUrl = `ws://127.0.0.1:${socket.address().port}`;
  await once(socket.close(), "close");
  await node.start("--peer", node.listenUrl);
  const connection = connect(node.url);
  for (const store of setup.stores) await passes(t, store, (name, call) => execute(connection.store(name), call));
});
