// The open conflicts of a replicated store, with the buttons that close them.

import { FILE_ATTRIBUTES, Tiles } from "./attachment.js";
import { formatDocument, labelsOf, typeOf } from "./client/index.js";
import { byId, h, onAction, render, save } from "./dom.js";
import { counted, isKind, isTransient, labelled, messageOf, momentOf, numberOf, preview, previewOfFile, writerOf } from "./format.js";
import { sleep } from "./pace.js";
import { attributeOf, linkTo, presentRow } from "./places.js";

/** @import { Json } from "./monitor.js" */

/** Further conflicts are only counted. */
const SHOWN_CONFLICTS_MAX = 50;
const READ_PAUSE_MS = 2_000;
/** The pause after a read, as a multiple of its duration. A read walks the whole tree. */
const REST_FACTOR = 20;

/** @type {Record<string, string>} */
const KINDS = {
  hidden: "children hide a value", label: "the label is taken: rename one", removed: "removed and edited",
  duplicate: "another item has this id", replaced: "replaced and edited",
};

export class Conflicts {
  /** @type {Json[]} A conflict of two files counts once. */
  all = [];
  /** @type {string | undefined} The time up to which conflicts may be missing. */
  #incompleteUntil;
  /** @type {unknown} Why they cannot be read. */
  #error;
  /** @type {{ id: string, error?: unknown } | undefined} The last click, while it is in flight or after it has failed. */
  #click;
  #readCount = 0;
  #scope;
  #tiles;
  #onChange;

