// Calls that the page does not await.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, call } from "./field.js";

test("writes that read first keep their place among other calls", async (t) => {
  const base = await Base.start(t);
  const phone = await base.phone("anna");
  const page = await phone.tab();

  await t.test("a later set wins over an update, whose function can use the copy", async () => {
    const seen = await page.evaluate(async () => {
      const { field } = self;
      await Promise.all([
        field.set("well", { depth: 3, step: 4 }),
        field.update("well.depth", async (depth) => (await field.add("tries", 1), depth + (await field.get("well")).step)),
        field.set("well.depth", 20),
      ]);
      return [await field.get("well.depth"), await field.get("tries")];
    });
    assert.deepEqual(seen, [20, 1]);
  });

  await t.test("a read sees an update, and the writes behind it", async () => {
    const seen = await page.evaluate(() => {
      const { field } = self;
      void [field.set("level", 2), field.update("level", (level) => 10 * level), field.add("level", 1)];
      return field.get("level");
    });
    assert.equal(seen, 21);
  });

  await t.test("removeWhere spares a later record", async () => {
    const seen = await page.evaluate(async () => {
      const { field } = self;
      await Promise.all([field.set("pits.a", { dry: true }), field.removeWhere("pits.*", { where: "dry" }), field.set("pits.b", { dry: true })]);
      return field.get("pits");
    });
    assert.deepEqual(seen, { b: { dry: true } });
  });

  await t.test("close waits for an update, and for the writes behind it", async () => {
    await page.evaluate(() => Promise.all([self.field.update("pumps", () => 5), self.field.add("pumps", 1), self.field.close()]));
    assert.equal(await call(await phone.open(page), "get", "pumps"), 6);
  });
});
