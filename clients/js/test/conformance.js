// Runs the cases of `conformance/`, whose README describes the steps. The tests of the browser use it too.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect, isDeepStrictEqual } from "node:util";

const WAIT_MS_MAX = 30_000;
const POLL_MS = 20;
const FOLDER = new URL("../../../conformance/", import.meta.url);

const read = (file) => JSON.parse(readFileSync(new URL(file, FOLDER), "utf8"));
const cases = readdirSync(new URL("cases", FOLDER)).sort().flatMap((file) => read(`cases/${file}`));
export const setup = read("node.json");

/** Returns `{ result }` or `{ kind, message }`. A page gets this function as text, so it uses nothing else of this module. */
export function execute(store, { op, path, value, gives, ...options }, Decimal, serverTime) {
  const verbs = {
    get: () => store.get(path),
    get_at: () => store.get(path, { at: value }),
    set_revision: async () => (await store.set(path, value)).revision,
    set: () => store.set(path, value),
    save: () => store.set(path, value, options),
    restore: () => store.restoreRecord(path),
    dismiss: () => store.dismissRecords(path),
    set_decimal: () => store.set(path, new Decimal(value)),
    set_time: () => store.set(path, { ...value, at: serverTime }),
    update: () => store.update(path, () => value),
    patch: () => store.patch(path, value),
    append: async () => (await store.append(path, value, options)).label,
    insert: async () => (await store.insert(path, value, options)).label,
    move: () => store.move(path, options),
    remove: () => store.remove(path),
    transaction: () => store.transaction(value),
    query: async () => (await store.query(path, options)).rows.map((row) => row.value),
    labels: async () => (await store.query(path, options)).rows.map((row) => row.label),
    more: async () => (await store.query(path, options)).more,
    remove_where: () => store.removeWhere(path, options),
    attach: () => store.attach(path, value, options),
    fetch: async () => (await store.fetch(path)).text(),
    describe: () => store.get(path),
    resave: async () => store.set(path, await store.get(path)),
    expire: () => store.expire(path, value),
    hours_left: () => store.timeToLive(path).then((ms) => ms && Math.ceil(ms / 3_600_000)),
    lock: () => store.lock(path, (lock) => store.set(options.writes, value, { if: lock }), { waitMs: options.wait_ms }),
    has_deadline: async () => typeof (await store.timeToLive(path)) === "number",
  };
  const answers = {
    ...verbs,
    get: () => store.read(path),
    append: () => store.append(path, value, options),
    query: async () => ({ notes: (await store.query(path, options)).note_details }),
  };
  const factOf = ({ changed, notes = [] }) => (gives === "changed" ? changed : notes.map((note) => note.kind));
  return (gives ? answers[op]().then(factOf) : verbs[op]()).then((result = null) => ({ result }), ({ kind, message }) => ({ kind, message }));
}

/** Runs each case that a store of `setup` suits as a subtest. `way(name, call)` calls `execute` for the store with this name. */
export async function passes(t, store, way) {
  for (const [number, { name, needs = [], steps }] of cases.entries()) {
    if (!needs.every((need) => store.has.includes(need) && (setup.apis[need]?.includes("javascript") ?? true))) continue;
    await t.test(`${store.name}: ${name}`, async () => {
      const names = [["$.", `suite.c${number}.`]];
      for (const written of steps) {
        const { as = [], ...step } = JSON.parse(names.reduce((json, pair) => json.replaceAll(...pair), JSON.stringify(written)));
        const results = [await check(way, store.name, step)].flat();
        if (store.mirror && setup.mirrored.includes(step.op)) await check(way, store.mirror, { ...step, wait: true });
        names.push(...[as].flat().map((name, at) => [name, results[at]]));
      }
    });
  }
}

async function check(way, store, step) {
  const { expect, error, wait, on, ...call } = step;
  for (const deadline = performance.now() + WAIT_MS_MAX; ; await sleep(POLL_MS)) {
    const outcome = await way(on ?? store, call);
    const hasResult = "result" in outcome && (expect === undefined || isDeepStrictEqual(outcome.result, expect));
    if (error ? [error].flat().includes(outcome.kind) : hasResult) return outcome.result;
    assert.ok(wait && performance.now() < deadline, `${store}: ${JSON.stringify(step)} gives ${inspect(outcome, { depth: null })}`);
  }
}
