// A copy from its first opening, through frozen tabs, to its deletion.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, IS_FIREFOX, call, eventually } from "./field.js";

test("each caller waits for the first copy, also after a reload, and none waits later", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  await base.field.set("district", "hills");
  const phone = await base.phone("anna");
  const page = await phone.emptyTab();
  // The first link redeems the invitation. The page is left before the second one is made.
  await page.evaluate(async (join) => {
    const { openReplica } = await import("/app/dhlrs/index.js");
    await new Promise((resolve) => {
      let links = 0;
      self.WebSocket = new Proxy(WebSocket, { construct: (Real, [url]) => (links++ === 0 ? new Real(url) : (resolve(), { close() {} })) });
      void openReplica({ store: "field", join });
    });
  }, phone.link);

  await phone.emptyTab(page);
  const seen = await page.evaluate((link) => Promise.all([link, link, null].map(async (join) => {
    const { openReplica } = await import("/app/dhlrs/index.js");
    const field = await openReplica({ store: "field", join });
    const district = await field.get("district");
    await field.add("opened", 1);
    return district;
  })), phone.link);
  assert.deepEqual(seen, ["hills", "hills", "hills"]);

  phone.goOffline({ onlyLinks: true });
  const warnings = [];
  page.on("console", (line) => warnings.push(line.text()));
  assert.equal(await call(await phone.tab(page), "get", "opened"), 3);
  assert.doesNotMatch(warnings.join(), /initial sync/);
});

/** Firefox freezes no tab on request, so there the page gets only the notice. */
async function setFrozen(page, isFrozen) {
  if (IS_FIREFOX) return page.evaluate((name) => dispatchEvent(new Event(name)), isFrozen ? "pagehide" : "pageshow");
  // Playwright's own session keeps a page visible, and a visible page does not freeze. No public call reaches that session.
  const session = page._connection.toImpl(page).delegate._mainFrameSession._client;
  await session.send("Emulation.setFocusEmulationEnabled", { enabled: !isFrozen });
  await session.send("Page.setWebLifecycleState", { state: isFrozen ? "frozen" : "active" });
}

test("tabs that are frozen amid writes leave the lock, and all adds go once into one feed", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const pages = [await phone.tab(), await phone.tab(), await phone.tab()];
  const adding = pages.map((page) => page.evaluate(async () => {
    const sums = [];
    while (!self.hasEnough) sums.push((await self.field.add("count", 1)).value);
    return sums;
  }));
  for (const awake of pages.toReversed()) {
    const others = pages.filter((page) => page !== awake);
    for (const page of others) await setFrozen(page, true);
    await eventually(async () => assert.equal(await awake.evaluate(async () => (await navigator.locks.query()).pending.length), 0));
    const least = ((await call(awake, "get", "count")) ?? 0) + 5;
    await eventually(async () => assert.ok((await call(awake, "get", "count")) > least));
    for (const page of others) await setFrozen(page, false);
  }
  for (const page of pages) await page.evaluate(() => (self.hasEnough = true));
  const sums = (await Promise.all(adding)).flat().sort((one, other) => one - other);
  assert.deepEqual(sums, sums.map((_, at) => at + 1));
  await base.meets(...pages);
  assert.equal(await base.field.get("count"), sums.length);
  const adds = (await base.field.history("count")).filter(({ path }) => path.includes("sum"));
  assert.equal(new Set(adds.map(({ path, epoch }) => `${path} ${epoch}`)).size, 1);
});

test("destroy deletes the copy and its key, and keeps unsent writes unless it is forced", async (t) => {
  const base = await Base.start(t, { options: ["--store", "notes=replicated", "--blob-quota", "1MiB"] });
  const phone = await base.phone("anna", "--write", "field", "--write", "notes");
  const [holding, page] = [await phone.tab(), await phone.tab()];
  const databases = () => page.evaluate(() => indexedDB.databases());
  const { key } = await call(page, "status");
  await holding.evaluate(async () => void (self.field = await self.dhlrs.openReplica({ store: "notes" })));
  phone.goOffline({ onlyLinks: true });
  await call(holding, "set", "road", "flooded");
  await assert.rejects(call(page, "destroy"), { kind: "unsent", message: /notes \(changes: 1/ });
  await phone.goOnline();
  await call(holding, "sync");
  await call(page, "destroy");
  assert.deepEqual(await databases(), []);
  await assert.rejects(call(page, "get"), { kind: "closed" });
  await assert.rejects(call(holding, "set", "road", "dry"), { kind: "not_joined" });
  await assert.rejects(phone.open(page), /used already/);
  await holding.close();

  await base.run("access", "rm", "anna");
  await phone.invite();
  await phone.open(page);
  assert.notEqual((await call(page, "status")).key, key);
  await call(page, "attach", "map", "x".repeat(2e6));
  await eventually(() => assert.rejects(call(page, "destroy"), { kind: "unsent", message: /changes: 0, attachments: 1/ }));
  await call(page, "destroy", { force: true });
  assert.deepEqual(await databases(), []);
});
