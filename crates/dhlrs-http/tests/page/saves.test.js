// A save does what it shows, and typed text is not lost.

import assert from "node:assert/strict";
import { test } from "node:test";

import { asks, button, eventually, rowOf, shows } from "./browser.js";
import { ANNA, ANNA_AGAIN, BEN, allOf, attached, hasText, holds, labelled, open, picture, proxyOf, setTokens, signIn, started, view } from "./desk.js";

test("broken JSON is not saved as a text", async (t) => {
  const { node, store } = await started(t);
  const page = await open(t, node.url, "store=main");
  await button(page, "Add child").click();
  await labelled(page, "Label").fill("o1");
  for (const [text, why] of [['{"a":1,"a":2}', /key twice/], ['{"status":"open",}', /Invalid JSON/]]) {
    await labelled(page, "Value").fill(text);
    await button(page, "Save").click();
    await shows(page, "#editor-note", why);
  }
  assert.equal(await store.get("o1"), undefined);
  await page.selectOption("#editor-type", "text");
  await button(page, "Save").click();
  await holds(store, "o1", '{"status":"open",}');
});

test("a new item takes no label, so its list stays a list", async (t) => {
  const { node, store } = await started(t);
  await store.set("", { marked: [{ n: 1 }], scalars: [1] });
  // Releases up to 0.1.3 stored lists without a mark.
  await fetch(`${node.url}/v2/stores/main/old?typed`, { method: "PUT", body: '{"$bag":[["0",{"$bag":[["n",1,{}]]},{}]]}' });
  const page = await open(t, node.url, "store=main");
  for (const path of ["marked", "scalars", "old"]) {
    const before = await store.get(path);
    await rowOf(page, path).click();
    await shows(page, "#details-head", new RegExp(path));
    await button(page, "Add item").click();
    await page.selectOption("#editor-type", "automatic");
    assert.equal(await labelled(page, "Label").isVisible(), false);
    await labelled(page, "Value").fill("2");
    await button(page, "Save").click();
    await holds(store, path, [...before, 2]);
  }
  for (const path of ["marked", "old"]) {
    await page.goto(`${node.url}/#store=main&path=${(await store.children(path)).rows[0].path}`);
    await shows(page, "#details-head", new RegExp(`${path}.*Add child.*Remove`, "s"));
    assert.equal(await button(page, "Rename").count(), 0);
  }
});

test("edited JSON keeps the photos of its items, and warns of attributes that it may drop", async (t) => {
  const { node, store } = await started(t);
  await store.set("", { list: [{ name: "a" }, { name: "b" }, { name: "c" }], people: { anna: { age: 3 } } });
  for (const at of [0, 1, 2]) await store.attach(`list.#${at}.photo`, picture(at), { name: "photo.png" });
  for (const path of ["list.#1", "people.anna"]) await store.set(`${path}?rank`, 7);
  const page = await open(t, node.url, "store=main&view=document");
  const edit = async (change) => {
    const json = await eventually(async () => JSON.parse(await page.inputValue("#document")));
    await page.fill("#document", JSON.stringify(change(json)));
    await button(page, "Save").click();
  };
  await edit(({ list: [, b, c], people }) => ({ list: [{ ...b, name: "B" }, c], people }));
  await holds(store, "list.#0.name", "B");
  assert.deepEqual([await attached(store, "list.#0.photo"), await attached(store, "list.#1.photo"), await store.get("list.#0?rank")], [picture(1), picture(2), 7]);

  await page.locator("#unsaved a").waitFor({ state: "detached" });
  await edit(({ list, people }) => ({ list, people: { anna2: people.anna } }));
  await shows(page, "#document-notes", /Nothing was written.*people\.anna \(rank\)/);
  assert.equal(await store.get("people.anna?rank"), 7);
  await button(page, "Save anyway").click();
  await holds(store, "people", { anna2: { age: 3 } });
});

test("a second Save after a lost answer adds the item once", async (t) => {
  const { node, store } = await started(t);
  await store.set("", { log: ["first"], note: "a" });
  let losses = 0;
  const page = await open(t, await proxyOf(t, node, ({ method, url }) => method !== "GET" && url !== "/v2/streams" && losses-- > 0 && "lose"), "store=main&path=log");
  await button(page, "Add item").click();
  await labelled(page, "Value").fill("second");
  losses = 1;
  await button(page, "Save").click();
  await shows(page, "#editor-note", /answer was lost/);
  await rowOf(page, "note").click();
  await rowOf(page, "log").click();
  await button(page, "Save").click();
  await page.locator("#editor").waitFor({ state: "hidden" });
  assert.deepEqual(await store.get("log"), ["first", "second"]);
});

test("a second Save with a new token adds the item only if the first one is missing", async (t) => {
  const lines = [`${ANNA} name=anna write`, `${ANNA_AGAIN} name=anna write`];
  for (const hasArrived of [true, false]) {
    const { node, store } = await started(t, "", lines);
    await store.set("log", ["first"]);
    let isCut = false;
    const page = await open(t, await proxyOf(t, node, ({ method, url }) => isCut && method === "POST" && url.includes("/log?") && (hasArrived ? "lose" : "drop")), "store=main&path=log");
    await signIn(page, ANNA);
    await button(page, "Add item").click();
    await labelled(page, "Value").fill("second");
    isCut = true;
    await button(page, "Save").click();
    await shows(page, "#editor-note", /answer was lost/);
    isCut = false;
    setTokens(node, lines.slice(1));
    await page.locator("#token-drafts").waitFor();
    await signIn(page, ANNA_AGAIN);
    await button(page, "Save").click();
    await (hasArrived ? shows(page, "#editor-note", /has probably arrived/) : page.locator("#editor").waitFor({ state: "hidden" }));
    await holds(store, "log", ["first", "second"]);
  }
});

