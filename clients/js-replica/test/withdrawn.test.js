// A replica that loses one of its stores says so, and can drop that store.

import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "../../js/src/index.js";
import { Base, call, eventually, TOKEN } from "./field.js";

/** A phone with the stores `field` and `depot`, which has one unsent change when `field` is taken from it. */
async function withdrawn(t, hasRoot) {
  const base = await Base.start(t, { hasRoot, options: ["--store", "depot=replicated"] });
  await base.field.set("gate", "shut");
  await base.field.attach("map", "never fetched");
  const phone = await base.phone("anna", "--write", "field", "--write", "depot");
  const page = await phone.tab();
  await page.evaluate(async () => (self.depot = await self.dhlrs.openReplica({ store: "depot" })));
  await call(page, "attach", "photo", "pixels");
  await call(page, "sync");
  phone.goOffline({ onlyLinks: true });
  await eventually(async () => assert.equal((await call(page, "status")).connected, false));
  await call(page, "set", "gate", "open");
  await base.run("access", "rm", "anna", "field");
  const waiting = assert.rejects(call(page, "sync"), { kind: "denied", message: /no longer offers/ });
  await phone.goOnline();
  await waiting;
  return { base, phone, page };
}

const storedKeys = (page) => page.evaluate(async () => {
  const resultOf = (request) => new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
  const database = await resultOf(indexedDB.open("dhlrs"));
  return resultOf(database.transaction("values").objectStore("values").getAllKeys()).finally(() => database.close());
});

async function giveBack(base, phone) {
  await base.run("access", "add", "anna", "write", "field");
  phone.goOffline({ onlyLinks: true });
  await phone.goOnline();
}

test("a withdrawn store ends its waits, says so also offline, and syncs again when it is given back", async (t) => {
  const { base, phone, page } = await withdrawn(t, false);
  await eventually(async () => assert.ok((await call(page, "status")).connected));
  await assert.rejects(call(page, "fetch", "map"));
  phone.goOffline({ onlyLinks: true });
  const { cutOff, shutOut, allSent, writable, problems } = await call(await phone.tab(page), "status");
  assert.deepEqual([cutOff, shutOut, allSent, writable, problems[0].kind], ["withdrawn", false, false, false, "store_withdrawn"]);
  assert.deepEqual((await call(page, "unsentRecords", "*")).map(({ path }) => path), ["gate"]);

  await giveBack(base, phone);
  await eventually(() => call(page, "sync"));
  assert.equal(await base.field.get("gate"), "open");
});

for (const hasRoot of [false, true]) {
  test(`a dropped store leaves nothing behind, and the other store stays, ${hasRoot ? "with" : "without"} a root key`, async (t) => {
    const { base, phone, page } = await withdrawn(t, hasRoot);
    const other = await phone.tab();
    assert.equal(await page.evaluate(() => self.depot.dropStore({ force: true }).catch(({ kind }) => kind)), "invalid");
    await assert.rejects(call(page, "dropStore"), { kind: "unsent" });
    await call(page, "dropStore", { force: true });
    assert.deepEqual((await storedKeys(page)).filter((name) => name.includes("field/")), []);
    await assert.rejects(call(other, "get", "gate"), { kind: "no_store" });
    await assert.rejects(phone.tab(other), /does not include the store field/);
    await page.evaluate(() => self.depot.set("spades", 3).then(() => self.depot.sync()));
    assert.equal(await connect(base.url, { token: TOKEN }).store("depot").get("spades"), 3);

    await giveBack(base, phone);
    await eventually(() => phone.open(page));
    assert.equal(await call(page, "get", "gate"), "shut");
    await eventually(() => call(page, "set", "gate", "ajar"));
    await base.meets(page);
  });
}
