// Daily work with records: forms, files, renames, imports, exports and conflicts.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Decimal } from "../../../../clients/js/src/index.js";
import { button, downloads, eventually, shows } from "./browser.js";
import { PHONE, attached, choose, hasText, holds, labelled, open, picture, showsPictures, started, view } from "./desk.js";

test("a record opens as a form with all its fields, also on a phone", async (t) => {
  const { node, store } = await started(t);
  const anna = { name: "Anna", age: 31, fee: new Decimal("1.50"), paid: false, address: { city: "Graz" }, pets: [{ kind: "cat" }] };
  await store.set("people", { anna, ben: { name: "Ben" } });
  await store.attach("people.anna.photo", picture(10), { name: "anna.png" });
  const page = await open(t, node.url, "store=main&path=people&view=records", PHONE);
  await page.getByRole("link", { name: "anna", exact: true }).click();
  for (const [name, text] of Object.entries({ name: "Anna", age: "31", fee: "1.50", paid: "false", "address › city": "Graz", "pets › #0 › kind": "cat" })) {
    await hasText(labelled(page, name), text);
    const { x, width } = await labelled(page, name).boundingBox();
    assert.ok(x + width <= PHONE.viewport.width, name);
  }
  await showsPictures(page, "#record", [10]);

  await labelled(page, "age").fill("old");
  await labelled(page, "fee").fill("2.00");
  await labelled(page, "paid").selectOption("true");
  await labelled(page, "address › city").fill("Linz");
  await button(page, "Save").click();
  await shows(page, "#record footer", /age: This is no int/);
  await labelled(page, "age").fill("32");
  await store.patch("people.anna", { name: "Anne", age: 40 });
  await button(page, "Save").click();
  await shows(page, "#record", /Another writer has set 40.*nothing was written/s);
  assert.equal(await store.get("people.anna.paid"), false);
  await button(page, "Replace with mine").click();
  const photo = await store.get("people.anna.photo");
  await holds(store, "people.anna", { ...anna, name: "Anne", age: 32, fee: new Decimal("2.00"), paid: true, address: { city: "Linz" }, photo });

  await page.locator("#record footer").waitFor({ state: "detached" });
  await labelled(page, "name").fill("Ghost");
  await store.remove("people.anna");
  await shows(page, "#details", /Nothing is at this path/);
  await button(page, "Save").click();
  await shows(page, "#record footer", /removed or renamed/);
  await hasText(labelled(page, "name"), "Ghost");
  assert.equal(await store.get("people.anna"), undefined);
});

test("the filter and the sort are in the URL", async (t) => {
  const { node, store } = await started(t);
  await store.set("orders", { o1: { total: 1 }, o2: { total: 2 }, o3: { total: 3 } });
  const page = await open(t, node.url, "store=main&path=orders&view=records");
  const isFiltered = async () => {
    await shows(page, "#records tbody", /^o3\s+3\s+o2\s+2\s*$/);
    await hasText(labelled(page, "Filter"), "total > 1");
  };
  await labelled(page, "Filter").fill("total > 1");
  await button(page, "Apply").click();
  await button(page, "total").click();
  await button(page, "total ↑").click();
  await isFiltered();
  await page.reload();
  await isFiltered();
  await page.locator('#records tr[data-key="o2"] td').last().click();
  await hasText(labelled(page, "total"), "2");
  assert.doesNotMatch(page.url(), /where/);
  await page.evaluate(() => history.back());
  await isFiltered();
});

test("a file is uploaded and replaced, and a renamed record keeps it and its attributes", async (t) => {
  const { node, store } = await started(t);
  await store.set("people", { anna: { age: 3 }, ben: { age: 4 } });
  await store.set("people.anna?rank", 1);
  const page = await open(t, node.url, "store=main&path=people.anna");
  const hasPhoto = (path, red) => eventually(async () => assert.deepEqual(await attached(store, path), picture(red)));
  await button(page, "Add file").click();
  await labelled(page, "Label").fill("photo");
  await choose(node, labelled(page, "File"), "a.png", picture(1));
  await button(page, "Save").click();
  await hasPhoto("people.anna.photo", 1);
  await page.locator("#editor").waitFor({ state: "hidden" });
  await choose(node, labelled(page, "photo"), "b.png", picture(2));
  await button(page, "Save").click();
  await hasPhoto("people.anna.photo", 2);

  await page.locator("#record footer").waitFor({ state: "detached" });
  await button(page, "Rename").click();
  await labelled(page, "Label").fill("ben");
  await button(page, "Save").click();
  await page.locator("#editor-note").waitFor();
  await labelled(page, "Label").fill("anna2");
  await button(page, "Save").click();
  await hasPhoto("people.anna2.photo", 2);
  assert.deepEqual([await store.get("people.anna2?rank"), await store.get("people.anna"), await store.get("people.ben")], [1, undefined, { age: 4 }]);

  await shows(page, "#details-head", /anna2/);
  await page.locator("#record").getByRole("link", { name: "photo", exact: true }).click();
  await button(page, "Replace file").click();
  await choose(node, labelled(page, "File"), "c.png", picture(3));
  await button(page, "Save").click();
  await hasPhoto("people.anna2.photo", 3);
  assert.equal((await store.get("people.anna2.photo")).$file.name, "c.png");
});

