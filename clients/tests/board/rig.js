// Runs `examples/board` for the tests of one file, and uses it as a person does.
// With `DHLRS_SCREENSHOTS`, that folder gets pictures of it.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before } from "node:test";
import { fileURLToPath } from "node:url";

import { eventually, launch, shows } from "../../../crates/dhlrs-http/tests/page/browser.js";
import { freePort } from "../../js/test/ports.js";

export { eventually, shows };

const START = fileURLToPath(new URL("../../../examples/board/start.js", import.meta.url));
export const DESKTOP = { viewport: { width: 1200, height: 600 } };
export const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };

const folder = mkdtempSync(join(tmpdir(), "dhlrs-board-"));
export const exceptions = [];
export let browser, ports, kill;
before(async () => {
  browser = await launch();
  ports = [await freePort(), await freePort()];
  await start();
});
after(async () => {
  await Promise.all([browser?.close(), kill?.()]);
  rmSync(folder, { recursive: true, force: true });
});

/** Runs the command of the README. `kill` then ends both of its processes at once. */
export async function start() {
  const env = { ...process.env, DHLRS_IDENTITY: join(folder, "identity"), BOARD_DATA: folder, BOARD_PORT: ports[0], BOARD_NODE_PORT: ports[1] };
  const child = spawn(process.execPath, [START], { env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  const closed = once(child, "close");
  child.stderr.pipe(process.stderr);
  kill = () => {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, "SIGKILL");
    return closed;
  };
  assert.match(String(await Promise.race([once(child.stdout, "data"), closed])), /The board is at/);
}

export async function signIn(name, device, context) {
  const page = await (context?.newPage() ?? browser.newPage(device));
  page.on("pageerror", (error) => exceptions.push(error.stack));
  await page.goto(`http://127.0.0.1:${ports[0]}`);
  await fillSignIn(page, name);
  return page;
}

export async function fillSignIn(page, name, password = `the password of ${name}`) {
  await page.getByLabel("Name", { exact: true }).fill(name);
  await Promise.all([page.waitForEvent("load"), enter(page.getByLabel("Password"), password)]);
}

/** Signs in, and creates a board with these cards in its first column. */
export async function withBoard(name, texts, device = DESKTOP) {
  const page = await signIn(name, device, await browser.newContext(device));
  await enter(page.getByLabel("New board"), `Plans of ${name}`);
  await shows(page, "#board h1", /Plans/);
  for (const text of texts) await add(page, "To do", text);
  await has(page, texts, [], []);
  return page;
}

/** Invites a new user, who then opens the board. */
export async function guestOf(owner, name, device = DESKTOP) {
  await enter(owner.getByLabel("Name of a guest"), name);
  const page = await signIn(name, device, await browser.newContext(device));
  await page.locator(".tile").click();
  await page.locator("#board").waitFor();
  return page;
}

export const column = (page, name) => page.getByRole("region", { name });
export const card = (page, index) => page.locator(".card").nth(index);
export const press = (within, name) => within.getByRole("button", { name, exact: true }).click();
export const enter = (input, text) => input.fill(text).then(() => input.press("Enter"));
export const add = (page, name, text) => enter(column(page, name).getByLabel("Add a card"), text);
export const hasPhoto = (page) => page.waitForFunction(() => document.querySelector("img:not([hidden])")?.naturalWidth === 600);

export function has(page, ...columns) {
  const texts = (all) => all.map((column) => [...column.querySelectorAll("textarea")].map((text) => text.value));
  return eventually(async () => assert.deepEqual(await page.locator(".column").evaluateAll(texts), columns));
}

export async function swipe(page, from, to) {
  const session = await page.context().newCDPSession(page);
  const [start, end] = (await Promise.all([from.boundingBox(), to.boundingBox()])).map(({ x, y }) => ({ x: x + 16, y: y + 16 }));
  for (const [type, ...touchPoints] of [["touchStart", start], ["touchMove", end], ["touchEnd"]]) {
    await session.send("Input.dispatchTouchEvent", { type, touchPoints });
  }
}

/** Reads paths with a new token of the page's user. */
export async function statuses(page, paths) {
  const token = await page.evaluate(async () => (await fetch(`/token${location.search}`)).json());
  const options = { method: "HEAD", headers: { Authorization: `Bearer ${token}` } };
  return Promise.all(paths.map(async (path) => (await fetch(`http://127.0.0.1:${ports[1]}/v2/stores/main/${path}`, options)).status));
}

export async function photo(page) {
  const url = await page.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 600, height: 260 });
    const pen = Object.assign(canvas.getContext("2d"), { fillStyle: "#27305c", shadowBlur: 30, shadowColor: "gold" });
    pen.fillRect(0, 0, 600, 260);
    for (let x = 60; x < 600; x += 96) {
      pen.fillStyle = `hsl(${x / 10} 95% 66%)`;
      pen.fill(new Path2D(`M${x} 0v${120 - (x - 300) ** 2 / 900}a28 34 0 1 0 1 0V0`));
    }
    return canvas.toDataURL();
  });
  return Buffer.from(url.split(",")[1], "base64");
}

export async function picture(page, name) {
  const { DHLRS_SCREENSHOTS } = process.env;
  if (!DHLRS_SCREENSHOTS) return;
  for (const [colorScheme, suffix] of [["dark", "-dark"], ["light", ""]]) {
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: join(DHLRS_SCREENSHOTS, `${name}${suffix}.png`) });
  }
}
