// Two browsers with concurrent removals and attachments, across Marks.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, call, eventually, nextMark } from "./field.js";

test("browsers stay in sync across Marks, and keep the conflicts of values, files and records", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phones = [await base.phone("olga"), await base.phone("nina")];
  const pages = [await phones[0].tab(), await phones[1].tab()];
  const [olga, nina] = pages;
  await eventually(() => call(olga, "set", "huts", { ridge: { roof: "tin" }, lake: { roof: "reed", beds: 4 } }));
  await base.meets(...pages);

  for (const phone of phones) phone.goOffline();
  for (const [at, page] of pages.entries()) {
    await call(page, "set", "huts.ridge.roof", ["leaks", "mended"][at]);
    await call(page, "attach", "huts.ridge.photo", `photo ${at}`);
  }
  await call(olga, "remove", "huts.lake");
  await call(nina, "set", "huts.lake.beds", 6);
  for (const phone of phones) await phone.goOnline();
  await base.meets(...pages);
  const conflicts = await base.field.conflicts();
  assert.deepEqual(conflicts.map(({ path }) => path).sort(), ["huts.lake", "huts.ridge.photo", "huts.ridge.roof"]);

  for (let marks = 0; marks < 3; marks++) {
    for (const page of pages) await call(page, "add", "visits", 1);
    await nextMark(base);
    await base.meets(...pages);
  }
  assert.deepEqual(await base.field.conflicts(), conflicts);
  for (const page of pages) assert.equal((await call(page, "conflicts")).length, conflicts.length);

  // One browser reads its own checkpoint, and a new one that of the base.
  await phones[0].tab(olga);
  pages.push(await (await base.phone("otto")).tab());
  await eventually(() => call(olga, "set", "huts.ridge.roof", "slate"));
  await base.field.dismissRecords("huts.lake");
  await nextMark(base);
  await base.meets(...pages);
  assert.deepEqual(await base.field.conflicts("huts.ridge.roof"), []);
  for (const page of pages) assert.deepEqual([await call(page, "get", "visits"), (await call(page, "status")).problems], [6, []]);
});

test("browsers stay in sync while records are removed whole and restored", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phones = [await base.phone("olga"), await base.phone("nina")];
  const pages = [await phones[0].tab(), await phones[1].tab()];
  const [olga, nina] = pages;
  const hut = (beds) => ({ beds, guest: null, rooms: [{ id: 1 }, { id: 2 }] });
  await eventually(() => call(nina, "set", "huts.lake", hut(0)));
  for (let beds = 1; beds <= 3; beds++) {
    await base.meets(...pages);
    for (const phone of phones) phone.goOffline();
    await call(olga, "set", "huts.lake.beds", beds);
    await call(nina, "attach", "huts.lake.guest", `photo ${beds}`);
    await call(nina, "remove", "huts.lake");
    for (const phone of phones) await phone.goOnline();
    await base.meets(...pages);
    for (let marks = 1; marks < beds; marks++) {
      await call(olga, "add", "visits", 1);
      await nextMark(base);
      await base.meets(...pages);
    }
    assert.deepEqual(await call(olga, "get", "huts"), {});
    await base.field.restoreRecord("huts.lake");
    await base.meets(...pages);
    const restored = await call(olga, "get", "huts.lake");
    assert.equal(restored.guest.$file.size, `photo ${beds}`.length);
    assert.deepEqual([{ ...restored, guest: null }, await call(nina, "conflicts")], [hut(beds), []]);
  }
});
