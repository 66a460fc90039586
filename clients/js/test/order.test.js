import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setImmediate as tick } from "node:timers/promises";

import { connect } from "../src/index.js";
import { TestNode, warningsOf } from "./node.js";

const node = new TestNode();
before(() => node.start());
after(() => node.stop());

/** Replaces `fetch`. Each request waits in the returned list until the test answers it. */
function heldRequests(t, onRequest = () => {}) {
  const requests = [];
  t.mock.method(globalThis, "fetch", (url, { body }) => new Promise((resolve) => {
    requests.push({ url, body, answer: (status = 200) => resolve(new Response('{"incarnation":"a","revision":1}', { status })) });
    onRequest(requests.at(-1));
  }));
  return requests;
}

async function answerAll(requests, writes) {
  let outcomes;
  Promise.allSettled(writes).then((all) => (outcomes = all));
  for (; !outcomes; await tick()) requests.forEach((request) => request.answer());
  return outcomes;
}

const OVERLAPPING = [
  [["set", "a.b", 1], ["remove", ["a", "b"]]],
  [["set", "a.b.c", 1], ["patch", "a", {}]],
  [["remove", ""], ["set", "a.b?colour", 1]],
  [["set", "a\\=b", 1], ["expire", "a=b", 5]],
  [["add", "n", 1], ["set", "n", 0]],
  [["add", "n", 1], ["add", "n", 1, { if: "present" }]],
  [["append", "l", 1], ["append", "l", 2]],
  [["remove", "l.#0"], ["set", "l.x.y", 1]],
  [["set", "l.0", 1], ["set", "l.x", 1]],
  [["remove", "l.0"], ["set", "l.1.y", 1]],
  [["move", "l.x"], ["move", "l.y"]],
  [["move", "l.x", { to: "m" }], ["insert", "m", 1]],
  [["set", "a.#parent.b", 1], ["attach", "b", "text"]],
  [["set", "a.x", 1], ["removeWhere", "a.*", { where: "true" }]],
  [["transaction", [{ op: "check", path: "a" }, { op: "remove", path: "a.b" }, { op: "remove", path: "c" }]], ["set", "c.d", 1]],
];
const SEPARATE = [
  [["set", "a.b", 1], ["set", "a.bc", 1]],
  [["set", "a.1", 1], ["set", "a.2", 1]],
  [["set", "a", 1], ["set", ["a.#b"], 1]],
  [["add", "n", 1], ["add", "n", 2]],
  [["move", "a.l.#0"], ["set", "a.m", 1]],
];

test("a write waits for an earlier one only if their paths overlap", async (t) => {
  const requests = heldRequests(t);
  const connection = connect(node.url);
  for (const pair of [...OVERLAPPING, ...SEPARATE]) {
    for (const calls of [pair, pair.toReversed()]) {
      const writes = calls.map(([method, ...own]) => connection.store("main")[method](...own));
      await tick();
      assert.equal(requests.length, SEPARATE.includes(pair) ? 2 : 1, JSON.stringify(calls));
      await answerAll(requests, writes);
      assert.equal(requests.splice(0).length, 2);
    }
  }
});

test("a write waits for retries, also behind an aborted write, and goes on after a refusal", async (t) => {
  const statuses = [502, 502, 200, 403, 200];
  const requests = heldRequests(t, (request) => request.answer(statuses.shift()));
  const store = connect(node.url).store("main");
  const stop = new AbortController();
  const writes = [store.set("a", 1), store.set("a", 2, { signal: stop.signal }), store.set("a", 3), store.set("a", 4)];
  stop.abort();
  assert.deepEqual((await Promise.allSettled(writes)).map(({ reason }) => reason?.name), [undefined, "AbortError", "DhlrsError", undefined]);
  assert.equal(requests.map(({ body }) => body).join(""), "11134");
});

