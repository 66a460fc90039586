// What a person does in the inspector.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, test } from "node:test";

import { Decimal, Timestamp, connect } from "../../../../clients/js/src/index.js";
import { TestNode } from "../../../../clients/js/test/node.js";
import { button, downloads, drawnRows, enterPair, eventually, launchWithDownloads, newTab, rowOf, shows } from "./browser.js";

const MARKUP = "<img src=x onerror=alert(1)>";

const node = new TestNode("--name", "test/base", "--data", "data", "--store", "main", "--store", "field=replicated");
let browser, client, store;
before(async () => {
  [browser] = await Promise.all([launchWithDownloads(), node.start()]);
  client = connect(node.url, { exactFloats: true });
  store = client.store("main");
});
after(() => browser.close().finally(() => node.stop()));

/** Opens the page when its stream runs. The test fails on any problem but the listed statuses, which Chromium logs as errors. */
async function open(t, hash, { statuses = [], ...options } = {}) {
  const page = await newTab(browser, node.url, options);
  t.after(async () => {
    await page.context().close();
    assert.deepEqual(page.problems.filter((text) => !statuses.some((status) => text.includes(`status of ${status}`))), []);
  });
  await page.goto(`${node.url}/#${hash}`);
  await eventually(() => assert.ok(page.calls.includes("/v2/streams")));
  return page;
}

/** A screenshot of the inspector itself would add a style to it, which its policy refuses. */
async function blankPicture(width, height) {
  const page = await browser.newPage();
  return page.screenshot({ clip: { x: 0, y: 0, width, height } }).finally(() => page.close());
}

const holds = (path, value) => eventually(async () => assert.deepEqual(await store.get(path), value));

