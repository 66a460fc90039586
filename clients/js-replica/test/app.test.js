// The field application on phones.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { app, contentAt, drawnPhoto, enter, exported, itemOf, joinAgain, press, save } from "./app.js";
import { Base, call, eventually, nextMark, shows } from "./field.js";

/** Both phones have a record, and go offline. */
async function setOut(base) {
  const phones = [await base.phone("anna"), await base.phone("ben")];
  const pages = await Promise.all(phones.map(app));
  await save(pages[0], { place: "North well", people: 40 });
  await shows(pages[1], "#totals", /1 record, 1 visit/);
  await base.meets(...pages);
  for (const phone of phones) phone.goOffline();

  const picture = await drawnPhoto(pages[0], 90);
  const photos = [700_000, 300_000].map((bytes) => Buffer.concat([picture, randomBytes(bytes)]));
  for (const [at, page] of pages.entries()) {
    await page.reload();
    await save(page, { of: "North well", people: 50 + 5 * at });
    await save(page, { place: ["School", "Clinic"][at], people: 120 - 90 * at, photo: photos[at] });
    await page.reload();
    await shows(page, "#status", /Offline · 2 unsent records/);
    await eventually(async () => assert.equal(await page.locator("mark").count(), 2));
    assert.deepEqual((await call(await phones[at].open(page), "status")).unsent, { changes: 2, attachments: 1 });
  }
  return { phones, pages, photos };
}

async function hasAll(base, photos) {
  const { rows } = await base.field.query("surveys.*", { sort: "place", desc: true });
  assert.deepEqual(rows.map(({ value }) => value.place), ["School", "North well", "Clinic"]);
  assert.equal(await base.field.get("visits"), 3);
  for (const [at, { path }] of [rows[0], rows[2]].entries()) {
    assert.ok(photos[at].equals(await contentAt(base, `${path}.photo`)));
  }
  return rows[1].value;
}

test("two phones work offline, meet at the base, and settle a conflict", async (t) => {
  const base = await Base.start(t);
  const { phones, pages, photos } = await setOut(base);
  for (const phone of phones) await phone.goOnline();
  await base.meets(...pages);
  await press(pages[1], "Photo of School");
  await pages[1].locator("#viewer canvas").waitFor();
  await itemOf(pages[1], "School").locator("canvas").waitFor();
  const colour = () => pages[0].locator("header").evaluate((header) => getComputedStyle(header).backgroundColor);
  const online = await colour();
  for (const phone of phones) phone.goOffline();
  await hasAll(base, photos);

  await save(pages[0], { of: "School", notes: "The pump leaks." });
  await shows(pages[0], "mark.unsent", /unsent/);
  await shows(pages[0], "#records", /North well disputed/);
  assert.notEqual(await colour(), online);
  await shows(pages[0], "main", /^1 conflict to settle\s+North well.*55\s+ben · .*\d:\d\d.*50\s+anna · .*\d:\d\d.*New record/s);
  assert.equal(await pages[0].evaluate(() => document.documentElement.scrollWidth), 390);
  await pages[0].getByRole("button", { name: "Keep “55”" }).click();
  for (const phone of phones) await phone.goOnline();
  await pages[1].locator(".conflict").waitFor({ state: "detached" });
  assert.deepEqual(await base.field.conflicts(), []);
});

