// Records as columns, and as files.

import { formatDocument, typeOf } from "./client/index.js";
import { h } from "./dom.js";
import { textOf } from "./format.js";

/** @typedef {import("./client/index.js").Found["rows"]} Rows */

const DOWNLOAD_URL_MS = 60_000;

/** @param {unknown} value */
const isRecord = (value) => typeOf(value) === "bag" && !Array.isArray(value) && !Object(value).$file;

/**
 * The fields of all rows. `null` is the column of the rows that are one value.
 *
 * @param {Rows} rows
 */
export const columnsOf = (rows) => [...new Set(rows.flatMap(({ value }) => (isRecord(value) ? Object.keys(value) : [null])))];

/** @type {(value: any, column: string | null) => unknown} */
export function cellOf(value, column) {
  if (!isRecord(value)) return column === null ? value : undefined;
  return column !== null && Object.hasOwn(value, column) ? value[column] : undefined;
}

/** @param {Rows} rows */
export function csvOf(rows) {
  const columns = columnsOf(rows);
  const head = ["$label", ...columns.map((column) => column ?? "$value")];
  const lines = [head, ...rows.map(({ label, value }) => [label, ...columns.map((column) => cellOf(value, column))])];
  // Excel needs the mark to read UTF-8.
  return `\ufeff${lines.map((cells) => `${cells.map(csvCell).join(",")}\r\n`).join("")}`;
}

/** @param {unknown} value */
function csvCell(value) {
  if (value === undefined || value === null) return "";
  const text = typeOf(value) === "bag" ? formatDocument(value) : textOf(value);
  // A spreadsheet would run such a text as a formula.
  const isFormula = /^\s*[=+\-@]|^[\t\r]/.test(text) && !/^-[\d.,]*\d(e[+-]?\d+)?$/i.test(text);
  const safe = ["text", "bytes"].includes(typeOf(value)) && isFormula ? `'${text}` : text;
  return /[",;\s]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** @type {(content: Blob | string, name: string) => void} */
export function save(content, name) {
  // With its own media type, an attached page could run with the origin of the inspector.
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  /** @type {HTMLElement} */ (h("a", { href, download: name })).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_URL_MS);
}
