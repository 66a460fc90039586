// Concurrent calls travel together, and small requests bypass `fetch`.

import assert from "node:assert/strict";
import { request as forward } from "node:http";
import { after, test } from "node:test";
import { createGzip } from "node:zlib";

import { Decimal, connect } from "../src/index.js";
import { TestNode, mockServer } from "./node.js";

const node = await new TestNode().start();
after(() => node.stop());

/** Compresses answers. `onBatch` can answer a batch itself, and then returns something. */
async function proxy(t, onBatch) {
  const requests = [];
  const url = await mockServer(t, (request, response) => {
    requests.push(request);
    if (request.url.includes("/batches/") && onBatch?.(response)) return;
    const { method, headers } = request;
    request.pipe(forward(node.url + request.url.slice("/api".length), { method, headers }, (answer) => {
      answer.pipe(createGzip()).pipe(response.writeHead(answer.statusCode, { ETag: answer.headers.etag ?? "", "Content-Encoding": "gzip" }));
    }));
  });
  return { store: connect(`${url}/api`, { retryMs: 0 }).store("main"), requests };
}

async function mixedCalls(store) {
  await connect(node.url).store("main").set("", { scalar: 1, long: "x".repeat(40_000) });
  const value = { price: new Decimal("1.50"), id: -(2n ** 60n) };
  const writes = [store.set("a", value), store.add("n", 2), store.set("scalar.b", 1), store.set("c", 1, { if: "present" })];
  const [written, total, ...kinds] = await Promise.all(writes.map((write) => write.catch((error) => error.kind)));
  assert.deepEqual([written.changed, total.value, ...kinds], [true, 2, "through_scalar", "precondition_failed"]);
  const [a, absent, long] = await Promise.all(["a", "absent", "long"].map((path) => store.read(path)));
  assert.deepEqual([a.value, absent, long.value.length], [value, undefined, 40_000]);
  await store.set("a", 1, { if: a.revision });
}

const usesFetch = (request) => "sec-fetch-mode" in request.headers;

test("each call keeps its outcome, and a lone one goes alone", async (t) => {
  // The first use of `fetch` creates its default dispatcher.
  await fetch(`${node.url}/healthz`);
  const { store, requests } = await proxy(t);
  await mixedCalls(store);
  assert.deepEqual(requests.map(({ url }) => url), [...Array(3).fill("/api/v2/batches/main"), "/api/v2/stores/main/long", "/api/v2/stores/main/a"]);
  assert.equal(requests.some(usesFetch), false);
});

test("any refusal of the route causes single requests", async (t) => {
  for (const status of [200, 302, 401, 403, 404, 413, 502]) await mixedCalls((await proxy(t, (response) => response.writeHead(status).end("<html>"))).store);
  await mixedCalls((await proxy(t, (response) => response.destroy())).store);
  await mixedCalls((await proxy(t, () => "no answer")).store);
});

test("an aborted call leaves its batch alone", async (t) => {
  const stop = new AbortController();
  const { store } = await proxy(t, () => stop.abort());
  await store.set("a", 7);
  const [aborted, other] = await Promise.allSettled([store.get("a", { signal: stop.signal }), store.get("a")]);
  assert.deepEqual([aborted.reason.name, other.value], ["AbortError", 7]);
});

test("a program's own dispatcher gets each call", async (t) => {
  const name = Symbol.for("undici.globalDispatcher.2");
  const usual = globalThis[name];
  globalThis[name] = new usual.constructor({ connections: 1 });
  t.after(() => (globalThis[name] = usual));
  const { store, requests } = await proxy(t);
  await Promise.all([store.get("a"), store.get("b")]);
  assert.deepEqual(requests.map(usesFetch), [true, true]);
});

test("a call to loopback avoids the proxy that Node takes from the environment", async (t) => {
  const name = Symbol.for("undici.globalDispatcher.2");
  const usual = globalThis[name];
  // Like the class of Node, it is direct only if told so.
  class EnvHttpProxyAgent extends usual.constructor {
    constructor({ noProxy } = {}) {
      super();
      if (noProxy !== "*") this.dispatch = () => assert.fail("the call has gone to the proxy");
    }
  }
  globalThis[name] = new EnvHttpProxyAgent();
  t.after(() => (globalThis[name] = usual));
  const { store, requests } = await proxy(t);
  await store.get("a");
  assert.deepEqual(requests.map(usesFetch), [true]);
});

test("a write in doubt is not retried with another access token", async (t) => {
  for (const paths of [["a"], ["a", "b"]]) {
    let token = "old";
    const writes = [];
    const url = await mockServer(t, ({ headers }, response) => {
      if (headers["content-length"] === "2") response.end("[]");
      else if (writes.push(headers.authorization) === 1) response.destroy();
      else response.writeHead(401).end();
      if (writes.length > 0) token = "new";
    });
    const store = connect(url, { token: () => token }).store("main");
    await Promise.all(paths.map((path) => assert.rejects(store.add(path, 1), { kind: "outcome_unknown" })));
    assert.deepEqual(new Set(writes), new Set(["Bearer old"]));
  }
});
