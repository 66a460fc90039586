// The options, requests and results of writes.

import { formatDocument } from "./documents.js";
import { durationOf } from "./http.js";
import { checkSlashes } from "./mistakes.js";
import { jsonOf, pathOf } from "./paths.js";
import { warnOfNotes } from "./warnings.js";

/** @import { Request } from "./http.js" */
/** @import { Path } from "./paths.js" */

/**
 * @typedef {object} WriteOptions
 * @property {string | import("./lock.js").Lock} [if] `missing`, `present`, a revision since which nothing at or below the path may
 *   have changed, or a lock that must still be held.
 * @property {number} [ttlMs] The store removes the bag node after this time.
 * @property {string} [reason]
 * @property {AbortSignal} [signal] A write that is aborted on its way fails with `outcome_unknown`.
 */

/**
 * @typedef {object} Written
 * @property {string} revision `INCARNATION/REVISION`.
 * @property {boolean} [changed] Whether the write changed anything. Unknown for a retry.
 * @property {{ path: string, nodes: number }[]} [replaced] The first bags that a value has replaced, if any.
 * @property {import("./warnings.js").Note[]} [notes] Likely mistakes, if there are any.
 */

/**
 * The position of an item in its list. Give at most one option. Without one, it is the end.
 *
 * @typedef {object} Position
 * @property {number} [at] The index that the item has afterwards. -1 is the last.
 * @property {string} [before] The label of another item.
 * @property {string} [after] The label of another item.
 */

/**
 * `insert` and `move` take a position, and `move` another list as `to`.
 *
 * @typedef {{ op: "set" | "remove" | "add" | "check" | "insert" | "move", path: Path, value?: unknown, to?: Path, if?: string } & Position} Step
 */

/** @type {(step: Step) => string} A step of a transaction as JSON. */
export function formatStep({ path, to, value, ...rest }) {
  checkSlashes(pathOf(path), "bad_input");
  const json = JSON.stringify({ ...rest, path: jsonOf(path), to: to && jsonOf(to) });
  return value === undefined ? json : `${json.slice(0, -1)},"value":${formatDocument(value)}}`;
}

/** @type {(method: "PUT" | "POST", flag: string, content: BodyInit, options: { name?: string, type?: string }) => Request} */
export function uploadOf(method, flag, content, { name = content instanceof Blob ? Object(content).name : undefined, type }) {
  const headers = type === undefined ? undefined : { "Content-Type": type };
  return { method, query: { [flag]: true, name }, headers, body: snapshotOf(content), isUntimed: true };
}

/** @type {(content: BodyInit) => BodyInit} As with `fetch`, the caller may reuse its buffer while the write waits. */
function snapshotOf(content) {
  if (ArrayBuffer.isView(content)) return new Uint8Array(content.buffer, content.byteOffset, content.byteLength).slice().buffer;
  return content instanceof ArrayBuffer ? content.slice(0) : content;
}

/** @type {(request: Request, options?: WriteOptions & { files?: boolean }) => Request} */
export function withOptions(request, { if: condition, ttlMs, reason, signal, ...unknown } = {}) {
  // A misspelt condition would make the write unconditional.
  const name = Object.keys(unknown).find((own) => own !== "files");
  if (name) throw new TypeError(`${name} is not an option of a write: use if, ttlMs, reason, signal`);
  const headers = { ...request.headers };
  const lock = typeof condition === "object" ? condition?.holder : undefined;
  const ttl = ttlMs === undefined ? undefined : durationOf(ttlMs);
  if (condition === "missing") headers["If-None-Match"] = "*";
  else if (condition !== undefined && !lock) headers["If-Match"] = condition === "present" ? "*" : `"${condition}"`;
  // In V8, a spread followed by a new member is slower than one that comes last.
  const { method, body, isUntimed } = request;
  return { method, body, isUntimed, query: { reason, lock, ttl, ...request.query }, headers, signal };
}

/** @param {{ json: any }} answer */
export function writtenOf({ json }) {
  warnOfNotes(json.notes);
  /** @type {any} */
  const written = {};
  for (const name of Object.keys(json)) if (name !== "incarnation" && name !== "revision") written[name] = json[name];
  written.revision = `${json.incarnation}/${json.revision}`;
  return written;
}
