// The conformance suite, by `connect`.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Decimal, SERVER_TIME, connect } from "../src/index.js";
import { execute, passes, setup } from "./conformance.js";
import { hasNginx, startNginx } from "./nginx.js";
import { TestNode, fetchesOf } from "./node.js";
import { freePort } from "./ports.js";

const TOKEN = "the-token-of-the-conformance-suite";

test("each kind of store passes the conformance suite over the socket", (t) => overSocket(t, (node) => node.url));

test("it also passes through nginx", { skip: !hasNginx && "nginx is missing" }, (t) => overSocket(t, (node) => startNginx(t, node)));

test("it also passes through `fetch`", (t) => {
  const own = fetch;
  globalThis.fetch = (...request) => own(...request);
  t.after(() => (globalThis.fetch = own));
  return run(t, (node) => node.url);
});

async function overSocket(t, urlOf) {
  const fetches = fetchesOf(t);
  await run(t, urlOf);
  assert.deepEqual(fetches.filter((url) => !/[?&](attachment|upload)\b/.test(url)), []);
}

async function run(t, urlOf) {
  const node = new TestNode(...setup.serve, "--http-tokens", "tokens");
  t.after(() => node.stop());
  writeFileSync(join(node.folder, "tokens"), `${TOKEN} write nodes\n`, { mode: 0o600 });
  // The only member of a cluster is its own peer, so it needs its port before it starts.
  node.listenUrl = `ws://127.0.0.1:${await freePort()}`;
  await node.start("--peer", node.listenUrl);
  const connection = connect(await urlOf(node), { token: TOKEN });
  for (const store of setup.stores) await passes(t, store, (name, call) => execute(connection.store(name), call, Decimal, SERVER_TIME));
}
