import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, call } from "./field.js";

/** @typedef {{ path: string, label: string, rank: string, value: unknown }} Row */

const ROUNDS = 80;

/**
 * Gives a page `reader`, whose watches and follows read only when the test asks for their next events. `reader.received` counts
 * the characters of their later reads.
 *
 * @param {string[]} paths
 */
async function beginReading(paths) {
  const { Tabs } = await import("/app/dhlrs/tabs.js");
  const { call } = Tabs.prototype;
  Tabs.prototype.call = async function (request) {
    const answer = await call.call(this, request);
    if (request.since) Object.assign(self.reader, { reads: self.reader.reads + 1, received: self.reader.received + answer.text.length });
    return answer;
  };
  const [watches, follows] = [{}, {}];
  const next = (/** @type {AsyncIterator<any>} */ events) =>
    Promise.race([events.next().then(({ value }) => value), new Promise((_, reject) => setTimeout(reject, 30_000, new Error("an event is missing")))]);
  self.reader = {
    reads: 0,
    received: 0,
    follow: (path) => next(follows[path]),
    async changes(path, count) {
      const changes = [];
      while (changes.length < count) changes.push(await next(watches[path]));
      for (const change of changes) delete change.revision;
      return changes;
    },
    /** A new watch reads the whole list. */
    async rows(path) {
      for await (const { value } of self.field.watch(path, { items: true })) return value;
    },
  };
  for (const path of paths) {
    await (watches[path] = self.field.watch(path, { items: true })).next();
    await (follows[path] = self.field.follow(path)[Symbol.asyncIterator]()).next();
  }
}

/** @type {(page: any, method: string, ...own: unknown[]) => Promise<any>} */
const read = (page, method, ...own) => page.evaluate(([method, own]) => self.reader[method](...own), [method, own]);

/** @type {(before: Row[], now: Row[]) => object[]} */
function difference(before, now) {
  const gone = before.filter(({ path }) => !now.some((row) => row.path === path)).sort((a, b) => (a.rank < b.rank ? -1 : 1));
  const written = now.filter((row) => !before.some((old) => JSON.stringify(old) === JSON.stringify(row)));
  return [...gone.map(({ path, label }) => ({ kind: "remove", path, label })), ...written.map((row) => ({ kind: "set", ...row }))];
}

test("a slow reader in another tab gets the difference between two whole reads", { timeout: 300_000 }, async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const holder = await phone.tab();
  const page = await phone.tab();
  let seed = 1;
  const below = (/** @type {number} */ count) => (seed = (seed * 48_271) % 2_147_483_647) % count;
  const board = () => ({ list: Array.from({ length: 6 }, (_, n) => ({ n })), bag: { z: { n: 0 }, 1: 1, a: { removed: true } }, flat: [1, 2], other: [{ n: 0 }] });
  const item = () => `board.list.#${below(4)}`;
  const member = () => ["board", "bag", ["z", "a", "0", "1", 'x.,"label":', "m"][below(6)]];
  const writes = [
    () => ["set", `${item()}.n`, below(3)],
    () => ["add", `${item()}.count`, 1],
    () => ["insert", "board.list", { n: below(3) }, { at: below(3) }],
    () => ["append", "board.list", { n: below(3) }],
    () => ["move", item(), { at: below(3) }],
    () => ["move", item(), { to: ["board", "other"] }],
    () => ["move", "board.other.#0", { to: ["board", "list"] }],
    () => ["remove", item()],
    () => ["set", member(), [below(2), { n: below(2) }, { removed: true }][below(3)]],
    () => ["set", member(), { deep: [{ n: below(2) }] }],
    () => ["remove", member()],
    () => ["insert", "board.flat", below(9), { at: 0 }],
    () => ["set", "elsewhere", below(9)],
    () => [["set", "board", board()], ["set", "board.list", board().list], ["remove", "board.bag"], ["remove", "board"]][below(4)],
  ];
  await call(page, "set", "board", board());
  const paths = ["board.list", "board.bag", "board.flat", "board.list.0", "board.list.#1", ""];
  await page.evaluate(beginReading, paths);
  const stateOf = (/** @type {string} */ path) =>
    page.evaluate(async (path) => ({ rows: await self.reader.rows(path), value: (await self.field.get(path)) ?? null }), path);
  const states = await Promise.all(paths.map(stateOf));
  for (let round = 0; round < ROUNDS; round++) {
    if (round === ROUNDS / 2) await holder.close();
    for (let count = 1 + below(4); count > 0; count--) {
      const [method, ...own] = (await call(page, "get", "board.list.#2").catch(() => {})) ? writes[below(writes.length)]() : ["set", "board", board()];
      // A write may name an item that is gone.
      await (below(3) === 0 ? base.field[method](...own) : call(page, method, ...own)).catch((error) => assert.ok(error.kind, error));
    }
    // More changes than the replay window holds.
    if (round === 10) for (let n = 0; n < 3; n++) await call(page, "set", "filler", Object.fromEntries(Array.from({ length: 600 }, (_, at) => [`n${at}`, n])));
    if (round === 11) await call(page, "remove", "filler");
    await call(page, "sync");
    for (const [at, path] of paths.entries()) {
      const [before, now] = [states[at], await stateOf(path)];
      const expected = difference(before.rows, now.rows);
      assert.deepEqual(await read(page, "changes", path, expected.length), expected, `${path} in round ${round}`);
      if (JSON.stringify(now.value) !== JSON.stringify(before.value)) assert.deepEqual(await read(page, "follow", path), now.value, `${path} in round ${round}`);
      states[at] = now;
    }
  }
});

test("a watch reads only the changed items, and a follow reads nothing after a write elsewhere", { timeout: 120_000 }, async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  await phone.tab();
  const page = await phone.tab();
  const list = Array.from({ length: 300 }, (_, n) => ({ n }));
  await call(page, "set", "all", { list, bag: Object.fromEntries(list.map((record) => [`r${record.n}`, record])) });
  await call(page, "sync");
  await page.evaluate(beginReading, ["all.list", "all.bag"]);
  const writes = [
    ["all.list", "set", "all.list.#7.n", -1],
    ["all.list", "append", "all.list", { n: -2 }],
    ["all.list", "insert", "all.list", { n: -3 }, { at: 5 }],
    ["all.list", "move", "all.list.#9", { at: 2 }],
    ["all.list", "remove", "all.list.#3"],
    ["all.bag", "add", "all.bag.r7.n", 1],
    ["all.bag", "append", "all.bag", { n: -4 }],
  ];
  for (const isRemote of [false, true]) {
    for (const [path, method, ...own] of writes) {
      await (isRemote ? base.field[method](...own.map((value) => (value === -1 ? -5 : value))) : call(page, method, ...own));
      await call(page, "sync");
      await page.evaluate(() => (self.reader.received = 0));
      await read(page, "changes", path, 1);
      const received = await page.evaluate(() => self.reader.received);
      assert.ok(received > 0 && received < 400, `${method} ${own[0]}: ${received} characters`);
    }
  }

  await read(page, "follow", "all.bag");
  await page.evaluate(() => void (Object.assign(self.reader, { reads: 0, received: 0 }), self.reader.follow("all.bag").catch(() => {})));
  await call(page, "set", "all.list.#0.n", -6);
  await page.waitForFunction(() => self.reader.reads > 0);
  assert.equal(await page.evaluate(() => self.reader.received), 0);
});
