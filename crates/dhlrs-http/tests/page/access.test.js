// Tokens in the inspector, and pages of other origins.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { connect } from "../../../../clients/js/src/index.js";
import { TestNode, mockServer } from "../../../../clients/js/test/node.js";
import { drawnRows, eventually, launch, newTab, shows } from "./browser.js";

const [WRITER, READER] = ["example-token-for-the-writer", "example-token-for-the-reader"];

let browser;
before(async () => (browser = await launch()));
after(() => browser.close());

test("a page of another origin reads nothing and writes nothing", async (t) => {
  const node = await new TestNode().start();
  const page = await browser.newPage();
  t.after(() => page.close().finally(() => node.stop()));
  const store = connect(node.url).store("main");
  await store.set("secret", "kept");
  const tree = `${node.url}/v2/stores/main`;
  // As text/plain, the form's body is valid JSON: {"a":"="}.
  const html = `<form method="post" enctype="text/plain" action="${tree}/posted"><input name='{"a":"' value='"}'><button>Send</button></form>`;
  await page.goto(await mockServer(t, (_, answer) => answer.writeHead(200, { "Content-Type": "text/html" }).end(html)));

  const outcomes = await page.evaluate(async (tree) => {
    const tried = (answer) => answer.then((own) => own.text(), () => "");
    const streamed = new Promise((resolve) => {
      const events = new EventSource(tree);
      events.addEventListener("state", ({ data }) => resolve(data));
      events.onerror = () => resolve("");
    });
    return Promise.all([
      tried(fetch(`${tree}/secret`)),
      tried(fetch(`${tree}/secret`, { method: "DELETE" })),
      tried(fetch(`${tree}/blind`, { method: "POST", mode: "no-cors", body: "1" })),
      streamed,
    ]);
  }, tree);
  assert.deepEqual(outcomes, ["", "", "", ""]);
  const [answer] = await Promise.all([page.waitForResponse(/posted/), page.getByRole("button").click()]);
  assert.equal(answer.status(), 403);
  assert.deepEqual(await store.get(), { secret: "kept" });
});

test("the page asks for a token, keeps it for the tab, and stays within its places", async (t) => {
  const node = new TestNode("--http-tokens", "tokens", "--store", "main=replicated");
  writeFileSync(join(node.folder, "tokens"), `${WRITER} write\n${READER} read main/orders\n`, { mode: 0o600 });
  const page = await newTab(browser, (await node.start()).url);
  t.after(() => page.context().close().finally(() => node.stop()));
  const store = connect(node.url, { token: WRITER }).store("main");
  await store.set("", { orders: { o1: 1 }, prices: { tea: 3 } });
  const enter = async (token) => {
    await page.getByLabel("Token", { exact: true }).fill(token);
    await page.keyboard.press("Enter");
  };

  await page.goto(node.url);
  await enter("wrong");
  await page.locator("#token-note").waitFor();
  await enter(READER);
  await eventually(async () => assert.deepEqual(await drawnRows(page), [[1, "o1", "1"]]));
  await page.reload();
  await store.set("orders.o1", 2);
  await eventually(async () => assert.deepEqual(await drawnRows(page), [[1, "o1", "2"]]));
  await shows(page, "#link", /^live$/);
  await eventually(async () => assert.equal(await page.getByLabel("o1", { exact: true }).inputValue(), "2"));
  await page.getByRole("link", { name: "Node", exact: true }).click();
  await shows(page, "#node", /needs a token without scopes/);
  assert.doesNotMatch(page.url(), /example-token/);

  await page.getByRole("button", { name: "Forget token" }).click();
  await enter(WRITER);
  await shows(page, "#node", /This node/);
  assert.deepEqual(page.problems.filter((text) => !/status of 40[13]/.test(text)), []);
});
