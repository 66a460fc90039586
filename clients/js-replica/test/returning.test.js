// A new invitation brings back a copy that was cut off.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Base, call, eventually } from "./field.js";

for (const hasRoot of [false, true]) {
  test(`a copy fills a new base ${hasRoot ? "with" : "without"} a root key`, async (t) => {
    const base = await Base.start(t, { hasRoot });
    const phone = await base.phone("anna");
    const page = await phone.tab();
    const wells = [{ depth: 12 }, { depth: 31, tags: ["dry", "old"] }];
    await base.field.set("plan", "north");
    await call(page, "set", "wells", wells);
    await call(page, "add", "litres", 40);
    await call(page, "attach", "map", "contours");
    await base.meets(page);
    const { key } = await call(page, "status");
    await base.kill();
    for (const name of ["data", "keys"]) rmSync(join(base.folder, name), { recursive: true });
    await base.start();

    await phone.invite();
    await phone.tab(page);
    await base.meets(page);
    const status = await call(page, "status");
    assert.deepEqual([status.key !== key, status.oldCopies, status.drafts, status.cutOff], [hasRoot, Number(hasRoot), Number(hasRoot), null]);
    await call(page, "applyDrafts");
    await call(page, "add", "litres", 2);
    await call(page, "sync");
    await page.close();
    assert.deepEqual(await Promise.all(["wells", "litres", "plan"].map((path) => base.field.get(path))), [wells, 42, "north"]);
    assert.equal(await base.run("fetch", "//field/map", "-"), "contours");
  });
}

test("a revoked copy returns with drafts, also after a cut, and keeps its old copy", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna");
  const page = await phone.tab();
  const firstLink = phone.link;
  phone.goOffline({ onlyLinks: true });
  await call(page, "set", "bridge", "down");
  await base.run("access", "rm", "anna", "--revoke");
  await phone.invite();
  await phone.goOnline();
  await page.evaluate((join) => {
    // The enrolment succeeds, and the new copy gets no link.
    const { put } = IDBObjectStore.prototype;
    IDBObjectStore.prototype.put = function (value, key) {
      if (value.redeemed) WebSocket.prototype.send = () => {};
      return put.call(this, value, key);
    };
    void self.dhlrs.openReplica({ store: "field", join });
  }, phone.link);
  await eventually(async () => assert.ok((await call(page, "status")).returning));
  for (const method of ["deleteOldCopies", "destroy"]) await assert.rejects(call(page, method), { kind: "unsent" });
  const atOld = (...own) => page.evaluate(([method, ...own]) => self.field.oldCopy()[method](...own).catch(({ kind }) => kind), own);
  assert.deepEqual((await atOld("unsent")).paths, ["bridge"]);

  phone.link = firstLink;
  await phone.tab(page);
  await assert.rejects(call(page, "sync"), { kind: "drafts_waiting" });
  assert.equal(await base.field.get("bridge"), undefined);
  assert.deepEqual([await atOld("get", "bridge"), await atOld("set", "bridge", "up")], ["down", "not_granted"]);
  await call(page, "deleteOldCopies");
  assert.equal(await atOld("get", "bridge"), "no_store");
  await phone.tab(page);
  await call(page, "applyDrafts");
  await call(page, "sync");
  assert.equal(await base.field.get("bridge"), "down");
  assert.deepEqual((await call(page, "status")).problems, []);
});
