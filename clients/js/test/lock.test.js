import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";

import { Http } from "../src/http.js";
import { connect } from "../src/index.js";
import { mockServer } from "./node.js";

const STATUS = { precondition_failed: 412, unavailable: 503 };
const { json } = Http.prototype;

/** A store at two members, which give these answers in turn: a kind of error, `silence`, or `ok`, as after the last one. */
async function scripted(t, answers, options) {
  const calls = [];
  const events = new EventEmitter();
  // Only a silence may time out, so that a stalled process does not shift the answers.
  Http.prototype.json = function (path, request, parse) {
    return json.call(this, path, answers[0] === "silence" ? request : { ...request, msMax: undefined }, parse);
  };
  t.after(() => (Http.prototype.json = json));
  const member = (name) => mockServer(t, ({ method, url }, response) => {
    const kind = answers.shift() ?? "ok";
    calls.push(`${name} ${method} ${/\?(\w+)/.exec(url)[1]}`);
    events.emit(kind);
    if (kind !== "silence") response.writeHead(STATUS[kind] ?? 200).end(JSON.stringify({ revision: 7, error: { kind, message: kind } }));
  });
  return { store: connect([await member("a"), await member("b")], options).store("main"), calls, events };
}

test("a waiter outlasts an outage once it has reached the store", async (t) => {
  const { store } = await scripted(t, ["unavailable", "ok", "precondition_failed", "unavailable", "unavailable"], { retryMs: 0 });
  await assert.rejects(store.lock("pier", assert.fail), { kind: "unavailable" });
  assert.equal(await store.lock("pier", (lock) => lock.token), 7);
});

test("an aborted waiter releases the lock that it may have got", async (t) => {
  const { store, calls, events } = await scripted(t, ["precondition_failed", "silence"]);
  const stop = new AbortController();
  events.on("silence", () => stop.abort());
  await assert.rejects(store.lock("pier", assert.fail, { signal: stop.signal }), { name: "AbortError" });
  assert.match(calls.at(-1), /DELETE lock/);
});

test("the renewal and the release leave a silent member", async (t) => {
  const { store, calls, events } = await scripted(t, ["ok", "silence", "ok", "silence"]);
  await store.lock("pier", () => once(events, "ok"), { ttlMs: 32_000 });
  assert.deepEqual(calls.slice(0, 3), ["a PUT acquire", "a POST expire", "b POST expire"]);
  assert.deepEqual(calls.slice(3).sort(), ["a DELETE lock", "b DELETE lock"]);
});

test("a limit replaces the time for retries", async (t) => {
  const patient = await scripted(t, ["unavailable", "unavailable"], { retryMs: 0 });
  await patient.store.lock("pier", () => {}, { waitMs: 60_000 });
  const hasty = await scripted(t, ["unavailable"]);
  await assert.rejects(hasty.store.lock("pier", assert.fail, { waitMs: 0.001 }), { kind: "unavailable" });
});

test("a text as waitMs is refused, and so is a number as wait", async (t) => {
  const { store } = await scripted(t, []);
  await assert.rejects(store.lock("pier", assert.fail, { waitMs: "40" }), TypeError);
  await assert.rejects(store.lock("pier", assert.fail, { wait: 40 }), /waitMs/);
});
