// Values, numbers and errors as people read them.

import { DhlrsError, formatValue, typeOf } from "./client/index.js";
import { h } from "./dom.js";

/** The characters of a value that a row shows. */
const PREVIEW_CHARACTERS_MAX = 200;
const TOOLTIP_CHARACTERS_MAX = 1_000;
const UUID = /\b[0-9a-f]{8}-(?:[0-9a-f]{4}-){3}[0-9a-f]{4}([0-9a-f]{8})\b/g;
const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const clock = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });

/**
 * A value as the command line prints it.
 *
 * @param {any} value
 */
export function textOf(value) {
  const type = typeOf(value);
  if (type === "bytes") return String(JSON.parse(formatValue(value)).$b64);
  return type === "list" ? formatValue(value) : String(value);
}

/**
 * The start of a value on one line, in the colour of its type.
 *
 * @param {any} value
 */
export function preview(value) {
  const type = typeOf(value);
  if (type === "bag") return h("span", { class: "value null" }, "a bag");
  const whole = type === "bytes" ? sizeOf(value.length) : type === "text" ? JSON.stringify(value) : textOf(value);
  return h("span", { class: `value ${type}` }, shorten(whole, PREVIEW_CHARACTERS_MAX));
}

/**
 * A value in a table: text without quotes, and a time in the browser's zone. Their tooltips have the exact form.
 *
 * @param {any} value
 */
export function previewOfCell(value) {
  const type = typeOf(value);
  if (type === "text") {
    return h("span", { class: "value text", title: shorten(JSON.stringify(value), TOOLTIP_CHARACTERS_MAX) }, shorten(value, PREVIEW_CHARACTERS_MAX));
  }
  if (type !== "timestamp") return preview(value);
  const time = value.toDate();
  return h("time", { class: "value timestamp", title: String(value) }, `${time.toLocaleDateString("sv")} ${clockOf(time)}`);
}

/** @type {(row: import("./client/index.js").Row) => Element} */
export function previewOfRow(row) {
  if (isFile(row)) return previewOfFile(row.attrs.file, row.attrs.size);
  return row.type === "bag" ? h("span", { class: "value null" }, counted(row.children, "child", "children")) : preview(row.value);
}

/** @type {(text: string, charactersMax: number) => string} */
export const shorten = (text, charactersMax) => (text.length > charactersMax ? `${text.slice(0, charactersMax - 1)}…` : text);

/** @type {(path: string) => string} Keeps the end of each UUID, because the labels of `append` begin with the time. */
export const withShortIds = (path) => path.replace(UUID, "…$1");

/** @type {(path: string, href?: string) => Element} A label or a path. Its tooltip has the whole text. */
export const labelled = (path, href) => h(href ? "a" : "span", { class: "label", title: path, href }, withShortIds(path));

/** @type {(name: unknown, size: unknown) => Element} */
export const previewOfFile = (name, size) =>
  h("span", { class: "value attached" }, shorten(textOf(name || "a file"), PREVIEW_CHARACTERS_MAX), h("small", {}, ` ${sizeOf(Number(size) || 0)}`));

/** @param {import("./client/index.js").Row} row */
export const isFile = ({ value, attrs }) => value === null && typeof attrs.blob === "string";

/** @type {Record<string, string>} The writers that a principal of this kind stands for, if it has only a key. */
const KEY_HOLDERS = { loopback: "local user", own: "the node's owner", admin: "admin", allowed: "allowed node", dialled: "dialled node", key: "unnamed key" };

/**
 * The name of a writer. `node` is the node that has sent or signed the write, and `author` its key.
 *
 * @param {{ principal?: string, node?: string | null, author?: string }} write
 */
export function writerOf({ principal, node, author }) {
  if (!principal) return node ?? (author ? `unnamed replica ${author.slice(0, 4)}` : "");
  const kind = /^(\w+):[0-9a-f]{64}$/.exec(principal)?.[1] ?? "";
  if (!Object.hasOwn(KEY_HOLDERS, kind)) return JSON.stringify(principal).slice(1, -1);
  // Each run of the command line has a random name.
  return node ? `${KEY_HOLDERS[kind]} at ${node.replace(/\/cli-[0-9a-f]+$/, "")}` : KEY_HOLDERS[kind];
}

/** @type {(number: number | bigint | null | undefined) => string} */
export const numberOf = (number) => (number === null || number === undefined ? "–" : numbers.format(number));

/** @type {(count: number, one: string, many?: string) => string} */
export const counted = (count, one, many = `${one}s`) => `${numberOf(count)} ${count === 1 ? one : many}`;

/** @param {Date} time */
export const clockOf = (time) => clock.format(time);

/** The time of day, with the date unless that is today. @param {Date} time */
export function momentOf(time) {
  const isToday = time.toDateString() === new Date().toDateString();
  return h("time", { title: time.toISOString() }, isToday ? clockOf(time) : `${time.toLocaleDateString("sv")} ${clockOf(time).slice(0, 5)}`);
}

/** @param {number} bytes */
export function sizeOf(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 3);
  return power === 0 ? counted(bytes, "byte") : `${numberOf(bytes / 1024 ** power)} ${"KMG"[power - 1]}iB`;
}

/** @param {number | null | undefined} ms */
export function durationOf(ms) {
  if (ms === null || ms === undefined) return "–";
  return ms < 1_000 ? `${numberOf(ms)} ms` : ms < 120_000 ? `${numberOf(ms / 1_000)} s` : `${numberOf(ms / 60_000)} min`;
}

/** @param {unknown} error */
export function messageOf(error) {
  const message = error instanceof Error ? error.message : String(error);
  return error instanceof DhlrsError && error.hint ? `${message} (${error.hint})` : message;
}

/** @type {(error: unknown, kind: string) => boolean} */
export const isKind = (error, kind) => error instanceof DhlrsError && error.kind === kind;

/**
 * Whether a read can succeed if it is repeated.
 *
 * @param {unknown} error
 */
export const isTransient = (error) => isKind(error, "unavailable") || isKind(error, "timeout")
  || (error instanceof DhlrsError && error.status === 503 && !isKind(error, "resolver"));

/** @type {(text: string, tone: "good" | "warn" | "bad") => Element} */
export const state = (text, tone) => h("span", { class: `state ${tone}` }, text);
