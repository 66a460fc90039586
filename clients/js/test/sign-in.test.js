import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { connect } from "../src/index.js";
import { TestNode, mockServer } from "./node.js";

const SECRET = "a-secret-that-only-these-tests-use";

const node = new TestNode("--data", "data", "--http-jwt", "jwt");
before(() => {
  writeFileSync(join(node.folder, "jwt"), `issuer club\naudience scores\nsecret ${SECRET}\nwrite main/{sub}\nwrite main/lobby\n`, { mode: 0o600 });
  return node.start();
});
after(() => node.stop());

function tokenOf(sub, seconds = 600) {
  const parts = [{ alg: "HS256" }, { iss: "club", aud: "scores", sub, exp: Math.ceil(Date.now() / 1_000) + seconds }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", SECRET).update(signed).digest("base64url")}`;
}

test("concurrent writes get a new token after a refusal, and each acts once", async () => {
  let cached = tokenOf("ida", -5);
  const store = connect(node.url, { token: async (refused) => (refused === cached ? (cached = tokenOf("ida")) : cached) }).store("main");
  await Promise.all(Array.from({ length: 12 }, () => store.add("ida.goals", 1)));
  assert.equal(await store.get("ida.goals"), 12);
});

test("an operation asks once and keeps its token, even if each token is new", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const sent = [];
  const url = await mockServer(t, ({ url, method, headers }, response) => {
    sent.push(`${url.at(-1)} ${headers.authorization}`);
    if (sent.length === 1) response.destroy();
    else response.end(method === "GET" ? "1" : '{"incarnation":"a","revision":1}');
  });
  let calls = 0;
  const store = connect(url, { token: () => `ticket${++calls}` }).store("main");
  await Promise.all([store.set("a", 1), store.set("a", 2), store.set("b", 1), store.get("c")]);
  assert.deepEqual(new Set(sent), new Set(["a Bearer ticket1", "a Bearer ticket2", "b Bearer ticket3", "c Bearer ticket4"]));
  assert.equal(calls, 4);
});

test("a watch fails if each call of the function gives another opaque token", async (t) => {
  const url = await mockServer(t, (_, response) => response.writeHead(200, { "Content-Type": "text/event-stream" }).write("event: state 0\ndata: 1\n\n"));
  let calls = 0;
  await assert.rejects(connect(url, { token: () => `ticket${++calls}` }).store("main").watch("a").next(), { kind: "user_changed", message: /caches/ });
});

test("a watch outlives its token and an outage of the login, and misses nothing", async () => {
  const writer = connect(node.url, { token: tokenOf("jon") }).store("main");
  let isWatching = false;
  let isLost = false;
  let laps = 0;
  async function token() {
    if (!isWatching) return tokenOf("jon", 2);
    if (!isLost || laps === 3) return tokenOf("jon");
    await writer.set("jon.laps", ++laps);
    if (laps < 3) throw new Error("the login is down");
    return tokenOf("jon");
  }
  await writer.set("jon.laps", 0);
  const seen = [];
  for await (const { kind, value } of connect(node.url, { token }).store("main").watch("jon.laps", { onConnection: (error) => (isLost ||= Boolean(error)) })) {
    isWatching = true;
    seen.push([kind, value]);
    if (value === 3) break;
  }
  assert.deepEqual(seen, [["state", 0], ["set", 1], ["set", 2], ["set", 3]]);
});

/** A connection of the user `session.user`. */
function asPresentUser(user, url = node.url) {
  const session = { user, signIn: (next) => ((session.user = next), session.connection.checkUser()) };
  session.connection = connect(url, { token: async () => session.user && tokenOf(session.user) });
  return [session.connection.store("main"), session];
}

test("each request is sent as the user who is signed in", async () => {
  const [store, session] = asPresentUser("lea");
  await store.set("lea.club", "north");
  session.user = null;
  await assert.rejects(store.set("lea.club", "south"), { kind: "no_token" });
  session.user = "max";
  await assert.rejects(store.get("lea.club"), { kind: "denied" });
  await store.set("max.club", "east");
  assert.equal(await connect(node.url, { token: tokenOf("max"), presentUser: true }).store("main").get("max.club"), "east");
});

test("the function learns that a node has refused its cached token", async () => {
  let cached = `${tokenOf("lea")}x`;
  const token = (refused) => (refused === cached ? (cached = tokenOf("lea")) : cached);
  await connect(node.url, { token }).store("main").set("lea.club", "west");
});

