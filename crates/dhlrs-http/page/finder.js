// The field above the tree. A path selects its bag node, and a pattern shows its matches in place of the tree.

import { byId, field, flash, h, onAction, render } from "./dom.js";
import { counted, isKind, isTransient, labelled, messageOf, numberOf, preview, previewOfRow } from "./format.js";
import { PAGE_ROWS_MAX } from "./levels.js";
import { paced } from "./pace.js";
import { canonical, childOf, isAtOrBelow, presentRow } from "./places.js";

/** @import { Row } from "./client/index.js" */
/** @import { Scope } from "./session.js" */

const QUERY_PAUSE_MS = 500;
/** A query sends all its matches. With more, it is not repeated after each change. */
const LIVE_MATCHES_MAX = 2_000;
/** The reads with which the labels in a text are searched. */
const GUESSES_MAX = 64;

export class Finder {
  /** `""`: the tree shows. */
  #pattern = "";
  /** @type {Row[]} */
  #rows = [];
  #first = 0;
  #selected = "";
  #isTooLarge = false;
  #scope;
  #query;

  /** @param {Scope} scope */
  constructor(scope) {
    const { signal } = scope;
    const text = field("find-text");
    this.#scope = scope;
    this.#query = paced(() => this.#read(), QUERY_PAUSE_MS, signal);
    text.value = "";
    this.#show("");
    byId("find").addEventListener("submit", () => void this.#find(text.value.trim()), { signal });
    text.addEventListener("input", () => text.value === "" && this.#show(""), { signal });
    text.addEventListener("keydown", ({ key }) => {
      if (key !== "Escape") return;
      text.value = "";
      this.#show("");
      byId("tree").focus();
    }, { signal });
    onAction(byId("matches"), signal, {
      select: (path) => scope.select(path, { view: "details" }),
      page: (first) => {
        this.#first = Number(first);
        this.#render();
        byId("matches").scrollTop = 0;
      },
    });
  }

  /** @param {string} path */
  select(path) {
    this.#selected = path;
    this.#render();
  }

  invalidate() {
    if (this.#pattern !== "" && !this.#isTooLarge) this.#query();
  }

  /** @param {string} text */
  async #find(text) {
    const bare = text.replace(/\\./gs, "__");
    const segments = text.match(/(?:\\.|[^/\\])+/gs) ?? [];
    // As in a URL, each segment is one label.
    const pattern = segments.length > 1 ? segments.map((own) => own.replace(/\\.|\./gs, (part) => (part === "." ? "\\." : part))).join(".") : text;
    if (bare.includes("*")) return this.#show(pattern);
    this.#show("");
    const { store, root, signal } = this.#scope;
    try {
      // The node resolves steps such as `#0`. An attribute is shown with its bag node.
      const path = pattern.slice(0, pattern.replace(/\\./gs, "__").split("?")[0].length) || root;
      const found = await store.children(path, { limit: 0, signal }).then(({ node }) => canonical(node.path), async (error) => {
        const guessed = isTransient(error) ? undefined : await this.#guess("", text.split(/(?<=[./])/), { left: GUESSES_MAX });
        if (guessed === undefined) throw error;
        return guessed;
      });
      this.#scope.select(found, { view: "details" });
      byId("tree").focus();
    } catch (error) {
      if (!signal.aborted) note(isKind(error, "missing") ? `Nothing is at ${text}.` : messageOf(error), true);
    }
  }

  /**
   * Finds the bag node whose labels give the text, though they contain dots, slashes or other syntax.
   *
   * @type {(above: string, pieces: string[], reads: { left: number }) => Promise<string | undefined>} Each piece but the last ends with its separator.
   */
  async #guess(above, pieces, reads) {
    const { store, root } = this.#scope;
    if (pieces.length === 0) return isAtOrBelow(above, root) ? above : undefined;
    for (let count = 1; count <= pieces.length && reads.left > 0; count++) {
      const label = pieces.slice(0, count).join("").slice(0, count < pieces.length ? -1 : undefined);
      if (label === "") continue;
      const path = childOf(above, label);
      reads.left--;
      const exists = isAtOrBelow(root, path) || (isAtOrBelow(path, root) && (await presentRow(store, path).catch(() => undefined)));
      const found = exists ? await this.#guess(path, pieces.slice(count), reads) : undefined;
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** @param {string} pattern */
  #show(pattern) {
    [this.#pattern, this.#rows, this.#first, this.#isTooLarge] = [pattern, [], 0, false];
    byId("tree").hidden = pattern !== "";
    byId("matches").hidden = pattern === "";
    note(pattern && "Searching…");
    this.#render();
    this.invalidate();
  }

  async #read() {
    const { store, signal } = this.#scope;
    const pattern = this.#pattern;
    if (pattern === "" || this.#isTooLarge) return;
    const found = await store.matches(pattern, { signal }).catch((/** @type {Error} */ error) => error);
    if (pattern !== this.#pattern || signal.aborted) return;
    if (!Array.isArray(found)) {
      this.#isTooLarge = isKind(found, "too_large");
      note(this.#isTooLarge ? "This pattern has too many matches for the page. Try a narrower one." : messageOf(found), true);
      if (isTransient(found)) this.#query();
      return;
    }
    const before = this.#rows[0]?.revision.split("/")[1];
    this.#rows = found.map((row) => ({ ...row, path: canonical(row.path) }));
    if (this.#first >= found.length) this.#first = 0;
    this.#isTooLarge = found.length > LIVE_MATCHES_MAX;
    const advice = this.#isTooLarge ? ", too many to keep current. Enter searches again" : "";
    note(`${counted(found.length, "match", "matches")}${advice}. Esc in the field shows the tree.`);
    this.#render();
    for (const [at, row] of this.#page().entries()) {
      if (row.changed > Number(before)) flash(byId("matches").children[at]);
    }
  }

  #page() {
    return this.#rows.slice(this.#first, this.#first + PAGE_ROWS_MAX);
  }

  #render() {
    const [first, rows, count] = [this.#first, this.#page(), this.#rows.length];
    const lines = rows.map((row) => h(
      "button",
      { class: "line", "data-key": row.path, "data-action": "select", "data-for": row.path, "aria-current": String(row.path === this.#selected) },
      labelled(row.path || this.#scope.name),
      row.type === "attributes"
        ? Object.entries(row.attrs).flatMap(([name, value]) => [h("span", { class: "chip" }, name), preview(value)])
        : previewOfRow(row),
    ));
    render(byId("matches"), lines, count > PAGE_ROWS_MAX && h(
      "div",
      { class: "line pager", "data-key": "?pager" },
      h("button", { "data-action": "page", "data-for": first - PAGE_ROWS_MAX, disabled: first === 0 }, "Previous"),
      h("button", { "data-action": "page", "data-for": first + PAGE_ROWS_MAX, disabled: first + rows.length === count }, "Next"),
      `${numberOf(first + 1)}–${numberOf(first + rows.length)} of ${numberOf(count)}`,
    ));
  }
}

/** @param {string} text */
function note(text, isBad = false) {
  const element = byId("find-note");
  element.hidden = text === "";
  element.classList.toggle("bad", isBad);
  render(element, text);
}
