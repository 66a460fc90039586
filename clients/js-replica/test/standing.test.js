// A copy that waits for a feed, or is cut off, says so and keeps its writes.

import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Base, call, eventually } from "./field.js";

/** Waits for a problem, and returns the status that has it. */
async function statusWith(page, problem) {
  await eventually(async () => assert.match((await call(page, "status")).problems.map(({ kind }) => kind).join(), new RegExp(problem)));
  return call(page, "status");
}

test("an evicted copy saves records with photos as drafts, and writes them when its feed arrives", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  await base.field.patch("", { road: "open", wells: [{ depth: 1 }], pumps: [], levels: [1] });
  const phone = await base.phone("anna");
  const page = await phone.tab();
  phone.goOffline({ onlyLinks: true });
  await base.run("evict", "//field", "anna");
  // Until its control log is adopted, the base tells of the eviction, and opens no feed.
  await base.kill();
  await base.start("--restored");
  await phone.goOnline();
  await statusWith(page, "feed_awaited");

  for (const depth of [2, 3, 4]) {
    const { path } = await call(page, "append", "wells", { depth });
    await call(page, "attach", `${path}.photo`, `well ${depth}`);
    await call(page, "patch", path, { dry: false });
    await call(page, "add", "visits", 1);
    await call(page, "append", "pumps", { depth });
    await call(page, "append", "levels", depth);
    await assert.rejects(call(page, "remove", path), { kind: "unavailable", message: /has drafts/ });
  }
  for (const road of ["closed", "open"]) await call(page, "set", "road", road);
  const { writable, allSent } = await statusWith(await phone.tab(page), "feed_awaited");
  assert.deepEqual([writable, allSent], [true, false]);

  await base.run("control", "adopt", "--alone", "//field");
  await call(page, "sync");
  const { road, visits, wells, pumps, levels } = await base.field.get("");
  assert.deepEqual([pumps.map(({ depth }) => depth), levels], [[2, 3, 4], [1, 2, 3, 4]]);
  assert.deepEqual([road, visits, wells.map(({ depth, dry }) => `${depth} ${dry}`)], ["open", 3, ["1 undefined", "2 false", "3 false", "4 false"]]);
  assert.equal(await page.evaluate(async () => (await self.field.fetch("wells.#2.photo")).text()), "well 3");
  assert.equal((await call(page, "status")).allSent, true);
});

test("a copy that a restored base has cut off no longer says that all is sent, also offline", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna");
  const page = await phone.tab();
  await base.run("backup", "data", "night");
  await base.run("grant", "//field", "cd".repeat(32));
  await call(page, "set", "road", "closed");
  await base.meets(page);
  phone.goOffline({ onlyLinks: true });
  await base.kill();
  rmSync(join(base.folder, "data"), { recursive: true });
  renameSync(join(base.folder, "night"), join(base.folder, "data"));
  await base.start("--restored");
  await base.run("control", "adopt", "--alone", "//field");
  await phone.goOnline();
  await assert.rejects(call(page, "sync"), { kind: "cut_off" });
  await eventually(async () => assert.deepEqual((await call(page, "unsent")).paths, ["road"]));

  phone.goOffline({ onlyLinks: true });
  const { cutOff, allSent, problems } = await statusWith(await phone.tab(page), "control_forked");
  assert.deepEqual([cutOff, allSent], ["forked", false]);
  assert.match(problems[0].remedy, /new invitation/);
});

test("a store with another root key gets nothing before a new invitation, and the copy cannot be destroyed by mistake", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna");
  const page = await phone.tab();
  await call(page, "set", "ford", "flooded");
  await call(page, "sync");
  await base.kill();
  for (const name of ["data/stores/field", "root.key"]) rmSync(join(base.folder, name), { recursive: true });
  await base.run("key", "--identity", "root.key");
  await base.start();
  await phone.goOnline();
  const { key } = await statusWith(page, "root_mismatch");
  // The grant shows that the base has answered the request for its stores.
  await eventually(async () => assert.match(await base.run("control", "show", "//field", "--json"), new RegExp(key)));
  const { cutOff, oldCopies } = await call(await phone.tab(page), "status");
  assert.deepEqual([cutOff, oldCopies, await base.field.get("ford")], ["other_root", 0, undefined]);
  await assert.rejects(call(page, "destroy"), { kind: "unsent" });

  await phone.invite();
  await call(await phone.tab(page), "sync");
  assert.equal(await base.field.get("ford"), "flooded");
});
