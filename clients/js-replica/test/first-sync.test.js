// `openReplica` returns only a complete store, and `destroy` frees the server.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Base, call, eventually, nextMark } from "./field.js";

/** Returns the name of the error, or else the last progress. */
const open = (page, join, { abortsAtProgress = false, timeoutMs = 90_000 } = {}) =>
  page.evaluate(async ([join, abortsAtProgress, timeoutMs]) => {
    const { openReplica } = await import("/app/dhlrs/index.js");
    const stop = new AbortController();
    let last;
    const onProgress = (progress) => {
      last = progress;
      if (abortsAtProgress) stop.abort();
    };
    const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(timeoutMs)]);
    try {
      self.field = await openReplica({ store: "field", join, onProgress, signal });
      return last;
    } catch (error) {
      return error.name;
    }
  }, [join, abortsAtProgress, timeoutMs]);

test("a first sync that broke off opens no half store after a reload", async (t) => {
  const base = await Base.start(t);
  for (let book = 0; book < 10; book++) await base.field.set(`book${book}`, Array.from({ length: 200 }, () => ({ text: crypto.randomUUID().repeat(10) })));
  await base.field.set("theme", "dark");
  const phone = await base.phone("hill");
  const page = await phone.emptyTab();
  assert.equal(await open(page, phone.link, { abortsAtProgress: true }), "AbortError");
  phone.goOffline({ onlyLinks: true });
  assert.equal(await open(await phone.emptyTab(page), phone.link, { timeoutMs: 3_000 }), "TimeoutError");

  await phone.goOnline();
  assert.ok((await open(page, phone.link)).received > 0);
  assert.equal(await call(page, "get", "theme"), "dark");
});

test("the status names an absent phone, and one that has signed out delays no compaction", async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  const phone = await base.phone("hill");
  const page = await phone.tab();
  await call(page, "set", "gate", "shut");
  await base.meets(page);
  phone.goOffline();
  await eventually(async () => {
    await base.field.set("filler", Object.fromEntries(Array.from({ length: 400 }, (_, at) => [`n${at}`, Math.random()])));
    assert.match(await base.run("status"), /compaction waits for .*hill/);
  }, 90_000);

  await phone.goOnline();
  await call(page, "sync");
  await call(page, "destroy");
  for (let marks = 0; marks < 2; marks++) await nextMark(base);
  assert.equal(await base.field.get("gate"), "shut");
});
