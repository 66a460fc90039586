// Merged texts in browsers. `DHLRS_PYTHON` names an interpreter with the libraries of the Python client.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

import { Base, TOKEN, call } from "./field.js";

const NOTE = "notes.boiler.body";
const READ = "import dhlrs, sys; print(dhlrs.connect(sys.argv[1], token=sys.argv[2]).store('field').get(sys.argv[3]), end='')";

async function startWith(t, text) {
  const base = await Base.start(t, { hasRoot: true });
  await base.run("policy", "set", "//field/notes.*.body", "text");
  await base.field.set(NOTE, text);
  return base;
}

test("two browsers edit one note offline, and Python reads both edits", async (t) => {
  const old = "Boiler loses pressure.\nDog in the garden.\n";
  const base = await startWith(t, old);
  const phones = [await base.phone("hill"), await base.phone("coast")];
  const pages = await Promise.all(phones.map((phone) => phone.tab()));
  for (const phone of phones) phone.goOffline();
  await call(pages[0], "set", NOTE, old.replace("pressure.", "pressure. Gas leak."), { base: old });
  await call(pages[1], "set", NOTE, `${old}Key is next door.`, { base: old });
  for (const phone of phones) await phone.goOnline();
  await base.meets(...pages);

  const env = { ...process.env, PYTHONPATH: join(import.meta.dirname, "../../python/src"), PYTHONDONTWRITEBYTECODE: "1" };
  const { stdout } = await promisify(execFile)(process.env.DHLRS_PYTHON, ["-c", READ, base.url, TOKEN, NOTE], { env });
  assert.equal(stdout, "Boiler loses pressure. Gas leak.\nDog in the garden.\nKey is next door.");
  assert.equal(await call(pages[0], "get", NOTE), stdout);
  assert.equal((await call(pages[1], "status")).conflicts, 0);
});

test("300 keystrokes into 5,000 characters send under 0.2 MB", async (t) => {
  const base = await startWith(t, Array.from({ length: 1_000 }, (_, at) => `w${String(at).padStart(3, "0")} `).join(""));
  const phone = await base.phone("hill");
  const page = await phone.tab();
  const before = phone.sentBytes;
  const typed = await page.evaluate(async (path) => {
    let text = await self.field.get(path);
    for (const key of "the pump leaks ".repeat(20)) {
      const base = text;
      text = text.slice(0, -2_500) + key + text.slice(-2_500);
      await self.field.set(path, text, { base });
      // Each keystroke travels alone.
      while ((await self.field.status()).unsent.changes > 0) await new Promise((resolve) => setTimeout(resolve, 5));
    }
    return text;
  }, NOTE);
  await base.meets(page);
  assert.equal(await base.field.get(NOTE), typed);
  t.diagnostic(`${phone.sentBytes - before} bytes`);
  assert.ok(phone.sentBytes - before < 200_000);
});