test("after Marks, a phone keeps the losing photo and both notes, and restores a removed record", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna");
  const page = await app(phone);
  for (const place of ["Spring", "Pond"]) await save(page, { place, people: 7 });
  await base.meets(page);
  const [spring, pond] = (await base.field.query("surveys.*", { sort: "time" })).rows.map(({ path }) => path);
  const [losing, winning] = [await drawnPhoto(page, 30), await drawnPhoto(page, 120)];
  phone.goOffline();
  await base.field.attach(`${spring}.photo`, losing, { name: "dry.jpg", type: "image/jpeg" });
  await base.field.set(`${spring}.notes`, "Boil it.");
  await base.field.remove(pond);
  await save(page, { of: "Spring", notes: "Fenced.", photo: winning });
  await page.getByLabel("Photo of Spring").waitFor();
  await save(page, { of: "Pond", people: 8 });
  await phone.goOnline();
  for (let marks = 0; marks < 2; marks++) await base.meets(page).then(() => nextMark(base));
  await base.meets(page);

  await shows(page, "#conflicts", /^3 conflicts.*well\.jpg\s+anna.*dry\.jpg\s+base/s);
  await page.getByLabel("Photo by base").scrollIntoViewIfNeeded();
  await page.getByLabel("Photo by base").locator("canvas").waitFor();
  await press(page, "Keep “dry.jpg”");
  await shows(page, "#conflicts", /^2 conflicts/);
  await press(page, "Keep all");
  await shows(page, "#conflicts", /^1 conflict/);
  await shows(page, "#records", /Fenced\.\nBoil it\./);
  await press(page, "Restore it");
  await page.locator("#conflicts").waitFor({ state: "hidden" });
  await base.meets(page);
  assert.deepEqual(await base.field.conflicts(), []);
  assert.deepEqual([await contentAt(base, `${spring}.photo`), await base.field.get(`${pond}.team`)], [losing, "anna"]);
  assert.equal(await base.field.get(`${pond}.people`), 8);

  await itemOf(page, "Pond").getByRole("button", { name: "Edit" }).click();
  await page.locator("[name=place]:focus").waitFor();
  await page.locator("[name=notes]").fill("Muddy.");
  await base.field.patch(pond, { notes: "Clear.", people: 9 });
  await base.meets(page);
  await press(page, "Save changes");
  await shows(page, "body", /changed the notes to “Clear\.”/);
  await press(page, "Save changes");
  await eventually(async () => assert.equal(await base.field.get(`${pond}.notes`), "Muddy."));
  assert.equal(await base.field.get(`${pond}.people`), 9);
});

test("the form presets no answer and survives reloads, and an attached document gets no URL", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await app(phone);
  const missing = () => page.locator("#survey input:invalid").evaluateAll((inputs) => [...new Set(inputs.map(({ name }) => name))]);
  assert.deepEqual(await missing(), ["place", "water", "people"]);
  const photo = Buffer.from('<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(1)"/>');
  await enter(page, { place: "Dam", water: "scarce", people: 0, photo, name: "dam.svg", mimeType: "image/svg+xml" });
  await page.reload();
  await save(page);
  await page.getByLabel("Photo of Dam").waitFor();
  await page.locator("#records mark").waitFor({ state: "detached" });
  await enter(page, { of: "Dam", notes: "Cracked." });
  await page.reload();
  await save(page);
  await page.reload();
  await shows(page, "#records", /^No preview\s+Dam.*Water scarce · 0 people\s+Cracked\./s);
  assert.deepEqual(await missing(), ["place", "water", "people"]);
  assert.equal(await page.locator("body :is([src], [href], [data], svg)").count(), 0);

  await base.meets(await phone.open(page));
  const { rows: [{ path, value }, ...others] } = await base.field.query("surveys.*");
  assert.deepEqual([await contentAt(base, `${path}.photo`), value.photo.$file.type, others], [photo, "image/svg+xml", []]);
  assert.equal(await page.evaluate(async (file) => (await self.field.fetchFile(file)).type, value.photo.$file), "application/octet-stream");
});

