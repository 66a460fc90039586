// Replicas that sign in with a JWT. They run in Node.

import assert from "node:assert/strict";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { eventually, WEB } from "./field.js";
import { jwtFile, openReplica, startOffice, textOf, tokenOf } from "./office.js";

const statusHas = (replica, expected) => eventually(async () => assert.partialDeepStrictEqual(await replica.status(), expected));

test("a user gets the stores that the page opens, within the rights of the token", async (t) => {
  const office = await startOffice(t, { template: ",max=2" });
  await office.dispatcher.store("parts").set("valve", 12);
  await office.dispatcher.store("tech-ben").set("orders.o2.site", "Mill");
  const phone = await office.device(tokenOf("ana/1 ü"));
  const own = await phone.open();
  await own.set("orders.o1.site", "Dam");
  await own.sync();
  assert.equal(await office.dispatcher.store("tech-ana%2F1%20ü").get("orders.o1.site"), "Dam");
  await statusHas(own, { store: "tech-ana%2F1%20ü", persistent: false, writable: true });

  const parts = await phone.open("parts");
  assert.equal(await parts.get("valve"), 12);
  await assert.rejects(parts.set("valve", 0));
  for (const store of ["tech-ben", "payroll", "tech-{name}", "tech-*"]) await assert.rejects(phone.open(store), { kind: "denied" }, store);
  await own.set("orders.o1.done", true);
  await own.sync();
  assert.equal(await office.dispatcher.store("parts").get("valve"), 12);

  await assert.rejects((await office.device(tokenOf("cleo"))).open(), { kind: "no_store", message: /limit of 2 stores/ });
  for (const token of [null, "opaque", tokenOf("eve", { seconds: -5 }), `${tokenOf("eve")}x`]) {
    await assert.rejects((await office.device(token)).open(), { kind: "no_token" });
  }
  await assert.rejects(openReplica({ store: "parts", token: "x" }), /needs the option `url`/);
  assert.deepEqual(JSON.parse(await office.run("status", "--json")).problems, []);
});

test("a key signs in only with its own signature of the token", async (t) => {
  const office = await startOffice(t);
  await (await office.device(tokenOf("ana"))).open();
  const { sign_token } = await import(join(WEB, "dhlrs-replica/src/engine.js"));
  const [seed, token] = [new Uint8Array(32), tokenOf("eve")];
  const post = async (body) => {
    const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify({ stores: ["parts"], ...body }) };
    return (await fetch(`${office.url}/v2/replicas`, request)).status;
  };
  const [right, wrong] = [sign_token(seed, token), sign_token(seed.with(0, 1), tokenOf("ana"))];
  assert.deepEqual([await post({ proof: right }), await post({ proof: wrong }), await post({ proof: right, old_proof: wrong }), await post({ proof: "" })], [200, 400, 400, 400]);
});

test("the rights end with the token, and a new token keeps the link", async (t) => {
  const office = await startOffice(t);
  const phone = await office.device(tokenOf("ana"));
  await (await phone.open()).close();
  phone.token = tokenOf("ana", { seconds: 3 });
  let own = await phone.open();
  await own.sync();
  await statusHas(own, { connected: false, shutOut: false, cutOff: null, problems: [{ kind: "token_refused" }] });
  await own.set("late", 1);
  await office.dispatcher.store("tech-ana").set("news", 1);

  await own.close();
  phone.goOffline();
  own = await phone.open();
  assert.deepEqual(await own.get(), { late: 1 });
  assert.equal(await office.dispatcher.store("tech-ana").get("late"), undefined);

  phone.token = tokenOf("ana", { seconds: 4 });
  await phone.goOnline();
  await own.sync();
  assert.deepEqual(await office.dispatcher.store("tech-ana").get(), await own.get());
  phone.token = tokenOf("ana");
  for await (const { connected } of own.live(() => own.status(), { signal: AbortSignal.timeout(6_000) })) assert.ok(connected);
});

test("the token of another tab replaces an expired one", async (t) => {
  const office = await startOffice(t);
  const phone = await office.device(tokenOf("ana"));
  await (await phone.open()).close();
  await statusHas(await phone.open("tech-{sub}", { token: tokenOf("ana", { seconds: -5 }) }), { problems: [{ kind: "token_refused" }] });
  const fresh = await phone.open();
  await fresh.set("n", 1);
  await eventually(async () => assert.equal(await office.dispatcher.store("tech-ana").get("n"), 1));
});

test("a replica takes a new address of its server, but no other server", async (t) => {
  const [office, other] = [await startOffice(t), await startOffice(t)];
  const phone = await office.device(tokenOf("ana"));
  await (await phone.open()).set("secret", 1);
  for (const store of ["parts", "tech-{sub}"]) await assert.rejects(phone.open(store, { url: other.url }), /is another one/);
  await (await phone.open("tech-{sub}", { url: office.url })).sync();
  assert.deepEqual(await Promise.all([office, other].map((own) => own.dispatcher.store("tech-ana").get("secret"))), [1, undefined]);
});

