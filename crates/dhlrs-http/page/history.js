// The events of a replicated store or the changes of another store, one by one or grouped by their writes.

import { FILE_ATTRIBUTES } from "./attachment.js";
import { h } from "./dom.js";
import { counted, labelled, momentOf, numberOf, preview, previewOfFile, writerOf } from "./format.js";
import { isAtOrBelow, parentOf } from "./places.js";

/** @import { HistoryRow } from "./client/index.js" */
/** @import { Child } from "./dom.js" */

/** The events of one read. A record of ten fields has about twenty. */
export const HISTORY_EVENTS_MAX = 200;
/** The last step of the hidden bag node in which one replica counts its adds to a counter. */
export const TALLY = /\.sum\\~[0-9a-f]{32}$/;

/** `dhlrs log` shows the older writes of a bag node. */
const SHOWN_WRITES_MAX = 20;
const WRITE_LINES_MAX = 8;
/** The attributes that keep the form of a document. */
export const FORM_ATTRIBUTES = ["_json", "_key", "_numbers", "_pos"];

/** @type {(rows: HistoryRow[], selected: string) => Element} */
export function events(rows, selected) {
  const lines = rows.map((row) =>
    h("li", {}, momentOf(row.time.toDate()), effect(row, selected), reason(row), h("span", { class: "aside", title: originOf(row) }, writerOf(row))));
  return h("ol", { class: "events" }, lines);
}

/** @type {(rows: HistoryRow[] & { incompleteUntil?: string }, selected: string) => Child[]} The rows come newest first. */
export function writes(rows, selected) {
  /** @type {Map<string, HistoryRow[]>} */
  const all = new Map();
  for (const row of rows) {
    const key = isChange(row) ? `${row.revision}` : `${row.author} ${row.epoch} ${row.seq + row.following}`;
    all.set(key, [row, ...(all.get(key) ?? [])]);
  }
  const isCut = rows.length >= HISTORY_EVENTS_MAX;
  // The read may have ended within the oldest write.
  const count = Math.min(isCut ? Math.max(all.size - 1, 1) : all.size, SHOWN_WRITES_MAX);
  const note = isCut || count < all.size ? ["dhlrs log lists the earlier events."]
    : rows.incompleteUntil ? ["The history is incomplete up to ", momentOf(new Date(rows.incompleteUntil)), "."]
    : rows.length === 0 && ["The kept history has no change of it."];
  return [...[...all].slice(0, count).map(([key, own]) => write(key, own, selected)), note && h("p", { class: "dim" }, note)];
}

/** @type {(key: string, rows: HistoryRow[], selected: string) => Element} */
function write(key, rows, selected) {
  const [[first], shown] = [rows, essential(rows)];
  let top = shown.length > 1 ? shown[0].path.replace(TALLY, "") : selected;
  while (shown.length > 1 && !shown.every(({ path }) => isAtOrBelow(path, top))) top = parentOf(top);
  return h(
    "article",
    { class: "write", "data-key": key },
    h("header", {}, momentOf(first.time.toDate()), h("strong", { title: originOf(first) }, writerOf(first)), top !== selected && labelled(below(top, selected)), reason(first)),
    h(
      "ol",
      { class: "events" },
      shown.slice(0, WRITE_LINES_MAX).map((row) => h("li", {}, effect(row, top, rows))),
      shown.length > WRITE_LINES_MAX && h("li", { class: "dim" }, `and ${numberOf(shown.length - WRITE_LINES_MAX)} more`),
    ),
  );
}

/** Leaves out the events that the others of their write imply. @param {HistoryRow[]} rows */
function essential(rows) {
  const files = new Set(rows.filter(attaches).map(({ path }) => path));
  const describesFile = (/** @type {HistoryRow} */ { path, kind, attr, value }) =>
    files.has(path) && (attr ? FILE_ATTRIBUTES.includes(attr) : kind === "set" && value === null);
  const tallies = new Set(rows.filter(adds).map(({ path }) => path));
  const data = rows.filter((row) => attaches(row) || adds(row) || !(describesFile(row) || tallies.has(row.path) || FORM_ATTRIBUTES.includes(row.attr ?? "")));
  const isImplied = (/** @type {HistoryRow} */ row) => row.kind === "create" || (row.kind !== "remove" && !row.old_path && row.nodes !== undefined);
  const shown = data.filter((row) => !isImplied(row) || !data.some((other) => other !== row && isAtOrBelow(other.path, row.path)));
  return shown.length > 0 ? shown : rows;
}

/** @type {(row: HistoryRow, top: string, rowsOfWrite?: HistoryRow[]) => Child[]} */
function effect(row, top, rowsOfWrite = []) {
  const path = row.path.replace(TALLY, "");
  const verb = (attaches(row) && "attach") || (adds(row) && "add");
  const subject = `${below(path, top)}${row.attr && !verb ? `?${row.attr}` : ""}`;
  const target = row.to ?? row.label ?? row.event;
  const attribute = (/** @type {string} */ name) => rowsOfWrite.find((own) => own.path === path && own.attr === name && own.value !== null)?.value;
  if (isChange(row) && !verb) return [h("span", { class: "dim" }, row.kind), subject !== "" && labelled(subject), ...sides(row)];
  return [
    h("span", { class: "dim" }, verb || (path === row.path ? row.kind : "tally")),
    subject !== "" && labelled(subject),
    target !== undefined && labelled(`→ ${target}`),
    attaches(row) ? previewOfFile(attribute("file"), attribute("size")) : (row.value !== null || row.kind === "set") && preview(row.value),
    !isChange(row) && row.verdict !== "reduced" && h("span", { class: "chip warn" }, row.verdict),
  ];
}

/** The old and the new side of a change. @type {(row: HistoryRow) => Child[]} */
function sides({ kind, attr, old, old_path, old_nodes, value, nodes }) {
  if (old_path !== undefined) return [labelled(`from ${old_path}`)];
  const bag = (/** @type {number} */ count) => h("span", { class: "value null" }, counted(count, "bag node", "bag nodes"));
  const before = old_nodes === undefined ? old !== undefined && preview(old) : bag(old_nodes);
  const after = nodes === undefined ? kind !== "remove" && !(attr && value === null) && preview(value) : bag(nodes);
  return [before, before && after && h("span", { class: "dim" }, "→"), after];
}

/** @param {HistoryRow} row */
const isChange = (row) => row.revision !== undefined;

/** @param {HistoryRow} row */
const attaches = ({ attr, value }) => attr === "blob" && typeof value === "string";

/** @param {HistoryRow} row */
const adds = ({ path, attr }) => attr === "added" && TALLY.test(path);

/** @type {(path: string, top: string) => string} A bag node that has moved away keeps its whole path. */
const below = (path, top) => (top !== "" && isAtOrBelow(path, top) ? path.slice(top.length + 1) : path);

/** @param {HistoryRow} row */
const reason = (row) => row.reason !== undefined && h("span", { class: "reason", title: row.reason }, JSON.stringify(row.reason));

/** @param {HistoryRow} row */
const originOf = ({ principal, node, author }) => [principal, node, author].filter(Boolean).join(", ");
