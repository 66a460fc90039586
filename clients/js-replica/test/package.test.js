// The interface of the package, and the package as its users get it.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

import * as client from "../../js/src/index.js";
import { Base, WEB, call, eventually, shows, TOKEN } from "./field.js";

/** Calls each method, and returns the results without the parts that differ between copies. */
async function tour(store, { Decimal, Timestamp, formatDocument }) {
  const results = [];
  const note = async (result) => results.push(await result.then((value) => value ?? null, ({ kind, name }) => kind ?? name));
  const record = { "a.b": [{ n: 1 }, [2]], "": {}, 0: [], total: new Decimal("1.50"), at: new Timestamp(1n), big: 2n ** 60n, raw: Uint8Array.of(1) };
  const { revision } = await store.set("d", record);
  for (const [method, ...own] of [
    ["get", "d"], ["get", "d.a\\.b.#0.n"], ["get", "none"], ["get", "a..b"], ["patch", "d", { big: null, more: { x: 1.5 } }],
    ["set", "d", 1, { if: revision }], ["set", "d", 1, { if: "missing" }], ["set", "e", 1, { if: "present" }], ["set", "d.total.x", 1],
    ["set", "cart", [1, 2]], ["append", "cart", { n: 3 }], ["update", "cart", (cart) => [...cart, 4]], ["remove", "cart.#0"], ["set", "cart.7", 1],
    ["add", "n", 2], ["add", "n", 0.25], ["add", "d", 1], ["set", "n?unit", "kg"], ["get", "n?unit"], ["get", "n?none"], ["get", "n?"],
    ["transaction", [1, 2, 3].map((n) => ({ op: "set", path: `o.r${n}`, value: { n, text: `t${n}` } }))],
    ["transaction", [{ op: "remove", path: "o" }, { op: "check", path: "none", if: "present" }]],
    ["query", "o.*", { where: "n > $n", args: { n: 1 }, sort: "n", desc: true, count: true, fields: ["text"] }], ["query", "o.*", { where: "n >" }],
    ["matches", "o.*.n"], ["children", "o"], ["removeWhere", "o.*", { where: "m != 1" }], ["removeWhere", "o.*", { where: "n < 3" }],
    ["set", "t", 1, { ttlMs: 5_000 }], ["conflicts"], ["fetch", "n"], ["attach", "file", "north wall", { name: "a.txt" }], ["attach", "empty", ""],
    ["get", "file?"], ["get"],
  ]) await note(store[method](...own));
  for (const path of ["file", "empty"]) await note(store.fetch(path).then((answer) => answer.text()));
  await note(store.get("n", { reach: await store.token() }));
  await note(store.history("o.r3.n").then((rows) => rows.map(({ kind, value }) => [kind, value ?? null])));
  await Promise.all([1, 2, 3].map(() => store.update("u", (n = 0) => n + 1)));
  const large = Object.fromEntries(Array.from({ length: 6 }, (_, at) => [`k${at}`, "x".repeat(200_000)]));
  for (const parts of [false, true]) await note(store.set("large", large, { parts }).then(async () => Object.keys(await store.get("large"))));
  for (const followed of [store.follow("u"), store.follow("o.*", { count: true })]) {
    const values = followed[Symbol.asyncIterator]();
    await note(values.next());
    await store.transaction([{ op: "add", path: "u", value: 1 }, { op: "add", path: "o.r3.n", value: 1 }]);
    await note(values.next());
    await values.return();
  }
  return results.map((result) => formatDocument(result).replace(/"(revision|changed)":"[^"]*"|[\da-f-]{36}"/g, ""));
}

test("a copy answers as a store of connect does", async (t) => {
  const base = await Base.start(t, { options: ["--store", "other=replicated"] });
  const page = await (await base.phone("anna")).tab();
  assert.deepEqual(await page.evaluate(`(${tour})(field, dhlrs)`), await tour(client.connect(base.url, { token: TOKEN }).store("other"), client));
  await base.meets(page);
  assert.equal(await call(page, "freeSpace"), 10);
  const reads = await page.evaluate(async () => {
    const results = [];
    for await (const result of self.field.live(() => self.field.conflicts(), { signal: AbortSignal.timeout(1_000) })) results.push(result);
    return results.length;
  });
  assert.ok(reads < 10, `a live value reads an idle store ${reads} times`);
  assert.equal(await page.evaluate(async () => (await self.field.fetch("file")).text()), "north wall");
  const { Decimal } = await import(join(WEB, "dhlrs-replica/src/client/values.js"));
  assert.equal(client.formatDocument(new Decimal("1.0")), '{"$dec":"1.0"}');
});