test("with a root, a phone returns after its eviction and Marks", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const { phones, pages, photos } = await setOut(base);
  await phones[0].goOnline();
  await base.meets(pages[0]);
  await base.run("evict", "//field", (await call(pages[1], "status")).key);
  for (let marks = 0; marks < 3; marks++) await nextMark(base);

  await phones[1].goOnline();
  await shows(pages[1], "#status", /Connected · 1 unsent record$/);
  await shows(pages[1], "#drafts", new RegExp(`North well\\s+people: 50 → 55\\s+${phones[1].name} · \\w`));
  assert.equal((await call(pages[1], "status")).drafts, 1);
  await assert.rejects(call(pages[1], "sync"), { kind: "drafts_waiting" });
  for (const [name, question] of [["Free space", /lost for good/], ["Apply them", /1 change, affecting 1 record/]]) {
    const [dialog] = await Promise.all([pages[1].waitForEvent("dialog"), press(pages[1], name)]);
    assert.match(dialog.message(), question);
  }
  await shows(pages[1], "#status", /all sent/);
  await base.meets(...pages);
  for (const phone of phones) phone.goOffline();
  assert.equal((await hasAll(base, photos)).people, 55);
});

test("a phone saves while it waits for a feed, and exports a sent record that a restored base has lost", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna");
  const [page, photo] = [await app(phone), randomBytes(1_000)];
  await base.meets(page);
  await base.run("backup", "data", "night");
  phone.goOffline();
  await base.run("evict", "//field", "anna");
  // Until its control log is adopted, the base opens no feed.
  await base.kill();
  await base.start("--restored");
  await phone.goOnline();
  await page.locator("#waiting").waitFor();
  await save(page, { place: "Mill", people: 2, photo });
  await shows(page, "#records", /Mill draft/);
  await base.run("control", "adopt", "--alone", "//field");
  await call(page, "sync");

  phone.goOffline();
  await base.kill();
  rmSync(join(base.folder, "data"), { recursive: true });
  renameSync(join(base.folder, "night"), join(base.folder, "data"));
  await base.start("--restored");
  await base.run("control", "adopt", "--alone", "//field");
  await phone.goOnline();
  await shows(page, "#status", /Cut off · 1 unsent record/);
  await shows(page, "#notices", /restore from a backup/);
  const { records, attachments } = await exported(phone, page);
  assert.deepEqual([records[0].record.place, attachments[0].content.$b64], ["Mill", photo.toString("base64")]);
});

for (const hasRoot of [false, true]) {
  test(`a phone that was ${hasRoot ? "revoked" : "removed"} says so, exports and comes back, and markup stays text`, async (t) => {
    const base = await Base.start(t, { hasRoot });
    const phone = await base.phone("anna");
    const [page, photo, place] = [await app(phone), randomBytes(300_000), "<img src=x onerror=alert(1)><b>Ford</b>"];
    const { key } = await call(page, "status");
    phone.goOffline();
    await save(page, { place, people: 3, notes: place, photo });
    assert.equal(await itemOf(page, place).locator("p").innerText(), place);
    assert.equal(await page.locator("main img, main b").count(), 0);

    await base.run(...(hasRoot ? ["revoke", "//field", key] : ["access", "rm", "anna"]));
    await phone.goOnline();
    await shows(page, "#status", /Cut off · 1 unsent record/);
    await assert.rejects(call(page, "sync"), { kind: "denied" });
    assert.equal((await call(page, "drafts")).length > 0, hasRoot);
    phone.goOffline();
    await page.reload();
    await shows(page, "#notices", /has shut this phone out/);
    const { records, drafts, attachments } = await exported(phone, page);
    assert.deepEqual([records[0].record.place, drafts.some(({ value }) => value === place)], [place, hasRoot]);
    assert.ok(photo.equals(Buffer.from(attachments[0].content.$b64, "base64")));
    assert.equal(await base.field.get("surveys"), undefined);

    await joinAgain(phone, page);
    if (hasRoot) await press(page, "Apply them");
    await shows(page, "#status", /Connected · all sent/);
    const [{ path, value }] = (await base.field.query("surveys.*")).rows;
    assert.equal(value.place, place);
    assert.ok(photo.equals(await contentAt(base, `${path}.photo`)));
    if (!hasRoot) return;

    assert.deepEqual((await exported(phone, page, "Export from it")).records, records);
    await press(page, "Delete it");
    await page.locator("#old").waitFor({ state: "hidden" });
  });
}