test("an empty list gets its first record, and the next one from a form", async (t) => {
  const { node, store } = await started(t);
  await store.set("todo", []);
  const page = await open(t, node.url, "store=main&path=todo&view=records");
  await button(page, "New record").click();
  await labelled(page, "Value").fill('{"task":"sweep","hours":1}');
  await button(page, "Save").click();
  await shows(page, "#records-pages", /of 1 record/);
  await button(page, "New record").click();
  await labelled(page, "task").fill("42");
  await labelled(page, "hours").fill("2");
  await button(page, "Save").click();
  await shows(page, "#records-pages", /of 2 records/);
  assert.deepEqual(await store.get("todo"), [{ task: "sweep", hours: 1 }, { task: "42", hours: 2 }]);
});

test("a file is imported after a preview, and the table is exported", async (t) => {
  const { node, store } = await started(t);
  await store.set("parts", { p1: { id: "p1", count: 1 } });
  const page = await open(t, node.url, "store=main&path=parts&view=records&where=count>5");
  const dialog = page.locator("#importer");
  await button(page, "Import").click();
  await choose(node, labelled(page, "File to import"), "bad.json", "{");
  await button(dialog, "Preview").click();
  await shows(page, "#importer .bad", /bad\.json/);
  await choose(node, labelled(page, "File to import"), "large.csv", `id\n${"p\n".repeat(150_000)}`);
  await button(dialog, "Preview").click();
  await shows(page, "#importer", /too large for a preview.*Import/s);
  await choose(node, labelled(page, "File to import"), "parts.csv", "id;count\np1;5\np2;7\n");
  await dialog.getByLabel("Key").fill("id");
  await button(dialog, "Preview").click();
  await shows(page, "#importer-notes", /2 values added, 1 value changed/);
  assert.deepEqual(await store.get("parts"), { p1: { id: "p1", count: 1 } });
  await store.set("parts.p1.count", 5);
  await button(dialog, "Import").click();
  await shows(page, "#importer-notes", /Planned: 2 values added\./);
  await button(dialog, "Import").click();
  await shows(page, "#importer-notes", /Imported/);
  assert.deepEqual(await store.get("parts"), { p1: { id: "p1", count: 5 }, p2: { id: "p2", count: 7 } });
  await button(dialog, "Close").click();
  await downloads(page, "Export CSV", "id,count\np2,7\n");
  await downloads(page, "Export JSON", '{\n"p2":{"id":"p2","count":7}\n}\n');
});

test("each value of a conflict can be kept, and a saved winner closes its conflict", async (t) => {
  const [hill, base] = [await started(t, "--name test/hill --store main=replicated --data data"), await started(t, "--name test/base --store main=replicated")];
  const noteOf = (red) => `${"A long note. ".repeat(40)}End ${red}.`;
  for (const [{ store }, red] of [[hill, 10], [base, 200]]) {
    for (const field of ["lost", "won", "saved"]) await store.set(["well", field], noteOf(red));
    for (const field of ["roof", "pump"]) await store.attach(["well", field], picture(red), { name: `${red}.png` });
  }
  await hill.node.kill();
  await hill.node.start("--connect", base.node.wsUrl);
  const openPaths = async () => [...new Set((await base.store.conflicts()).map(({ path }) => path))];
  await eventually(async () => assert.equal((await openPaths()).length, 5));

  const page = await open(t, base.node.url, "store=main&path=well&view=details", PHONE);
  const cardOf = (field) => `#details-conflicts article:has([title="well.${field}"])`;
  await shows(page, cardOf("lost"), /End 200\.\s+test\/base.*End 10\.\s+test\/hill/s);
  await showsPictures(page, cardOf("roof"), [200, 10]);
  for (const [field, at] of [["lost", 1], ["won", 0], ["roof", 1], ["pump", 0]]) {
    await button(page.locator(cardOf(field)), "Keep this").nth(at).click();
    await page.locator(cardOf(field)).waitFor({ state: "detached" });
  }
  await page.locator(cardOf("saved")).getByRole("link").click();
  await button(page, "Edit").click();
  await button(page, "Save").click();
  await eventually(async () => assert.deepEqual(await openPaths(), []));
  const { lost, won, saved, roof } = await base.store.get("well");
  assert.deepEqual([lost, won, saved, roof.$file.name], [noteOf(10), noteOf(200), noteOf(200), "10.png"]);
  assert.deepEqual([await attached(base.store, "well.roof"), await attached(base.store, "well.pump")], [picture(10), picture(200)]);
  await view(page, "Tree");
  await page.locator("#conflicts").waitFor({ state: "hidden" });
});