test("wider rights reach a replica", async (t) => {
  const office = await startOffice(t, { rights: "read parts\nwrite parts/a" });
  const parts = await (await office.device(tokenOf("ana"))).open("parts");
  await parts.set("a.n", 1);
  await assert.rejects(parts.set("b.n", 1), { kind: "not_granted" });
  writeFileSync(join(office.folder, "jwt"), jwtFile("write parts"));
  await eventually(() => parts.set("b.n", 2));
  await parts.sync();
  assert.deepEqual(JSON.parse(await office.run("get", "//parts")), { a: { n: 1 }, b: { n: 2 } });
});

test("a sign-out deletes the stores after the sign-in library has signed out", async (t) => {
  const office = await startOffice(t);
  const phone = await office.device(tokenOf("ana"));
  const own = await phone.open();
  await own.set("n", 1);
  await own.sync();
  phone.token = null;
  await eventually(() => assert.rejects(own.get("n"), { kind: "user_changed" }));
  assert.deepEqual(await own.signOut(), { kept: false });
  phone.goOffline();
  phone.token = tokenOf("ana");
  await assert.rejects(phone.open(), { kind: "unavailable" });
});

test("a start without the template keeps its users", async (t) => {
  const office = await startOffice(t);
  const own = await (await office.device(tokenOf("ana"))).open();
  await office.kill();
  office.dropOption("--store", "tech-*");
  await office.start();
  await own.set("n", 1);
  await own.sync();
  await assert.rejects((await office.device(tokenOf("ben"))).open(), { kind: "no_store" });
});

test("narrower rights and a restart reach a connected replica", async (t) => {
  const office = await startOffice(t);
  const phone = await office.device(tokenOf("ana"));
  const [own, parts] = [await phone.open(), await phone.open("parts")];
  await office.kill();
  await own.set("n", 1);
  await office.start();
  await own.sync();
  assert.equal(await office.dispatcher.store("tech-ana").get("n"), 1);

  writeFileSync(join(office.folder, "jwt"), jwtFile("read tech-{sub}"));
  await statusHas(own, { connected: true, writable: false });
  await statusHas(parts, { cutOff: "withdrawn" });
  await assert.rejects(own.set("n", 2));
});

test("two users of one device never see each other's records", async (t) => {
  const office = await startOffice(t);
  const tablet = await office.device(tokenOf("ana"));
  const ana = await tablet.open();
  tablet.goOffline();
  await ana.set("secret", "of Ana");
  const shown = assert.rejects(Array.fromAsync(ana.follow("secret")), { kind: "user_changed" });
  tablet.token = tokenOf("ben");
  await shown;
  await assert.rejects(ana.get("secret"), { kind: "user_changed" });
  await assert.rejects(tablet.open(), { kind: "unavailable" });

  await tablet.goOnline();
  const ben = await tablet.open();
  assert.deepEqual(await ben.get(), {});
  await ben.set("secret", "of Ben");
  await ben.sync();
  await ben.close();

  // A sign-in library cannot refresh its token offline.
  tablet.token = new Error("offline");
  const again = await tablet.open();
  assert.equal(await again.get("secret"), "of Ben");
  assert.deepEqual(await again.signOut(), { kept: false });
  await assert.rejects(tablet.open(), { message: /offline/ });

  tablet.goOffline();
  tablet.token = tokenOf("ana", { seconds: -60 });
  assert.deepEqual(await (await tablet.open()).signOut(), { kept: true });
  assert.equal(await office.dispatcher.store("tech-ana").get("secret"), undefined);
  await tablet.goOnline();
  tablet.token = tokenOf("ana");
  await (await tablet.open()).sync();
  assert.equal(await office.dispatcher.store("tech-ana").get("secret"), "of Ana");
});

test("all attachments are there offline", async (t) => {
  const office = await startOffice(t);
  const assigned = office.dispatcher.store("tech-ana");
  await assigned.attach("orders.o1.plan", "first plan");
  const phone = await office.device(tokenOf("ana"));
  const own = await phone.open("tech-{sub}", { attachments: "all" });
  phone.goOffline();
  assert.equal(await textOf(own, "orders.o1.plan"), "first plan");

  await phone.goOnline();
  const { blob } = await assigned.attach("orders.o2.plan", "second plan");
  await eventually(() => own.unsentContent(blob));
  await assigned.remove("orders.o1");
  await own.sync();
  await own.freeSpace();
  phone.goOffline();
  assert.equal(await textOf(own, "orders.o2.plan"), "second plan");
});

test("a removed store is withdrawn, and its unsent work stays on the device", async (t) => {
  const office = await startOffice(t);
  const phone = await office.device(tokenOf("ana"));
  const [own, parts] = [await phone.open(), await phone.open("parts")];
  await office.run("store", "rm", "tech-ana");
  await statusHas(own, { cutOff: "withdrawn" });
  await parts.sync();
  await assert.rejects((await office.device(tokenOf("ana"))).open(), { kind: "no_store", message: /was removed/ });
  await assert.rejects(office.dispatcher.store("tech-ana").set("n", 1), { kind: "no_store" });

  await office.run("store", "add", "tech-ana");
  await office.dispatcher.store("tech-ana").set("n", 2);
  await Promise.all([own.close(), parts.close()]);
  const again = await phone.open();
  await eventually(async () => assert.equal(await again.get("n"), 2));
  await again.set("n", 3);
  await again.sync();
  assert.equal(await office.dispatcher.store("tech-ana").get("n"), 3);
});

