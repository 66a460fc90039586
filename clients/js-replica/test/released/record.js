// `record.js COMMIT` writes the folder of a release. README.md names its variables.

import { cpSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

import { Base, call } from "../field.js";
import { dumpDatabase } from "./dump.js";

const [commit] = process.argv.slice(2);
if (!commit) throw new Error("usage: node record.js COMMIT");
const folder = fileURLToPath(new URL(commit, import.meta.url));

test(`${commit} stores a copy with unsent changes and a photo`, async (t) => {
  const base = await Base.start(t, { hasRoot: true });
  await base.field.set("wells", { north: { depth: 12, tags: ["pump"] }, south: { depth: 7 } });
  await base.field.add("visits", 10);
  const phone = await base.phone("anna");
  const page = await phone.tab();
  await call(page, "set", "surveys", [{ place: "north", people: 40 }]);
  await call(page, "add", "visits", 1);
  await base.meets(page);

  phone.goOffline({ onlyLinks: true });
  await call(page, "set", "wells.north.depth", 12.5);
  await call(page, "remove", "wells.south");
  await call(page, "append", "surveys", { place: "Rivière", people: 25 });
  await call(page, "add", "visits", 2);
  const photo = await page.screenshot({ type: "jpeg", clip: { x: 0, y: 0, width: 64, height: 48 } });
  await page.evaluate((bytes) => self.field.attach("photo", Uint8Array.from(bytes), { name: "photo.jpg", type: "image/jpeg" }), [...photo]);
  const shown = { content: await call(page, "get"), stateHash: await call(page, "stateHash"), unsent: await call(page, "unsent") };
  await call(page, "close");
  await base.kill();

  for (const name of ["data", "keys", "root.key"]) {
    cpSync(join(base.folder, name), join(folder, "base", name), { recursive: true, filter: (path) => basename(path) !== "LOCK" });
  }
  writeFileSync(join(folder, "database.json.gz"), gzipSync(await page.evaluate(dumpDatabase)));
  writeFileSync(join(folder, "shown.json"), `${JSON.stringify(shown, null, 1)}\n`);
  writeFileSync(join(folder, "photo.jpg"), photo);
});
