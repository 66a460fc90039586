// The open conflicts of a replicated store, above its tree.

import { FILE_ATTRIBUTES } from "./attachment.js";
import { byId, h, render } from "./dom.js";
import { counted, isKind, isTransient, labelled, messageOf, momentOf, numberOf, preview, previewOfFile } from "./format.js";
import { sleep } from "./pace.js";
import { linkTo } from "./places.js";

/** @import { Json } from "./monitor.js" */

const SHOWN_CONFLICTS_MAX = 50;
const READ_PAUSE_MS = 2_000;
/** The pause after a read, as a multiple of its duration. A read walks the whole tree. */
const REST_FACTOR = 20;

/** @type {Record<string, string>} */
const KINDS = { hidden: "children hide a value", label: "the label is taken", removed: "removed and edited" };

/**
 * It polls, because a write that loses or confirms changes no value, and so is not in the stream.
 *
 * @param {import("./session.js").Scope} scope
 */
export async function followConflicts({ store, root, signal, isReplicated }) {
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

/** @type {(all: Json[] & { incompleteUntil?: string }, error?: unknown) => void} */
function show(all, error) {
  const files = new Set(all.filter(({ attr }) => attr === "blob").map(({ path }) => path));
  const conflicts = all.filter(({ path, attr }) => attr === "blob" || !(files.has(path) && FILE_ATTRIBUTES.includes(attr)));
  const [view, count] = [byId("conflicts"), conflicts.length];
  view.hidden = count === 0 && !all.incompleteUntil && !error;
  view.classList.toggle("warn", count > 0);
  render(
    view,
    h("summary", {}, error ? "The conflicts cannot be read" : counted(count, "open conflict")),
    error !== undefined && h("p", { class: "note" }, messageOf(error)),
    conflicts.slice(0, SHOWN_CONFLICTS_MAX).map(entry),
    count > SHOWN_CONFLICTS_MAX && h("p", { class: "note" }, `and ${numberOf(count - SHOWN_CONFLICTS_MAX)} more: use dhlrs conflicts`),
    all.incompleteUntil && h("p", { class: "note" }, "This replica may lack conflicts up to ", momentOf(new Date(all.incompleteUntil)), "."),
  );
}

/** @param {Json} conflict */
function entry({ path, attr, kind, values }) {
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
    { "data-key": `${kind} ${path}?${attr}` },
    h("h3", {}, labelled(subject, linkTo({ path, view: "details" })), KINDS[kind] && h("span", { class: "aside" }, KINDS[kind])),
    h("ol", { class: "events" }, lines),
  );
}
