// The field application says what it cannot do, and what the user has to settle.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { app, enter, exported, joinAgain, press, save } from "./app.js";
import { Base, call, shows } from "./field.js";

test("the application says that it cannot open offline yet, and installs itself when the link returns", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  // The installation fails without this file, so it is unfinished when the link drops.
  const list = join(base.folder, "app/files.json");
  const moveList = (from, to) => ["", ".br", ".gz"].forEach((coding) => renameSync(from + coding, to + coding));
  moveList(list, `${list}.away`);
  const page = await phone.context.newPage();
  await page.goto(phone.link);
  await shows(page, "#status", /Connected · all sent/);
  phone.goOffline();
  moveList(`${list}.away`, list);
  await shows(page, "#status", /Offline/);
  await save(page, { place: "Dam", people: 1 });
  await shows(page, "#notices", /cannot open offline yet/);

  await phone.goOnline();
  await page.locator("#online-only").waitFor({ state: "hidden" });
  phone.goOffline();
  await page.reload();
  await shows(page, "#records", /Dam/);
  assert.equal(await page.innerText("#notices"), "");
});

test("a revoked phone shows and exports its unfinished form, and saves it after a new invitation", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna");
  const [page, photo] = [await app(phone), randomBytes(1_000)];
  await enter(page, { place: "Ford", people: 3, notes: "Half a thou", photo });
  await base.run("revoke", "//field", (await call(page, "status")).key);
  await shows(page, "#status", /Cut off/);
  await page.reload();
  await page.locator("#unwritable").waitFor();
  assert.deepEqual([await page.isVisible("[name=notes]"), await page.isVisible("#save")], [true, false]);
  await page.press("[name=place]", "Enter");
  const { form, records } = await exported(phone, page);
  assert.deepEqual([form.answers, form.photo, records], [
    { place: "Ford", water: "good", people: "3", notes: "Half a thou" },
    { name: "well.jpg", type: "image/jpeg", content: { $b64: photo.toString("base64") } },
    [],
  ]);

  await joinAgain(phone, page);
  await shows(page, "#status", /Connected · all sent/);
  await save(page);
  await shows(page, "#records", /Ford.*Half a thou/s);
});

test("the header counts the open conflicts and leads to their cards, which name the fields", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await app(phone);
  for (const place of ["Spring", "Pond", "Ford"]) await save(page, { place, people: 7 });
  await base.meets(page);
  assert.ok(await page.locator("#disputes").isHidden());
  const [spring, pond, ford] = (await base.field.query("surveys.*", { sort: "time" })).rows.map(({ path }) => path);
  phone.goOffline();
  await base.field.set(`${spring}.people`, 9);
  await base.field.remove(pond);
  await save(page, { of: "Spring", people: 8 });
  await save(page, { of: "Pond", notes: "Muddy." });
  await save(page, { of: "Ford", people: 12 });
  await base.field.remove(ford);
  await phone.goOnline();
  await shows(page, "header", /3 conflicts/);

  await page.click("#conflicts summary");
  await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
  await press(page, "3 conflicts");
  const { y } = await page.locator(".conflict").first().boundingBox();
  assert.ok(y > 0 && y < 300);
  await shows(page, ".conflict:has-text('Spring')", /disagree on the number of people/);
  await shows(page, ".conflict:has-text('Pond')", /water supply: good\s+number of people: 7\s+notes: Muddy\./i);
  for (const place of ["Pond", "Ford"]) {
    for (const byline of [/Edited by anna/, /Removed by base/]) await shows(page, `.conflict:has-text('${place}')`, byline);
    await press(page.locator(".conflict", { hasText: place }), "Keep it removed");
  }
  await press(page, "Keep “9”");
  await page.locator("#disputes").waitFor({ state: "hidden" });
});
