// A copy keeps what it has acknowledged.

import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { test } from "node:test";

import { Base, IS_FIREFOX, IS_LONG, call, eventually, nextMark } from "./field.js";

const [KILLS, LOADS] = IS_LONG ? [20, 200] : [3, 12];

test(`${KILLS} kills amid writes lose no acknowledged one`, async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const acknowledged = [];
  for (let kill = 0; kill < KILLS; kill++) {
    const [page, least] = [await phone.tab(), acknowledged.length + 20 + ((kill * 37) % 100)];
    if (kill % 3 === 1) await phone.goOnline();
    else phone.goOffline({ onlyLinks: true });
    page.on("console", (line) => line.type() === "log" && acknowledged.push(line.text()));
    await page.evaluate((kill) => {
      [0, 1, 2].forEach(async (lane) => {
        for (let at = 0; ; at++) {
          const label = `k${kill}-${lane}-${at}`;
          await self.field.transaction([{ op: "set", path: `seen.${label}`, value: at }, { op: "add", path: "count", value: 1 }]);
          console.log(label);
        }
      });
    }, kill);
    await eventually(() => assert.ok(acknowledged.length >= least));
    await phone.kill();
    await phone.start();
  }
  await phone.goOnline();
  await base.meets(await phone.tab());
  const { seen, count } = await base.field.get();
  assert.deepEqual(acknowledged.filter((label) => !(label in seen)), []);
  assert.equal(count, Object.keys(seen).length);
  t.diagnostic(`${acknowledged.length} writes were acknowledged`);
});

test("tabs write each add once while the holding one closes, or is frozen", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const [first, second, third] = [await phone.tab(), await phone.tab(), await phone.tab()];
  const adding = [second, third].map((page) => page.evaluate(async () => {
    const sums = [];
    while (!self.hasEnough) sums.push((await self.field.add("count", 1)).value);
    return sums;
  }));
  const goesOn = async () => {
    const least = ((await call(third, "get", "count")) ?? 0) + 20;
    await eventually(async () => assert.ok((await call(third, "get", "count")) > least));
  };
  await goesOn();
  await first.close();
  await goesOn();
  for (const page of [second, third]) await page.evaluate(() => (self.hasEnough = true));
  const sums = (await Promise.all(adding)).flat().sort((one, other) => one - other);
  assert.deepEqual(sums, sums.map((_, at) => at + 1));

  await base.meets(third);
  if (IS_FIREFOX) return t.diagnostic("only Chromium lets a test pause a tab");
  const session = await phone.context.newCDPSession(second);
  await session.send("Debugger.enable");
  await session.send("Debugger.pause");
  assert.equal((await call(third, "add", "count", 1)).value, sums.length + 1);
  await session.send("Debugger.disable");
  assert.equal((await call(second, "add", "count", 1)).value, sums.length + 2);
  await base.meets(second, third);
});

for (const hasRoot of [false, true]) {
  const kind = hasRoot ? "with a root" : "without a root";

  test(`${kind}, ${LOADS} loads that add take one feed and one share`, async (t) => {
    const base = await Base.start(t, { hasRoot });
    const phone = await base.phone("anna");
    const page = await phone.tab();
    for (let load = 0; load < LOADS; load++) {
      if (load === LOADS / 2) phone.goOffline({ onlyLinks: true });
      await call(await phone.tab(page), "add", "count", 1);
    }
    await phone.goOnline();
    await base.meets(page);
    assert.equal(await base.field.get("count"), LOADS);
    const adds = (await base.field.history("count")).filter(({ path }) => path.includes("sum"));
    assert.equal(new Set(adds.map(({ path, epoch }) => `${path} ${epoch}`)).size, 1);
  });

  test(`${kind}, an older profile is put back, writes, and converges`, async (t) => {
    const base = await Base.start(t, { hasRoot });
    const phone = await base.phone("anna");
    const restart = async (from, to) => {
      await phone.context.close();
      rmSync(to, { recursive: true, force: true });
      cpSync(from, to, { recursive: true });
      await phone.start();
    };
    const write = async (label, amount) => {
      const page = await phone.tab();
      await call(page, "add", "count", amount);
      await call(page, "set", label, { amount });
      return page;
    };
    await base.meets(await write("sent", 1));
    phone.goOffline({ onlyLinks: true });
    await write("unsent", 10);
    await restart(phone.profile, `${phone.profile}-backup`);
    await phone.goOnline();
    await base.meets(await write("later", 100));
    for (let marks = 0; hasRoot && marks < 3; marks++) await nextMark(base);

    await restart(`${phone.profile}-backup`, phone.profile);
    phone.goOffline({ onlyLinks: true });
    await (await write("restored", 1_000)).close();
    const page = await write("again", 10_000);
    await phone.goOnline();
    await call(page, "sync");
    assert.equal(await base.field.get("count"), 11_111);
    await call(await phone.tab(page), "add", "count", 100_000);
    await base.meets(page);
    assert.equal(await base.field.get("count"), 111_111);
    assert.deepEqual((await base.field.matches("*.amount")).map(({ value }) => value).sort(), [1, 10, 100, 1_000, 10_000]);
    assert.deepEqual(await call(page, "drafts"), []);
  });
}

