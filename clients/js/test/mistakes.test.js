import assert from "node:assert/strict";
import { once } from "node:events";
import { createReadStream } from "node:fs";
import { after, before, test } from "node:test";

import { connect } from "../src/index.js";
import { TestNode, mockServer } from "./node.js";

const node = new TestNode();
let store;
before(async () => (store = connect((await node.start()).url).store("main")));
after(() => node.stop());

test("a call that is known to be wrong throws, and writes nothing", async () => {
  const file = createReadStream(new URL(import.meta.url));
  await once(file.destroy(), "close");
  await store.set("tags", ["a"]);
  for (const [call, message] of [
    [() => store.update("tags", (tags) => tags.push("b")), /push.*\[\.\.\.list, item\]/],
    [() => store.follow("tags", () => {}), /callback.*for await.*follow/],
    [() => store.watch("tags", () => {}), /callback.*for await.*watch/],
    [() => store.get("tags", { where: "done" }), /no `where`.*query/],
    [() => store.set("tags", file), /attach/],
  ]) {
    await assert.rejects(async () => call(), { name: "TypeError", message });
  }
  assert.deepEqual(await store.get("tags"), ["a"]);
});

test("the base of a missing record counts", async () => {
  const base = await store.get("o9");
  await store.set("o9", { by: "ben" });
  await assert.rejects(store.set("o9", { by: "ana" }, { base }), { kind: "precondition_failed" });
  assert.deepEqual(await store.get("o9"), { by: "ben" });
});

test("a list of labels is exact where its dotted text has a second reading", async () => {
  await store.set("sites", { "a.b": 1, todo: [{ n: 1 }] });
  await assert.rejects(store.get("sites.a.b"), { kind: "invalid" });
  assert.equal(await store.get(["sites", "a", "b"]), undefined);
  await store.move("sites.todo.0", { to: ["sites", "a", "b"] });
  await store.transaction([{ op: "set", path: ["sites", "x@y", 1], value: 2 }]);
  assert.deepEqual(await store.get("sites"), { "a.b": 1, todo: [], a: { b: [{ n: 1 }] }, "x@y": { 1: 2 } });
});

test("a refused mistake has its remedy", async () => {
  await assert.rejects(store.update("pet", { age: 3 }), /takes a function.*patch/);
  await assert.rejects(store.update("pet", () => {}), /returned undefined: return the whole/);
  await assert.rejects(store.set("pet", { photo: new File([], "cat.jpg") }), /File.*attach/);
  assert.throws(() => connect("/db"), /no host.*http:/);
  assert.throws(() => connect("127.0.0.1:7480"), /invalid.*http:/);
  const slashed = { kind: "bad_address", status: 400, message: /write "pets.p1"/ };
  await assert.rejects(store.get("/pets/p1"), slashed);
  await assert.rejects(store.follow("pets/p1")[Symbol.asyncIterator]().next(), slashed);
  await assert.rejects(store.transaction([{ op: "remove", path: "pets/p1" }]), { ...slashed, kind: "bad_input" });
});

test("a slash is accepted in a label, and as the way to a parent", async () => {
  await store.set(["types", "a/b"], 1);
  for (const path of ["types.#0/parent", "types.../types"]) assert.deepEqual(await store.get(path), { "a/b": 1 });
});

test("a proxy's refusal of a size names the limit", async (t) => {
  const url = await mockServer(t, ({ method }, answer) => answer.writeHead(method === "GET" ? 414 : 413).end("<html>"));
  const behind = connect(url).store("main");
  await assert.rejects(behind.set("a", 1), { kind: "bad_answer", status: 413, message: /proxy/, hint: /client_max_body_size/ });
  await assert.rejects(behind.query("a.*"), { kind: "bad_answer", status: 414, message: /URL/, hint: /`where`/ });
});

test("an oversized event ends only its own watch", async (t) => {
  const narrow = connect(node.url, { answerBytesMax: 10_000 }).store("main");
  const [small, large] = [narrow.watch("small"), narrow.watch("large")];
  t.after(() => Promise.all([small.return(), large.return()]));
  await Promise.all([small.next(), large.next()]);
  await store.transaction([{ op: "set", path: "large", value: "x".repeat(250_000) }, { op: "set", path: "small", value: 1 }]);
  await assert.rejects(large.next(), { kind: "too_large" });
  await store.set("small", 2);
  for (const value of [1, 2]) assert.equal((await small.next()).value.value, value);
});
