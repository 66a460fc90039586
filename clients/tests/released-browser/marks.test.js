// The browser package of a release, beside the present one and a present base. `DHLRS_RELEASED_PACKAGE` names its folder,
// and `DHLRS_RELEASE` its commit.

import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Base, call, eventually, nextMark } from "../../js-replica/test/field.js";

async function releasedTab(phone, tab) {
  const page = await phone.emptyTab(tab);
  await page.evaluate(async (join) => {
    const { openReplica } = await import("/app/released/index.js");
    self.field = await openReplica({ store: "field", join });
  }, phone.link);
  return page;
}

test("a released browser stays in sync across Marks, while the present copies keep conflicts", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  cpSync(join(process.env.DHLRS_RELEASED_PACKAGE, "src"), join(base.folder, "app/released"), { recursive: true });
  const phones = [await base.phone("olga"), await base.phone("nina")];
  const pages = [await releasedTab(phones[0]), await phones[1].tab()];
  const [released, present] = pages;
  await eventually(() => call(released, "set", "huts", { ridge: { roof: "tin" }, lake: { roof: "reed", beds: 4 } }));
  await base.meets(...pages);

  for (const phone of phones) phone.goOffline();
  for (const [at, page] of pages.entries()) {
    await call(page, "set", "huts.ridge.roof", ["leaks", "mended"][at]);
    await call(page, "attach", "huts.ridge.photo", `photo ${at}`);
  }
  await call(released, "remove", "huts.lake");
  await call(present, "set", "huts.lake.beds", 6);
  for (const phone of phones) await phone.goOnline();
  await base.meets(...pages);
  const conflicts = await base.field.conflicts();
  assert.deepEqual(conflicts.map(({ path }) => path).sort(), ["huts.lake", "huts.ridge.photo", "huts.ridge.roof"]);

  for (let marks = 0; marks < 3; marks++) {
    for (const page of pages) await call(page, "add", "visits", 1);
    await nextMark(base);
    await base.meets(...pages);
  }
  // Compaction drops the conflicts of 0.1.1.
  const kept = process.env.DHLRS_RELEASE === "47a1107" ? 0 : conflicts.length;
  assert.equal((await call(released, "conflicts")).length, kept);
  assert.deepEqual(await base.field.conflicts(), conflicts);
  assert.equal((await call(present, "conflicts")).length, conflicts.length);

  // One released browser reads its own checkpoint, and a new one that of the base.
  await releasedTab(phones[0], released);
  pages.push(await releasedTab(await base.phone("otto")));
  await eventually(() => call(released, "set", "huts.ridge.roof", "slate"));
  await nextMark(base);
  await base.meets(...pages);
  assert.deepEqual(await base.field.conflicts("huts.ridge.roof"), []);
  for (const page of pages) assert.deepEqual([await call(page, "get", "visits"), (await call(page, "status")).problems], [6, []]);
});

test("a released browser behind a present base stays in sync while records are removed whole and restored", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  cpSync(join(process.env.DHLRS_RELEASED_PACKAGE, "src"), join(base.folder, "app/released"), { recursive: true });
  const phones = [await base.phone("olga"), await base.phone("nina")];
  const pages = [await releasedTab(phones[0]), await phones[1].tab()];
  const [released, present] = pages;
  const hut = (beds) => ({ beds, guest: null, rooms: [{ id: 1 }, { id: 2 }] });
  await eventually(() => call(present, "set", "huts.lake", hut(0)));
  for (let beds = 1; beds <= 3; beds++) {
    await base.meets(...pages);
    for (const phone of phones) phone.goOffline();
    await call(released, "set", "huts.lake.beds", beds);
    await call(present, "attach", "huts.lake.guest", `photo ${beds}`);
    await call(present, "remove", "huts.lake");
    for (const phone of phones) await phone.goOnline();
    await base.meets(...pages);
    for (let marks = 1; marks < beds; marks++) {
      await call(released, "add", "visits", 1);
      await nextMark(base);
      await base.meets(...pages);
    }
    assert.deepEqual(await call(released, "get", "huts"), {});
    await base.field.restoreRecord("huts.lake");
    await base.meets(...pages);
    assert.deepEqual([await call(released, "get", "huts.lake"), await call(present, "conflicts")], [hut(beds), []]);
  }
});
