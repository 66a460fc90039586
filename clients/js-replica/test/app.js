// Uses the field application as a person does.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";

import { eventually, shows } from "./field.js";

/** Joins, and also gives the page the copy as `field`. It answers each question with yes. */
export async function app(phone) {
  const page = await phone.context.newPage();
  page.on("dialog", (dialog) => (assert.equal(dialog.type(), "confirm"), dialog.accept()));
  await page.goto(phone.link);
  await shows(page, "#status", /Connected · all sent/);
  await page.evaluate(() => navigator.serviceWorker.ready);
  await page.locator("#online-only").waitFor({ state: "hidden" });
  return phone.open(page);
}

export const contentAt = async (base, path) => Buffer.from(await (await base.field.fetch(path)).arrayBuffer());

export const itemOf = (page, place) => page.getByRole("listitem").filter({ hasText: place });

export const press = (within, name) => within.getByRole("button", { name, exact: true }).click();

/** Fills the form: for a new record, or for that of the place `of`. */
export async function enter(page, { of, photo, name = "well.jpg", mimeType = "image/jpeg", water = of ? undefined : "good", ...fields }) {
  if (of) {
    await press(itemOf(page, of), "Edit");
    await page.locator("[name=place]:focus").waitFor();
  }
  if (water) await page.check(`[value=${water}]`);
  for (const [name, value] of Object.entries(fields)) {
    // In Firefox, `fill` appends to a number.
    await page.locator(`[name=${name}]`).evaluate((input) => (input.value = ""));
    await page.fill(`[name=${name}]`, String(value));
  }
  if (!photo) return;
  await page.setInputFiles("[name=photo]", { name, mimeType, buffer: photo });
  await page.getByLabel("Chosen photo").waitFor();
}

export async function save(page, input) {
  if (input) await enter(page, input);
  await page.click("#save");
  await eventually(async () => assert.equal(await page.inputValue("#survey:not([inert]) [name=place]"), "", await page.innerText("#error")));
}

/** The JSON of the file that a button saves. */
export async function exported(phone, page, button = "Export unsent records") {
  rmSync(phone.downloads, { recursive: true, force: true });
  mkdirSync(phone.downloads);
  await press(page, button);
  return eventually(() => JSON.parse(readFileSync(join(phone.downloads, readdirSync(phone.downloads)[0]))));
}

/** Enters a new invitation. */
export async function joinAgain(phone, page) {
  await phone.invite();
  await phone.goOnline();
  await page.fill("[name=link]", phone.link);
  await Promise.all([page.waitForEvent("load"), press(page, "Join")]);
}

/** A JPEG of a hand pump, on ground of this hue. */
export async function drawnPhoto(page, hue) {
  const url = await page.evaluate((hue) => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 1200, height: 900 });
    const pen = canvas.getContext("2d");
    const shapes = [
      ["#bfdff2", "M0 0H120V90H0Z"],
      [`hsl(${hue} 22% 52%)`, `M0 50Q${hue / 2} 14 70 44T120 34V90H0Z`],
      [`hsl(${hue} 38% 42%)`, "M0 60Q60 48 120 62V90H0Z"],
      ["#d6d3d1", "M42 70H80L85 79H37Z"],
      [`hsl(${hue * 5} 45% 28%)`, "M57 72V50H49V55H45V46H57V32H65V35L86 50L84 53L65 40V72Z"],
    ];
    pen.scale(10, 10);
    for (const [fillStyle, outline] of shapes) Object.assign(pen, { fillStyle }).fill(new Path2D(outline));
    return canvas.toDataURL("image/jpeg");
  }, hue);
  return Buffer.from(url.split(",")[1], "base64");
}
