// The view of the selected bag node: its value or its form, its conflicts, attributes, attachment and history.

import { Attachment, Tiles } from "./attachment.js";
import { formatDocument, labelsOf, typeOf } from "./client/index.js";
import { byId, h, onAction, render } from "./dom.js";
import { Editor } from "./editor.js";
import { RecordForm, isList, readFields } from "./form.js";
import { counted, isFile, isKind, isTransient, messageOf, numberOf, preview, sizeOf, textOf } from "./format.js";
import { HISTORY_EVENTS_MAX, TALLY, events, writes } from "./history.js";
import { PAGE_ROWS_MAX } from "./levels.js";
import { paced } from "./pace.js";
import { canonical, compareRevisions, crumbsOf, isAtOrBelow, linkTo, parentOf } from "./places.js";

/** @import { Change, HistoryRow, Row } from "./client/index.js" */
/** @import { Scope } from "./session.js" */

const SIBLINGS_MAX = 20;
const REFRESH_PAUSE_MS = 400;
/** A held arrow key selects faster than the node answers. */
const SELECT_PAUSE_MS = 30;

/**
 * @typedef {object} Reading
 * @property {Row} [node]
 * @property {Row[]} [rows] The first children.
 * @property {import("./form.js").Field[]} [fields]
 * @property {{ node: Row, rows: Row[] }} [parent] `undefined`: the token may not rename the bag node.
 * @property {HistoryRow[]} [history]
 * @property {HistoryRow[]} [siblings]
 * @property {Record<string, any>[]} [reasons]
 * @property {unknown} [error]
 */

export class Details {
  #path = "";
  /** @type {Reading | undefined} `undefined`: the first read of the path is in flight. */
  #reading;
  #readCount = 0;
  /** The number of the read that is shown. An answer that it has overtaken is dropped. */
  #shownCount = 0;
  /** Ends the reads of a path when another one is selected. */
  #selection = new AbortController();
  /**
   * The history of a store that is not replicated. The node replays its log for it, so it is read only on request.
   *
   * @type {{ path: string, rows?: HistoryRow[], error?: unknown } | undefined}
   */
  #changes;
  #scope;
  #attachment;
  #conflicts;
  #tiles;
  #form;
  #editor;
  #refresh;
  #readSoon;

