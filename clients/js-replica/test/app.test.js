// The field application on phones. With `DHLRS_SCREENSHOT`, the first test saves the picture of the manual there.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Base, call, eventually, nextMark, shows } from "./field.js";

async function app(phone) {
  const page = await phone.context.newPage();
  await page.goto(phone.link);
  await shows(page, "#status", /Connected · all sent/);
  await page.evaluate(() => navigator.serviceWorker.ready);
  return page;
}

const itemOf = (page, place) => page.getByRole("listitem").filter({ hasText: place });

async function save(page, { of, photo, ...fields }) {
  if (of) await itemOf(page, of).getByRole("button", { name: "Edit" }).click();
  for (const [name, value] of Object.entries(fields)) {
    // In Firefox, `fill` appends to a number.
    await page.locator(`[name=${name}]`).evaluate((input) => (input.value = ""));
    await page.fill(`[name=${name}]`, String(value));
  }
  if (photo) await page.setInputFiles("[name=photo]", { name: "well.jpg", mimeType: "image/jpeg", buffer: photo });
  await page.click("#save");
  await eventually(async () => assert.equal(await page.inputValue("[name=place]"), "", await page.innerText("#error")));
}

/** Both phones have a record, and go offline. */
async function setOut(base) {
  const phones = [await base.phone("anna"), await base.phone("ben")];
  const pages = await Promise.all(phones.map(app));
  await save(pages[0], { place: "North well", people: 40 });
  await shows(pages[1], "#totals", /records: 1, visits: 1/);
  await base.meets(await phones[0].open(pages[0]));
  for (const phone of phones) phone.goOffline();

  const photos = [randomBytes(700_000), randomBytes(300_000)];
  for (const [at, page] of pages.entries()) {
    await page.reload();
    await save(page, { of: "North well", people: 50 + 5 * at });
    await save(page, { place: ["School", "Clinic"][at], people: 120 - 90 * at, photo: photos[at] });
    await page.reload();
    await shows(page, "#status", /Offline · unsent changes: 5, photos: 1/);
    await eventually(async () => assert.equal(await page.locator("mark").count(), 2));
    await phones[at].open(page);
  }
  return { phones, pages, photos };
}

async function hasAll(base, photos) {
  const { rows } = await base.field.query("surveys.*", { sort: "place", desc: true });
  assert.deepEqual(rows.map(({ value }) => value.place), ["School", "North well", "Clinic"]);
  assert.equal(await base.field.get("visits"), 5);
  for (const [at, { path }] of [rows[0], rows[2]].entries()) {
    assert.ok(photos[at].equals(Buffer.from(await (await base.field.fetch(`${path}.photo`)).arrayBuffer())));
  }
  return rows[1].value;
}

test("two phones work offline, meet at the base, and settle a conflict", async (t) => {
  const base = await Base.start(t);
  const { phones, pages, photos } = await setOut(base);
  for (const phone of phones) await phone.goOnline();
  await base.meets(...pages);
  await itemOf(pages[1], "School").getByRole("button", { name: "Photo" }).click();
  await pages[1].getByAltText("Photo of School").waitFor();
  for (const phone of phones) phone.goOffline();
  await hasAll(base, photos);

  await save(pages[0], { of: "School", notes: "The pump leaks." });
  await shows(pages[0], "mark", /unsent/);
  if (process.env.DHLRS_SCREENSHOT) await pages[0].screenshot({ path: process.env.DHLRS_SCREENSHOT });
  assert.equal(await pages[0].evaluate(() => document.documentElement.scrollWidth), 390);
  await pages[0].getByRole("button", { name: "Keep “55”" }).click();
  for (const phone of phones) await phone.goOnline();
  await pages[1].locator(".conflict").waitFor({ state: "detached" });
  assert.deepEqual(await base.field.conflicts(), []);
});

test("with a root, a phone returns after its eviction and Marks", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const { phones, pages, photos } = await setOut(base);
  await phones[0].goOnline();
  await base.meets(pages[0]);
  await base.run("evict", "//field", (await call(pages[1], "status")).key);
  for (let marks = 0; marks < 3; marks++) await nextMark(base);

  await phones[1].goOnline();
  await shows(pages[1], "#status", /Connected · drafts: 1$/);
  await assert.rejects(call(pages[1], "sync"), { kind: "drafts_waiting" });
  await pages[1].getByRole("button", { name: "Apply them" }).click();
  await shows(pages[1], "#status", /all sent/);
  await base.meets(...pages);
  for (const phone of phones) phone.goOffline();
  assert.equal((await hasAll(base, photos)).people, 55);
});

for (const hasRoot of [false, true]) {
  test(`a phone that was ${hasRoot ? "revoked" : "removed"} says so and exports, and markup stays text`, async (t) => {
    const base = await Base.start(t, { hasRoot });
    const phone = await base.phone("anna");
    const [page, photo, place] = [await app(phone), randomBytes(300_000), "<img src=x onerror=alert(1)><b>Ford</b>"];
    const { key } = await call(await phone.open(page), "status");
    phone.goOffline();
    await save(page, { place, people: 3, notes: place, photo });
    assert.equal(await itemOf(page, place).locator("p").innerText(), place);
    assert.equal(await page.locator("main img, main b").count(), 0);

    await base.run(...(hasRoot ? ["revoke", "//field", key] : ["access", "rm", "anna"]));
    await phone.goOnline();
    await shows(page, "#status", /Shut out/);
    await assert.rejects(call(page, "sync"), { kind: "denied" });
    assert.equal((await call(page, "drafts")).length > 0, hasRoot);
    phone.goOffline();
    await page.reload();
    await shows(page, "#notices", /has shut this phone out/);
    await page.click("#export");
    const { records, drafts, photos } = await eventually(() => JSON.parse(readFileSync(join(phone.downloads, readdirSync(phone.downloads)[0]))));
    assert.ok(hasRoot ? drafts.some(({ value }) => value === place) : records[0].record.place === place);
    assert.ok(photo.equals(Buffer.from(photos[0].content.$b64, "base64")));
    assert.equal(await base.field.get("surveys"), undefined);
    if (hasRoot) return;

    await phone.invite();
    await phone.goOnline();
    await page.fill("[name=link]", phone.link);
    await page.getByRole("button", { name: "Join" }).click();
    await shows(page, "#status", /Connected · all sent/);
    assert.equal((await base.field.query("surveys.*")).rows[0].value.place, place);
  });
}
