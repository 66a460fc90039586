// Calls share one socket, and use `fetch` where that cannot work.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { request as forward } from "node:http";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { createGzip } from "node:zlib";

import { Decimal, connect } from "../src/index.js";
import { TestNode, fetchesOf, mockServer, passSocket } from "./node.js";

const node = await new TestNode().start();
after(() => node.stop());

/** Compresses the answers of requests. `upgrade` takes each handshake, and by default passes it on. */
async function proxy(t, upgrade = (request, socket) => passSocket(node, request, socket).pipe(socket), options = { retryMs: 0 }) {
  const [requests, sockets] = [[], []];
  const url = await mockServer(t, (request, response) => {
    requests.push(request.url);
    const { method, headers } = request;
    request.pipe(forward(node.url + request.url.slice("/api".length), { method, headers }, (answer) => {
      answer.pipe(createGzip()).pipe(response.writeHead(answer.statusCode, { ETag: answer.headers.etag ?? "", "Content-Encoding": "gzip" }));
    }));
  }, (request, socket) => upgrade(request, socket, sockets.push(request.url)));
  return { store: connect(`${url}/api`, options).store("main"), requests, sockets };
}

function accept({ headers }, socket) {
  const hash = createHash("sha1").update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${hash}\r\n\r\n`);
  return socket;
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

test("each call keeps its outcome, and watches share the socket", async (t) => {
  // The first use of `fetch` creates its default dispatcher.
  await fetch(`${node.url}/healthz`);
  const { store, requests, sockets } = await proxy(t);
  await mixedCalls(store);
  const changes = store.watch("a");
  await changes.next();
  await store.set("a", "Köln 😀\n\t");
  assert.equal((await changes.next()).value.value, "Köln 😀\n\t");
  await changes.return();
  assert.deepEqual([requests, sockets], [[], ["/api/v2/socket"]]);
});

test("a large body goes alone, and a large answer comes in pieces", async (t) => {
  const { store, requests } = await proxy(t);
  const text = "größer 😀".repeat(30_000);
  await store.set("large", [text]);
  assert.deepEqual([await store.get("large"), requests], [[text], ["/api/v2/stores/main/large"]]);
  const limited = connect(node.url, { answerBytesMax: 100 }).store("main");
  await store.set("small", "ö".repeat(50));
  for (const path of ["large", "small"]) await assert.rejects(limited.get(path), { kind: "too_large" });
});

test("a burst beyond the node's limit of open calls waits in the client", async (t) => {
  const { store, requests } = await proxy(t);
  const reads = Array.from({ length: 2_000 }, (_, at) => store.get(`absent${at}`));
  assert.deepEqual([new Set(await Promise.all(reads)), requests], [new Set([undefined]), []]);
});

test("a waiting call delays no other, and an aborted one leaves the socket open", async (t) => {
  const { store, sockets } = await proxy(t);
  await store.set("a", 7);
  await store.lock("gate", async () => {
    const stop = new AbortController();
    const waiter = assert.rejects(store.lock("gate", assert.fail, { signal: stop.signal }), { name: "AbortError" });
    assert.equal(await store.get("a"), 7);
    const [aborted, other] = [store.get("a", { signal: stop.signal }), store.get("a")];
    stop.abort();
    await Promise.all([waiter, assert.rejects(aborted, { name: "AbortError" })]);
    assert.equal(await other, 7);
  });
  assert.deepEqual([await store.get("gate"), sockets.length], [undefined, 1]);
});

test("any failure of the handshake causes requests", async (t) => {
  const refusals = [200, 302, 401, 403, 404, 502].map((status) => (_, socket) => socket.end(`HTTP/1.1 ${status} No\r\n\r\n<html>`));
  const others = [(_, socket) => socket.destroy(), () => {}, accept, (...handshake) => accept(...handshake).write("\x81\x02hi", "latin1")];
  await Promise.all([...refusals, ...others].map(async (upgrade, at) => {
    const { store, requests } = await proxy(t, upgrade);
    await store.set(`own${at}`, at);
    assert.deepEqual([await store.get(`own${at}`), requests.length], [at, 2]);
  }));
  await mixedCalls((await proxy(t, refusals[4])).store);
});

test("without a socket, a burst of reads takes few connections", async (t) => {
  const connections = new Set();
  const url = await mockServer(t, ({ socket }, response) => (connections.add(socket), response.end("1")));
  const store = connect(url).store("main");
  assert.deepEqual(new Set(await Promise.all(Array.from({ length: 600 }, () => store.get("a")))), new Set([1]));
  // `fetch` frees a connection only after the body.
  assert.ok(connections.size <= 2 * 64, `${connections.size}`);
});

test("a proxy may split messages, and send pings", async (t) => {
  const { store, requests } = await proxy(t, (request, socket) => {
    let unread;
    passSocket(node, request, socket).on("data", (bytes) => {
      const end = unread ? 0 : bytes.indexOf("\r\n\r\n") + 4;
      socket.write(bytes.subarray(0, end));
      for (unread = Buffer.concat([unread ?? Buffer.of(), bytes.subarray(end)]); unread.length >= 2 + unread[1]; unread = unread.subarray(2 + unread[1])) {
        const frames = [unread[0] & 0x0f, 0, 0x89, 0, ...[...unread.subarray(2, 2 + unread[1])].flatMap((byte) => [0, 1, byte]), 0x80, 0];
        socket.write(Buffer.from(frames));
      }
    });
  });
  await connect(node.url).store("main").set("a", "ö😀");
  assert.deepEqual([await store.get("a"), await store.get("a"), requests], ["ö😀", "ö😀", []]);
});

/** A store whose first socket passes no answer after its first call. */
async function silenced(t, options) {
  let first;
  const site = await proxy(t, (request, socket, number) => {
    const onward = passSocket(node, request, socket);
    if (number === 1) first = onward;
    onward.pipe(socket);
  }, options);
  await site.store.set("a", 0);
  first.unpipe();
  return site;
}

test("a socket that has fallen silent is given up, and its write acts once", async (t) => {
  const { store, sockets } = await silenced(t, { retryMs: 45_000 });
  const [{ value }, absent] = await Promise.all([store.add("a", 1), store.get("absent")]);
  assert.deepEqual([value, absent, await store.get("a"), sockets.length], [1, undefined, 1, 2]);
});

test("after a timeout in silence, the retry takes a new socket", async (t) => {
  const { store, sockets, requests } = await silenced(t, { timeoutMs: 4_000, retryMs: 45_000 });
  assert.deepEqual([await store.get("a"), sockets.length, requests], [0, 2, []]);
});

test("a device that has slept opens a new socket", async (t) => {
  const { store, sockets } = await silenced(t);
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 60_000 });
  assert.deepEqual([(await store.add("a", 1)).value, sockets.length], [1, 2]);
});

test("a watch returns to the socket after an outage", async (t) => {
  const own = await new TestNode().start();
  t.after(() => own.stop());
  const store = connect(own.url).store("main");
  const values = store.follow("a")[Symbol.asyncIterator]();
  t.after(() => values.return());
  await values.next();
  await own.kill();
  await own.start();
  const fetches = fetchesOf(t);
  await own.run("set", "//main/a", "1");
  assert.deepEqual([(await values.next()).value, fetches], [1, []]);
});

test("a watch on a silent socket resumes on a new one", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  let first;
  const { store, requests, sockets } = await proxy(t, (request, socket, number) => {
    const onward = passSocket(node, request, socket);
    if (number === 1) first = onward;
    onward.pipe(socket);
  });
  const changes = store.watch("quiet");
  t.after(() => changes.return());
  await changes.next();
  first.unpipe();
  await connect(node.url).store("main").set("quiet", 1);
  t.mock.timers.tick(27_000);
  assert.deepEqual([(await changes.next()).value.value, requests, sockets.length], [1, [], 2]);
});

test("an aborted write is either unsent or in doubt, whenever the abort comes", async () => {
  const store = connect(node.url, { token: () => "any" }).store("main");
  await store.remove("late").catch(() => {});
  for (let hops = 0; hops < 20; hops++) {
    const stop = new AbortController();
    const write = store.set(["late", `h${hops}`], 1, { signal: stop.signal });
    for (let hop = 0; hop < hops; hop++) await null;
    stop.abort();
    const { name, kind } = await write.then(assert.fail, (error) => error);
    if (name === "AbortError") assert.equal(await store.get(["late", `h${hops}`]), undefined);
    else assert.equal(kind, "outcome_unknown");
  }
});

test("a process waits for its calls, but neither for its idle socket nor for a held handshake", async (t) => {
  const holding = await mockServer(t, (_, response) => response.end("5"), () => {});
  const program = `
    const { connect } = await import("${new URL("../src/index.js", import.meta.url)}");
    const store = connect("${node.url}").store("main");
    for await (const _ of store.follow("a")) break;
    store.set("a", 5).then(() => store.get("a")).then(console.log);
    connect("${holding}").store("main").get("a").then(console.log);`;
  // The client gives a handshake up after 30 s, and closes an idle socket after 45 s.
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", program], { timeout: 28_000 });
  assert.equal(stdout, "5\n5\n");
});

test("a program's own `fetch` gets each call", async (t) => {
  const { store, sockets } = await proxy(t);
  const { mock } = t.mock.method(globalThis, "fetch");
  await Promise.all([store.get("a"), store.set("b", 1)]);
  assert.deepEqual([mock.callCount(), sockets], [2, []]);
});

test("a program's own dispatcher gets each call", async (t) => {
  const name = Symbol.for("undici.globalDispatcher.2");
  const usual = globalThis[name];
  globalThis[name] = new usual.constructor({ connections: 1 });
  t.after(() => (globalThis[name] = usual));
  const { store, requests } = await proxy(t);
  await Promise.all([store.get("a"), store.get("b")]);
  assert.equal(requests.length, 2);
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
  assert.equal(requests.length, 1);
});

test("a write in doubt is not retried with another access token", async (t) => {
  let token = "old";
  const writes = [];
  const url = await mockServer(t, ({ headers }, response) => {
    if (writes.push(headers.authorization) === 1) response.destroy();
    else response.writeHead(401).end();
    token = "new";
  });
  await assert.rejects(connect(url, { token: () => token }).store("main").add("a", 1), { kind: "outcome_unknown" });
  assert.deepEqual(new Set(writes), new Set(["Bearer old"]));
});
