// The client's side of `?patch`: it keeps the JSON that the node has sent, and applies each JSON Patch to it.
// Callers get only copies of that JSON, because `decode` copies.

import { backOff } from "./backoff.js";
import { labelsOf } from "./paths.js";
import { Float } from "./values.js";

/** @import { PresentUser } from "./present-user.js" */
/** @import { Event } from "./streams.js" */

/** @typedef {{ op: "add" | "remove" | "replace" | "move", path: string, from?: string, value?: any }} Operation */
/** @typedef {{ name: string, id: string, data: any }} State `data` is parsed JSON, or the text of an event. */

/** After a state that has taken its reader this long, the next one waits about as long, so that patches can gather. */
const REST_MS_MIN = 2;
const REST_MS_MAX = 100;

/** The outermost lists of a watched document. */
export class Lists {
  /** @type {Map<string, any>} A tree of maps by label, whose leaves are lists. The document is the child "". */
  #tree = new Map();
  #depth;

  /** @param {number} depth The number of labels in the watched path. */
  constructor(depth) {
    this.#depth = depth;
  }

  /** @type {(name: string, json: any) => any} The data of an event, with the whole list in place of each patch. */
  take(name, json) {
    if (name === "state") this.#tree = listsOf({ "": json }) ?? new Map();
    if (name !== "change") return json;
    return json.map((/** @type {any} */ { patch, ...entry }) => {
      const labels = ["", ...labelsOf(entry.path).slice(this.#depth)];
      if (!patch) {
        keep(this.#tree, labels, listsOf(entry.value));
        return entry;
      }
      const list = labels.reduce((/** @type {any} */ bag, label) => bag.get(label), this.#tree);
      return { path: entry.path, value: patched(list, patch, (own) => own), reason: entry.reason };
    });
  }
}

/** @type {(json: any) => any} `undefined`: the JSON has no list. */
function listsOf(json) {
  if (!isContainer(json)) return undefined;
  if (Array.isArray(json)) return json;
  let bag;
  for (const key of Object.keys(json)) {
    const lists = listsOf(json[key]);
    if (lists) (bag ??= new Map()).set(key, lists);
  }
  return bag;
}

/** @type {(bag: Map<string, any>, labels: string[], lists: any) => Map<string, any> | undefined} Returns the bag, unless it is empty. */
function keep(bag, [label, ...rest], lists) {
  const old = bag.get(label);
  const child = rest.length === 0 ? lists : keep(old instanceof Map ? old : new Map(), rest, lists);
  if (child) bag.set(label, child);
  else bag.delete(label);
  return bag.size > 0 ? bag : undefined;
}

/**
 * The states of a stream with `?whole&patch`, parsed. It applies patches as they arrive, so a slow reader gets the newest state.
 *
 * @param {(signal: AbortSignal) => AsyncIterable<Event>} open
 * @param {{ parse: (text: string) => any, user?: PresentUser }} nodes
 * @param {AbortSignal} [signal]
 * @returns {AsyncGenerator<State, void>}
 */
export async function* statesOf(open, { parse, user }, signal) {
  if (signal?.aborted) return;
  const stop = new AbortController();
  const document = new Patched(parse);
  /** @type {string | undefined} The revision of a state that the reader lacks. */
  let unread;
  /** @type {{ error?: unknown } | undefined} */
  let end;
  let wake = () => {};
  signal?.addEventListener("abort", () => stop.abort(), { signal: stop.signal });
  user?.onChange(() => (unread = undefined), stop.signal);
  const listen = async () => {
    for await (const event of open(stop.signal)) {
      if (document.take(event)) unread = event.id;
      wake();
    }
  };
  listen().then(() => (end = {}), (error) => (end = { error })).finally(() => wake());
  try {
    while (unread !== undefined || !end) {
      // The user may have changed while the state has waited.
      await (unread === undefined ? new Promise((resolve) => (wake = () => resolve(null))) : user?.check());
      if (signal?.aborted) return;
      const id = unread;
      unread = undefined;
      if (id === undefined) continue;
      const beganMs = performance.now();
      yield { name: "state", id, data: document.snapshot() };
      const tookMs = performance.now() - beganMs;
      if (tookMs >= REST_MS_MIN) await backOff(1, { firstMs: tookMs, msMax: REST_MS_MAX }, stop.signal);
    }
    if (end.error) throw end.error;
  } finally {
    stop.abort();
  }
}

/** A followed document. */
class Patched {
  /** @type {string | undefined} A state that is not parsed yet, because another may replace it first. */
  #text;
  /** @type {any} */
  #json;
  /** The containers that no snapshot shares. */
  #own = new WeakSet();
  #parse;

  /** @param {(text: string) => any} parse */
  constructor(parse) {
    this.#parse = parse;
  }

  /** @type {(event: Event) => boolean} Returns whether the event concerns the document. */
  take({ name, data }) {
    if (name === "state") this.#text = data;
    if (name === "change") this.#json = patched(this.#parsed(), this.#parse(data)[0].patch, (json) => this.#writable(json));
    return name === "state" || name === "change";
  }

  /** The JSON, which later patches do not change. */
  snapshot() {
    this.#own = new WeakSet();
    return this.#parsed();
  }

  #parsed() {
    if (this.#text !== undefined) this.#json = this.#parse(this.#text);
    this.#text = undefined;
    return this.#json;
  }

  /** @param {any} json */
  #writable(json) {
    if (this.#own.has(json)) return json;
    const copy = Array.isArray(json) ? [...json] : { ...json };
    this.#own.add(copy);
    return copy;
  }
}

/** @type {(json: any, patch: Operation[], writable: (container: any) => any) => any} `writable` returns a container or its copy. */
function patched(json, patch, writable) {
  const top = writable(json);
  for (const { op, path, from = path, value } of patch) {
    const [parent, key] = placeOf(top, from, writable);
    if (!Array.isArray(parent)) {
      // An assignment to `__proto__` would add no member.
      if (op === "remove") delete parent[key];
      else Object.defineProperty(parent, key, { value, writable: true, enumerable: true, configurable: true });
      continue;
    }
    const [old] = op === "add" ? [] : parent.splice(Number(key), 1);
    // The node moves an item only within its list.
    if (op !== "remove") parent.splice(Number(path.split("/").at(-1)), 0, op === "move" ? old : value);
  }
  return top;
}

/** @type {(json: any, pointer: string, writable: (container: any) => any) => [any, string]} The container and the key. */
function placeOf(json, pointer, writable) {
  const keys = pointer.split("/").map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
  for (const key of keys.slice(1, -1)) {
    if (!Object.hasOwn(json, key)) throw new SyntaxError(`the node sent a patch for the missing path \`${pointer}\``);
    json = json[key] = writable(json[key]);
  }
  return [json, keys[keys.length - 1]];
}

/** @type {(a: any, b: any) => boolean} Whether two parsed texts are equal, also in the order of their keys. */
export function isSame(a, b) {
  if (Object.is(a, b)) return true;
  if (a instanceof Float && b instanceof Float) return Object.is(a.value, b.value);
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, at) => isSame(item, b[at]));
  if (![a, b].every((json) => isContainer(json) && !Array.isArray(json))) return false;
  return isSame(Object.keys(a), Object.keys(b)) && isSame(Object.values(a), Object.values(b));
}

/** @param {unknown} json */
const isContainer = (json) => typeof json === "object" && json !== null && !(json instanceof Float);
