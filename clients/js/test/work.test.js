// Workers, against a real node.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Decimal, GiveUp, connect } from "../src/index.js";
import { TestNode, mockServer, warningsOf } from "./node.js";

const RULES = `fact Job(n) at "main/jobs.{id}"
fact Done(id, value) key id
rule "run" per j when j: Job() then call run(id: j.id, n: j.n) into Done(id: j.id, value: answer.value)
`;
const LIMIT = { timeout: 120_000 };

async function start(t) {
  const node = new TestNode("--store", "main", "--store", "jobs=rules:jobs.rules");
  writeFileSync(join(node.folder, "jobs.rules"), RULES);
  t.after(() => node.stop());
  const connection = connect((await node.start()).url);
  return [connection.store("main"), connection.store("jobs")];
}

async function until(store, path, holds) {
  for await (const value of store.follow(path)) if (holds(value ?? {})) return value;
}

test("a return acknowledges, an exception retries, and GiveUp abandons", LIMIT, async (t) => {
  const [[main, jobs], stop, calls] = [await start(t), new AbortController(), []];
  const warnings = warningsOf(t);
  const working = jobs.work("run", (call) => {
    calls.push(call);
    if (call.id === "bad") throw new GiveUp("no such address");
    if (call.id === "odd") return "\uD800";
    if (calls.filter(({ id }) => id === "flaky").length === 1) throw new Error("half a pair: \uD83D");
    return call.n instanceof Decimal;
  }, { signal: stop.signal });
  await main.set("jobs", { bad: { n: 1 }, odd: { n: 1 }, flaky: { n: new Decimal("1.50") } });
  assert.equal((await until(jobs, "Done", (done) => done.flaky && done.odd)).flaky.value, true);
  assert.match(JSON.stringify(await jobs.get("failed.run")), /GiveUp: no such address/);
  stop.abort();
  await working;
  assert.deepEqual(calls.map(({ id }) => id).sort(), ["bad", "flaky", "flaky", "odd"]);
  assert.equal(new Set(calls.map(({ key }) => key)).size, 3);
  assert.match(warnings.join("\n"), /the response is null/);
  assert.equal(warnings.length, 3, warnings.join("\n"));
});

test("a worker runs atOnce jobs, and finishes them after its signal", LIMIT, async (t) => {
  const [[main, jobs], stop] = [await start(t), new AbortController()];
  await main.set("jobs", Object.fromEntries([1, 2, 3, 4, 5].map((n) => [`j${n}`, { n }])));
  let begun = 0;
  await jobs.work("run", async () => {
    if (++begun === 3) stop.abort();
    // Longer than two polls, which must keep the attempt alive.
    await sleep(5_000);
  }, { atOnce: 3, signal: stop.signal });
  assert.equal(begun, 3);
  await until(jobs, "pending.run", (pending) => Object.keys(pending).length === 2);
});

test("after a successful poll, a 404 passes and a 403 ends the worker", LIMIT, async (t) => {
  const statuses = [200, 404, 200, 403];
  const url = await mockServer(t, (_, response) => response.writeHead(statuses.shift() ?? 200).end('{"attempts":[]}'));
  await assert.rejects(connect(url).store("jobs").work("run", () => {}), { status: 403 });
});

test("a refusal ends the worker", LIMIT, async (t) => {
  const [main, jobs] = await start(t);
  await assert.rejects(main.work("run", () => {}), { kind: "no_store" });
  await assert.rejects(jobs.work("run", () => {}, { atOnce: 0 }), RangeError);
});
