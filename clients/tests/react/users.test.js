// One page and one connection, while a user signs out and another signs in. It uses the React hook of the JavaScript client's README.
// `DHLRS_REACT` names a folder `node_modules` with react, react-dom and esbuild.

import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

import { eventually, launch } from "../../../crates/dhlrs-http/tests/page/browser.js";
import { connect } from "../../js/src/index.js";
import { TestNode, mockServer } from "../../js/test/node.js";

const { DHLRS_REACT } = process.env;
const CLIENT = fileURLToPath(new URL("../../js", import.meta.url));
const SECRET = "a-secret-that-only-these-tests-use";
const RIGHTS = "write main/users.{sub}\nwrite main/desk\n";

const APP = `${/```jsx\n(.*?)```/s.exec(readFileSync(join(CLIENT, "README.md"), "utf8"))[1]}
import { connect } from "dhlrs";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";

const store = (self.store = connect("/db", { token: async () => self.token, retryMs: 45_000 }).store("main"));
const Diary = ({ user }) => <output>{useValue(store, ["users", user, "diary"])}</output>;
const root = createRoot(document.querySelector("main"));
// The field of the shared desk stays mounted, whoever is signed in.
self.signIn = (user, token) => {
  self.token = token;
  root.render(<StrictMode><TextField store={store} path="desk.note" />{user && <Diary user={user} />}</StrictMode>);
};`;

const node = new TestNode("--data", "data", "--http-jwt", "jwt");
let script, browser;
before(async () => {
  writeFileSync(join(node.folder, "jwt"), `issuer office\naudience desk\nsecret ${SECRET}\n${RIGHTS}`, { mode: 0o600 });
  await node.start();
  const imports = { nodePaths: [DHLRS_REACT], alias: { dhlrs: join(CLIENT, "src/index.js") }, jsx: "automatic" };
  const stdin = { contents: APP, loader: "jsx", resolveDir: CLIENT };
  script = (await createRequire(DHLRS_REACT)("esbuild").build({ ...imports, stdin, bundle: true, write: false })).outputFiles[0].text;
  browser = await launch();
});
after(() => Promise.all([browser?.close(), node.stop()]));

function tokenOf(sub) {
  const parts = [{ alg: "HS256" }, { iss: "office", aud: "desk", sub, exp: Math.ceil(Date.now() / 1_000) + 600 }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", SECRET).update(signed).digest("base64url")}`;
}

/** Serves the page, and the node below `/db`. While `isBusy`, it refuses all but streams. `streams` has the user of each open stream. */
async function serve(t) {
  const site = { isBusy: false, refusals: 0, streams: new Map() };
  site.url = await mockServer(t, (from, to) => {
    if (from.url === "/app.js") return to.end(script);
    if (!from.url.startsWith("/db/")) return to.writeHead(200, { "Content-Type": "text/html" }).end('<main></main><script src="/app.js"></script>');
    if (from.url.endsWith("/streams")) {
      const payload = from.headers.authorization?.split(".")[1];
      site.streams.set(to, payload && JSON.parse(Buffer.from(payload, "base64url")).sub);
      to.on("close", () => site.streams.delete(to));
    } else if (site.isBusy) {
      site.refusals++;
      return to.writeHead(503).end(JSON.stringify({ error: { kind: "overloaded", message: "try again" } }));
    }
    const options = { method: from.method, headers: from.headers, agent: false };
    const onward = request(node.url + from.url.slice("/db".length), options, (answer) => answer.pipe(to.writeHead(answer.statusCode, answer.headers)));
    to.on("close", () => onward.destroy());
    from.pipe(onward).on("error", () => to.destroy());
  });
  return site;
}

for (const hasPause of [true, false]) {
  test(`neither user sees or writes as the other, ${hasPause ? "with a pause" : "without a pause"} between them`, async (t) => {
    const [ana, ben] = ["ana", "ben"].map((user) => connect(node.url, { token: tokenOf(user) }).store("main"));
    await Promise.all([ana.set("users.ana.diary", "of Ana"), ben.set("users.ben.diary", "of Ben"), ana.set("desk", { note: "tidy" })]);
    const site = await serve(t);
    const page = await browser.newPage();
    t.after(() => page.close());
    const exceptions = [];
    page.on("pageerror", ({ message }) => exceptions.push(message));
    await page.goto(site.url);
    const signIn = (user) => page.evaluate((own) => self.signIn(...own), [user, user && tokenOf(user)]);
    const shown = () => page.evaluate(() => [document.querySelector("input").value, document.querySelector("output")?.textContent]);
    const isShown = (...values) => eventually(async () => assert.deepEqual(await shown(), values));

    await signIn("ana");
    await isShown("tidy", "of Ana");
    await page.evaluate(() => {
      self.seen = [];
      self.loop = (async () => {
        for await (const diary of self.store.follow("users.ana.diary")) self.seen.push(diary);
      })().catch(({ kind }) => kind);
    });
    await page.waitForFunction(() => self.seen.length > 0);

    // Ben may write each path of the desk too, so only the client can hold these writes back.
    site.isBusy = true;
    await page.locator("input").press("End");
    await page.keyboard.type(" by Ana");
    await page.evaluate(() => {
      const { store } = self;
      const writes = [store.add("desk.visits", 1), store.update("desk.owner", () => "Ana"), store.attach("desk.photo", "Ana")];
      self.unsent = Promise.allSettled([...writes, store.set("users.ana.diary", "unsent")]);
    });
    await isShown("tidy by Ana", "unsent");
    await eventually(() => assert.ok(site.refusals > 4));

    if (hasPause) {
      await signIn(null);
      await isShown("", undefined);
      assert.equal(await page.evaluate(() => self.loop), "no_token");
    }
    await signIn("ben");
    await ana.set("users.ana.diary", "written elsewhere");
    // Until the client has seen the new user, a retry may still go out with the token of its own user.
    await isShown("tidy", "of Ben");
    site.isBusy = false;
    await eventually(() => assert.deepEqual([...site.streams.values()], ["ben"]));
    assert.deepEqual(await page.evaluate(async () => [await self.loop, self.seen]), [hasPause ? "no_token" : "denied", ["of Ana"]]);
    assert.deepEqual(await page.evaluate(async () => (await self.unsent).map(({ reason }) => reason?.kind)), Array(4).fill("user_changed"));

    await page.locator("input").press("End");
    await page.keyboard.type(" by Ben");
    await eventually(async () => assert.deepEqual(await ben.get("desk"), { note: "tidy by Ben" }));
    assert.equal(await ana.get("users.ana.diary"), "written elsewhere");
    assert.equal(await page.evaluate(() => self.store.get("users.ana").catch(({ kind }) => kind)), "denied");
    assert.deepEqual(exceptions.filter((message) => !message.includes("no longer signed in")), []);
  });
}
