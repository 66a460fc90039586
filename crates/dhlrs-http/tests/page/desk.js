// A node and a tab for each test of a file.

import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { after, before } from "node:test";
import { crc32, deflateSync } from "node:zlib";

import { connect } from "../../../../clients/js/src/index.js";
import { TestNode, mockServer } from "../../../../clients/js/test/node.js";
import { eventually, launchWithDownloads, newTab, ofOtherCause } from "./browser.js";

export const PHONE = { viewport: { width: 390, height: 800 } };
export const [OWNER, ANNA, ANNA_AGAIN, BEN] = ["owner", "anna", "anna-again", "ben"].map((name) => `example-token-of-the-user-${name}`);

let browser;
before(async () => (browser = await launchWithDownloads()));
after(() => browser.close());

/** With `tokens`, the node has those lines and one for `OWNER`. */
export async function started(t, options = "", tokens = undefined) {
  const node = new TestNode(...options.split(" ").filter(Boolean), ...(tokens ? ["--http-tokens", "tokens"] : []));
  t.after(() => node.stop());
  if (tokens) setTokens(node, tokens);
  await node.start();
  const client = connect(node.url, { token: tokens && OWNER, exactFloats: true });
  return { node, client, store: client.store("main") };
}

export function setTokens(node, lines) {
  writeFileSync(join(node.folder, "new"), [`${OWNER} write`, ...lines, ""].join("\n"), { mode: 0o600 });
  renameSync(join(node.folder, "new"), join(node.folder, "tokens"));
}

/** The test fails on any problem of the page but a failed request. */
export async function open(t, url, hash, options) {
  const page = await newTab(browser, url, options);
  t.after(async () => {
    await page.context().close();
    assert.deepEqual(ofOtherCause(page.problems), []);
  });
  await page.goto(`${url}/#${hash}`);
  return page;
}

export async function signIn(page, token) {
  await page.getByLabel("Token", { exact: true }).fill(token);
  await page.keyboard.press("Enter");
}

/**
 * A proxy without sockets. `faultOf` gets each request, and may return `"hang"`, `"lose"` for a lost answer, `"drop"` for
 * a lost request, or a function that changes the JSON of the answer.
 */
export const proxyOf = (t, node, faultOf) => mockServer(t, (from, to) => {
  const fault = faultOf(from);
  if (fault === "hang") return;
  if (fault === "drop") return void to.writeHead(502).end();
  const onward = request(node.url + from.url, { method: from.method, headers: from.headers, agent: false }, (answer) => {
    answer.on("error", () => to.destroy());
    if (fault === "lose") to.writeHead(502).end();
    else if (fault) json(answer).then((own) => to.end(JSON.stringify(fault(own))), () => to.destroy());
    else answer.pipe(to.writeHead(answer.statusCode, answer.headers));
  });
  to.on("close", () => onward.destroy());
  from.pipe(onward).on("error", () => to.destroy());
});

/** A PNG of one pixel, whose red channel tells it apart. */
export function picture(red) {
  const number = (value) => Buffer.from(value.toString(16).padStart(8, "0"), "hex");
  const chunk = (name, data) => {
    const body = Buffer.concat([Buffer.from(name), data]);
    return Buffer.concat([number(data.length), body, number(crc32(body))]);
  };
  const head = chunk("IHDR", Buffer.from("00000001000000010802000000", "hex"));
  return Buffer.concat([Buffer.from("89504e470d0a1a0a", "hex"), head, chunk("IDAT", deflateSync(Buffer.from([0, red, 90, 90]))), chunk("IEND", Buffer.alloc(0))]);
}

/** Waits until the thumbnails show the pictures with these red channels. */
export const showsPictures = (page, selector, reds) => eventually(async () => {
  for (const canvas of await page.locator(`${selector} canvas`).all()) await canvas.scrollIntoViewIfNeeded();
  const redsOf = (all) => all.map((canvas) => canvas.getContext("2d").getImageData(canvas.width / 2, canvas.height / 2, 1, 1).data[0]);
  assert.deepEqual(await page.locator(`${selector} canvas`).evaluateAll(redsOf), reds);
});

/** Chooses a file of the node's directory in a control. */
export async function choose(node, control, name, content) {
  writeFileSync(join(node.folder, name), content);
  await control.setInputFiles(join(node.folder, name));
}

export const attached = async (store, path) => Buffer.from(await (await store.fetch(path)).arrayBuffer());
export const holds = (store, path, value) => eventually(async () => assert.deepEqual(await store.get(path), value));
export const labelled = (page, name) => page.getByLabel(name, { exact: true });
export const hasText = (control, text) => eventually(async () => assert.equal(await control.inputValue(), text));
export const view = (page, name) => page.locator("#views").getByRole("link", { name, exact: true }).click();

/** All that the page contains, also in its hidden parts and its controls. */
export const allOf = (page) => page.evaluate(() =>
  document.title + document.body.outerHTML + [...document.querySelectorAll("input, textarea")].map(({ value }) => value).join());
