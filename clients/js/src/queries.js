// The options and results of queries.

import { decode, formatDocument } from "./documents.js";
import { warnOfQueryNotes } from "./warnings.js";

/**
 * @typedef {object} Query
 * @property {string} [where] An expression, such as `total > $least`.
 * @property {Record<string, unknown>} [args] The values of its `$names`. They never become syntax.
 * @property {string} [sort] Fields or expressions, with commas between them.
 * @property {boolean} [desc]
 * @property {number} [limit] Up to 10,000. Without it, a query returns all matches, and fails beyond 10,000.
 * @property {readonly string[]} [fields] The paths of each record that are returned.
 * @property {boolean} [count] Also counts all matches.
 * @property {string | null} [after] The cursor of an earlier result.
 * @property {boolean} [files] Has no effect.
 */

/**
 * @template [T=any] The type of a record.
 * @typedef {object} Found
 * @property {{ path: string, label: string, value: T, store?: string }[]} rows Only a query in several stores gives `store`.
 * @property {boolean} more Whether further records match, behind these rows.
 * @property {number | null} count
 * @property {string | null} after `null`: no further record matches, or the result is a followed one.
 * @property {string[]} notes Likely mistakes, such as a field that no record has.
 * @property {import("./warnings.js").Note[]} [note_details] The same notes with their kinds, if there are any.
 * @property {string} revision
 */

/** The default page size of `queryAll`. */
export const ROWS = 1_000;

/** @param {Query} query */
export function optionsOf({ where, args, sort, desc, limit, fields, count, after, ...unknown }) {
  // A misspelt `where` would find every record.
  for (const name of Object.keys(unknown)) if (name !== "files") throw new TypeError(`${name} is not an option of a query`);
  // `args` is always sent, because a pattern without any option is not a query.
  return { where, args: formatDocument(args ?? {}), sort, desc, limit, fields: fields?.join(","), count, after: after ?? undefined };
}

/**
 * The result in an answer.
 *
 * @type {(json: any, revision: string, pattern: string) => Found}
 */
export function foundOf(json, revision, pattern) {
  warnOfQueryNotes(pattern, json);
  return { ...decode(json), revision };
}
