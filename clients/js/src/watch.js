// The events of a watch as changes.

import { decode } from "./documents.js";
import { decodeRow } from "./rows.js";
import { decodeAttributes, decodeValue } from "./values.js";

/** @import { Value } from "./values.js" */

/**
 * @typedef {object} Change
 * @property {"state" | "set" | "attrs" | "remove" | "begin" | "gap"} kind `state` replaces all that the caller has. Without
 *   states, `begin` stands for the first one, and `gap` for each later one.
 * @property {string} path From the root of the store. For `state`, `begin` and `gap`: the watched path or pattern.
 * @property {any} [value] For `set`: the value. A new bag is `{}`, and its content follows as further changes, as far as the
 *   pattern matches them. For `state`: the value or branch, `undefined` if it is missing, or the rows of a pattern.
 * @property {Record<string, Value>} [attrs] The attributes that have changed. `null` is a removed one.
 * @property {string} [label] With `items`: the label of the item.
 * @property {string} [rank] With `items`, for `set`: the list has its items in the order of these strings, compared with `<`.
 * @property {string | null} [reason]
 * @property {string} revision `INCARNATION/REVISION`. The changes of a transaction have the same one.
 */

/** @type {(name: string, json: any, path: string, revision: string) => Change[]} The changes of documents in an event. */
export function documentChangesOf(name, json, path, revision) {
  if (name === "state") return [{ kind: name, path, value: decode(json), revision }];
  if (name !== "change") return typedChangesOf(name, json, path, revision);
  return decode(json).map((/** @type {any} */ { removed, ...change }) => ({ kind: removed ? "remove" : "set", ...change, revision }));
}

/** @type {typeof documentChangesOf} The changes of bag nodes in an event. */
export function typedChangesOf(name, json, path, revision) {
  if (name === "begin" || name === "gap") return [{ kind: name, path, revision }];
  if (name === "state") {
    const value = json === null ? undefined : Array.isArray(json) ? json.map(decodeRow) : decodeContent(json.$bag ? json : json.$value);
    return [{ kind: name, path, value, revision }];
  }
  // A later release may add events.
  if (name !== "change") return [];
  return json.map((/** @type {any} */ { path, removed, value, attrs, reason }) => ({
    kind: removed ? "remove" : value === undefined ? "attrs" : "set",
    path,
    ...(value !== undefined && { value: value?.$branch === undefined ? decodeContent(value) : {} }),
    ...(attrs && { attrs: decodeAttributes(attrs) }),
    reason,
    revision,
  }));
}

/** @type {(json: any) => any} A typed value, or a typed bag as plain objects. */
function decodeContent(json) {
  if (!json?.$bag) return decodeValue(json);
  // `fromEntries` defines properties, so the label `__proto__` is a label like any other.
  return Object.fromEntries(json.$bag.map((/** @type {[string, unknown]} */ [label, child]) => [label, decodeContent(child)]));
}