  /**
   * @param {Scope} scope
   * @param {import("./conflicts.js").Conflicts} conflicts
   */
  constructor(scope, conflicts) {
    this.#scope = scope;
    this.#conflicts = conflicts;
    this.#tiles = new Tiles(scope);
    this.#refresh = paced(() => this.#read(), REFRESH_PAUSE_MS, scope.signal);
    this.#readSoon = paced(() => this.#read(), SELECT_PAUSE_MS, scope.signal);
    this.#attachment = new Attachment(scope, () => this.render());
    this.#form = new RecordForm(scope, () => this.#read());
    this.#editor = new Editor(scope, () => {
      this.#readSoon();
      if (conflicts.all.length > 0) void conflicts.read();
    });
    onAction(byId("details-pane"), scope.signal, {
      edit: () => this.begin("value"),
      child: () => this.begin("child"),
      file: () => this.begin("child", { type: "file" }),
      rename: () => this.begin("rename"),
      remove: (attribute) => this.begin("remove", { attribute }),
      attribute: (attribute) => this.begin("attribute", { attribute }),
      history: () => void this.#readChanges(),
      download: () => void this.#attachment.download(),
    });
  }

  /** @param {string} path */
  select(path) {
    [this.#path, this.#reading, this.#changes] = [path, undefined, undefined];
    this.#selection.abort();
    this.#selection = new AbortController();
    this.#editor.select(path);
    this.render();
    this.#readSoon();
  }

  /** @param {Change} change */
  take({ kind, path, value, revision }) {
    if (!isAtOrBelow(path, this.#path) && !isAtOrBelow(this.#path, path)) return;
    const node = this.#reading?.node;
    const order = compareRevisions(revision, node?.revision);
    if (order > 0) return this.#refresh();
    // A resolved value has no revision, and another read could run its resolver again.
    if (node && order === 0 && kind === "set" && path === this.#path && node.type !== "bag" && typeOf(value) !== "bag") {
      Object.assign(node, { value, type: typeOf(value) });
      this.render();
    }
  }

  invalidate() {
    this.#refresh();
  }

  /**
   * Opens the editor.
   *
   * @param {import("./editor.js").Task["kind"]} kind
   * @param {Partial<import("./editor.js").Task>} [more]
   */
  async begin(kind, { attribute = "", ...more } = {}) {
    const [{ store, signal, mayWrite }, path] = [this.#scope, this.#path];
    // A table shows a new list before the next paced read does.
    if (!this.#reading || kind === "child") await this.#read();
    const { node, rows = [], error } = this.#reading ?? {};
    if (!mayWrite(path) || (!node && (kind !== "child" || error)) || (kind === "value" && node?.type === "bag")) return;
    if (kind === "remove" && path === "" && attribute === "") return;
    const hasRecords = kind === "child" && path !== "" && rows.length > 0 && rows.every(({ type }) => type === "bag");
    const sibling = hasRecords ? await store.children(rows[0].path, { limit: PAGE_ROWS_MAX, signal }).catch(() => undefined) : undefined;
    if (path !== this.#path || signal.aborted) return;
    this.#scope.select(path, { view: "details" });
    this.#editor.open({
      kind, attribute, path, seen: node && { ...node }, isList: node && isList({ node, rows }),
      type: kind === "value" && node && isFile(node) ? "file" : undefined,
      template: sibling && !isList(sibling) ? sibling.rows.filter(({ resolver }) => !resolver) : [],
      settles: kind !== "child" && this.#conflicts.all.some((own) => canonical(own.path) === path && (own.attr ?? "") === attribute),
      ...more,
    });
  }

  async #read() {
    const { store, root, isReplicated, hasRules, mayWrite } = this.#scope;
    const [path, count, signal] = [this.#path, ++this.#readCount, AbortSignal.any([this.#scope.signal, this.#selection.signal])];
    /** @type {Reading} */
    const reading = {};
    const keepError = (/** @type {unknown} */ error) => {
      if (!isKind(error, "missing")) reading.error ??= error;
      return undefined;
    };
    const [page, above, history, siblings, reasons] = await Promise.all([
      store.children(path, { limit: PAGE_ROWS_MAX, signal }).then(async (page) => ({ ...page, fields: await readFields(this.#scope, page, signal) })).catch(keepError),
      path !== "" && mayWrite(parentOf(path)) ? store.children(parentOf(path), { limit: 1, signal }).catch(() => undefined) : undefined,
      isReplicated ? store.history(path, { limit: HISTORY_EVENTS_MAX, signal }).catch(keepError) : undefined,
      isReplicated && path !== "" ? store.history(path, { siblings: true, limit: SIBLINGS_MAX, signal }).catch(keepError) : undefined,
      hasRules && root === "" && path.includes(".") ? store.why(path, { signal }).catch(keepError) : undefined,
    ]);
    if (signal.aborted || count < this.#shownCount) return;
    this.#shownCount = count;
    if (isTransient(reading.error)) this.#refresh();
    this.#reading = reading.error && !page ? { ...this.#reading, ...reading } : { ...reading, ...page, parent: above, history, siblings, reasons };
    this.render();
  }

  async #readChanges() {
    const { store, signal } = this.#scope;
    const changes = (this.#changes = { ...this.#changes, path: this.#path, error: undefined });
    try {
      Object.assign(changes, { rows: await store.history(changes.path, { limit: HISTORY_EVENTS_MAX, signal }) });
    } catch (error) {
      Object.assign(changes, { error });
    }
    if (!signal.aborted && changes === this.#changes) this.render();
  }

  #changesPart() {
    const { rows, error } = this.#changes ?? {};
    const content = error === undefined ? rows && writes(rows, this.#path) : [h("p", { class: "note bad" }, messageOf(error))];
    return part("History", content ?? [], h("button", { class: "quiet", "data-action": "history" }, rows ? "Refresh" : "Show"));
  }

  render() {
    if (this.#scope.signal.aborted) return;
    const { node, rows = [], fields = [], parent, history, siblings = [], reasons = [], error } = this.#reading ?? {};
    const path = this.#path;
    const canEdit = this.#scope.mayWrite(path);
    const [isBag, hasItems] = [node?.type === "bag", node && isList({ node, rows })];
    const isMissing = this.#reading && !node && !error;
    const shownPaths = new Set([path, ...fields.map((field) => field.path)]);
    const conflicts = this.#reading ? this.#conflicts.all.filter((own) => shownPaths.has(canonical(own.path))) : [];
    const actions = /** @type {const} */ ([
      ["edit", node && isFile(node) ? "Replace file" : "Edit", node && !isBag],
      ["child", hasItems ? "Add item" : "Add child", isBag || hasItems || isMissing],
      ["file", "Add file", isBag && !hasItems],
      ["rename", "Rename", node && parent && !isItem(path, parent)],
      ["remove", "Remove", node && path !== ""],
    ]);
    const buttons = actions.map(([action, text, isOffered]) => isOffered && h("button", { "data-key": action, "data-action": action }, text));
    render(byId("details-head"), crumbsOf(this.#scope, path), canEdit && h("div", { class: "actions" }, buttons));
    render(byId("details-conflicts"), conflicts.length > 0 && [h("h3", {}, "Concurrent values"), ...this.#conflicts.cards(conflicts)]);
    this.#tiles.draw(byId("details-conflicts"));
    this.#form.show(path, fields);
    render(
      byId("details"),
      error !== undefined && h("p", { class: "note bad" }, messageOf(error)),
      !node && !error && h("p", { class: "note" }, isMissing ? "Nothing is at this path." : "Reading…"),
      node && !isFile(node) && (fields.length === 0 || node.children > rows.length) && summary(node, Boolean(hasItems)),
      reasons.length > 0 && part("Why", reasons.map((reason) => why(reason, this.#scope.name))),
      siblings.length > 1 && siblings.every((row) => TALLY.test(row.path)) && part("Tallies of the replicas", [events(siblings, path)]),
      node && typeof node.attrs.blob === "string" && part("Attachment", this.#attachment.view(node)),
      node && attributes(node, canEdit),
      history && part("History", writes(history, path)),
      this.#reading && !this.#scope.isReplicated && this.#changesPart(),
    );
  }
}

/** @type {(title: string, children: import("./dom.js").Child[], button?: import("./dom.js").Child) => Element} */
const part = (title, children, button) => h("section", { "data-key": title }, h("h3", {}, title, button), children);

/** @type {(path: string, parent: { node: Row, rows: Row[] }) => boolean} A list of an earlier release has no mark, and its labels count from 0. */
const isItem = (path, { node: { attrs, children }, rows }) =>
  "_json" in attrs ? attrs._json === "list" : rows[0]?.label === "0" && Number(labelsOf(path).at(-1)) < children;

/** @type {(node: Row, hasItems: boolean) => Element} */
function summary({ type, value, children, changed, resolver }, hasItems) {
  const text = type !== "bag" ? textOf(value) : hasItems ? counted(children, "item") : counted(children, "child", "children");
  const facts = [type === "bytes" && `${sizeOf(value.length)}, in base64`, resolver && `resolver ${resolver}`, `changed at revision ${numberOf(changed)}`];
  return h(
    "section",
    { "data-key": "summary" },
    h("div", { id: "shown-value", class: `whole value ${text === "" ? "null" : type}${text.length > 40 ? " long" : ""}` }, text || "empty"),
    h("p", { class: "dim" }, h("span", { class: "chip" }, type), facts.filter(Boolean).join(" · "), type === "bag" && [" · ", h("a", { href: linkTo({ view: "records" }) }, "Open as a table")]),
  );
}

/** @type {(reason: Record<string, any>, address: string) => Element} */
function why({ path, rule, line, facts = [] }, address) {
  const lines = Object.values(facts).map(({ type, store, path, fields = {} }) => {
    const href = linkTo({ store: store ? address.replace(/[^/]+$/, () => store) : address, path });
    return h(
      "li",
      {},
      h("span", { class: "chip" }, type),
      path && h("a", { class: "label", href }, store ? `${store}/${path}` : path),
      h("span", { class: "value" }, formatDocument(fields)),
    );
  });
  return h("div", {}, h("p", {}, `${path}: rule “${rule}”, line ${line}`), h("ul", { class: "events" }, lines));
}

/** @type {(node: Row, canEdit: boolean) => Element | false} */
function attributes({ attrs }, canEdit) {
  /** @type {(action: string, name: string, text: string) => Element | false} */
  const button = (action, name, text) =>
    canEdit && h("button", { class: "quiet", "data-action": action, "data-for": name, "aria-label": `${text} attribute ${name}` }, text);
  const rows = Object.entries(attrs).map(([name, value]) =>
    h("li", { "data-key": name }, h("span", { class: "label" }, name), preview(value), button("attribute", name, "Edit"), button("remove", name, "Remove")));
  return (canEdit || rows.length > 0) && part("Attributes", [h("ul", { class: "attributes" }, rows)], button("attribute", "", "Add"));
}
