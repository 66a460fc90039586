// The law of documents for a browser: after random edits there and at its base, both read what a plain model has.

import assert from "node:assert/strict";
import { test } from "node:test";

import * as dhlrs from "../../js/src/index.js";
import { Base, IS_LONG } from "./field.js";

const CHANGES = 40;
const SEEDS = process.env.DHLRS_SEED ? [Number(process.env.DHLRS_SEED)] : Array.from({ length: IS_LONG ? 10 : 1 }, (_, at) => at + 1);

/**
 * Makes a change by one of the calls that can make it, and returns the document `name` afterwards. In the model, `{ decimal }`
 * stands for a decimal, and `{ text }` for a file with that content. A page gets this function as text.
 */
async function act(store, { Decimal }, name, { op, way, steps = [], value, at }) {
  const typed = (node) =>
    node?.decimal ? new Decimal(node.decimal)
    : Array.isArray(node) ? node.map(typed)
    : node instanceof Object ? Object.fromEntries(Object.entries(node).map(([key, own]) => [key, typed(own)]))
    : node;
  const plain = async (node, path) =>
    node instanceof Decimal ? { decimal: node.text }
    : node?.$file ? { text: await (await store.fetch(path)).text() }
    : Array.isArray(node) ? Promise.all(node.map((item, index) => plain(item, `${path}.${index}`)))
    : node instanceof Object ? Object.fromEntries(await Promise.all(Object.entries(node).map(async ([key, own]) => [key, await plain(own, `${path}.${key}`)])))
    : node;
  const path = [name, ...steps].join(".");
  if (way === "direct") {
    const calls = {
      set: () => store.set(path, typed(value)),
      remove: () => store.remove(path),
      insert: () => store.insert(path, typed(value), { at }),
      move: () => store.move(path, { at }),
      attach: () => store.attach(path, value.text),
    };
    await calls[op]();
  } else if (way) {
    const [base, edited] = [await store.get(name), await store.get(name)];
    const [bag, last] = [steps.slice(0, -1).reduce((node, step) => node[step], edited), steps.at(-1)];
    if (op === "set") bag[last] = typed(value);
    else if (op === "insert") bag[last].splice(at, 0, typed(value));
    else if (op === "move") bag.splice(at, 0, ...bag.splice(last, 1));
    else if (Array.isArray(bag)) bag.splice(last, 1);
    else delete bag[last];
    await (way === "update" ? store.update(name, () => edited) : store.set(name, edited, way === "save" ? { base } : {}));
  }
  return plain(await store.get(name), name);
}

/** Draws changes, and applies them to a model. */
class Model {
  document = { items: [], tags: [] };
  #state;
  #count = 0;

  constructor(seed) {
    this.#state = seed * 7919;
  }

  below(limit) {
    this.#state = (this.#state * 48271) % 2147483647;
    return this.#state % limit;
  }

  pick(...choices) {
    return choices[this.below(choices.length)];
  }

  change() {
    const [steps, bag] = this.pick(...this.#bags(this.document, []));
    const way = this.pick("direct", "direct", "set", "update", "save");
    const keys = Object.keys(bag).filter((key) => key !== "id");
    const op = keys.length > 0 ? this.pick("add", "add", "add", "set", "move", "remove") : "add";
    if (Array.isArray(bag)) {
      const [index, at] = [this.below(bag.length || 1), this.below(bag.length + Number(op === "add"))];
      const value = this.#node(steps.length);
      if (op === "add") bag.splice(at, 0, value);
      else if (op === "set") bag[index] = value;
      else if (op === "move") bag.splice(at, 0, ...bag.splice(index, 1));
      else bag.splice(index, 1);
      return op === "add" ? { op: "insert", way, steps, value, at } : { op, way, steps: [...steps, index], value, at };
    }
    const key = op === "add" || op === "move" ? `k${++this.#count}` : this.pick(...keys);
    if (op === "remove") delete bag[key];
    else bag[key] = op === "move" ? { text: `file ${key}` } : this.#node(steps.length);
    return { op: { add: "set", move: "attach" }[op] ?? op, way: op === "move" ? "direct" : way, steps: [...steps, key], value: bag[key] };
  }

  /** No scalar spells a decimal, whose type it would take when it replaces one. */
  #node(depth) {
    const number = ++this.#count;
    const scalars = [`t${number}`, number % 2 === 0, { decimal: `${number}.50` }];
    if (depth > 2 || this.below(2) === 0) return this.pick(...scalars);
    return this.pick(() => [`a${number}`, `b${number}`], () => [{ id: number }], () => ({ id: number, part: this.#node(depth + 1) }))();
  }

  #bags(node, steps) {
    if (!(node instanceof Object) || node.decimal || node.text) return [];
    const below = Object.entries(node).flatMap(([key, own]) => this.#bags(own, [...steps, Array.isArray(node) ? Number(key) : key]));
    return [[steps, node], ...below];
  }
}

test("a browser and its base read what a plain model has, whichever of them edits", async (t) => {
  const base = await Base.start(t);
  const page = await (await base.phone("anna")).tab();
  for (const seed of SEEDS) {
    const [name, model] = [`law${seed}`, new Model(seed)];
    const inBrowser = (change) => page.evaluate(`(${act})(field, dhlrs, "${name}", ${JSON.stringify(change)})`);
    const atBase = (change) => act(base.field, dhlrs, name, structuredClone(change));
    await inBrowser({ op: "set", way: "direct", value: model.document });
    await base.meets(page);
    for (let count = 0; count < CHANGES; count++) {
      const change = model.change();
      const [writer, reader] = model.below(4) === 0 ? [atBase, inBrowser] : [inBrowser, atBase];
      const place = `DHLRS_SEED=${seed}, change ${count}: ${JSON.stringify(change)}`;
      assert.deepEqual(await writer(change), model.document, place);
      await base.meets(page);
      assert.deepEqual(await reader({}), model.document, place);
    }
  }
});