test("attachments keep their order, outlive a restored base, and can be given up", async (t) => {
  const base = await Base.start(t, { options: ["--blob-quota", "1MiB"] });
  const page = await (await base.phone("anna")).tab();
  await base.run("backup", "data", "backup");
  await assert.rejects(call(page, "attach", "plan", undefined), /an attachment is/);
  const labels = await page.evaluate(async () => {
    const { field } = self;
    void [field.attach("plan", new Uint8Array(2e6)), field.attach("plan", "north wall"), field.attach("gone.photo", "x"), field.remove("gone")];
    return Object.keys(await field.get());
  });
  assert.deepEqual(labels, ["plan"]);
  await base.meets(page);

  await base.kill();
  rmSync(`${base.folder}/data`, { recursive: true });
  cpSync(`${base.folder}/backup`, `${base.folder}/data`, { recursive: true });
  await base.start();
  await base.meets(page);
  await call(page, "freeSpace");
  await base.meets(page);
  await page.close();
  assert.equal(await (await base.field.fetch("plan")).text(), "north wall");
});

test("photos travel once to a base that fetches all attachments", async (t) => {
  const base = await Base.start(t, { store: "field=replicated,attachments=all" });
  const phone = await base.phone("anna");
  const page = await phone.tab();
  const attach = (path, size) => page.evaluate(([path, size]) => {
    return self.field.attach(path, new Uint8Array(size).map(() => 256 * Math.random()));
  }, [path, size]);
  const before = phone.sentBytes;
  await attach("online", 1_500_000);
  await base.meets(page);
  phone.goOffline({ onlyLinks: true });
  for (const size of [100_000, 200_000, 1_200_000]) await attach(`offline.n${size}`, size);
  await phone.goOnline();
  await base.meets(page);
  const sent = phone.sentBytes - before;
  assert.ok(sent > 3_000_000 && sent < 3_100_000, `${sent} bytes were sent`);
});

test("a full quota is a clear error", { skip: IS_FIREFOX && "only Chromium lets a test change the quota" }, async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await phone.context.newPage();
  const session = await phone.context.newCDPSession(page);
  const setQuota = (quotaSize) => session.send("Storage.overrideQuotaForOrigin", { origin: phone.origin, quotaSize });
  await setQuota(1_000_000);
  await phone.tab(page);
  phone.goOffline({ onlyLinks: true });
  const [stored, kinds] = await page.evaluate(async () => {
    const noise = () => crypto.getRandomValues(new Uint8Array(60_000));
    for (let at = 0; at < 500; at++) {
      const { kind } = await self.field.set(`noise.n${at}`, noise()).catch((error) => error);
      if (kind) return [at, [kind, (await self.field.attach("photo", new Blob(Array.from({ length: 30 }, noise))).catch((error) => error)).kind]];
    }
  });
  assert.deepEqual(kinds, ["store_full", "store_full"]);
  assert.equal((await call(page, "matches", "noise.*")).length, stored);
  const { problems, persistent } = await call(page, "status");
  assert.ok(problems.some(({ kind }) => kind === "store_full") && persistent === false);

  await setQuota(undefined);
  await call(page, "set", "after", 1);
  await phone.goOnline();
  await base.meets(page);
  assert.equal((await base.field.matches("noise.*")).length, stored);
});

test("a closed connection is reopened, and a later format is a clear error", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await phone.emptyTab();
  await page.evaluate(() => {
    const { transaction } = IDBDatabase.prototype;
    const faults = {
      aborted: (own) => queueMicrotask(() => own.abort()),
      unreported: (own) => own.addEventListener("complete", () => own.onabort()),
    };
    IDBDatabase.prototype.transaction = function (...options) {
      const { fault } = self;
      self.fault = undefined;
      if (fault === "idle") this.close();
      const own = transaction.apply(this, options);
      faults[fault]?.(own);
      if (fault) this.close();
      return own;
    };
  });
  await phone.open(page);
  phone.goOffline({ onlyLinks: true });
  await call(page, "attach", "plan", "east gate");
  for (const [at, fault] of ["idle", "aborted", "unreported"].entries()) {
    await page.evaluate((fault) => (self.fault = fault), fault);
    assert.equal((await call(page, "add", "count", 1)).value, at + 1, fault);
  }
  await page.evaluate(() => (self.fault = "idle"));
  assert.equal(await page.evaluate(async () => (await self.field.fetch("plan")).text()), "east gate");
  await phone.goOnline();
  await base.meets(await phone.tab(page));
  assert.equal(await base.field.get("count"), 3);

  await page.evaluate(() => new Promise((resolve) => (indexedDB.open("dhlrs", 3).onsuccess = () => resolve())));
  await assert.rejects(phone.tab(page), /a later version of dhlrs-replica/);
});
