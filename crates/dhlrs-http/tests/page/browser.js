// Chromium with the inspector. `CHROMIUM` names the browser, and `DHLRS_NODE_MODULES` a folder with playwright-core.
// With `DHLRS_PAGE_DIR`, the files of the page come from that folder, so that a change of them needs no build.
// With `DHLRS_FIREFOX`, that program takes the place of Chromium. `DHLRS_PLAYWRIGHT` names another playwright-core.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { networkInterfaces, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const WAIT_MS_MAX = 30_000;
const POLL_MS = 50;

const { CHROMIUM, DHLRS_FIREFOX, DHLRS_NODE_MODULES, DHLRS_PAGE_DIR, DHLRS_PLAYWRIGHT } = process.env;
if (!(CHROMIUM || DHLRS_FIREFOX) || !DHLRS_NODE_MODULES) throw new Error("set CHROMIUM and DHLRS_NODE_MODULES");
const { chromium, firefox } = createRequire(import.meta.url)(DHLRS_PLAYWRIGHT ?? resolve(DHLRS_NODE_MODULES, "playwright-core"));

/** With a folder, it gives the context of that profile instead of a browser. */
export function launch(profile, options = {}) {
  const [browser, own] = DHLRS_FIREFOX ? [firefox, firefoxOptions()] : [chromium, chromiumOptions()];
  const all = { ...own, ...options };
  return profile ? browser.launchPersistentContext(profile, all) : browser.launch(all);
}

/** A browser for `downloads`. Playwright reports no download of Firefox, so the tests look into a directory. */
export async function launchWithDownloads() {
  const downloadsPath = mkdtempSync(join(tmpdir(), "dhlrs-downloads-"));
  process.once("exit", () => rmSync(downloadsPath, { recursive: true, force: true }));
  return Object.assign(await launch(undefined, { downloadsPath }), { downloadsPath });
}

/** Presses a button, and waits until it has saved a file with this content. */
export async function downloads(page, name, content) {
  const folder = page.context().browser().downloadsPath;
  const before = readdirSync(folder);
  await button(page, name).click();
  // An unfinished file gets another name, so the next call would count it as new.
  const added = () => readdirSync(folder).filter((file) => !before.includes(file) && !/\.(crdownload|part)$/.test(file));
  await eventually(() => assert.deepEqual(added().map((file) => readFileSync(join(folder, file), "utf8")), [content]));
}

/** The program, and the arguments that keep it on loopback. */
export function chromiumOptions() {
  const args = ["--disable-background-networking", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"];
  return { executablePath: CHROMIUM, args };
}

/** The channel drives an unpatched Firefox, by WebDriver BiDi. */
function firefoxOptions() {
  const isIsolated = Object.values(networkInterfaces()).flat().every(({ internal }) => internal);
  assert.ok(isIsolated, "Firefox needs a network that has only loopback: run `cargo xtask test --only firefox`");
  const firefoxUserPrefs = { "network.proxy.type": 0, "ui.useOverlayScrollbars": 1 };
  return { executablePath: DHLRS_FIREFOX, channel: "moz-firefox", firefoxUserPrefs };
}

/**
 * A tab that is ready to load the inspector of a node. `page.problems` collects exceptions, errors in the console (which
 * include violations of the Content Security Policy), dialogs, and requests to other hosts. `page.calls` collects the URLs of
 * requests, also of those over a socket.
 */
export async function newTab(browser, url, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(WAIT_MS_MAX);
  page.problems = [];
  page.on("pageerror", (error) => page.problems.push(error.stack));
  page.on("console", (line) => line.type() === "error" && page.problems.push(line.text()));
  page.on("dialog", (dialog) => (page.answer ? page.answer(dialog) : page.problems.push(`dialog: ${dialog.message()}`) && dialog.dismiss()));
  page.on("request", (request) => new URL(request.url()).origin !== url && page.problems.push(`request: ${request.url()}`));
  page.calls = [];
  page.on("request", (request) => page.calls.push(request.url().slice(url.length)));
  await onFrameSent(page, (payload) => {
    for (const [, call] of String(payload).matchAll(/\t(.*)/g)) page.calls.push(JSON.parse(call).url);
  });
  if (DHLRS_PAGE_DIR) {
    const real = (await fetch(url, { method: "HEAD" })).headers;
    const headers = Object.fromEntries(["content-security-policy", "x-content-type-options"].map((name) => [name, real.get(name)]));
    await page.route(({ origin, pathname }) => origin === url && /^\/($|page\/)/.test(pathname), (route) => {
      const name = new URL(route.request().url()).pathname.slice("/page/".length) || "index.html";
      return route.fulfill({ path: join(DHLRS_PAGE_DIR, name), headers });
    });
  }
  return page;
}

/** Playwright reports no frames of Firefox, so there the page does. */
async function onFrameSent(page, listener) {
  if (!DHLRS_FIREFOX) return page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => listener(payload)));
  await page.exposeFunction("noteFrame", listener);
  await page.addInitScript(() => {
    const { send } = WebSocket.prototype;
    WebSocket.prototype.send = function (payload) {
      globalThis.noteFrame(String(payload)).catch(() => {});
      send.call(this, payload);
    };
  });
}

/** Repeats `check` until it throws nothing. */
export async function eventually(check, msMax = WAIT_MS_MAX) {
  for (const end = Date.now() + msMax; ; await sleep(POLL_MS)) {
    const isLast = Date.now() >= end;
    try {
      return await check();
    } catch (error) {
      if (isLast) throw error;
    }
  }
}

/** Waits until the text of an element matches. */
export function shows(page, selector, pattern) {
  return eventually(async () => assert.match(await page.locator(selector).innerText(), pattern));
}

/** Runs an action that must open a dialog of the browser, and answers that dialog. Returns its type and its message. */
export async function asks(page, isAccepted, action) {
  let asked;
  page.answer = async (dialog) => {
    page.answer = undefined;
    await (isAccepted ? dialog.accept() : dialog.dismiss());
    asked = `${dialog.type()} ${dialog.message()}`;
  };
  await action();
  await eventually(() => assert.ok(asked));
  return asked;
}

/** Leaves out the failed requests, which a browser logs as errors. */
export const ofOtherCause = (problems) => problems.filter((text) =>
  !/^(Failed to load resource|WebSocket connection to)|can’t establish a connection|was interrupted while the page was loading/.test(text));

export const button = (page, name) => page.getByRole("button", { name, exact: true });

/** Types a name and a value into the editor, once it has the focus, and saves them. */
export async function enterPair(page, name, value) {
  await page.locator("#editor-name:focus").waitFor();
  await page.keyboard.type(name);
  await page.keyboard.press("Tab");
  await page.keyboard.type(`${value}\n`);
}

export const rowOf = (page, path) => page.locator(`[id="row-${encodeURIComponent(path)}"]`);

/** The drawn rows below the root, as depth, label, and value or number of children. */
export function drawnRows(page) {
  return page.getByRole("treeitem").evaluateAll((rows) => rows.slice(1).map((row) =>
    [Number(row.ariaLevel) - 1, row.querySelector(".label").textContent, row.querySelector(".value, .count").textContent]));
}
