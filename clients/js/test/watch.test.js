import assert from "node:assert/strict";
import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { Decimal, connect } from "dhlrs";

import { eventsOf } from "../src/sse.js";
import { TestNode, mockServer } from "./node.js";

const node = new TestNode("--data", "data");
let store;
before(async () => (store = connect((await node.start()).url).store("main")));
after(() => node.stop());

/** A function that returns the next change without its revision. */
function watching(t, own, path, options) {
  const changes = own.watch(path, options);
  t.after(() => changes.return());
  return async () => {
    const { revision, ...change } = (await changes.next()).value;
    assert.match(revision, /^\w+\/\d+$/);
    return change;
  };
}

const HEAD = { "Content-Type": "text/event-stream" };
const event = (number, value) => `event: change 0\nid: a/${number}\ndata: [{"path":"p","value":${value},"reason":null}]\n\n`;
const afterOf = async (request) => JSON.parse((await request.toArray()).join(""))[0].after;

test("a typed watch has the state, then the changes of bag nodes", async (t) => {
  const next = watching(t, store, "a", { typed: true });
  assert.deepEqual(await next(), { kind: "state", path: "a", value: undefined });
  await store.set("a", { n: new Decimal("1.0") }, { reason: "first" });
  await store.set("a?colour", "red");
  await store.remove("a.n");
  assert.deepEqual(await next(), { kind: "set", path: "a", value: {}, reason: "first" });
  assert.deepEqual(await next(), { kind: "set", path: "a.n", value: new Decimal("1.0"), reason: "first" });
  assert.deepEqual(await next(), { kind: "attrs", path: "a", attrs: { colour: "red" }, reason: null });
  assert.deepEqual(await next(), { kind: "remove", path: "a.n", reason: null });
});

test("the state of a pattern is its rows", async (t) => {
  await store.set("b.x", 1);
  const next = watching(t, store, "b.*");
  assert.deepEqual((await next()).value.map((row) => [row.path, row.value]), [["b.x", 1]]);
  await store.set("b.y", null);
  assert.deepEqual(await next(), { kind: "set", path: "b.y", value: null, reason: null });
});

test("a watch and a condition notice that the store went back", async (t) => {
  const own = await new TestNode("--data", "data").start();
  t.after(() => own.stop());
  const [data, older] = ["data", "older"].map((name) => join(own.folder, name));
  const main = connect(own.url).store("main");
  const kept = await main.set("a", { fixed: 0 });
  await own.kill();
  cpSync(data, older, { recursive: true });
  await own.start();
  const next = watching(t, main, "a");
  await next();
  const lost = await main.set("a.lost", 1);
  assert.equal((await next()).path, "a.lost");
  await own.kill();
  rmSync(data, { recursive: true });
  renameSync(older, data);
  await own.start();
  await main.set("b", 1);
  assert.deepEqual(await next(), { kind: "state", path: "a", value: { fixed: 0 } });
  await main.set("a.fixed", 0, { if: kept.revision });
  await assert.rejects(main.set("a.fixed", 0, { if: lost.revision }), /not in the history/);
});

test("a watch misses nothing when its node is killed", async (t) => {
  const links = [];
  const next = watching(t, store, "c", { state: false, onConnection: (error) => links.push(error?.kind ?? "open") });
  assert.equal((await next()).kind, "begin");
  await store.set("c", 1);
  assert.equal((await next()).value, 1);
  await node.kill();
  await node.start();
  await node.run("set", "//main/c", "2");
  assert.equal((await next()).value, 2);
  assert.deepEqual([links[0], links[1], links.at(-1)], ["open", "unavailable", "open"]);
});

test("a signal ends a watch that waits", async () => {
  const stop = new AbortController();
  const changes = store.watch("d", { signal: stop.signal });
  await changes.next();
  setTimeout(() => stop.abort(), 20);
  assert.equal((await changes.next()).done, true);
});

test("a watch resumes after a cut event, `away`, a closed stream and 503, and stops at 403", async (t) => {
  const ids = [];
  const refuse = (answer, status, kind) => answer.writeHead(status).end(JSON.stringify({ error: { kind, message: "no", hint: null } }));
  const answers = [
    (answer) => answer.writeHead(200, HEAD).end(event(1, 1) + event(2, 2).slice(0, -1)),
    (answer) => answer.writeHead(200, HEAD).end(`${event(2, 2)}event: away 0\ndata: {"error":{"kind":"no_route","message":"gone"}}\n\n`),
    (answer) => answer.writeHead(200, HEAD).end(`:\n\n${event(3, 3).replaceAll("\n", "\r\n")}`),
    (answer) => refuse(answer, 503, "overloaded"),
    (answer) => refuse(answer, 403, "denied"),
  ];
  const url = await mockServer(t, async (request, answer) => answers[ids.push(await afterOf(request)) - 1](answer));
  const [values, losses] = [[], []];
  const options = { onConnection: (error) => error && losses.push(error.kind) };
  await assert.rejects(async () => {
    for await (const change of connect(url).store("main").watch("p", options)) values.push(change.value);
  }, { kind: "denied" });
  assert.deepEqual(values, [1, 2, 3]);
  assert.deepEqual(ids, [undefined, "a/1", "a/2", "a/3", "a/3"]);
  assert.deepEqual(losses, ["unavailable", "no_route", "unavailable", "overloaded"]);
});

test("a silent stream counts as lost", async () => {
  await assert.rejects(eventsOf(new ReadableStream(), { silenceMsMax: 20, bytesMax: 1_000 }).next(), { kind: "timeout" });
});

test("a watch resumes at the id of a heartbeat", async (t) => {
  const asked = [];
  const url = await mockServer(t, async (request, answer) => {
    if (asked.push(await afterOf(request)) === 1) return answer.writeHead(200, HEAD).end("event: progress 0\nid: a/7\n\n");
    return answer.writeHead(403).end(JSON.stringify({ error: { kind: "denied", message: "no", hint: null } }));
  });
  await assert.rejects(connect(url).store("main").watch("p").next(), { kind: "denied" });
  assert.deepEqual(asked, [undefined, "a/7"]);
});

test("an event that never ends is refused", async (t) => {
  const url = await mockServer(t, (_, answer) => answer.writeHead(200, HEAD).write(`event: state 0\ndata: ${"x".repeat(5_000)}`));
  await assert.rejects(connect(url, { answerBytesMax: 1_000 }).store("main").watch().next(), { kind: "too_large" });
});
