// The form of the field application loses no input, and overwrites nothing unseen.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";

import { app, contentAt, drawnPhoto, enter, itemOf, press, save } from "./app.js";
import { Base, call, eventually, shows } from "./field.js";

/** A phone with the record of a spring, which has a photo. */
async function withSpring(t) {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await app(phone);
  const photo = await drawnPhoto(page, 30);
  await save(page, { place: "Spring", people: 7, photo });
  await base.meets(page);
  const [{ path }] = (await base.field.query("surveys.*")).rows;
  return { base, phone, page, photo, path };
}

const answersOf = (page) => Promise.all(["place", "people", "notes"].map((name) => page.inputValue(`main:not([hidden]) [name=${name}]`)));

test("the form shows a record's photo, and removes the photo and the record", async (t) => {
  const { base, page, path } = await withSpring(t);
  assert.ok(await page.locator("#remove").isHidden());
  await enter(page, { of: "Spring" });
  await page.getByLabel("Saved photo").locator("canvas").waitFor();
  await press(page, "Remove the photo");
  await page.reload();
  await save(page);
  await eventually(async () => assert.deepEqual(Object.keys(await base.field.get(path)).sort(), ["people", "place", "team", "time", "water"]));

  await enter(page, { of: "Spring" });
  await base.field.set(`${path}.notes`, "Keep this one.");
  await shows(page, "#records", /Keep this one/);
  await press(page, "Remove the record");
  await shows(page, "#error", /Not removed/);
  assert.deepEqual(await answersOf(page), ["Spring", "7", "Keep this one."]);
  await press(page, "Remove the record");
  await shows(page, "#totals", /^0 records/);
  await shows(page, "#survey h2", /New record/);
  await eventually(async () => assert.equal(await base.field.get(path), undefined));
});

test("a photo that arrives under an open form is shown before a save replaces it", async (t) => {
  const { base, page, path } = await withSpring(t);
  const [own, theirs] = [await drawnPhoto(page, 80), await drawnPhoto(page, 140)];
  await enter(page, { of: "Spring", notes: "Fenced.", photo: own });
  await base.field.attach(`${path}.photo`, theirs, { name: "theirs.jpg" });
  await base.meets(page);
  await press(page, "Save changes");
  await shows(page, "#meanwhile", /changed the photo to “theirs\.jpg”/);
  await page.locator("#save").dispatchEvent("click", { detail: 2 });
  await base.meets(page);
  await page.reload();
  await page.getByLabel("Photo of the other team").scrollIntoViewIfNeeded();
  await page.getByLabel("Photo of the other team").locator("canvas").waitFor();
  assert.deepEqual([await contentAt(base, `${path}.photo`), await base.field.get(`${path}.notes`)], [theirs, undefined]);

  await save(page);
  await eventually(async () => assert.deepEqual([await contentAt(base, `${path}.photo`), await base.field.get(`${path}.notes`)], [own, "Fenced."]));
});

test("a save of a removed record is refused, and a restore keeps its path, its team and its photo", async (t) => {
  const { base, page, photo, path } = await withSpring(t);
  const before = await base.field.get(path);
  await enter(page, { of: "Spring", people: 8 });
  await base.field.remove(path);
  await shows(page, "#totals", /^0 records/);
  await press(page, "Save changes");
  await shows(page, "#meanwhile", /has removed this record/);
  assert.deepEqual((await call(page, "query", "surveys.*")).rows, []);

  await press(page, "Restore the record");
  await itemOf(page, "8 people").waitFor();
  await base.meets(page);
  assert.deepEqual((await base.field.query("surveys.*")).rows.map((row) => [row.path, row.value]), [[path, { ...before, people: 8 }]]);
  assert.deepEqual([await contentAt(base, `${path}.photo`), await base.field.get("visits")], [photo, 1]);
});

test("two teams that replace a photo offline, or both restore a record, get a conflict", async (t) => {
  const { base, phone, page, path } = await withSpring(t);
  const phones = [phone, await base.phone("ben")];
  const pages = [page, await app(phones[1])];
  const apart = async (work) => {
    for (const own of phones) own.goOffline();
    for (const [at, own] of pages.entries()) await work(own, at);
    for (const own of phones) await own.goOnline();
    await base.meets(...pages);
  };
  const photos = [await drawnPhoto(page, 80), await drawnPhoto(page, 140)];
  await apart((own, at) => save(own, { of: "Spring", photo: photos[at], name: `${at}.jpg` }));
  await shows(page, "#conflicts", /^1 conflict.*on the photo.*1\.jpg\s+ben.*0\.jpg\s+anna/s);
  await press(page, "Keep “0.jpg”");
  await page.locator("#conflicts").waitFor({ state: "hidden" });
  await base.meets(...pages);
  assert.deepEqual(await contentAt(base, `${path}.photo`), photos[0]);

  await pages[1].locator("#conflicts").waitFor({ state: "hidden" });
  for (const [at, own] of pages.entries()) {
    await enter(own, { of: "Spring", people: 20 + at });
    await own.getByLabel("Saved photo").locator("canvas").waitFor();
  }
  await base.field.remove(path);
  await base.meets(...pages);
  await apart(async (own) => {
    await press(own, "Save changes");
    await press(own, "Restore the record");
    await itemOf(own, "Spring").waitFor();
  });
  await shows(page, "#conflicts", /^1 conflict.*saved this record separately.*people: 20/s);
  await press(page, "Restore it");
  await shows(pages[1], "#list", /1 record, 1 visit.*20 people/s);
});

