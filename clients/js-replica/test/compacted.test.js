// The conflicts and the history of a copy after Marks.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, call, nextMark } from "./field.js";

const cutOf = (page, read) => page.evaluate(async (read) => (await self.field[read]("gate")).incompleteUntil, read);

test("a conflict outlasts Marks and a reload, and a cut list says so", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("hill");
  const page = await phone.tab();
  await base.meets(page);
  phone.goOffline();
  await call(page, "set", "gate", "shut");
  await base.field.set("gate", "open");
  await phone.goOnline();
  await base.meets(page);
  for (let marks = 0; marks < 3; marks++) await nextMark(base);
  await base.meets(await phone.tab(page));

  const [{ values }] = await call(page, "conflicts");
  assert.deepEqual(values.map(({ value }) => value), ["shut", "open"]);
  assert.equal(await cutOf(page, "conflicts"), undefined);
  assert.match((await base.field.history("gate")).incompleteUntil, /^20/);

  const late = await (await base.phone("coast")).tab();
  await base.meets(late);
  assert.match(await cutOf(late, "conflicts"), /^20/);
  assert.match(await cutOf(late, "history"), /^20/);

  await call(page, "settle", "gate", "open");
  await base.meets(page);
  assert.deepEqual(await base.field.conflicts(), []);
});
