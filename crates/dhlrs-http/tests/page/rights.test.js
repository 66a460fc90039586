// The page shows and offers only what its token allows.

import assert from "node:assert/strict";
import { test } from "node:test";

import { button, eventually, rowOf, shows } from "./browser.js";
import { ANNA, allOf, hasText, labelled, open, picture, setTokens, showsPictures, signIn, started, view } from "./desk.js";

for (const [change, lines] of [["withdrawn", []], ["narrowed to another store", [`${ANNA} write other`]], ["narrowed to another path", [`${ANNA} write main/menu`]]]) {
  test(`the data leaves the page when its token is ${change}`, async (t) => {
    const { node, store } = await started(t, "--store main --store other", [`${ANNA} write`]);
    await store.set("", { staff: { s1: { name: "Secret Name" } }, menu: { tea: 3 } });
    await store.attach("staff.s1.photo", picture(50), { name: "secret.png" });
    const page = await open(t, node.url, "store=main&path=staff");
    await signIn(page, ANNA);
    await showsPictures(page, "#record", [50]);
    await view(page, "JSON");
    await eventually(async () => assert.match(await page.inputValue("#document"), /Secret/));
    await view(page, "Table");
    await showsPictures(page, "#records", [50]);

    setTokens(node, lines);
    await eventually(async () => assert.doesNotMatch(await allOf(page), /secret|s1|<canvas/i));
    if (lines.length > 0) return;
    for (let presses = 0; presses < 3; presses++) await page.keyboard.press("Escape");
    await page.locator("#token-dialog[open]").waitFor();
    assert.equal(await page.locator("#stores a").count(), 0);
  });
}

test("a reader is offered no write, and a writer only those in its scope", async (t) => {
  const { node, store } = await started(t, "", [`${ANNA} read`, `${ANNA} write main/menu`]);
  await store.set("", { staff: { name: "Ida" }, menu: { tea: 3 } });
  const page = await open(t, node.url, "store=main&path=menu");
  const offers = (pane, names) => eventually(async () => assert.deepEqual(await page.locator(`${pane} button:visible`).allInnerTexts(), names));
  await signIn(page, ANNA);
  await offers("#details-head", ["Add child", "Add file", "Remove"]);
  await rowOf(page, "staff").click();
  await hasText(labelled(page, "name"), "Ida");
  assert.equal(await labelled(page, "name").isEditable(), false);
  await offers("#details-pane", ["Show"]);

  await rowOf(page, "menu.tea").click();
  await button(page, "Edit").waitFor();
  setTokens(node, [`${ANNA} read`]);
  await offers("#details-pane", ["Show"]);
  await shows(page, "#shown-value", /^3$/);
  await page.locator("#tree").press("Enter");
  await view(page, "JSON");
  await hasText(page.locator("#document"), "3");
  assert.deepEqual([await page.locator("#document").isEditable(), await page.locator("#editor").getAttribute("hidden")], [false, ""]);
  await offers("#document-head", []);
  await view(page, "Table");
  await offers("#records-head", ["Export CSV", "Export JSON"]);
});
