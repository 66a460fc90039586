// The open conflicts of a replicated store, above its tree.

import { FILE_ATTRIBUTES } from "./attachment.js";
import { formatDocument } from "./client/documents.js";
import { byId, h, onAction, render } from "./dom.js";
import { counted, isKind, isTransient, labelled, messageOf, momentOf, numberOf, preview, previewOfFile } from "./format.js";
import { sleep } from "./pace.js";
import { linkTo } from "./places.js";

/** @import { Json } from "./monitor.js" */

const SHOWN_CONFLICTS_MAX = 50;
const READ_PAUSE_MS = 2_000;
/** The pause after a read, as a multiple of its duration. A read walks the whole tree. */
const REST_FACTOR = 20;

/** @type {Record<string, string>} */
const KINDS = { hidden: "children hide a value", label: "the label is taken", removed: "removed and edited", duplicate: "another item has this id", replaced: "replaced and edited" };

/**
 * It polls, because a write that loses or confirms changes no value, and so is not in the stream.
 *
 * @param {import("./session.js").Scope} scope
 * @param {(paths: string[]) => void} onRead Gets the paths of all open conflicts.
 */
export async function followConflicts({ store, root, signal, isReplicated, isReadOnly }, onRead) {
  /** @type {Json[]} */
  let shown = [];
  /** @type {unknown} Why the last button has failed. */
  let refusal;
  /** @type {(conflicts: Json[], error?: unknown) => void} */
  const show = (conflicts, error) => {
    draw((shown = conflicts), { error, refusal, isReadOnly });
    onRead(conflicts.map(({ path }) => path));
  };
  const settle = async (/** @type {Promise<unknown>} */ write) => {
    refusal = await write.then(() => undefined, (error) => error);
    const conflicts = await store.conflicts(root, { signal }).catch(() => shown);
    if (!signal.aborted) show(conflicts);
  };
  onAction(byId("conflicts"), signal, {
    restore: (path) => settle(store.restoreRecord(path)),
    dismiss: (path) => confirm(`Give up the edit of ${path} on all replicas?`) && settle(store.dismissRecords(path)),
  });
  show([]);
  while (isReplicated && !signal.aborted) {
    const began = performance.now();
    try {
      const conflicts = !document.hidden && (await store.conflicts(root, { signal }));
      if (conflicts && !signal.aborted) show(conflicts);
    } catch (error) {
      if (!signal.aborted && !isTransient(error)) show([], isKind(error, "missing") ? undefined : error);
    }
    await sleep(Math.max(READ_PAUSE_MS, REST_FACTOR * Math.min(performance.now() - began, READ_PAUSE_MS)));
  }
}

/** @type {(all: Json[] & { incompleteUntil?: string }, state: { error: unknown, refusal: unknown, isReadOnly: boolean }) => void} */
function draw(all, { error, refusal, isReadOnly }) {
  const files = new Set(all.filter(({ attr }) => attr === "blob").map(({ path }) => path));
  const conflicts = all.filter(({ path, attr }) => attr === "blob" || !(files.has(path) && FILE_ATTRIBUTES.includes(attr)));
  const [view, count] = [byId("conflicts"), conflicts.length];
  view.hidden = count === 0 && !all.incompleteUntil && !error;
  view.classList.toggle("warn", count > 0);
  render(
    view,
    h("summary", {}, error ? "The conflicts cannot be read" : counted(count, "open conflict")),
    error !== undefined && h("p", { class: "note" }, messageOf(error)),
    refusal !== undefined && h("p", { class: "note", role: "alert" }, messageOf(refusal)),
    conflicts.slice(0, SHOWN_CONFLICTS_MAX).map((conflict) => entry(conflict, isReadOnly)),
    count > SHOWN_CONFLICTS_MAX && h("p", { class: "note" }, `and ${numberOf(count - SHOWN_CONFLICTS_MAX)} more: use dhlrs conflicts`),
    all.incompleteUntil && h("p", { class: "note" }, "This replica may lack conflicts up to ", momentOf(new Date(all.incompleteUntil)), "."),
  );
}

/** @type {(conflict: Json, isReadOnly: boolean) => Element} */
function entry({ path, attr, kind, values, record }, isReadOnly) {
  const subject = attr && attr !== "blob" ? `${path}?${attr}` : path;
  const lines = [...values].reverse().map(({ value, file, time, node, author }) => h(
    "li",
    {},
    momentOf(new Date(time)),
    kind === "removed" && value === null ? h("span", { class: "chip bad" }, "removed") : file?.hash ? previewOfFile(file.name, file.size) : preview(value),
    h("span", { class: "aside", title: author }, node ?? author.slice(0, 8)),
  ));
  return h(
    "article",
    { "data-key": `${kind} ${path}?${attr} ${record === undefined ? "" : values.at(-1)?.stamp}` },
    h("h3", {}, labelled(subject, linkTo({ path, view: "details" })), KINDS[kind] && h("span", { class: "aside" }, KINDS[kind])),
    h("ol", { class: "events" }, lines),
    record !== undefined && h("p", { class: "note" }, preview(formatDocument(record))),
    record !== undefined && !isReadOnly && h(
      "p",
      {},
      h("button", { "data-action": "restore", "data-for": path }, "Restore"),
      " ",
      h("button", { "data-action": "dismiss", "data-for": path }, "Dismiss"),
    ),
  );
}
