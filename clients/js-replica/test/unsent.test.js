// The unsent records of a copy, and their export.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Base, call, eventually } from "./field.js";

test("the export has the same whole records and files before and after a revocation", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  await base.field.set("plots", { east: { trees: 4, soil: "clay" }, south: { trees: 1 }, west: { trees: 9 } });
  await base.field.attach("plots.east.map", "at the base");
  const phone = await base.phone("anna");
  const page = await phone.tab();
  await eventually(() => call(page, "add", "visits", 1));
  await base.meets(page);
  assert.deepEqual(await call(page, "unsentRecords", "plots.*"), []);

  phone.goOffline();
  const added = { rows: [{ kind: "fig" }, { kind: "olive" }], tags: ["new"], owner: {} };
  await call(page, "set", ["plots", "n.1"], added);
  await call(page, "attach", ["plots", "n.1", "photo"], "pixels", { name: "fig.jpg" });
  for (const trees of [5, 6]) await call(page, "set", "plots.east.trees", trees);
  await call(page, "remove", "plots.west");
  await call(page, "add", "visits", 1);
  const shown = await call(page, "get", "plots");
  const records = [["plots.east", shown.east], ["plots.n\\.1", shown["n.1"]], ["plots.west", null]];

  async function exports(draft) {
    const file = JSON.parse(await page.evaluate(async () => (await self.field.exportUnsent("plots.*")).text()));
    assert.deepEqual(file.records, records.map(([path, record]) => ({ path, record, draft })));
    const contents = Object.fromEntries(file.attachments.map(({ path, content }) => [path, content && atob(content.$b64)]));
    assert.deepEqual(contents, { "plots.n\\.1.photo": "pixels", "plots.east.map": null });
  }
  await exports(false);
  await base.run("revoke", "//field", (await call(page, "status")).key);
  await phone.goOnline();
  await eventually(async () => assert.equal(await call(page, "get", "plots.east.trees"), 4));
  phone.goOffline({ onlyLinks: true });
  await phone.tab(page);
  await exports(true);
});

for (const [cutOff, lost] of [["denied", ["data", "keys"]], ["other_root", ["data/stores/field", "root.key"]]]) {
  test(`a copy that is cut off as ${cutOff} also exports its sent records, and those of others`, async (t) => {
    const base = await Base.start(t, { hasRoot: true });
    await base.field.set("plots.east.trees", 4);
    const phone = await base.phone("anna");
    const page = await phone.tab();
    await eventually(() => call(page, "attach", "plots.west.photo", "pixels"));
    await call(page, "sync");
    await base.kill();
    for (const name of lost) rmSync(join(base.folder, name), { recursive: true });
    await base.run("key", "--identity", "root.key");
    await base.start();
    await phone.goOnline();
    await eventually(async () => assert.equal((await call(page, "status")).cutOff, cutOff));
    await assert.rejects(call(page, "destroy"), { kind: "unsent", message: /may have lost/ });

    const exported = (isOld) => page.evaluate(async (isOld) =>
      JSON.parse(await (await (isOld ? self.field.oldCopy() : self.field).exportUnsent("plots.*")).text()), isOld);
    const file = await exported(false);
    assert.deepEqual(file.records.map(({ path }) => path), ["plots.east", "plots.west"]);
    assert.equal(atob(file.attachments[0].content.$b64), "pixels");
    await phone.invite();
    await phone.tab(page);
    assert.deepEqual(await exported(true), file);
  });
}