for (const withKey of [true, false]) {
  test(`replicas return to a restored server without an admin, ${withKey ? "with" : "without"} its key`, async (t) => {
    const office = await startOffice(t);
    const assigned = office.dispatcher.store("tech-ana");
    await assigned.set("orders.o1.site", "Dam");
    await office.run("backup", ...(withKey ? ["data"] : ["--via", office.wsUrl]), "copy");
    const phones = [await office.device(tokenOf("ana")), await office.device(tokenOf("ben"))];
    const replicas = await Promise.all(phones.map((phone) => phone.open()));
    for (const own of replicas) {
      await own.set("orders.o2.site", "Mill");
      await own.attach("orders.o2.photo", "pixels");
      await own.sync();
    }
    phones.forEach((phone) => phone.goOffline());
    await office.kill();
    await Promise.all(replicas.map((own) => own.set("orders.o3.site", "Quay")));
    rmSync(join(office.folder, "data"), { recursive: true });
    cpSync(join(office.folder, "copy"), join(office.folder, "data"), { recursive: true });
    await office.start();
    await assigned.set("orders.o4.site", "Weir");

    await Promise.all(phones.map((phone) => phone.goOnline()));
    await Promise.all(replicas.map((own) => own.sync()));
    const sites = async (store) => (await store.query("orders.*", { sort: "site" })).rows.map(({ value }) => value.site);
    for (const store of [assigned, replicas[0]]) assert.deepEqual(await sites(store), ["Dam", "Mill", "Quay", "Weir"]);
    assert.deepEqual(await sites(office.dispatcher.store("tech-ben")), ["Mill", "Quay"]);
    assert.equal(await textOf(assigned, "orders.o2.photo"), "pixels");
    const { problems } = JSON.parse(await office.run("status", "--json"));
    assert.deepEqual(problems.filter(({ store }) => store !== "parts"), []);
  });
}

for (const withKey of [true, false]) {
  test(`a replica's drafts bring back the records that a server has lost ${withKey ? "with" : "without"} its key`, async (t) => {
    const office = await startOffice(t);
    const [assigned, phone] = [office.dispatcher.store("tech-ana"), await office.device(tokenOf("ana"))];
    const own = await phone.open();
    await office.run("backup", ...(withKey ? ["data"] : ["--via", office.wsUrl]), "copy");
    await assigned.set("orders", { o1: { site: "Dam", done: false }, o2: { site: "Mill", done: false } });
    await own.sync();
    await own.set("orders.o1.done", true);
    await own.sync();
    await office.kill();
    rmSync(join(office.folder, "data"), { recursive: true });
    cpSync(join(office.folder, "copy"), join(office.folder, "data"), { recursive: true });
    await office.start();

    await eventually(async () => assert.notDeepEqual(await own.drafts(), []));
    await own.applyDrafts();
    const orders = { o1: { site: "Dam", done: true }, o2: { site: "Mill", done: false } };
    await eventually(async () => assert.deepEqual(await assigned.get("orders"), orders));
    await own.sync();
    assert.deepEqual(await own.drafts(), []);
  });
}

test("a sign-in and its sign-out take one feed, and leave it closed", async (t) => {
  const office = await startOffice(t);
  const phone = await office.device(tokenOf("ana"));
  for (let visit = 0; visit < 3; visit++) {
    const own = await phone.open();
    await own.set("visit", visit);
    await own.sync();
    assert.deepEqual(await own.signOut(), { kept: false });
  }
  const feeds = (await office.run("control", "show", "//tech-ana")).match(/^feed .*/gm);
  assert.deepEqual([feeds.length, feeds.filter((line) => line.endsWith("evicted")).length], [4, 3]);
});

test("a move creates its target, and a live query drops a removed store", async (t) => {
  const office = await startOffice(t);
  await office.dispatcher.store("tech-ana").set("orders.o1", { site: "Dam", note: "" });
  const results = office.dispatcher.store("tech-*").follow("orders.*", { signal: t.signal })[Symbol.asyncIterator]();
  const stores = async () => (await results.next()).value.rows.map(({ store }) => store);
  assert.deepEqual(await stores(), ["tech-ana"]);
  await office.dispatcher.store("tech-ana").move("orders.o1", { store: "tech-ben" });
  assert.deepEqual(await stores(), ["tech-ben"]);
  await assert.rejects(office.dispatcher.store("tech-nobody").move("orders.o1", { store: "tech-ben" }), { kind: "no_store" });
  await office.run("store", "rm", "tech-ben");
  assert.deepEqual(await stores(), []);
  await results.return();
});
