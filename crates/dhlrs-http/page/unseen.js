// The attributes and files that JSON does not show, and that a save of edited JSON could lose.

import { FILE_ATTRIBUTES } from "./attachment.js";
import { formatDocument, typeOf } from "./client/index.js";
import { isFile } from "./format.js";
import { FORM_ATTRIBUTES } from "./history.js";
import { canonical, childOf, isAtOrBelow, patternBelow } from "./places.js";

/** @typedef {{ path: string, names: string[] }} Unseen The hidden attributes of a bag node. */
/** @typedef {{ path: string, old: any, next?: any }} Pair A stored child, and its edited form, unless that is missing or in doubt. */

/**
 * A member or an item that disappears while another one appears may be renamed or rewritten, and not removed.
 *
 * @type {(store: import("./client/index.js").DocumentStore, path: string, old: unknown, next: unknown) => Promise<Unseen[]>}
 */
export async function endangered(store, top, old, next) {
  const unseen = (await store.matches(patternBelow(top, "**"))).map((row) => {
    const isShown = (/** @type {string} */ name) => FORM_ATTRIBUTES.includes(name) || (isFile(row) && FILE_ATTRIBUTES.includes(name));
    return { path: canonical(row.path), names: Object.keys(row.attrs).filter((name) => !isShown(name)) };
  });
  /** @type {(pair: Pair, candidates: Unseen[]) => Promise<Unseen[]>} */
  const walk = async ({ path, old, next }, candidates) => {
    const below = candidates.filter((own) => own.path !== path && isAtOrBelow(own.path, path));
    if (below.length === 0 || !isBranch(old) || formatDocument(old) === formatDocument(next)) return [];
    if (!isBranch(next) || Array.isArray(old) !== Array.isArray(next)) return below;
    const items = [];
    if (Array.isArray(old)) for await (const item of store.queryAll(patternBelow(path, "*"))) items.push(item);
    const pairs = Array.isArray(old) ? pairItems(items, next) : pairMembers(path, old, next);
    const hasNew = Object.keys(next).length > pairs.filter((pair) => pair.next !== undefined).length;
    const lost = (/** @type {Pair} */ pair) => (hasNew ? below.filter((own) => isAtOrBelow(own.path, pair.path)) : []);
    return (await Promise.all(pairs.map((pair) => (pair.next === undefined ? lost(pair) : walk(pair, below))))).flat();
  };
  return walk({ path: top, old, next }, unseen.filter(({ names }) => names.length > 0));
}

/** @param {any} value */
const isBranch = (value) => value !== undefined && (Array.isArray(value) || (typeOf(value) === "bag" && !value.$file));

/** @type {(path: string, old: any, next: any) => Pair[]} */
const pairMembers = (path, old, next) => Object.keys(old).filter(Boolean)
  .map((key) => ({ path: childOf(path, key), old: old[key], next: Object.hasOwn(next, key) ? next[key] : undefined }));

/** @type {(items: { path: string, value: any }[], next: any[]) => Pair[]} Only the pairs that the store is sure to make too. */
function pairItems(items, next) {
  /** @type {Pair[]} */
  const pairs = items.map(({ path, value }) => ({ path: canonical(path), old: value }));
  const free = new Set(next.keys());
  const join = (/** @type {Pair} */ pair, /** @type {number} */ at) => pair.next === undefined && free.delete(at) && (pair.next = next[at]);
  for (const [at, pair] of pairs.entries()) if (at < next.length && formatDocument(pair.old) === formatDocument(next[at])) join(pair, at);
  for (const marksOf of [(/** @type {any} */ item) => [formatDocument(item)], tellingValues]) {
    const olds = ownersOf(pairs.map((pair) => (pair.next === undefined ? marksOf(pair.old) : [])));
    const news = ownersOf(next.map((item, at) => (free.has(at) ? marksOf(item) : [])));
    for (const [mark, at] of olds) if (at >= 0) join(pairs[at], news.get(mark) ?? -1);
  }
  return pairs;
}

/** @type {(marksOfItems: string[][]) => Map<string, number>} The index of the item with each mark. -1: several have it. */
function ownersOf(marksOfItems) {
  const owners = new Map();
  for (const [at, marks] of marksOfItems.entries()) for (const mark of marks) owners.set(mark, owners.has(mark) ? -1 : at);
  return owners;
}

/** @type {(item: any) => string[]} An item's `id`, or else its files, or else its texts. */
function tellingValues(item) {
  if (!isBranch(item)) return [];
  if (item.id !== undefined) return [`id ${formatDocument(item.id)}`];
  const files = Object.values(item).filter((value) => value?.$file).map(formatDocument);
  return files.length > 0 ? files : Object.entries(item).filter(([, value]) => typeof value === "string").map((member) => JSON.stringify(member));
}
