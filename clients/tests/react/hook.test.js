// The React hook of the JavaScript client's README, in Chromium.
// `DHLRS_REACT` names a folder `node_modules` with react, react-dom, esbuild and puppeteer-core.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

import { chromiumOptions, eventually } from "../../../crates/dhlrs-http/tests/page/browser.js";
import { connect } from "../../js/src/index.js";
import { TestNode, mockServer, passSocket } from "../../js/test/node.js";

const { DHLRS_REACT } = process.env;
const load = createRequire(DHLRS_REACT);
const CLIENT = fileURLToPath(new URL("../../js", import.meta.url));
const TABS = 10;

const APP = `${/```jsx\n(.*?)```/s.exec(readFileSync(join(CLIENT, "README.md"), "utf8"))[1]}
import { connect } from "dhlrs";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";

const store = (self.store = connect("/db").store("main"));
const Memo = () => <output>{JSON.stringify(useValue(store, "memo"))}</output>;
createRoot(document.querySelector("main")).render(<StrictMode><TextField store={store} path={["memo", "text"]} /><Memo /></StrictMode>);`;

const node = new TestNode();
let store, script, browser;
before(async () => {
  store = connect((await node.start()).url).store("main");
  const imports = { nodePaths: [DHLRS_REACT], alias: { dhlrs: join(CLIENT, "src/index.js") }, jsx: "automatic" };
  const stdin = { contents: APP, loader: "jsx", resolveDir: CLIENT };
  script = (await load("esbuild").build({ ...imports, stdin, bundle: true, write: false })).outputFiles[0].text;
  // With Playwright, no tab is ever hidden.
  const { executablePath, args } = chromiumOptions();
  browser = await load("puppeteer-core").launch({ executablePath, args: [...args, "--no-sandbox"], pipe: true });
});
after(() => Promise.all([browser?.close(), node.stop()]));

/** Serves the page over HTTP/1.1, and the node below `/db`. While `held` is a list, writes wait there. It refuses sockets by default. */
async function serve(t, upgrade) {
  const site = { streams: 0, held: null, requests: [] };
  const url = await mockServer(t, (from, to) => {
    if (from.url === "/app.js") return to.end(script);
    if (!from.url.startsWith("/db/")) return to.writeHead(200, { "Content-Type": "text/html" }).end('<main></main><script src="/app.js"></script>');
    site.requests.push(from.url);
    if (from.url.endsWith("/streams")) {
      site.streams++;
      to.on("close", () => site.streams--);
    }
    const pass = () => {
      const options = { method: from.method, headers: from.headers, agent: false };
      const onward = request(node.url + from.url.slice("/db".length), options, (answer) => answer.pipe(to.writeHead(answer.statusCode, answer.headers)));
      to.on("close", () => onward.destroy());
      from.pipe(onward).on("error", () => to.destroy());
    };
    if (site.held && from.method === "PUT") site.held.push(pass);
    else pass();
  }, upgrade);
  site.openTab = async () => {
    const page = await browser.newPage();
    t.after(() => page.close());
    page.on("pageerror", assert.fail);
    await page.bringToFront();
    await page.goto(url);
    await (await page.waitForSelector("input:enabled")).press("End");
    return page;
  };
  return site;
}

const valueOf = (page, selector) => page.$eval(selector, (element) => element.value);
const isStored = (text) => eventually(async () => assert.equal(await store.get("memo.text"), text));
const isShown = (page, text) => eventually(async () => assert.equal(await valueOf(page, "input"), text));

test("a bound input keeps its letters and its caret while the store lags behind", async (t) => {
  await store.set("memo", { text: "()" });
  const site = await serve(t);
  const page = await site.openTab();
  await page.keyboard.press("ArrowLeft");
  site.held = [];
  const typed = "water the ferns";
  for (let round = 1; round <= typed.length / 3; round++) {
    // For every three letters, one write arrives, and the page gets that older text.
    await page.keyboard.type(typed.slice(3 * round - 3, 3 * round));
    await eventually(() => site.held.shift()());
    await isStored(`(${typed.slice(0, round)})`);
    await store.set("memo.round", round);
    const text = `(${typed.slice(0, 3 * round)})`;
    await eventually(async () => assert.deepEqual(JSON.parse(await valueOf(page, "output")), { text, round }));
    assert.equal(await valueOf(page, "input"), text);
  }
  site.held.forEach((pass) => pass());
  site.held = null;
  await isStored(`(${typed})`);
  await store.set("memo.text", "done");
  await isShown(page, "done");
});

test("stalled writes leave a connection to other requests", async (t) => {
  const site = await serve(t);
  const page = await site.openTab();
  site.held = [];
  await page.evaluate(() => void (self.writes = Array.from({ length: 20 }, (_, at) => self.store.set(["rows", `r${at}`], at))));
  await eventually(() => assert.equal(site.held.length, 4));
  assert.equal(await page.evaluate(() => self.store.get("rows")), undefined);
  site.held.forEach((pass) => pass());
  site.held = null;
  await page.evaluate(() => Promise.all(self.writes));
});

test("ten tabs write over HTTP/1.1, and a hidden one resumes", async (t) => {
  await store.set("memo", { text: "" });
  const site = await serve(t);
  const pages = [];
  let text = "";
  for (let at = 0; at < TABS; at++) {
    pages.push(await site.openTab());
    await pages[at].keyboard.type(String(at));
    await isStored((text += at));
  }
  await eventually(() => assert.equal(site.streams, 1));
  await Promise.all(pages.map((page) => page.evaluate(() => self.store.add("tabs", 1))));
  assert.equal(await store.get("tabs"), TABS);
  await pages[0].bringToFront();
  await isShown(pages[0], text);
  await store.set("memo.text", "live again");
  await isShown(pages[0], "live again");
});

test("over sockets, ten tabs keep their watches open", async (t) => {
  await store.set("memo", { text: "" });
  await store.set("bell", "x".repeat(50_000));
  const site = await serve(t, (from, socket) => passSocket(node, from, socket).pipe(socket));
  const pages = [];
  for (let at = 0; at < TABS; at++) {
    pages.push(await site.openTab());
    const length = await pages[at].evaluate(async () => (await (self.bells = self.store.watch("bell")).next()).value.value.length);
    assert.equal(length, 50_000);
  }
  await pages[0].evaluate(() => self.store.set("bell", "rung"));
  for (const page of pages) assert.equal(await page.evaluate(async () => (await self.bells.next()).value.value), "rung");
  assert.deepEqual(site.requests, []);
});
