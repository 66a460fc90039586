// The controls in which values and files are entered.

import { formatDocument } from "./client/index.js";
import { h } from "./dom.js";
import { isFile, textOf } from "./format.js";
import { TYPES, valueOf } from "./input.js";

/** @import { DocumentStore, Row } from "./client/index.js" */
/** @typedef {string | File} Entry The content of a control. Without a chosen file, it is `""`. */

/** @type {(row: Row) => string} The type in which a new value for a bag node is entered. */
export const typeOfRow = (row) => (isFile(row) ? "file" : row.type === "null" || row.type === "bag" ? "automatic" : row.type);

/** @type {(value: unknown) => string} A text area has only one kind of line break. */
export const entryOf = (value) => (value === undefined || value === null ? "" : textOf(value).replace(/\r\n?/g, "\n"));

/** @type {(type: string, name: string, attributes: import("./dom.js").Attributes) => Element} */
export function control(type, name, attributes) {
  const all = { "data-entry": name, ...attributes };
  if (type === "file") return h("input", { type, ...all });
  if (type === "bool") return h("select", all, ["", "true", "false"].map((text) => h("option", {}, text)));
  return h("textarea", { rows: 1, placeholder: type === "automatic" ? TYPES[type].example : type, autocapitalize: "off", spellcheck: "false", ...all });
}

/** @type {(parent: Element) => [string, HTMLInputElement][]} Each control, with its name. */
export const controlsOf = (parent) =>
  [...parent.querySelectorAll("[data-entry]")].map((own) => [String(own.getAttribute("data-entry")), /** @type {HTMLInputElement} */ (own)]);

/** @type {(control: HTMLInputElement) => Entry} */
export const entered = (control) => control.files?.[0] ?? control.value;

/** @type {(control: HTMLInputElement, entry: Entry) => void} An equal entry leaves the caret in its place. */
export function enter(control, entry) {
  if (entered(control) === entry) return;
  if (typeof entry === "string") return void (control.value = entry);
  const chosen = new DataTransfer();
  chosen.items.add(entry);
  control.files = chosen.files;
}

/** Enter submits a form, except with Shift, and in a text of several lines. @param {KeyboardEvent} event */
export function submitOnEnter(event) {
  const { key, target, shiftKey, ctrlKey, metaKey, isComposing } = event;
  if (key !== "Enter" || shiftKey || isComposing || !(target instanceof HTMLTextAreaElement)) return;
  if (target.value.includes("\n") && !ctrlKey && !metaKey) return;
  event.preventDefault();
  target.form?.requestSubmit();
}

/**
 * The value that saves an entry. A file is uploaded for it.
 *
 * @type {(store: DocumentStore, type: string, entry: Entry, old?: unknown) => Promise<unknown>}
 */
export async function valueToSave(store, type, entry, old) {
  if (typeof entry !== "string") return store.upload(entry);
  const value = valueOf(type, entry);
  return value === entry && typeof old === "string" ? withLineBreaksOf(old, entry) : value;
}

/**
 * The rest of a bag node's TTL, which a write must set again. `undefined`: it has none.
 *
 * @type {(scope: import("./session.js").Scope, path: string) => Promise<number | undefined>}
 */
export async function ttlToKeep({ store, isReplicated, hasRules }, path) {
  const ms = isReplicated || hasRules ? null : await store.timeToLive(path);
  return typeof ms === "number" ? Math.max(ms, 1) : undefined;
}

/** @type {(old: string, text: string) => string} The lines around the edit keep their breaks, and the others get the first one. */
function withLineBreaksOf(old, text) {
  const [oldLines, lines, breaks] = [old.split(/\r\n?|\n/), text.split("\n"), old.match(/\r\n?|\n/g) ?? []];
  const edited = lines.findIndex((line, at) => line !== oldLines[at]);
  const shift = oldLines.length - lines.length;
  const breakAfter = (/** @type {number} */ at) => breaks[edited < 0 || at < edited ? at : at + shift] ?? breaks[0] ?? "\n";
  return lines.map((line, at) => (at < lines.length - 1 ? line + breakAfter(at) : line)).join("");
}

/** @type {(row: Row | undefined) => string | undefined} The content of a bag node, for comparison. `undefined`: it is missing. */
export const contentOf = (row) => row && (row.type === "bag" ? "bag" : isFile(row) ? `file ${row.attrs.blob}` : formatDocument(row.value));

/** @type {(value: any) => string} As `contentOf`, for a result of `valueToSave` that is no bag. */
export const contentOfValue = (value) => (value?.$file ? `file ${value.$file.hash}` : formatDocument(value));
