// The recipe "Work orders", with its files and its options.

import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { connect } from "../../js/src/index.js";
import { Base, WEB, eventually } from "./field.js";
import { textOf, tokenOf } from "./office.js";

const RECIPE = readFileSync(join(import.meta.dirname, "../../../docs/guides/recipes.md"), "utf8").split("\n## Work orders\n")[1].split("\n## ")[0];
const FILES = Object.fromEntries(RECIPE.matchAll(/^```\w+ (\S+)\n(.*?)^```/gms).map(([, name, text]) => [name, text]));
const AUTH = "export const token = () => localStorage.token ?? null; export const signOut = () => delete localStorage.token;";

async function startRecipe(t) {
  const store = /--store '(.*?)'/.exec(RECIPE)[1];
  const office = await Base.start(t, { hasRoot: true, hasAccessFile: false, store, options: ["--http-jwt", "jwt"], texts: { ...FILES, "app/auth.js": AUTH } });
  cpSync(join(import.meta.dirname, "../../js/src"), join(office.folder, "app/dhlrs"), { recursive: true });
  cpSync(join(WEB, "dhlrs-replica/src"), join(office.folder, "app/dhlrs-replica"), { recursive: true });
  return office;
}

async function signIn(device, token, name, page) {
  page = await device.emptyTab(page);
  await page.evaluate((token) => (localStorage.token = token), token);
  await page.goto(`${device.origin}/app/${name}.html`);
  return page;
}

const reads = (page, selector, expected) => eventually(async () => assert.deepEqual(await page.locator(selector).allTextContents(), expected));

test("a dispatcher assigns and moves orders, and two technicians work on one tablet", async (t) => {
  const office = await startRecipe(t);
  const [desk, tablet] = [await office.uninvitedPhone("desk"), await office.uninvitedPhone("tablet")];
  const token = tokenOf("dora", { roles: ["dispatcher"] });
  const [dispatcher, client] = [await signIn(desk, token, "dispatcher"), connect(office.url, { token })];
  for (const site of ["Dam", "Mill <b>"]) {
    await dispatcher.getByPlaceholder("Site").fill(site);
    await dispatcher.getByPlaceholder("Store").fill("tech-ana");
    await dispatcher.getByText("Assign", { exact: true }).click();
    await dispatcher.locator("li", { hasText: site }).waitFor();
  }
  const [dam, mill] = (await client.store("tech-*").query("orders.*", { sort: "site" })).rows.map(({ path }) => path);

  const page = await signIn(tablet, tokenOf("ana"), "technician");
  const alerts = [];
  page.on("dialog", (dialog) => (alerts.push(dialog.message()), dialog.dismiss()));
  const field = (site, name) => page.locator("form", { hasText: site }).locator(`[name=${name}]`);
  writeFileSync(join(office.folder, "valve.jpg"), "a valve");
  await field("Mill", "photo").setInputFiles(join(office.folder, "valve.jpg"));
  await reads(dispatcher, "#orders li", ["tech-ana, Dam, open, 0 photos:  Reassign", "tech-ana, Mill <b>, open, 1 photos:  Reassign"]);
  await reads(page, "output", ["All sent"]);

  tablet.goOffline();
  await field("Dam", "note").pressSequentially("Seal replaced.");
  await field("Dam", "done").check();
  await field("Mill", "note").pressSequentially("No access.");
  await reads(page, "output", ["Not yet sent"]);
  await client.store("tech-ana").set(`${dam}.note`, "Dog.", { base: "" });
  dispatcher.once("dialog", (dialog) => dialog.accept("tech-ben"));
  await dispatcher.locator("li", { hasText: "Mill" }).getByText("Reassign").click();
  await dispatcher.locator("li", { hasText: "tech-ben" }).waitFor();
  await page.getByText("Sign out").click();
  await reads(page, "h2", []);
  await eventually(async () => assert.match(alerts.join(), /unsent work stays/));

  await tablet.goOnline();
  await signIn(tablet, tokenOf("ben"), "technician", page);
  await reads(page, "h2", ["Mill <b>"]);
  const [photo] = Object.keys(await client.store("tech-ben").get(`${mill}.photos`));
  assert.equal(await textOf(client.store("tech-ben"), `${mill}.photos.${photo}`), "a valve");
  assert.equal(await client.store("tech-ana").get(`${dam}.done`), false);

  await signIn(tablet, tokenOf("ana"), "technician", page);
  await reads(page, "h2", ["Dam"]);
  await reads(page, "output", ["All sent"]);
  assert.match(await dispatcher.locator("li", { hasText: "Dam, done" }).textContent(), /: (Dog\. Seal replaced\.|Seal replaced\. Dog\.) /);
  await dispatcher.getByText("List late edits").click();
  await reads(dispatcher, "#late li", ["tech-ana, Mill <b>, open, 1 photos: No access. Dismiss"]);
  await dispatcher.getByText("Dismiss").click();
  await reads(dispatcher, "#late li", []);
  assert.equal(alerts.length, 1, alerts.join());
});
