// The view of the selected bag node: its value, attributes, attachment and history.

import { Attachment } from "./attachment.js";
import { formatDocument, typeOf } from "./client/index.js";
import { byId, h, onAction, render } from "./dom.js";
import { Editor } from "./editor.js";
import { counted, isFile, isKind, isTransient, messageOf, numberOf, preview, sizeOf, textOf } from "./format.js";
import { HISTORY_EVENTS_MAX, TALLY, events, writes } from "./history.js";
import { paced } from "./pace.js";
import { compareRevisions, crumbsOf, isAtOrBelow, linkTo } from "./places.js";

/** @import { Change, HistoryRow, Row } from "./client/index.js" */
/** @import { Scope } from "./session.js" */

const SIBLINGS_MAX = 20;
const REFRESH_PAUSE_MS = 400;
/** A held arrow key selects faster than the node answers. */
const SELECT_PAUSE_MS = 30;

/** @typedef {{ node?: Row, history?: HistoryRow[], siblings?: HistoryRow[], reasons?: Record<string, any>[], error?: unknown }} Reading */

export class Details {
  #path = "";
  /** @type {Reading | undefined} `undefined`: the first read of the path is in flight. */
  #reading;
  #readCount = 0;
  /**
   * The history of a store that is not replicated. The node replays its log for it, so it is read only on request.
   *
   * @type {{ path: string, rows?: HistoryRow[], error?: unknown } | undefined}
   */
  #changes;
  #scope;
  #attachment;
  #editor;
  #refresh;
  #readSoon;

  /** @param {Scope} scope */
  constructor(scope) {
    this.#scope = scope;
    this.#refresh = paced(() => this.#read(), REFRESH_PAUSE_MS, scope.signal);
    this.#readSoon = paced(() => this.#read(), SELECT_PAUSE_MS, scope.signal);
    this.#attachment = new Attachment(scope, () => this.#reading && this.#render());
    this.#editor = new Editor(scope, this.#readSoon);
    onAction(byId("details-pane"), scope.signal, {
      edit: () => this.begin("value"),
      child: () => this.begin("child"),
      remove: (name) => this.begin("remove", name),
      attribute: (name) => this.begin("attribute", name),
      history: () => void this.#readChanges(),
      download: () => void this.#attachment.download(),
    });
  }

  /** @param {string} path */
  select(path) {
    [this.#path, this.#reading, this.#changes] = [path, undefined, undefined];
    this.#editor.close();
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
      this.#render();
    }
  }

  invalidate() {
    this.#refresh();
  }

  /**
   * Opens the editor.
   *
   * @param {import("./editor.js").Task["kind"]} kind
   * @param {string} [attribute]
   */
  async begin(kind, attribute = "") {
    if (!this.#reading) await this.#read();
    const node = this.#reading?.node;
    if (this.#scope.isReadOnly || (!node && kind !== "child") || (kind === "value" && node?.type === "bag")) return;
    if (kind === "remove" && this.#path === "" && attribute === "") return;
    this.#scope.select(this.#path, { view: "details" });
    this.#editor.open({ kind, attribute, path: this.#path, seen: node && { ...node } });
  }

  async #read() {
    const { store, root, signal, isReplicated, hasRules } = this.#scope;
    const [path, count] = [this.#path, ++this.#readCount];
    /** @type {Reading} */
    const reading = {};
    const keepError = (/** @type {unknown} */ error) => {
      if (!isKind(error, "missing")) reading.error ??= error;
      return undefined;
    };
    const [page, history, siblings, reasons] = await Promise.all([
      store.children(path, { limit: 0, signal }).catch(keepError),
      isReplicated ? store.history(path, { limit: HISTORY_EVENTS_MAX, signal }).catch(keepError) : undefined,
      isReplicated && path !== "" ? store.history(path, { siblings: true, limit: SIBLINGS_MAX, signal }).catch(keepError) : undefined,
      hasRules && root === "" && path.includes(".") ? store.why(path, { signal }).catch(keepError) : undefined,
    ]);
    // The first answer for a path is shown even if a later read is in flight.
    if (signal.aborted || path !== this.#path || (count !== this.#readCount && this.#reading)) return;
    if (isTransient(reading.error)) this.#refresh();
    this.#reading = reading.error && !page ? { ...this.#reading, ...reading } : { ...reading, node: page?.node, history, siblings, reasons };
    this.#render();
  }

  async #readChanges() {
    const { store, signal } = this.#scope;
    const changes = (this.#changes = { ...this.#changes, path: this.#path, error: undefined });
    try {
      Object.assign(changes, { rows: await store.history(changes.path, { limit: HISTORY_EVENTS_MAX, signal }) });
    } catch (error) {
      Object.assign(changes, { error });
    }
    if (!signal.aborted && changes === this.#changes) this.#render();
  }

  #changesPart() {
    const { rows, error } = this.#changes ?? {};
    const content = error === undefined ? rows && writes(rows, this.#path) : [h("p", { class: "note bad" }, messageOf(error))];
    return part("History", content ?? [], h("button", { class: "quiet", "data-action": "history" }, rows ? "Refresh" : "Show"));
  }

  #render() {
    const { node, history, siblings = [], reasons = [], error } = this.#reading ?? {};
    const canEdit = !this.#scope.isReadOnly;
    const isBag = node?.type === "bag";
    render(
      byId("details-head"),
      crumbsOf(this.#scope, this.#path),
      canEdit && node && !isBag && h("button", { "data-key": "edit", "data-action": "edit" }, "Edit"),
      canEdit && (node ? isBag : !error) && h("button", { "data-key": "child", "data-action": "child" }, "Add child"),
      canEdit && node && this.#path !== "" && h("button", { "data-key": "remove", "data-action": "remove" }, "Remove"),
    );
    render(
      byId("details"),
      error !== undefined && h("p", { class: "note bad" }, messageOf(error)),
      !node && !error && h("p", { class: "note" }, "Nothing is at this path."),
      node && !isFile(node) && summary(node),
      reasons.length > 0 && part("Why", reasons.map((reason) => why(reason, this.#scope.name))),
      siblings.length > 1 && (siblings.every((row) => TALLY.test(row.path))
        ? part("Tallies of the replicas", [events(siblings, this.#path)])
        : new Set(siblings.map(({ value }) => formatDocument(value))).size > 1 && part("Concurrent values", [
          h("p", { class: "note warn" }, "Their authors had not seen the other writes. A new value ends this."),
          events(siblings, this.#path),
        ])),
      node && typeof node.attrs.blob === "string" && part("Attachment", this.#attachment.view(node)),
      node && attributes(node, canEdit),
      history && part("History", writes(history, this.#path)),
      !this.#scope.isReplicated && this.#changesPart(),
    );
  }
}

/** @type {(title: string, children: import("./dom.js").Child[], button?: import("./dom.js").Child) => Element} */
const part = (title, children, button) => h("section", { "data-key": title }, h("h3", {}, title, button), children);

/** @param {Row} node */
function summary({ type, value, children, changed, resolver }) {
  const text = type === "bag" ? counted(children, "child", "children") : textOf(value);
  const facts = [type === "bytes" && `${sizeOf(value.length)}, in base64`, resolver && `resolver ${resolver}`, `changed at revision ${numberOf(changed)}`];
  return h(
    "section",
    { "data-key": "summary" },
    h("div", { id: "shown-value", class: `whole value ${text === "" ? "null" : type}${text.length > 40 ? " long" : ""}` }, text || "empty"),
    h("p", { class: "dim" }, h("span", { class: "chip" }, type), facts.filter(Boolean).join(" · ")),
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
