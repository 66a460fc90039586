// `cargo xtask bench browser`: a copy beside Automerge and Yjs. The argument is the folder with their packages.
//
// The peers get their first copy as one file, and verify no signature. All three write with strict durability.

import assert from "node:assert/strict";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, join } from "node:path";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";

import { Base, WEB } from "../../clients/js-replica/test/field.js";

const RECORDS = Number(process.env.DHLRS_RECORDS ?? 10_000);
const [BATCH_RECORDS, OPENS, WRITES] = [50, 5, 100];

const modules = process.argv[2];
const esbuild = createRequire(import.meta.url)(join(modules, "esbuild"));
const WASM = { dhlrs: join(WEB, "dhlrs-replica/src/engine_bg.wasm"), automerge: join(modules, "@automerge/automerge/dist/automerge.wasm") };
const recordOf = (n) => ({ place: `Well ${n}`, people: n, water: ["good", "scarce", "none"][n % 3], team: `team ${n % 20}`, checked: n % 2 === 0 });
const entries = Array.from({ length: RECORDS }, (_, n) => [`r${n}`, recordOf(n)]);
const batches = Array.from({ length: RECORDS / BATCH_RECORDS }, (_, at) => entries.slice(at * BATCH_RECORDS, (at + 1) * BATCH_RECORDS));
const median = (times) => Number(times.sort((one, other) => one - other)[times.length >> 1].toFixed(1));

let end;
const base = await Base.start({ after: (own) => (end = own) });
try {
  for (const batch of batches) await base.field.transaction(batch.map(([label, value]) => ({ op: "set", path: ["records", label], value })));
  const table = {};
  for (const name of process.env.DHLRS_SUBJECTS?.split(",") ?? ["dhlrs", "automerge", "yjs"]) table[name] = { ...(await bundle(name)), ...(await measure(name)) };
  console.table(table);
} finally {
  await end();
}

async function bundle(name) {
  const outfile = join(base.folder, `app/${name}.js`);
  const [entryPoints, alias] = [[join(import.meta.dirname, `${name}.js`)], { "dhlrs-replica": join(WEB, "dhlrs-replica/src/index.js") }];
  await esbuild.build({ entryPoints, alias, outfile, nodePaths: [modules], bundle: true, minify: true, format: "esm" });
  if (WASM[name]) copyFileSync(WASM[name], join(base.folder, "app", basename(WASM[name])));
  const files = [outfile, WASM[name]].filter(Boolean).map((file) => readFileSync(file));
  const kilobytes = (compress, options) => Math.round(files.reduce((sum, file) => sum + compress(file, options).length, 0) / 1_000);
  const params = { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS };
  return { "kB with Brotli": kilobytes(brotliCompressSync, { params }), "kB gzipped": kilobytes(gzipSync, { level: 9 }) };
}

async function measure(name) {
  const phone = await base.phone(name);
  const page = await phone.context.newPage();
  await page.addInitScript(() => {
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (stores, mode) {
      return transaction.call(this, stores, mode, { durability: "strict" });
    };
  });
  const load = () => page.goto(`${phone.origin}/app/empty.html`);
  const timed = async (method, ...own) => {
    const [ms, people] = await page.evaluate(async ([name, method, own, last]) => {
      const began = performance.now();
      const subject = await import(`/app/${name}.js`);
      await subject[method](...own);
      return [performance.now() - began, (await subject.read(last)).people];
    }, [name, method, own, `r${RECORDS - 1}`]);
    assert.equal(people, RECORDS - 1);
    return ms;
  };
  await load();
  const encode = async ([name, batches]) => (await import(`/app/${name}.js`)).encode?.(JSON.parse(batches));
  writeFileSync(join(base.folder, `app/${name}.bin`), (await page.evaluate(encode, [name, JSON.stringify(batches)])) ?? "");

  await load();
  const [copies, opens, writes] = [[await timed("copy", phone.link)], [], []];
  phone.goOffline({ onlyLinks: true });
  while (writes.length < WRITES) writes.push(await timed("write", `new${writes.length}`, recordOf(writes.length)));
  while (opens.length < OPENS) opens.push(await load().then(() => timed("open")));
  await phone.context.close();
  return { "first copy, ms": median(copies), "open, ms": median(opens), "stored write, ms": median(writes) };
}
