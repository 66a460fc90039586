// A base, and phones with profiles of their own. `DHLRS_WEB` names the result of `cargo xtask web`.

import assert from "node:assert/strict";
import { once } from "node:events";
import { chmodSync, cpSync, readlinkSync, writeFileSync } from "node:fs";
import { connect as dial, createServer } from "node:net";
import { join } from "node:path";

import { eventually, launch } from "../../../crates/dhlrs-http/tests/page/browser.js";
import { connect } from "../../js/src/index.js";
import { TestNode } from "../../js/test/node.js";

export { eventually, shows } from "../../../crates/dhlrs-http/tests/page/browser.js";

export const { DHLRS_WEB: WEB, DHLRS_LONG: IS_LONG } = process.env;
export const IS_FIREFOX = Boolean(process.env.DHLRS_FIREFOX);
const WAIT_MS_MAX = 90_000;
const TEST_MS_MAX = 600_000;
/** Firefox reports a cut WebSocket as it does an exception of the page. */
const LINE_FAILURE = /establish a connection to the server at ws:|was interrupted while the page was loading/;

/** The token with which a test uses the HTTP API of a base. */
export const TOKEN = "the-token-of-the-field-tests";

export class Base extends TestNode {
  #phones = [];

  /** It serves the application, and an empty page for scripts. It begins with a copy of the folder `files`, and with `texts` by file name. */
  static async start(t, { hasRoot = false, hasAccessFile = true, store = "field=replicated", options = [], files, texts = {}, testMsMax = TEST_MS_MAX } = {}) {
    const own = `--name base/main --data data --store ${store} --http-tokens tokens --http-files app`.split(" ");
    if (hasAccessFile) own.push("--access", "keys");
    const base = new Base(...own, ...options, ...(hasRoot ? ["--root-key", "root.key"] : []));
    // A call that hangs fails when its browser ends.
    const late = setTimeout(() => base.#phones.forEach((phone) => phone.end()), testMsMax);
    t.after(async () => {
      clearTimeout(late);
      await Promise.all(base.#phones.map((phone) => phone.end()));
      await base.stop();
    });
    cpSync(join(WEB, "field-app"), join(base.folder, "app"), { recursive: true, preserveTimestamps: true });
    writeFileSync(join(base.folder, "app/empty.html"), "<!doctype html>");
    for (const [name, text] of Object.entries({ tokens: `${TOKEN} write\n`, ...texts })) writeFileSync(join(base.folder, name), text, { mode: 0o600 });
    if (files) {
      cpSync(files, base.folder, { recursive: true });
      // Git keeps no permissions.
      for (const key of ["data/identity", "keys", "root.key"]) chmodSync(join(base.folder, key), 0o600);
    }
    if (hasRoot) await base.run("key", "--identity", "root.key");
    await base.start();
    base.field = connect(base.url, { token: TOKEN }).store("field");
    return base;
  }

  async phone(name, ...rights) {
    const phone = await this.uninvitedPhone(name);
    await phone.invite(...rights);
    return phone;
  }

  async uninvitedPhone(name) {
    const phone = await this.line(name);
    await phone.start();
    return phone;
  }

  /** A phone without its browser. */
  async line(name) {
    const phone = new Phone(this, name);
    this.#phones.push(phone);
    await phone.listen();
    return phone;
  }

  async feeds() {
    return JSON.parse(await this.run("feeds", "//field", "--all", "--json"));
  }

  /** Waits until the base and the copies of these pages are equal. */
  meets(...pages) {
    return eventually(async () => {
      for (const page of pages) {
        const [{ unsent, problems }, hash] = await page.evaluate(() => Promise.all([self.field.status(), self.field.stateHash()]));
        assert.deepEqual([unsent, hash], [{ changes: 0, attachments: 0 }, (await this.feeds()).state_hash], JSON.stringify([unsent, problems]));
      }
    }, WAIT_MS_MAX);
  }
}

/** A browser that reaches its base over a line that a test can cut. */
class Phone {
  sentBytes = 0;
  #base;
  #sockets = new Set();
  #isCut = () => false;
  #line = createServer((near) => {
    this.#keep(near).once("data", (head) => {
      if (this.#isCut(String(head))) return near.destroy();
      const far = this.#keep(dial(new URL(this.#base.url).port, "127.0.0.1"));
      far.write(head);
      near.on("data", ({ length }) => (this.sentBytes += length));
      near.on("close", () => far.destroy()).pipe(far).on("close", () => near.end()).pipe(near);
    });
  });

  constructor(base, name) {
    this.#base = base;
    this.name = name;
    this.profile = join(base.folder, name);
    this.downloads = `${this.profile}-downloads`;
  }

  async listen() {
    await once(this.#line.listen(0, "127.0.0.1"), "listening");
    this.origin = `http://127.0.0.1:${this.#line.address().port}`;
  }

  async invite(...rights) {
    const places = rights.length > 0 ? rights : ["--write", "field"];
    this.link = (await this.#base.run("invite", this.name, ...places, "--app", `${this.origin}/app/`)).trim();
  }

  async start() {
    this.context = await launch(this.profile, { viewport: { width: 390, height: 900 }, downloadsPath: this.downloads });
    this.context.setDefaultTimeout(WAIT_MS_MAX);
    this.context.on("weberror", (failure) => LINE_FAILURE.test(failure.error().message) || assert.fail(failure.error()));
  }

  /** With `onlyLinks`, pages still load. */
  goOffline({ onlyLinks = false } = {}) {
    this.#isCut = (head) => !onlyLinks || head.startsWith("GET /link");
    for (const socket of this.#sockets) socket.destroy();
  }

  async goOnline() {
    this.#isCut = () => false;
    for (const page of this.context?.pages() ?? []) await page.evaluate(() => dispatchEvent(new Event("online")));
  }

  /** Loads the empty page, and opens the copy there. */
  async tab(page) {
    return this.open(await this.emptyTab(page));
  }

  async emptyTab(page) {
    page ??= await this.context.newPage();
    await page.goto(`${this.origin}/app/empty.html`);
    return page;
  }

  /** Gives a page the package as `dhlrs`, and the copy as `field`. */
  async open(page) {
    await page.evaluate(async (join) => {
      self.dhlrs = await import("/app/dhlrs/index.js");
      self.field = await self.dhlrs.openReplica({ store: "field", join });
    }, this.link);
    return page;
  }

  /** Sends SIGKILL to all processes of the browser. Playwright has made them a group. */
  async kill() {
    const closed = once(this.context, "close");
    process.kill(-(await this.#processId()), "SIGKILL");
    await closed;
  }

  async #processId() {
    if (IS_FIREFOX) return Number(/\+(\d+)$/.exec(readlinkSync(join(this.profile, "lock")))[1]);
    const session = await this.context.browser().newBrowserCDPSession();
    const { processInfo } = await session.send("SystemInfo.getProcessInfo");
    return processInfo.find(({ type }) => type === "browser").id;
  }

  async end() {
    await this.context?.close();
    this.goOffline();
    this.#line.close();
  }

  #keep(socket) {
    this.#sockets.add(socket.setNoDelay());
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }
}

/** Calls a method of the copy in a page. A failure keeps its kind. */
export async function call(page, method, ...own) {
  const { value, error } = await page.evaluate(
    ([method, own]) => self.field[method](...own).then((value) => ({ value }), ({ kind, message }) => ({ error: { kind, message } })),
    [method, own],
  );
  if (error) throw Object.assign(new Error(error.message), error);
  return value;
}

/** Writes at the base until the root has made another Mark. */
export async function nextMark(base) {
  const before = (await base.feeds()).control.mark;
  await eventually(async () => {
    await base.field.set("filler", Object.fromEntries(Array.from({ length: 400 }, (_, at) => [`n${at}`, Math.random()])));
    assert.ok((await base.feeds()).control.mark > before);
  }, WAIT_MS_MAX);
}
