// A copy that a released package has stored opens whole, and sends its changes.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";

import { Base, call } from "./field.js";
import { loadDatabase } from "./released/dump.js";

const COMMITS = ["47a1107", "9e6b590", "af13269"];

for (const commit of COMMITS) {
  const file = (name) => new URL(`released/${commit}/${name}`, import.meta.url);

  test(`a copy of ${commit} shows the same offline, and sends its changes and its photo`, async (t) => {
    const { content, stateHash, unsent } = JSON.parse(readFileSync(file("shown.json")));
    const photo = readFileSync(file("photo.jpg"));
    const base = await Base.start(t, { hasRoot: true, files: file("base") });
    const phone = await base.uninvitedPhone("anna");
    phone.goOffline({ onlyLinks: true });
    const page = await phone.context.newPage();
    await page.goto(`${phone.origin}/app/empty.html`);
    await page.evaluate(loadDatabase, String(gunzipSync(readFileSync(file("database.json.gz")))));

    await phone.open(page);
    // The releases showed a file as null.
    content.photo = await call(page, "get", "photo");
    assert.equal(content.photo.$file.size, photo.length);
    assert.deepEqual(await call(page, "get"), content);
    assert.equal(await call(page, "stateHash"), stateHash);
    assert.deepEqual(await call(page, "unsent"), unsent);
    const stored = await page.evaluate(async () => [...new Uint8Array(await (await self.field.fetch("photo")).arrayBuffer())]);
    assert.deepEqual(Buffer.from(stored), photo);
    assert.notDeepEqual(await base.field.get(), content);

    // A tab that still runs the release would take an old copy for the present one.
    const refusal = await page.evaluate(() => new Promise((resolve) => {
      const request = indexedDB.open("dhlrs", 1);
      request.onsuccess = request.onerror = () => resolve(request.error?.name);
    }));
    assert.equal(refusal, "VersionError");

    // The next load reads entries of both versions.
    await call(page, "add", "visits", 1);
    await phone.tab(page);
    await phone.goOnline();
    await base.meets(page);
    // The base must have the photo itself.
    phone.goOffline();
    assert.deepEqual(await base.field.get(), { ...content, visits: content.visits + 1 });
    assert.deepEqual(Buffer.from(await (await base.field.fetch("photo")).arrayBuffer()), photo);
  });
}
