import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { SERVER_TIME, Timestamp, connect } from "../src/index.js";
import { TestNode, mockServer } from "./node.js";

const node = new TestNode();
before(() => node.start());
after(() => node.stop());

function until(view, isReached) {
  return new Promise((resolve) => {
    const look = () => isReached(view.getSnapshot()) && resolve(stop());
    const stop = view.subscribe(look);
    look();
  });
}

test("a view shows at once the value that a write gives the store", { timeout: 60_000 }, async (t) => {
  const connection = connect(node.url);
  const store = connection.store("main");
  await store.set("pets", { rex: { name: "Rex", toys: [{ n: 1 }, { n: 2 }] }, rexy: { name: "Rexy" } });
  const paths = ["pets", "pets.rex", "pets.rex.name", "pets.rex.toys.#1", "pets.*"];
  const views = paths.map((path) => connection.store("main").view(path));
  for (const view of views) t.after(view.subscribe(() => {}));
  await Promise.all(views.map((view) => until(view, (value) => value !== undefined)));
  const plain = (value) => value?.rows ?? value ?? null;
  for (const [method, ...own] of [
    ["set", "pets.rex.name", "R"],
    ["set", ["pets", "rex", "a.b", "__proto__"], 1],
    ["set", "pets.rex.toys.#1.n", 3],
    ["set", "pets.rex?colour", "red"],
    ["patch", "pets", { rex: { name: null, age: 4 } }],
    ["patch", "pets.rex", { toys: [{}, { n: 5 }] }],
    ["remove", "pets.rexy"],
    ["set", "pets", { rex: { name: "Max" } }],
    ["remove", "pets"],
  ]) {
    const written = store[method](...own);
    const shown = views.map((view) => plain(view.getSnapshot()));
    await written;
    const stored = await Promise.all(paths.map((path) => (path.endsWith("*") ? store.query(path) : store.get(path))));
    assert.deepEqual(shown, stored.map(plain), `${method} ${own[0]}`);
  }
  await connect(node.url).store("main").set("pets.tom", 1);
  await until(views[0], (value) => isDeepStrictEqual(value, { tom: 1 }));
});

test("a view shows an edit at a position on no other item than the store edits", { timeout: 60_000 }, async (t) => {
  const store = connect(node.url).store("main");
  for (const [edited, shift] of [
    ["a", (list) => store.insert(list, { id: "new" }, { at: 0 })],
    ["c", (list) => store.remove(`${list}.0`)],
    ["c", (list) => store.move(`${list}.#0`, { at: 2 })],
    ["c", (list) => store.removeWhere(`${list}.*`, { where: 'id == "a"' })],
    ["c", (list) => store.update(list, (items) => items.slice(1))],
    ["a", (list) => store.transaction([{ op: "insert", path: list, value: { id: "new" }, at: 0 }])],
  ]) {
    for (const isAwaited of [false, true]) {
      const { path: list } = await store.append("shifted", [{ id: "a" }, { id: "b" }, { id: "c" }], { keyed: true });
      const views = [store.view(list), store.view(`${list}.1`)];
      const done = new Set();
      const note = (view) => [view.getSnapshot()].flat().forEach((item) => item?.done && done.add(item.id));
      for (const view of views) t.after(view.subscribe(() => note(view)));
      await Promise.all(views.map((view) => until(view, (value) => value !== undefined)));
      const shifted = shift(list);
      if (isAwaited) await shifted;
      await Promise.all([shifted, store.set(`${list}.1.done`, true)]);
      await until(views[1], (item) => item.done);
      assert.deepEqual([...done], [edited], String(shift));
    }
  }
});

test("a view shows a timestamp for the server's time, before and after the answer", { timeout: 60_000 }, async (t) => {
  const store = connect(node.url).store("main");
  const view = store.view("note");
  t.after(view.subscribe(() => {}));
  await until(view, (value) => value !== undefined);
  const data = { text: '{"$dt":"now"}', own: { $dt: "now" } };
  const written = store.set("note", structuredClone({ ...data, at: SERVER_TIME }));
  const predicted = view.getSnapshot();
  await written;
  for (const { at, ...rest } of [predicted, await store.get("note")]) {
    assert.ok(at instanceof Timestamp && Math.abs(at - Date.now()) < 60_000);
    assert.deepEqual(rest, data);
  }
});

test("a write disappears if it fails, or if it is undone before the stream shows it", { timeout: 60_000 }, async (t) => {
  const statuses = [403, 200];
  const url = await mockServer(t, ({ method }, answer) => {
    if (method === "POST") answer.writeHead(200, { "Content-Type": "text/event-stream" }).write('event: state 0\nid: a/1\ndata: "off"\n\n');
    else if (method === "PUT") answer.writeHead(statuses.shift()).end('{"incarnation":"a","revision":2}');
    else answer.end('"off"');
  });
  const store = connect(url).store("main");
  const view = store.view("lamp");
  const seen = [];
  t.after(view.subscribe(() => seen.push(view.getSnapshot())));
  await until(view, (value) => value === "off");
  await assert.rejects(store.set("lamp", "red"));
  await store.set("lamp", "on");
  assert.deepEqual(seen, ["off", "red", "off", "on"]);
  await until(view, (value) => value === "off");
});