test("edits with the keyboard alone reach the store, with their types", async (t) => {
  await store.set("", { order: { total: new Decimal("12.50"), note: "x" } });
  const page = await open(t, "store=main", { statuses: [404] });
  const press = async (...keys) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  await rowOf(page, "order.total").waitFor();
  await press("/", "Tab", "ArrowDown", "ArrowRight", "Enter");
  await page.locator("#editor-value:focus").waitFor();
  await page.keyboard.type("13.00");
  await press("Enter");
  await holds("order.total", new Decimal("13.00"));
  assert.match(page.url(), /#store=main&path=order\.total$/);

  await page.locator("#tree:focus").waitFor();
  await press("ArrowDown", "Delete");
  await page.locator("#editor-save:focus").waitFor();
  await press("Enter");
  await holds("order.note", undefined);
  await shows(page, "#record", /^total\s+decimal\s*$/);

  await button(page, "Add child").press("Enter");
  await enterPair(page, "a.b", "9223372036854775807");
  await holds(["order", "a.b"], 2n ** 63n - 1n);
  await page.locator("#editor").waitFor({ state: "hidden" });
  await button(page, "Add attribute").press("Enter");
  await enterPair(page, "x&y", "red");
  await holds("order?", { "x&y": "red" });
});

test("a conflict is shown, and overwritten only on request", async (t) => {
  await store.set("", { stock: 5, busy: { n: 0 } });
  const page = await open(t, "store=main&path=stock", { statuses: [412] });
  await button(page, "Edit").click();
  await page.getByLabel("Value").fill("six");
  await button(page, "Save").click();
  await shows(page, "#editor-note", /This is no int/);
  await page.getByLabel("Value").fill("6");
  await store.set("stock", 77);
  await shows(page, "#shown-value", /^77$/);
  await button(page, "Save").click();
  await shows(page, "#editor-note", /Conflict.*77/s);
  assert.equal(await store.get("stock"), 77);
  await store.set("stock", 88);
  await button(page, "Replace it with mine").click();
  await shows(page, "#editor-note", /Conflict.*88/s);
  await button(page, "Replace it with mine").click();
  await holds("stock", 6);

  await rowOf(page, "busy").click();
  await button(page, "Add child").click();
  await enterPair(page, "n", "1");
  await shows(page, "#editor-note", /exists already/);
  await button(page, "Cancel").click();
  await button(page, "Remove").first().click();
  await store.set("busy.n", 2);
  await page.locator("#editor-save").click();
  await shows(page, "#editor-note", /Conflict/);
  assert.deepEqual(await store.get("busy"), { n: 2 });
});

test("an owned store shows its history on request, with old and new values", async (t) => {
  await store.set("rates.night", 11);
  await store.set("rates.night", 14, { reason: MARKUP });
  const page = await open(t, "store=main&path=rates.night");
  await button(page, "Show").click();
  await shows(page, "#details", /History.*anonymous:http.*onerror.*value\s*11\s*→\s*14.*insert\s*11/s);
  await store.remove("rates");
});

test("markup in labels, values, attributes, reasons and file names stays text", async (t) => {
  const field = client.store("field");
  const page = await open(t, "store=field");
  await field.set([MARKUP], MARKUP, { reason: MARKUP });
  await field.set("<img src=x onerror=alert(1)>?<img>", MARKUP);
  await eventually(async () => assert.deepEqual(await drawnRows(page), [[1, MARKUP, `"${MARKUP}"`]]));
  await field.set([MARKUP], null);
  await field.attach([MARKUP], "<script>alert(1)</script>", { name: "<img>.html", type: "text/html" });
  await rowOf(page, MARKUP).click();
  await shows(page, "#details", /Attachment.*<img>\.html.*Attributes.*<img>.*History.*onerror/s);
  await shows(page, "#details", /History.*anonymous:http.*onerror.*onerror/s);
  await shows(page, "#changes", /onerror.*onerror.*onerror/s);
  await downloads(page, "Download", "<script>alert(1)</script>");
  await field.set("text", MARKUP);
  await page.getByLabel("Path or pattern").fill("*");
  await page.keyboard.press("Enter");
  await shows(page, "#matches", /onerror.*onerror/s);
  assert.equal(await page.locator("main img, main script").count(), 0);
});

test("matches stay current, and a paused list of changes stands still", async (t) => {
  await store.set("", { o1: { total: 1 } });
  const page = await open(t, "store=main");
  await page.getByLabel("Path or pattern").fill("*.total");
  await page.keyboard.press("Enter");
  await button(page, "Pause").click();
  await store.set("o1.total", 42, { reason: "recount" });
  await shows(page, "#matches", /o1\.total\s+42/);
  await shows(page, "#changes-count", /paused, 1 new/);
  assert.equal(await page.locator("#changes li").count(), 0);
  await button(page, "Resume").click();
  await shows(page, "#changes", /o1\.total\s+42\s+recount/);
});

test("concurrent values and the peer show, in a window 400 px wide", async (t) => {
  const peer = new TestNode("--name", "test/hill", "--store", "field=replicated", "--data", "data");
  t.after(() => peer.stop());
  await connect((await peer.start()).url).store("field").set("depth", 31);
  await peer.kill();
  await client.store("field").set("depth", 33);
  await peer.start("--connect", node.wsUrl);
  await eventually(async () => assert.equal((await client.store("field").history("depth", { siblings: true })).length, 2));

  const page = await open(t, "store=field&path=depth", { viewport: { width: 400, height: 700 } });
  const views = [
    ["Bag node", "#details-pane", /Concurrent values.*33.*31/s],
    ["Changes", "#changes-pane", /Pause/],
    ["Node", "#node", /test\/hill\s+connected\s+ws.*Replica field.*in sync/s],
    ["Tree", "#tree-pane", /1 open conflict\s+depth.*33\s+test\/base.*31\s+test\/hill.*depth/s],
  ];
  for (const [name, selector, text] of views) {
    await page.getByRole("link", { name, exact: true }).click();
    await page.locator(selector).waitFor();
    await shows(page, selector, text);
    const { x, width } = await page.locator(selector).boundingBox();
    assert.ok(x + width <= 400 && (await page.evaluate(() => document.documentElement.scrollWidth)) <= 400, name);
  }

  await peer.kill();
  await node.run("set", "//field/depth", "33", "--confirm");
  // After a slow read, the page waits up to 40 s before the next.
  await page.locator("#conflicts").waitFor({ state: "hidden", timeout: 90_000 });
  await page.getByRole("link", { name: "Node", exact: true }).click();
  await shows(page, '[data-key="Replica field"]', /Last contact\s+Version.*test\/hill\s+was (not )?in sync\s+[\d :-]+/s);
});

test("a record shows with a short label, its picture, and one entry for each write", async (t) => {
  const field = connect(node.url).store("field");
  const { path } = await field.append("huts", { name: "Ridge", beds: 6 });
  const page = await open(t, `store=field&path=${path}`);
  const picture = await blankPicture(960, 100);
  await field.attach(`${path}.photo`, picture, { name: "roof.png", type: "image/png" });
  await eventually(async () => {
    const [attached, appended, ...others] = await page.locator(".write ol").allInnerTexts();
    assert.match(attached, /^attach\s+photo\s+roof\.png [^\n]+$/);
    assert.deepEqual([appended.split("\n"), others], [["set", "name", '"Ridge"', "set", "beds", "6"], []]);
  });
  assert.equal(await rowOf(page, path).locator(".label").innerText(), `…${path.slice(-8)}`);
  assert.ok(!(await page.innerText("main")).includes(path.slice(-36)));

  await page.goto(`${node.url}/#store=field&path=${path}.photo`);
  await rowOf(page, `${path}.photo`).getByText("roof.png").waitFor();
  assert.deepEqual(await page.getByLabel("Thumbnail").evaluate(({ width, height }) => [width, height]), [480, 50]);
  await field.attach(`${path}.photo`, '<svg xmlns="http://www.w3.org/2000/svg" onload="alert(1)"/>', { name: "roof.png", type: "image/svg+xml" });
  await shows(page, "#details", /No thumbnail/);
  assert.equal(await page.locator("#details :is(canvas, svg, [src])").count(), 0);
});

test("the table filters, sorts, pages and exports text as text", async (t) => {
  const note = (at) => (at === 249 ? "=1+1" : MARKUP);
  await store.set("", { orders: Object.fromEntries(Array.from({ length: 250 }, (_, at) => [`o${at}`, { total: at, note: note(at) }])) });
  const page = await open(t, "store=main&path=orders&view=records", { statuses: [400] });
  await button(page, "Next").click();
  await shows(page, "#records-pages", /101–200 of 250/);
  for (const [where, selector, shown] of [["total = 1", "#records-notes", /where:1:7/], ["total > 247", "#records-pages", /of 2 records/]]) {
    await page.fill("#records-where", where);
    await button(page, "Apply").click();
    await shows(page, selector, shown);
  }
  await button(page, "total").dblclick();
  await shows(page, "#records tbody", /^o249/);
  await downloads(page, "Export CSV", `label,total,note\no249,249,'=1+1\no248,248,${MARKUP}\n`);
});

test("the table shows plain text, local times, photos first, and the rows with a conflict", async (t) => {
  const peer = new TestNode("--name", "test/ford", "--store", "field=replicated", "--data", "data");
  t.after(() => peer.stop());
  const field = connect(node.url).store("field");
  await connect((await peer.start()).url).store("field").set(["gauges", "g.1", "level"], 3);
  await peer.kill();
  const read = new Timestamp("2026-01-31T20:00:05.5Z");
  await field.set("gauges", { "g.1": { level: 4, note: 'A "dry"\nbed', read }, g: { level: 5, note: MARKUP } });
  const page = await open(t, "store=field&path=gauges&view=records", { timezoneId: "Asia/Kolkata" });
  const picture = await blankPicture(200, 100);
  await field.attach("gauges.g.photo", picture, { name: "bank.png", type: "image/png" });
  const cellsOf = (label) => page.locator(`#records tr[data-key="${label}"] td`).allInnerTexts();
  await shows(page, "#records thead", /^\$label\s+photo\s+level\s+note\s+read\s*$/);
  assert.deepEqual(await cellsOf("g.1"), ["g.1", "", "4", 'A "dry" bed', "2026-02-01 01:30:05"]);
  assert.equal(await page.locator("#records time").getAttribute("title"), String(read));
  const opacity = () => page.locator("#records canvas").evaluate((canvas) => canvas.getContext("2d").getImageData(9, 9, 1, 1).data[3]);
  await eventually(async () => assert.equal(await opacity(), 255));

  await peer.start("--connect", node.wsUrl);
  const mark = page.locator("#records").getByRole("link", { name: "conflict" });
  await mark.waitFor({ timeout: 90_000 });
  assert.deepEqual([(await cellsOf("g.1"))[0], (await cellsOf("g"))[0], await opacity()], ["g.1conflict", "g", 255]);
  assert.match(await mark.getAttribute("href"), /path=gauges\.g%5C\.1\.level&view=details$/);
  await peer.kill();
  await node.run("set", "//field/gauges.g\\.1.level", "4", "--confirm");
  await mark.waitFor({ state: "detached", timeout: 90_000 });
});

test("a branch is edited as JSON, unless another writer has changed it", async (t) => {
  await node.run("set", "//main", '{"o":{"t":21.0,"items":[{"price":{"$dec":"1.50"}}]}}', "--type=json");
  // The item changes in all its values, so it gets a new label while the tree shows the old one.
  const page = await open(t, "store=main&path=o&view=document", { statuses: [404] });
  const text = '{\n  "t": 21.0,\n  "items": [\n    {\n      "price": {"$dec":"1.50"}\n    }\n  ]\n}';
  await eventually(async () => assert.equal(await page.inputValue("#document"), text));
  await page.fill("#document", text.replace("1.50", "2.00"));
  await button(page, "Save").click();
  await holds("o.items.0.price", new Decimal("2.00"));
  await page.fill("#document", "{}");
  await store.set("o.t", 5);
  await button(page, "Save").click();
  await shows(page, "#document-notes", /Conflict/);
  await holds("o.t", 5);
});

test("a conclusion shows its rule and its facts", async (t) => {
  const ruled = new TestNode("--store=main", "--store=alarms=rules:dry.rules");
  const rules = 'fact Well(level) at "main/wells.{well}"\nfact Dry(well) key well\nrule "dry" when w: Well(level < 2) then emit Dry(well: w.well)';
  writeFileSync(`${ruled.folder}/dry.rules`, rules);
  const page = await newTab(browser, (await ruled.start()).url);
  t.after(() => page.context().close().finally(() => ruled.stop()));
  await ruled.run("set", "//main/wells.w7.level", "1");
  await page.goto(`${ruled.url}/#store=alarms&path=Dry.w7`);
  await shows(page, "#details", /rule “dry”, line 3.*main\/wells\.w7.*"level":1/s);
});

test("a button restores a record that was removed during an edit", async (t) => {
  const peer = new TestNode("--name", "test/vale", "--store", "field=replicated", "--data", "data");
  t.after(() => peer.stop());
  const field = connect(node.url).store("field");
  await connect((await peer.start()).url).store("field").set("hut.beds", 6);
  await peer.kill();
  await field.set("hut", { roof: "reed", beds: 4 });
  await field.remove("hut");
  await peer.start("--connect", node.wsUrl);
  await eventually(async () => assert.equal((await field.conflicts("hut")).length, 1));
  const page = await open(t, "store=field");
  await shows(page, "#conflicts", /reed/);
  await button(page, "Restore").click();
  await eventually(async () => assert.deepEqual(await field.get("hut"), { roof: "reed", beds: 6 }));
});
