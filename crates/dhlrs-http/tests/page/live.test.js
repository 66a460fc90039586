// The inspector follows a store: through many changes, the death of its node, and large bags.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { connect } from "../../../../clients/js/src/index.js";
import { TestNode } from "../../../../clients/js/test/node.js";
import { drawnRows, eventually, launch, newTab, ofOtherCause, rowOf, shows } from "./browser.js";

const RECOVERY_MS_MAX = 5_000;
/** The aim is one second. The rest is for a debug build on a loaded machine. */
const OPEN_MS_MAX = 5_000;
const LARGE_CHILDREN = 100_000;

let browser;
before(async () => (browser = await launch()));
after(() => browser.close());

async function setUp(t, ...own) {
  const node = await new TestNode(...own).start();
  const page = await newTab(browser, node.url);
  t.after(() => page.context().close().finally(() => node.stop()));
  return { node, page, store: connect(node.url).store("main") };
}

/** An exported bag as `drawnRows` gives it. */
function rowsOf(bag, depth = 1) {
  return Object.entries(bag).flatMap(([label, child]) => (typeof child === "object"
    ? [[depth, label, String(Object.keys(child).length)], ...rowsOf(child, depth + 1)]
    : [[depth, label, JSON.stringify(child)]]));
}

const exported = async (node) => rowsOf(JSON.parse(await node.run("export", "//main")));

test("after 1,000 changes and SIGKILL, the page shows what `export` shows", async (t) => {
  const { node, page, store } = await setUp(t, "--data", "data");
  await store.set("", { a: { k0: 0 }, b: { k0: 0 }, c: { k0: 0 }, d: { k0: 0 } });
  await page.goto(node.url);
  await rowOf(page, "d.k0").waitFor();
  await eventually(async () => assert.equal((await connect(node.url).status()).stores[0].watches, 1));
  for (let turn = 1; turn <= 250; turn++) {
    const stepIn = (bag) => (turn % 10 === 0
      ? { op: "remove", path: [bag, `k${(turn - 1) % 23}`] }
      : { op: "set", path: [bag, `k${turn % 23}`], value: turn % 2 ? turn : `text ${turn}` });
    await store.transaction(["a", "b", "c", "d"].map(stepIn), { reason: `turn ${turn}` });
  }
  await shows(page, "#changes-count", /^last 500 of 1,000$/);
  assert.equal(await page.locator("#changes li").count(), 500);
  await shows(page, "#changes", /turn 249/);
  const first = await exported(node);
  await eventually(async () => assert.deepEqual(await drawnRows(page), first));
  assert.deepEqual(page.problems, []);

  await node.kill();
  await shows(page, "#away", /The node is unreachable/);
  await node.start();
  const restartedAt = Date.now();
  await store.transaction([{ op: "remove", path: "b" }, { op: "set", path: "a.k1", value: "back" }, { op: "set", path: "e", value: 1 }]);
  const second = await exported(node);
  await eventually(async () => assert.deepEqual(await drawnRows(page), second), RECOVERY_MS_MAX - (Date.now() - restartedAt));
  t.diagnostic(`equal to the export ${Date.now() - restartedAt} ms after the restart`);
  await shows(page, "#link", /^live$/);
  assert.equal(await page.locator("#away").isVisible(), false);
  assert.deepEqual(ofOtherCause(page.problems), []);
});

test("a store that starts empty again is shown empty", async (t) => {
  const { node, page, store } = await setUp(t);
  await store.set("old.value", 1);
  await page.goto(node.url);
  await rowOf(page, "old.value").waitFor();
  await node.kill();
  await node.start();
  await store.set("new", 2);
  await eventually(async () => assert.deepEqual(await drawnRows(page), [[1, "new", "2"]]));
  assert.deepEqual(ofOtherCause(page.problems), []);
});

test("a bag of 100,000 children opens with one page of them", async (t) => {
  const { node, page, store } = await setUp(t);
  const large = Object.fromEntries(Array.from({ length: LARGE_CHILDREN }, (_, at) => [`k${at}`, at]));
  writeFileSync(join(node.folder, "large.json"), JSON.stringify(large));
  await node.run("import", "//main/large", "large.json", "--timeout=2m");
  await page.goto(node.url);
  await shows(page, "#tree", /100,000/);
  const tookMs = await rowOf(page, "large").evaluate(async (row) => {
    const began = performance.now();
    row.click();
    const frame = () => new Promise(requestAnimationFrame);
    while (!document.getElementById("row-large.k199") && performance.now() - began < 30_000) await frame();
    await frame();
    return Math.round(performance.now() - began);
  });
  t.diagnostic(`the bag opened in ${tookMs} ms`);
  assert.ok(tookMs < OPEN_MS_MAX, `${tookMs} ms`);
  assert.equal((await drawnRows(page)).length, 201);

  await page.getByRole("button", { name: "Next" }).click();
  await shows(page, "#tree .pager", /201–400 of 100,000/);
  await store.remove("large.k199");
  await shows(page, "#tree .pager", /201–400 of 99,999/);
  await page.getByLabel("Path or pattern").fill("large.#-1");
  await page.keyboard.press("Enter");
  await shows(page, "#tree [aria-selected=true]", /k99999/);
  const reads = page.calls.filter((url) => url.includes("/stores/")).map((url) => new URL(url, node.url).search);
  assert.notDeepEqual(reads, []);
  assert.deepEqual(reads.filter((search) => !/^\?children.*&limit=(0|1|200)$/.test(search)), []);
  assert.deepEqual(ofOtherCause(page.problems), []);
});

test("the pages of a list follow its order", async (t) => {
  const { node, page, store } = await setUp(t);
  await store.set("list", Array.from({ length: 202 }, (_, id) => ({ id })));
  await page.goto(node.url);
  await rowOf(page, "list").locator(".twisty").click();
  const labels = (await store.query("list.*")).rows.map((row) => row.label);
  const beginsWith = (...ids) => eventually(async () => {
    const items = (await drawnRows(page)).filter(([depth]) => depth === 2);
    assert.deepEqual(items.slice(0, 2).map(([, label]) => label), ids.map((id) => labels[id]));
  });
  await beginsWith(0, 1);
  await store.update("list", (items) => [items.pop(), ...items]);
  await beginsWith(201, 0);
  await page.locator('[data-action="next"][data-for="list"]').click();
  await beginsWith(199, 200);
  await store.move(["list", labels[5]]);
  await eventually(async () => assert.equal((await drawnRows(page)).at(-1)[1], labels[5]));
});
