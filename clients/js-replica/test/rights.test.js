// A copy writes within its rights, and only for its own pages.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, call, eventually } from "./field.js";

test("a copy writes and attaches below its one path, and signs nothing for its base", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("anna", "--read", "field", "--write", "field/plots.east");
  const page = await phone.tab();
  await eventually(() => call(page, "set", "plots.east.trees", 7));
  await page.evaluate(() => self.field.attach("plots.east.photo", new Blob(["pixels"])));
  await assert.rejects(call(page, "set", "plots.west.trees", 1), /below plots.east/);
  await base.meets(page);
  assert.equal(await base.field.get("plots.east.trees"), 7);

  await assert.rejects(base.run("set", "anna/main/field/plots.east.trees", "0"), /signs only its own writes/);
  assert.equal((await base.run("get", "anna/main/field/plots.east.trees")).trim(), "7");
});

for (const hasRoot of [false, true]) {
  test(`an invitation of another user opens no replica of the first, ${hasRoot ? "with" : "without"} a root key`, async (t) => {
    const base = await Base.start(t, { hasRoot });
    const tablet = await base.phone("anna");
    const page = await tablet.tab();
    await call(page, "set", "plots.east.trees", 7);
    const open = (options) => page.evaluate((options) => self.dhlrs.openReplica({ store: "field", ...options })
      .then(async (field) => (await field.status()).name, ({ message }) => message), options);
    const refusal = /^this browser has the replica of anna\/main, and /;

    const join = await base.run("invite", "carl", "--read", "field");
    const namesBoth = "this browser has the replica of anna/main, and the invitation is for carl/main";
    assert.equal(await open({ join }), namesBoth);
    tablet.goOffline({ onlyLinks: true });
    assert.match(await open({ join }), refusal);
    await tablet.goOnline();
    // The refusals have left the invitation unused.
    assert.equal(await open({ join, database: "carl" }), "carl/main");
    assert.match(await open({ join }), refusal);

    for (const own of [undefined, tablet.link]) assert.equal(await open({ join: own }), "anna/main");
    await call(page, "set", "plots.east.trees", 8);
    await base.meets(page);

    await base.run("access", "rm", "anna");
    assert.match(await open({ join: await base.run("invite", "dora", "--write", "field") }), /anna\/main, and the invitation is for dora\/main/);
  });
}

test("an open replica never becomes that of the next user", async (t) => {
  const base = await Base.start(t);
  const tablet = await base.phone("anna");
  const [left, leaving] = [await tablet.tab(), await tablet.tab()];
  await call(leaving, "destroy");
  tablet.link = await base.run("invite", "carl", "--write", "field");
  await tablet.open(leaving);
  await assert.rejects(call(left, "set", "by", "anna"), { kind: "not_joined" });
  await assert.rejects(call(left, "get"), { kind: "not_joined" });
});

test("the application shows a refused invitation, and can continue without it", async (t) => {
  const base = await Base.start(t);
  const tablet = await base.phone("anna");
  const page = await tablet.tab();
  await page.goto((await base.run("invite", "carl", "--read", "field", "--app", `${tablet.origin}/app/`)).trim());
  await page.locator("#error", { hasText: "anna/main" }).waitFor();
  await page.click("#skip");
  await page.locator("#team", { hasText: "anna" }).waitFor();
});
