// `watch` and `follow` receive patches, and yield the values of plain streams and reads.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Decimal, Float, connect, formatDocument, labelsOf } from "../src/index.js";
import { TestNode, mockServer } from "./node.js";

const ROUNDS = process.env.DHLRS_LONG ? 600 : 80;
const KEYS = ["a", "b", "c", "a", "b", "0", "7", "", "x/y~", "d.e", "$dec", "__proto__"];
const SCALARS = [1, new Float(1), 2n ** 60n, "t", null, true, new Decimal("1.50"), Uint8Array.of(1)];

const node = new TestNode("--data", "data", "--store", "main", "--store", "field=replicated");
before(() => node.start());
after(() => node.stop());

const isBag = (value) => Array.isArray(value) || (value?.constructor === Object && !value.$file);

/** Draws writes that fit a document. */
function writer(seed, store) {
  const below = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const pick = (all) => all[below(all.length)];
  const some = (make) => Array.from({ length: below(4) }, make);
  const record = (depth) => Object.fromEntries(some(() => [pick(KEYS), value(depth - 1)]));
  const value = (depth) => (depth <= 0 || below(3) === 0 ? pick(SCALARS) : below(2) ? record(depth) : some(() => value(depth - 1)));
  const list = () => Array.from({ length: 5 }, (_, id) => ({ id, ...record(2) }));
  const placesOf = (own, path) => [
    { path, own },
    ...(isBag(own) ? Object.entries(own) : []).filter(([key]) => key).flatMap(([key, child]) =>
      placesOf(child, `${path}.${Array.isArray(own) ? `#${key}` : key.replace(/[./~]/g, "\\$&")}`)),
  ];
  return async (document) => {
    if (!Array.isArray(document.cards) || document.cards.length < 2) return store.set("top.doc.cards", list());
    const places = placesOf(document, "top.doc").slice(1);
    const [any, other] = [pick(places).path, pick(places).path];
    const lists = places.filter(({ own }) => Array.isArray(own));
    const { path, own } = pick(lists);
    const [item, at] = [`${path}.#${below(own.length || 1)}`, below(own.length + 1)];
    const reason = `r${below(100)}`;
    return pick([
      () => store.set(any, value(0), { reason }),
      () => store.set(any, value(2), { reason }),
      () => store.set(`top.doc.${pick(["more", "a.list"])}`, list()),
      () => store.patch(any, record(2)),
      () => store.remove(any),
      () => store.append(path, value(2), { reason }),
      () => store.insert(path, record(2), { at }),
      () => store.insert("top.doc.cards", record(3), { at: 1 }),
      () => store.move(item, { at }),
      () => store.move(item, { to: pick(lists).path }),
      () => store.attach(`${item}.photo`, reason, { name: reason }),
      () => store.set(`${any}?${pick(["colour", "file"])}`, reason),
      () => store.set(`${path}?_json`, pick(["list", "object"])),
      () => store.update(path, (old) => (Array.isArray(old) ? old.toReversed() : [])),
      () => store.transaction([
        { op: "insert", path, value: record(2), at },
        { op: "set", path: `${item}.a`, value: value(1) },
        { op: "remove", path: other },
      ]),
    ])();
  };
}

/** Changes all that a caller can reach. */
function spoil(value) {
  if (value instanceof Uint8Array) value.fill(9);
  if (!isBag(value)) return;
  Object.values(value).forEach(spoil);
  if (Array.isArray(value)) value.fill("spoiled");
  else value.spoiled = true;
}

/** Keeps the document of a watch. Returns a function that takes the changes up to a mark, and returns them as texts. */
function watcher(t, store, options) {
  const stop = new AbortController();
  t.after(() => stop.abort());
  const changes = store.watch("top", { ...options, signal: stop.signal });
  const root = { top: options?.state };
  const until = async (mark) => {
    const seen = [];
    while (root.top?.mark !== mark) {
      const { value: change } = await changes.next();
      seen.push(change.kind === "state" ? "state" : formatDocument(change));
      const labels = labelsOf(change.path).map((label) => (/^\$\$+dec$/.test(label) ? label.slice(1) : label));
      const bag = labels.slice(0, -1).reduce((own, label) => own[label], root);
      if (change.kind === "remove") delete bag[labels.at(-1)];
      else Object.defineProperty(bag, labels.at(-1), { value: copyOf(change.value), enumerable: true, configurable: true });
      spoil(change.value);
    }
    return seen.includes("state") ? "state" : seen;
  };
  return { until, root };
}

function copyOf(value) {
  if (Array.isArray(value)) return value.map(copyOf);
  if (value instanceof Uint8Array) return value.slice();
  return isBag(value) ? Object.fromEntries(Object.entries(value).map(([key, own]) => [key, copyOf(own)])) : value;
}

for (const [name, burst] of [["main", 1], ["field", 1], ["main", 5], ["field", 5]]) {
  test(`watch and follow equal plain reads of ${name}, with ${burst} writes at a time`, { timeout: 300_000 }, async (t) => {
    const open = () => connect(node.url, { exactFloats: true }).store(name);
    const [store, resumed] = [open(), open()];
    const write = writer(Number(process.env.DHLRS_SEED ?? 1) + burst, store);
    const first = { mark: 0, doc: { cards: [{ id: 1 }, { id: 2 }] } };
    const { revision } = await store.set("top", first);
    const plain = watcher(t, open(), { after: revision, state: copyOf(first) });
    const watchers = [watcher(t, open()), watcher(t, resumed)];
    const followers = [open(), resumed].map((own) => own.follow("top")[Symbol.asyncIterator]());
    t.after(() => Promise.all(followers.map((own) => own.return())));
    await Promise.all([...watchers.map(({ until }) => until(0)), ...followers.map((own) => own.next())]);
    for (let mark = 1; mark <= ROUNDS; mark++) {
      const document = await store.get("top.doc");
      const writes = Array.from({ length: mark === 1 ? 0 : burst }, () => write(document).catch((error) => assert.ok(error.kind, error)));
      // A new watch reopens the stream of its connection, and joins the subscription of the other connections.
      if (mark % 7 === 0) watchers[2] = watcher(t, resumed);
      const late = watchers[2]?.until(mark);
      const written = await Promise.all(writes);
      await store.set("top.mark", mark);
      const expected = await store.get("top");
      const isTrue = async (text) => {
        if (text === formatDocument(expected) || text === formatDocument({ ...expected, mark: mark - 1 })) return true;
        for (const own of written) if (own?.revision && text === formatDocument(await store.get("top", { at: own.revision }))) return true;
        return false;
      };
      const [seen, seenPlain] = await Promise.all([watchers[0].until(mark), plain.until(mark), watchers[1].until(mark), late]);
      if (burst === 1) assert.deepEqual(seen, seenPlain, `round ${mark}`);
      for (const { root } of watchers) assert.deepEqual(root.top, expected, `round ${mark}`);
      for (const follower of followers) {
        for (let last, isCurrent = false; !isCurrent; ) {
          const { value } = await follower.next();
          const text = formatDocument(value);
          assert.ok((await isTrue(text)) && text !== last, `round ${mark}: ${text}\n${formatDocument(expected)}`);
          last = text;
          isCurrent = value.mark === mark;
          spoil(value);
        }
      }
    }
  });
}

test("a slow follower gets the newest value, and no value twice", async (t) => {
  const change = (number, patch) => `event: change 0\nid: a/${number}\ndata: [{"path":"p","patch":${JSON.stringify(patch)}}]\n\n`;
  const { promise: opened, resolve } = Promise.withResolvers();
  const url = await mockServer(t, (_, answer) => {
    answer.writeHead(200, { "Content-Type": "text/event-stream" }).write("event: state 0\nid: a/1\ndata: [[0]]\n\n");
    resolve(answer);
  });
  const values = connect(url).store("main").follow("p")[Symbol.asyncIterator]();
  t.after(() => values.return());
  const { value: first } = await values.next();
  const stream = await opened;
  const set = (number, value) => change(number, [{ op: "replace", path: "/0/0", value }]);
  stream.write(Array.from({ length: 400 }, (_, at) => set(at + 2, at + 1)).join(""));
  let value;
  let taken = 0;
  for (; value?.[0][0] !== 400; taken++) ({ value } = await sleep(20).then(() => values.next()));
  const next = values.next();
  stream.write(set(500, 400));
  await sleep(20);
  stream.write(set(501, "last"));
  assert.deepEqual([first, value, (await next).value, taken < 20], [[[0]], [[400]], [["last"]], true]);
});

test("a follower whose work for a value is long skips the patches that have gathered", async (t) => {
  const patches = Array.from({ length: 200 }, (_, at) => `event: change 0\nid: a/${at + 2}\ndata: [{"path":"p","patch":[{"op":"replace","path":"/0","value":${at + 1}}]}]\n\n`);
  const url = await mockServer(t, (_, answer) => answer.writeHead(200, { "Content-Type": "text/event-stream" }).write(`event: state 0\nid: a/1\ndata: [0]\n\n${patches.join("")}`));
  let values = 0;
  for await (const [number] of connect(url).store("main").follow("p")) {
    values++;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3);
    if (number === 200) break;
  }
  assert.ok(values < 10, `${values}`);
});