test("no waiting write is sent as the next user, also in one round with that user's writes", async () => {
  const [store, session] = asPresentUser("lea");
  const path = (name) => ["lobby", "round", name];
  const former = [store.set(path("a"), 1), store.set(path("a"), 2), store.add(path("b"), 1), store.update(path("c"), () => 1)];
  session.user = "max";
  const next = [store.set(path("d"), 1), store.set(path("a"), 3)];
  await Promise.all([...former.map((write) => assert.rejects(write, { kind: "user_changed" })), ...next]);
  assert.deepEqual(await store.get("lobby.round"), { a: 3, d: 1 });
  await assert.rejects(store.update(path("a"), () => session.signIn("lea").then(() => 4)), { kind: "user_changed" });
});

test("the pages of a query stay with their user", async () => {
  const [store, session] = asPresentUser("lea");
  await store.set("lobby.teams", { red: { size: 5 }, blue: { size: 6 } });
  const rows = store.queryAll("lobby.teams.*", { limit: 1 });
  await rows.next();
  await session.signIn("max");
  await assert.rejects(rows.next(), { kind: "user_changed" });
});

test("neither a retry nor an answer passes to the next user", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  let requests = 0;
  const url = await mockServer(t, ({ method }, response) => {
    session.user = `user${++requests}`;
    t.mock.timers.tick(1_000);
    if (method === "GET") response.end('"private"');
    else response.destroy();
  });
  const [store, session] = asPresentUser("lea", url);
  await assert.rejects(store.add("lobby.n", 1), { kind: "outcome_unknown" });
  await assert.rejects(store.get("lea"), { kind: "user_changed" });
  assert.equal(requests, 2);
});

test("a watch reopens for the next user, and shows that user no event of the former", async () => {
  const lea = connect(node.url, { token: tokenOf("lea") }).store("main");
  await lea.set("lobby.door", "shut");
  const [store, session] = asPresentUser("lea");
  const [own, shared, bare] = [store.watch("lea"), store.watch("lobby.door"), store.watch("lobby.door", { state: false })];
  await Promise.all([own, shared, bare].map((watch) => watch.next()));
  await lea.set("lea.pin", Math.random());
  await lea.set("lobby.door", "open");
  session.user = "max";
  await assert.rejects(own.next(), { kind: "denied" });
  const { kind, value } = (await shared.next()).value;
  assert.deepEqual([kind, value, (await bare.next()).value.kind], ["state", "open", "gap"]);
  session.user = null;
  await Promise.all([shared, bare].map((watch) => assert.rejects(watch.next(), { kind: "no_token" })));
});

test("views and listeners drop the value of the former user, and recover from a sign-out", { timeout: 60_000 }, async (t) => {
  const [store, session] = asPresentUser("lea");
  await store.set("lea.motto", "onward");
  const all = [store.view("lea.motto"), store.follow("lea.motto")];
  for (const one of all) t.after(one.subscribe(() => {}));
  const shown = (one) => Promise.resolve().then(one.getSnapshot).catch(({ kind }) => kind);
  async function untilShown(value) {
    for (const one of all) while ((await shown(one)) !== value) await sleep(10, null, { signal: t.signal });
  }
  await untilShown("onward");
  session.user = null;
  await session.connection.checkUser();
  assert.deepEqual(await Promise.all(all.map(shown)), [undefined, undefined]);
  await untilShown("no_token");
  session.user = "lea";
  await untilShown("onward");
});

test("a watch waits for the renewal of an expired token, but ends at another refusal", async () => {
  let seconds = -5;
  const watch = (token, options) => connect(node.url, { token }).store("main").watch("ned", options);
  const late = watch(() => tokenOf("ned", seconds), { onConnection: () => (seconds = 600) });
  assert.equal((await late.next()).value.kind, "state");
  await late.return();
  await assert.rejects(watch(() => `${tokenOf("ned")}x`).next(), { kind: "no_token" });
  await assert.rejects(connect(node.url, { token: tokenOf("ned", -5) }).store("main").watch("ned").next(), { kind: "no_token" });
});

test("a write without a valid token fails with a known outcome", async () => {
  const write = (token, options) => connect(node.url, { token, retryMs: 0, ...options }).store("main").set("kim", 1);
  await assert.rejects(write(() => null), { kind: "no_token" });
  await assert.rejects(write(() => tokenOf("kim", -5)), { kind: "no_token", message: /expired/ });
  await assert.rejects(write(() => ({ token: tokenOf("kim") })), { kind: "bad_answer" });
  await assert.rejects(write(() => Promise.reject(new Error("no session"))), { kind: "unavailable", message: /no session/ });
  await assert.rejects(write(() => new Promise(() => {}), { timeoutMs: 20 }), { kind: "timeout" });
});
