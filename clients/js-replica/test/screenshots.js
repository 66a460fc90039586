// `node screenshots.js FOLDER` saves pictures of the field application and the inspector, at phone and desktop size. It takes the
// variables of the tests. `app-conflicts-phone.png` is `docs/field-app.png`.

import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { launch, newTab } from "../../../crates/dhlrs-http/tests/page/browser.js";
import { app, drawnPhoto, enter, joinAgain, press, save } from "./app.js";
import { Base, call, shows, TOKEN } from "./field.js";

const SIZES = { desktop: { width: 1280, height: 800 }, phone: { width: 390, height: 900 } };
/** The time for thumbnails to load, and for flashes to fade. */
const SETTLE_MS = 1_500;

async function shoot(page, name) {
  for (const [size, viewport] of Object.entries(SIZES)) {
    await page.setViewportSize(viewport);
    await page.evaluate(() => (scrollTo(0, 0), document.querySelector("#node > :last-child")?.scrollIntoView(false)));
    await sleep(SETTLE_MS);
    for (const [colorScheme, suffix] of [["dark", "-dark"], ["light", ""]]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(process.argv[2], `${name}-${size}${suffix}.png`) });
    }
  }
}

test("screenshots", async (t) => {
  const [base, browser] = await Promise.all([Base.start(t, { hasRoot: true }), launch()]);
  t.after(() => browser.close());
  const inspector = await newTab(browser, base.url);
  await inspector.setExtraHTTPHeaders({ Authorization: `Bearer ${TOKEN}` });
  await inspector.goto(base.url);
  const phones = [await base.phone("anna"), await base.phone("ben")];
  const [anna, ben] = await Promise.all(phones.map(app));
  const photo = async (hue) => ({ photo: await drawnPhoto(anna, hue), name: `IMG_${2000 + hue}.jpg` });
  await save(anna, { place: "North well", people: 40, notes: "Hand pump, 12 m deep." });
  await save(ben, { place: "Rua crossing", water: "none", people: 310, notes: "Dry since March. A truck comes on Fridays.", ...(await photo(35)) });
  await save(ben, { place: "School", water: "scarce", people: 120, ...(await photo(110)) });
  await base.meets(anna, ben);
  await shoot(anna, "app-online");
  await enter(anna, { of: "School", people: 125, ...(await photo(10)) });
  await save(ben, { of: "School", people: 130, ...(await photo(100)) });
  await base.meets(ben, anna);
  await press(anna, "Save changes");
  await shoot(anna, "app-refused");
  await press(anna, "Cancel");

  for (const phone of phones) phone.goOffline();
  await save(anna, { of: "North well", notes: "Do not drink: it smells of diesel.", ...(await photo(45)) });
  await save(ben, { of: "North well", notes: "New fence around the pump.", ...(await photo(140)) });
  await save(anna, { place: "Clinic", water: "scarce", people: 65, notes: "The tank leaks.", ...(await photo(80)) });
  await enter(anna, { place: "Market", people: 200, ...(await photo(20)) });
  await shoot(anna, "app-offline");
  for (const phone of phones) await phone.goOnline();
  await base.meets(anna, ben);
  await ben.getByLabel("Photo by anna").scrollIntoViewIfNeeded();
  await ben.getByLabel("Photo by anna").locator("canvas").waitFor();
  phones[1].goOffline();
  await save(ben, { place: "Hill camp", water: "none", people: 85, ...(await photo(60)) });
  await save(ben, { of: "School", people: 135 });
  await shoot(ben, "app-conflicts");

  const [{ path }] = (await base.field.query("surveys.*", { sort: "time" })).rows;
  const views = { first: "", record: `path=${path}&view=details`, photo: `path=${path}.photo&view=details`, table: "path=surveys&view=records", node: "view=node" };
  for (const [name, place] of Object.entries(views)) {
    await inspector.goto(`${base.url}/#store=field&${place}`);
    await shoot(inspector, `inspector-${name}`);
  }

  await enter(ben, { of: "Clinic", people: 70 });
  await base.run("revoke", "//field", (await call(ben, "status")).key);
  await phones[1].goOnline();
  await shows(ben, "#status", /Cut off/);
  await shoot(ben, "app-cut-off");
  await joinAgain(phones[1], ben);
  await ben.locator("#drafts").waitFor();
  await shoot(ben, "app-drafts");
});