test("a text keeps its CRLF, whether it is unchanged or edited", async (t) => {
  const { node, store } = await started(t);
  await store.set("mail", { body: "a\r\nb\nc\r\n", subject: "s" });
  const page = await open(t, node.url, "store=main&path=mail.body");
  await button(page, "Edit").click();
  await button(page, "Save").click();
  await page.locator("#editor").waitFor({ state: "hidden" });
  assert.equal(await store.get("mail.body"), "a\r\nb\nc\r\n");
  await rowOf(page, "mail").click();
  await labelled(page, "subject").fill("t");
  await button(page, "Save").click();
  await holds(store, "mail", { body: "a\r\nb\nc\r\n", subject: "t" });
  await page.locator("#record footer").waitFor({ state: "detached" });
  await labelled(page, "body").fill("a\nnew\nb\nc\n");
  await button(page, "Save").click();
  await holds(store, "mail.body", "a\r\nnew\r\nb\nc\r\n");
});

test("an edited value keeps its TTL", async (t) => {
  const { node, store } = await started(t);
  await store.set("codes.door", 1, { ttlMs: 3_600_000 });
  const page = await open(t, node.url, "store=main&path=codes");
  await labelled(page, "door").fill("2");
  await button(page, "Save").click();
  await page.locator("#record footer").waitFor({ state: "detached" });
  await rowOf(page, "codes.door").click();
  await button(page, "Edit").click();
  await labelled(page, "Value").fill("3");
  await button(page, "Save").click();
  await holds(store, "codes.door", 3);
  assert.ok((await store.timeToLive("codes.door")) > 3_000_000);
});

test("typed text is kept at a click elsewhere and at Back, and a reload asks", async (t) => {
  const { node, store } = await started(t, "--store main --store other");
  await store.set("", { card: { title: "a" }, note: "b" });
  const page = await open(t, node.url, "store=main&path=card");
  await labelled(page, "title").fill("in the form");
  await rowOf(page, "note").click();
  await button(page, "Edit").click();
  await labelled(page, "Value").fill("in the editor");
  assert.match(await asks(page, false, () => button(page, "Remove").click()), /Discard/);
  await view(page, "JSON");
  await hasText(page.locator("#document"), '"b"');
  await page.fill("#document", '"as JSON"');
  await page.locator("#stores").getByRole("link", { name: "other" }).click();
  await shows(page, "#unsaved", /^3 unsaved$/);
  assert.match(await asks(page, false, () => page.evaluate(() => void setTimeout(() => location.reload()))), /^beforeunload/);

  for (const [control, text] of [[page.locator("#document"), '"as JSON"'], [labelled(page, "Value"), "in the editor"], [labelled(page, "title"), "in the form"]]) {
    await page.evaluate(() => history.back());
    await control.waitFor();
    await hasText(control, text);
  }
  await button(page, "Save").click();
  await holds(store, "card.title", "in the form");
  await page.getByRole("link", { name: "2 unsaved" }).click();
  await hasText(labelled(page, "Value"), "in the editor");

  const other = await page.context().newPage();
  await other.goto(page.url());
  await shows(other, "#shown-value", /^b$/);
  assert.doesNotMatch(await allOf(other), /in the editor/);
});

test("a draft comes back with a new token of its user, and never with that of another", async (t) => {
  const lines = [`${ANNA} name=anna write`, `${ANNA_AGAIN} name=anna write`, `${BEN} name=ben write`];
  const { node, store } = await started(t, "", lines);
  await store.set("card.title", "a");
  const page = await open(t, node.url, "store=main&path=card");
  await signIn(page, ANNA);
  await labelled(page, "title").fill("Anna's secret");
  assert.match(await asks(page, false, () => button(page, "Forget token").click()), /discard/);
  setTokens(node, lines.slice(1));
  await page.locator("#token-drafts").waitFor();
  assert.doesNotMatch(await allOf(page), /secret/);
  assert.match(await asks(page, false, () => signIn(page, BEN)), /another user/);
  await signIn(page, ANNA_AGAIN);
  await hasText(labelled(page, "title"), "Anna's secret");

  setTokens(node, lines.slice(2));
  await asks(page, true, () => signIn(page, BEN));
  await hasText(labelled(page, "title"), "a");
  assert.doesNotMatch(await allOf(page), /secret|unsaved</);
  assert.equal(await store.get("card.title"), "a");
});

test("neither a double click, a taken label nor a rename loses data", async (t) => {
  const { node, store } = await started(t);
  await store.set("people", { 1: { name: "Anna", age: 3 }, 2: { name: "Ben", age: 4 } });
  const page = await open(t, node.url, "store=main&path=people.1&view=details");
  await labelled(page, "name").fill("Mine");
  await store.set("people.1.name", "Theirs");
  await button(page, "Save").click();
  await button(page, "Replace with mine").dispatchEvent("click", { detail: 2 });
  await button(page, "Rename").click();
  await labelled(page, "Label").fill("anna");
  await button(page.locator("#editor"), "Save").click();
  await shows(page, "#editor-note", /Save or discard/);
  await button(page, "Cancel").click();
  await button(page, "Discard").click();

  await page.goto(`${node.url}/#store=main&path=people&view=records`);
  await button(page, "New record").click();
  await labelled(page, "Label").fill("2");
  await page.locator("#editor-fields").getByLabel("name").fill("Cy");
  await button(page.locator("#editor"), "Save").click();
  await shows(page, "#editor-note", /exists already/);
  assert.ok(await page.locator("#editor-force").isHidden());
  assert.deepEqual(await store.get("people"), { 1: { name: "Theirs", age: 3 }, 2: { name: "Ben", age: 4 } });
});