test("after a refusal, the form shows all changes of the other team, and a save keeps them", async (t) => {
  const { base, page, path } = await withSpring(t);
  await enter(page, { of: "Spring", notes: "Muddy." });
  await base.field.patch(path, { notes: "Clear.", people: 9, water: "none" });
  await base.meets(page);
  await press(page, "Save changes");
  await shows(page, "#meanwhile", /^Another team has changed the notes to “Clear\.”\.\s+Save again/);
  assert.deepEqual(await answersOf(page), ["Spring", "9", "Muddy."]);
  assert.ok(await page.isChecked("[value=none]"));

  await enter(page, { water: "scarce", people: 10 });
  await base.field.set(`${path}.people`, 11);
  await base.meets(page);
  await press(page, "Save changes");
  await shows(page, "#meanwhile", /number of people to “11”/);
  await base.field.set(`${path}.place`, "Old spring");
  await base.meets(page);
  await save(page, { water: "none", people: 11 });
  await base.meets(page);
  const { place, water, people, notes } = await base.field.get(path);
  assert.deepEqual([place, water, people, notes], ["Old spring", "none", 11, "Muddy."]);
});

test("an edit is no visit, and a refused photo saves nothing", async (t) => {
  const { base, page, path } = await withSpring(t);
  await save(page, { of: "Spring", people: 8 });
  // A file of over 64 MiB is too large for `setInputFiles`.
  const chooseHuge = () => page.locator("[name=photo]").evaluate((input) => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([new Uint8Array(2 ** 26 + 1)], "huge.jpg"));
    Object.assign(input, { files: transfer.files }).dispatchEvent(new Event("change"));
  });
  for (const input of [{ of: "Spring", people: 9 }, { place: "Pond", people: 3 }]) {
    await enter(page, input);
    await chooseHuge();
    await shows(page, "#chosen", /huge\.jpg/);
    await page.click("#save");
    await shows(page, "#error", /too large/);
    await base.meets(page);
    assert.deepEqual([Object.keys(await base.field.get("surveys")).length, await base.field.get(`${path}.people`), await base.field.get("visits")], [1, 8, 1]);
    if (input.of) await press(page, "Cancel").then(() => shows(page, "#survey:not([inert]) h2", /New record/));
  }
  await press(page, "Remove the photo");
  await save(page);
  await shows(page, "#totals", /2 records, 2 visits/);
});

test("an unfinished form belongs to one tab, and outlasts that tab", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const [first, photo] = [await app(phone), randomBytes(1_000)];
  await enter(first, { place: "Dam", people: 1, photo });
  const second = await app(phone);
  assert.deepEqual(await answersOf(second), ["", "", ""]);
  await enter(second, { place: "Mill", people: 2 });
  for (const [page, answers, photos] of [[first, ["Dam", "1", ""], 1], [second, ["Mill", "2", ""], 0]]) {
    await page.goto(`${phone.origin}/app/empty.html`);
    await page.goBack();
    // Firefox reports a download that a reload cuts short as an error of the page.
    await shows(page, "#status", /Connected/);
    await page.reload();
    assert.deepEqual([await answersOf(page), await page.getByLabel("Chosen photo").count()], [answers, photos]);
  }
  await save(second);

  await phone.context.close();
  await phone.start();
  const next = await app(phone);
  await save(next);
  await shows(next, "#totals", /2 records/);
  await base.meets(next);
  const [{ path }] = (await base.field.query("surveys.*", { where: 'place == "Dam"' })).rows;
  assert.deepEqual(await contentAt(base, `${path}.photo`), photo);
  assert.deepEqual(await next.evaluate(async () => [Object.keys(localStorage), await (await caches.open("field-form")).keys()]), [[], []]);
});

test("the next user of a phone neither sees nor sends an unfinished form", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await app(phone);
  await enter(page, { place: "Secret", people: 1, photo: randomBytes(1_000) });
  await base.meets(page);
  const reloaded = page.waitForEvent("load");
  await call(await phone.tab(), "destroy");
  await reloaded;
  await shows(page, "#status", /Not joined/);
  phone.name = "ben";
  await phone.invite();
  const next = await app(phone);
  await page.reload();
  await shows(page, "#team", /ben/);
  for (const own of [page, next]) assert.deepEqual([await answersOf(own), await own.getByLabel("Chosen photo").count()], [["", "", ""], 0]);
});

test("an unfinished form of 0.1.3 is continued, with its photo", async (t) => {
  const { base, phone, page, path } = await withSpring(t);
  const { team, time, water } = await base.field.get(path);
  const before = { place: "Spring", water, people: "7", notes: "" };
  const kept = { answers: { ...before, notes: "Dry." }, edited: { path, before, base: { place: "Spring", water, people: 7 } }, photoName: "old.png" };
  await page.evaluate(async (kept) => {
    localStorage.setItem("field-form", JSON.stringify(kept));
    await (await caches.open("field-form")).put("field-form", new Response("old photo"));
  }, kept);
  await page.reload();
  await shows(page, "#chosen", /old\.png/);
  await save(page);
  await base.meets(await phone.tab());
  assert.partialDeepStrictEqual(await base.field.get(path), { place: "Spring", notes: "Dry.", team, time });
  assert.equal(await (await base.field.fetch(`${path}.photo`)).text(), "old photo");
});