  /**
   * @param {import("./session.js").Scope} scope
   * @param {() => void} onChange
   */
  constructor(scope, onChange) {
    const { store, requests, signal } = (this.#scope = scope);
    this.#tiles = new Tiles(scope);
    this.#onChange = onChange;
    /** @type {(act: (conflict: Json, value: Json) => Promise<unknown> | false) => (argument: string) => void} */
    const on = (act) => (argument) => void this.#act(...(/** @type {[string, number]} */ (JSON.parse(argument))), act);
    onAction(document.body, signal, {
      keep: on((conflict, value) => (conflict.kind === "concurrent" || confirm(`This replaces all that is at ${conflict.path}. Go on?`)) && this.#keep(conflict, value)),
      restore: on(({ path }) => store.restoreRecord(path)),
      dismiss: on(({ path }) => confirm(`Give up the edit of ${path} on all replicas?`) && store.dismissRecords(path)),
      fetch: on(async ({ path }, { file }) => save(await requests.download(path, { attachment: true, hash: file.hash }), file.name || "attachment")),
    });
    void this.#follow();
  }

  /** It polls, because a write that loses or confirms changes no value, and so is not in the stream. */
  async #follow() {
    while (this.#scope.isReplicated && !this.#scope.signal.aborted) {
      const began = performance.now();
      if (!document.hidden) await this.read();
      await sleep(Math.max(READ_PAUSE_MS, REST_FACTOR * Math.min(performance.now() - began, READ_PAUSE_MS)));
    }
  }

  async read() {
    const [{ store, root, signal }, count] = [this.#scope, ++this.#readCount];
    const [all = [], error] = await store.conflicts(root, { signal }).then((all) => [all], (error) => [undefined, error]);
    if (count !== this.#readCount || isTransient(error)) return this.#render();
    [this.all, this.#incompleteUntil, this.#error] = [joined(all), all.incompleteUntil, isKind(error, "missing") ? undefined : error];
    this.#render();
  }

  /** @type {(id: string, at: number, act: (conflict: Json, value: Json) => Promise<unknown> | false) => Promise<void>} */
  async #act(id, at, act) {
    const conflict = this.all.find((own) => idOf(own) === id);
    if (!conflict || (this.#click && !this.#click.error)) return;
    this.#click = { id };
    this.#render();
    const error = await Promise.resolve(act(conflict, conflict.values[at])).then(() => undefined, (error) => error);
    await this.read();
    this.#click = error && { id, error };
    this.#render();
  }

  /** @type {(conflict: Json, value: Json) => Promise<unknown>} */
  async #keep(conflict, { value, file }) {
    const [{ store, requests }, { path, attr, kind }] = [this.#scope, conflict];
    // The file that has lost may be only at another replica.
    const content = file?.hash && (await requests.download(path, { attachment: true, hash: file.hash }));
    const condition = { if: (await presentRow(store, path))?.revision ?? "missing" };
    const isAsShown = (await store.conflicts(path)).some((own) => idOf(own) === idOf(conflict));
    if (!isAsShown) throw new Error("Another writer has changed it meanwhile. Nothing was written.");
    if (content) return store.attach(labelsOf(path), content, { name: file.name ?? "", type: file.type || undefined, ...condition });
    if (kind === "removed" && value === null) return store.remove(labelsOf(path), condition);
    return store.set(attr ? attributeOf(path, attr) : labelsOf(path), kind === "removed" ? await store.get(path) : value, { ...condition, confirm: true });
  }

  #render() {
    if (this.#scope.signal.aborted) return;
    const [view, count, error, until] = [byId("conflicts"), this.all.length, this.#error, this.#incompleteUntil];
    view.hidden = count === 0 && !until && !error;
    view.classList.toggle("warn", count > 0);
    render(
      view,
      h("summary", {}, error ? "The conflicts cannot be read" : counted(count, "open conflict")),
      error !== undefined && h("p", { class: "note" }, messageOf(error)),
      this.cards(this.all),
      until && h("p", { class: "note" }, "This replica may lack conflicts up to ", momentOf(new Date(until)), "."),
    );
    this.#tiles.draw(view);
    this.#onChange();
  }

  /** @param {Json[]} conflicts */
  cards(conflicts) {
    const more = conflicts.length - SHOWN_CONFLICTS_MAX;
    const cards = conflicts.slice(0, SHOWN_CONFLICTS_MAX).map((conflict) => this.#card(conflict));
    return [...cards, more > 0 && h("p", { class: "note" }, `and ${numberOf(more)} more: use dhlrs conflicts`)];
  }

  /** @param {Json} conflict */
  #card(conflict) {
    const { path, attr, kind, values, record } = conflict;
    const [id, mayWrite, click] = [idOf(conflict), this.#scope.mayWrite(path), this.#click];
    /** @type {(action: string, text: string, at?: number) => Element} */
    const button = (action, text, at = 0) =>
      h("button", { "data-action": action, "data-for": JSON.stringify([id, at]), disabled: click && !click.error }, text);
    const canKeep = mayWrite && record === undefined && ["concurrent", "hidden", "removed"].includes(kind);
    const lines = values.map((/** @type {Json} */ { value, file, time, node, author }, /** @type {number} */ at) => h(
      "li",
      {},
      h(
        "div",
        {},
        kind === "removed" && value === null ? h("span", { class: "chip bad" }, "removed")
          : file?.hash ? [Tiles.blank(path, file, { isLarge: true }), previewOfFile(file.name, file.size)] : whole(value),
        h("p", { class: "dim" }, h("span", { title: author }, writerOf({ node, author })), " · ", momentOf(new Date(time))),
      ),
      file?.hash && button("fetch", "Download", at),
      canKeep && button("keep", "Keep this", at),
    ));
    return h(
      "article",
      { class: "conflict", "data-key": id },
      h("h3", {}, labelled(attr && attr !== "blob" ? `${path}?${attr}` : path, linkTo({ path, view: "details" })), KINDS[kind] && h("span", { class: "aside" }, KINDS[kind])),
      h("ol", {}, lines.reverse()),
      record !== undefined && whole(record),
      record !== undefined && mayWrite && h("p", { class: "buttons" }, button("restore", "Restore"), button("dismiss", "Dismiss")),
      click?.id === id && click.error !== undefined && h("p", { class: "note bad", role: "alert" }, messageOf(click.error)),
    );
  }
}

/** @type {(conflict: Json) => string} It changes when a further value joins the conflict. */
const idOf = ({ kind, path, attr, values }) => JSON.stringify([kind, path, attr, values.map((/** @type {Json} */ { stamp }) => stamp)]);

/** Leaves out the conflicts of the names, types and sizes of two files. @param {Json[]} all */
function joined(all) {
  const files = new Set(all.filter(({ attr }) => attr === "blob").map(({ path }) => path));
  return all.filter(({ path, attr }) => attr === "blob" || !(files.has(path) && FILE_ATTRIBUTES.includes(attr)));
}

/** @param {any} value */
function whole(value) {
  const type = typeOf(value);
  if (!["text", "list", "bag"].includes(type) || value === "") return preview(value);
  return h("div", { class: `value ${type}` }, type === "text" ? value : formatDocument(value));
}