test("64 writes are in flight, and a lock is renewed beside them", async (t) => {
  let renewed;
  const requests = heldRequests(t, ({ url, answer }) => {
    if (url.includes("/door")) answer();
    if (url.includes("expire")) renewed?.();
  });
  const store = connect(node.url).store("main");
  await store.lock("door", async () => {
    const writes = [...Array.from({ length: 200 }, (_, at) => store.set(`row${at}`, at)), store.patch("", {})];
    await new Promise((resolve) => (renewed = resolve));
    assert.equal(requests.filter(({ url }) => url.includes("/row")).length, 64);
    assert.ok((await answerAll(requests, writes)).every(({ value }) => value));
  }, { ttlMs: 4_000 });
});

test("the wait of a write counts towards its retries only during an outage", async (t) => {
  let nowMs = 0;
  t.mock.method(Date, "now", () => nowMs);
  const statuses = [200, 200, 502, 200, 502, 502, 502];
  const requests = heldRequests(t, (request) => ((nowMs += 10_000), request.answer(statuses.shift())));
  const store = connect(node.url).store("main");
  await Promise.allSettled([1, 2, 3, 4, 5].map((value) => store.set("a", value)));
  assert.equal(requests.map(({ body }) => body).join(""), "1233445");
});

test("updates take their turn among other writes", async () => {
  const store = connect(node.url).store("main");
  const extend = (letter) => store.update("word", async (word) => word + letter);
  const results = await Promise.all([store.set("word", "t"), extend("e"), extend("a"), store.set("word", "o"), extend("x")]);
  assert.deepEqual([results[2].value, await store.get("word")], ["tea", "ox"]);
});

test("the function of an update can wait for a write of its own path", async (t) => {
  const warnings = warningsOf(t);
  const store = connect(node.url).store("main");
  const { value } = await store.update("nested", async (old) => (old ? old + 1 : store.set("nested", 5).then(() => 0)));
  assert.equal(value, 6);
  assert.match(warnings[0], /later writes of its path go first/);
});

test("a slow update never replaces a later write, and builds on a later update", async (t) => {
  const warnings = warningsOf(t);
  const store = connect(node.url).store("main");
  const overtake = async (path, write) => {
    const slow = store.update(path, async (n = 0) => (await later, n + 1));
    const later = write(path);
    return [await slow.then(() => "written", ({ message }) => message.match(/overtaken/)?.[0]), await store.get(path)];
  };
  const outcomes = await Promise.all([
    overtake("bolts", (path) => store.set(path, 7)),
    overtake("nuts", (path) => store.remove(path).catch(() => {})),
    overtake("nails", (path) => store.update(path, (n = 0) => n + 1)),
  ]);
  assert.deepEqual(outcomes, [["overtaken", 7], ["overtaken", undefined], ["written", 2]]);
  assert.equal(warnings.length, 1);
});

test("an update ends early if its function keeps writing its path", async (t) => {
  warningsOf(t);
  const store = connect(node.url).store("main");
  await Promise.all([
    assert.rejects(store.update("echo", () => store.add("echo", 1)), /keeps writing that path/),
    assert.rejects(store.update("late", async () => (await tick(), store.add("late", 1))), { hint: /must not write the path/ }),
  ]);
  assert.deepEqual([await store.get("echo"), await store.get("late")], [3, 1]);
});

test("the release of a lock waits for its writes alone, and renewals go on", async (t) => {
  let renewed;
  const requests = heldRequests(t, ({ url, answer }) => {
    if (url.includes("/gate")) answer();
    if (url.includes("expire")) renewed();
  });
  const store = connect(node.url).store("main");
  const other = store.set("other", 0);
  const held = store.lock("gate", (lock) => void store.set("guarded", 1, { if: lock }), { ttlMs: 4_000 });
  assert.equal(await Promise.race([held, new Promise((resolve) => (renewed = () => resolve("renewed")))]), "renewed");
  requests.find(({ url }) => url.includes("/guarded")).answer();
  await held;
  await answerAll(requests, [other]);
});

test("a waiting attachment keeps its bytes when the caller reuses the buffer", async () => {
  const store = connect(node.url).store("main");
  const bytes = Buffer.from("front");
  const writes = [store.set("scan", {}), store.attach("scan.page", bytes)];
  bytes.fill(0);
  await Promise.all(writes);
  assert.equal(await (await store.fetch("scan.page")).text(), "front");
});