test("a copy has the rights of its invitation, and only listed origins link", async (t) => {
  const base = await Base.start(t, { options: ["--store", "prices=replicated", "--store", "secret=replicated"] });
  const phone = await base.phone("anna", "--write", "field", "--read", "prices");
  const page = await phone.tab();
  const open = (options) => page.evaluate((options) => self.dhlrs.openReplica(options).then((own) => void (self.field = own), ({ kind }) => kind), options);
  assert.equal(await open({ store: "secret" }), "no_store");
  assert.equal(await open({ store: "field", database: "second" }), "not_joined");
  for (const join of [phone.link, phone.link.slice(0, -3)]) assert.equal(await open({ store: "field", database: "second", join }), "invitation");

  await open({ store: "prices" });
  await assert.rejects(call(page, "set", "tea", 1), { kind: "not_granted" });
  await base.run("access", "add", "anna", "write", "prices");
  await eventually(() => call(page, "set", "tea", 1));

  const foreign = { store: "field", database: "second", url: base.url, join: await base.run("invite", "ben", "--write", "field") };
  assert.equal(await open(foreign), "unavailable");
  await base.kill();
  await base.start("--http-origin", phone.origin);
  assert.equal(await open(foreign), undefined);
});

test("a base serves the application and the package compressed", async (t) => {
  const base = await Base.start(t);
  cpSync(join(WEB, "dhlrs-replica/src"), join(base.folder, "app/src"), { recursive: true, preserveTimestamps: true });
  for (const name of ["index.html", "main.js", "dhlrs/engine_bg.wasm", "src/engine_bg.wasm", "src/client/values.js"]) {
    for (const coding of ["br", "gzip"]) {
      const answer = await fetch(`${base.url}/app/${name}`, { headers: { "Accept-Encoding": coding } });
      assert.equal(answer.headers.get("Content-Encoding"), coding, name);
      assert.ok(readFileSync(join(base.folder, "app", name)).equals(Buffer.from(await answer.arrayBuffer())), name);
    }
  }
});

test("the packed package works with Vite, and from a plain module script", async (t) => {
  const base = await Base.start(t);
  const project = join(base.folder, "app/project");
  const run = (program, ...own) => promisify(execFile)(program, own, { cwd: project });
  const script = (from) => `import { openReplica } from "${from}";
    openReplica({ store: "field", join: location.hash }).then(async (field) => {
      document.body.append(\`\${(await field.status()).name} has \${(await field.add("loads", 1)).value}\`);
    });`;
  mkdirSync(project);
  for (const [name, text] of Object.entries({
    "package.json": '{ "type": "module" }',
    "main.ts": script("dhlrs-replica"),
    "index.html": '<script type="module" src="main.ts"></script>',
    "plain.html": `<script type="module">${script("./node_modules/dhlrs-replica/src/index.js")}</script>`,
  })) writeFileSync(join(project, name), text);
  const { stdout } = await run("npm", "pack", "--silent", join(WEB, "dhlrs-replica"));
  await run("npm", "install", "--offline", "--no-audit", "--no-fund", `./${stdout.trim()}`);
  await run(join(process.env.DHLRS_NODE_MODULES, ".bin/tsc"), "main.ts", "--noEmit", "--strict", "--target", "es2022", "--module", "nodenext");
  await run("node", join(process.env.DHLRS_VITE, "bin/vite.js"), "build", "--base", "./");

  const phone = await base.phone("anna");
  const page = await phone.context.newPage();
  for (const [at, name] of ["dist/", "plain.html"].entries()) {
    await page.goto(phone.link.replace("#", `project/${name}#`));
    await shows(page, "body", new RegExp(`anna/main has ${at + 1}`));
  }
});
