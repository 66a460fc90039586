// The rows of lists, queries and histories.

import { Timestamp, decodeAttributes, decodeValue } from "./values.js";

/** @import { Value } from "./values.js" */

/**
 * A bag node without the content of its bag.
 *
 * @typedef {object} Row
 * @property {string} path From the root of the store.
 * @property {string} [label] Only in the rows of `children`.
 * @property {string} type `bag`, or the type of the value.
 * @property {any} value `undefined` for a bag.
 * @property {Record<string, Value>} attrs
 * @property {number} children The number of children.
 * @property {number} changed The number of the revision at which the bag node itself last changed.
 * @property {string} revision `INCARNATION/REVISION` of the read, for `if`.
 * @property {string} [resolver] The name of its resolver.
 */

/**
 * An entry of a history, with the fields of `dhlrs log --json`. Only a replicated store gives `author`, `epoch`, `seq`,
 * `following` and `verdict`. Only other stores give `revision` and the fields after it.
 *
 * @typedef {object} HistoryRow
 * @property {string} stamp
 * @property {Timestamp} time
 * @property {string} author The author's key.
 * @property {string | null} node The author's name. `null`: it is not known.
 * @property {string} epoch
 * @property {number} seq
 * @property {number} following
 * @property {string} kind
 * @property {string} path
 * @property {Value} value
 * @property {string} verdict `reduced`, `void` or `waiting`.
 * @property {string} [attr] The attribute that was set.
 * @property {string} [to] The target of a move.
 * @property {string} [label] The new label of a rename.
 * @property {string} [event] The kind of an emitted event.
 * @property {string} [principal] `KIND:NAME` of the caller, if the node knows it. A caller with a scope gets only its own.
 * @property {string} [reason] The reason of the write, under the same conditions.
 * @property {number} [revision]
 * @property {Value} [old] The former value. Absent if there was none, or a bag.
 * @property {string} [old_path] The path before a move or a rename.
 * @property {number} [old_nodes] The number of bag nodes in the former bag.
 * @property {number} [nodes] The number of bag nodes in the new bag.
 */

/**
 * @param {any} json
 * @returns {Row}
 */
export function decodeRow({ incarnation, ...json }) {
  const attrs = decodeAttributes(json.attrs);
  const value = json.type === "bag" ? undefined : json.type === "attributes" ? attrs : decodeValue(json.value);
  return { ...json, value, attrs, revision: `${incarnation}/${json.revision}` };
}

/**
 * @param {any} json
 * @returns {HistoryRow}
 */
export function decodeHistoryRow(json) {
  const old = "old" in json && { old: decodeValue(json.old) };
  return { ...json, time: new Timestamp(json.time), value: decodeValue(json.value), ...old };
}

/**
 * Events or conflicts. Those up to the time `incompleteUntil` may be missing: the replica has compacted them, or never had them.
 *
 * @template T
 * @typedef {T[] & { incompleteUntil?: string }} Listing
 */

/**
 * The property is not enumerable, so the result equals a plain array.
 *
 * @template T
 * @param {T[]} rows
 * @param {string} [incompleteUntil]
 * @returns {Listing<T>}
 */
export function listingOf(rows, incompleteUntil) {
  return Object.defineProperty(rows, "incompleteUntil", { value: incompleteUntil });
}
