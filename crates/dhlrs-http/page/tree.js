// The tree view: the rows of the open levels, for the mouse and the keyboard.

import { FILE_ATTRIBUTES } from "./attachment.js";
import { labelsOf } from "./client/index.js";
import { byId, flash, h, onAction, render } from "./dom.js";
import { isFile, labelled, messageOf, numberOf, previewOfRow, shorten, textOf, withShortIds } from "./format.js";
import { Levels, PAGE_ROWS_MAX } from "./levels.js";
import { paced } from "./pace.js";
import { isAtOrBelow, parentOf } from "./places.js";

/** @import { Change, Row } from "./client/index.js" */
/** @import { Level } from "./levels.js" */
/** @import { Scope } from "./session.js" */

const DRAW_PAUSE_MS = 40;
/** The changed paths that wait for their rows. Further ones do not flash. */
const FLASH_PATHS_MAX = 400;
const ROW_ATTRIBUTES_MAX = 3;
const ATTRIBUTE_CHARACTERS_MAX = 24;

export class Tree {
  #element = byId("tree");
  #selected = "";
  #mustScroll = false;
  /** @type {Set<string>} */
  #changed = new Set();
  /** @type {Map<string, { id: string, isBag: boolean }>} The drawn rows, from the top. */
  #drawn = new Map();
  #scope;
  #levels;
  #draw;

  /**
   * @param {Scope} scope
   * @param {{ edit: () => void, remove: () => void }} actions
   */
  constructor(scope, actions) {
    const { store, root, signal } = scope;
    this.#scope = scope;
    this.#draw = paced(() => this.#render(), DRAW_PAUSE_MS, signal);
    this.#levels = new Levels(store, root, signal, this.#draw);
    onAction(this.#element, signal, {
      select: (path) => this.#click(path),
      toggle: (path) => this.#toggle(path),
      next: (path) => void this.#turn(path, "next"),
      previous: (path) => void this.#turn(path, "previous"),
    });
    this.#element.addEventListener("keydown", (event) => this.#press(event, actions), { signal });
    void this.#levels.expand(root);
  }

  /** @param {string} path */
  select(path) {
    this.#selected = path;
    this.#mustScroll = true;
    this.#levels.reveal(path);
    this.#draw();
  }

  /** @param {Change} change */
  take(change) {
    this.#levels.take(change);
    if (this.#changed.size < FLASH_PATHS_MAX) this.#changed.add(change.path);
    this.#draw();
  }

  invalidate() {
    this.#levels.invalidate();
  }

  /** @param {string} path */
  #click(path) {
    if (!this.#drawn.get(path)?.isBag) return this.#scope.select(path, { view: "details" });
    if (path === this.#selected || !this.#levels.open.has(path)) this.#toggle(path);
    this.#scope.select(path);
  }

  /** @param {string} path */
  #toggle(path) {
    this.#levels.fillsScreen = false;
    if (!this.#levels.open.has(path)) return void this.#levels.expand(path);
    if (path === this.#scope.root) return;
    this.#levels.collapse(path);
    if (isAtOrBelow(this.#selected, path)) this.#scope.select(path);
  }

  /** @type {(path: string, direction: "next" | "previous") => Promise<void>} */
  async #turn(path, direction) {
    await this.#levels.turn(path, direction);
    this.#element.focus();
    this.#scope.select(this.#levels.open.get(path)?.rows[0]?.path ?? path, { replaces: true });
  }

  /** @type {(event: KeyboardEvent, actions: { edit: () => void, remove: () => void }) => void} */
  #press(event, { edit, remove }) {
    if (event.target !== this.#element || event.altKey || event.ctrlKey || event.metaKey) return;
    const [path, paths] = [this.#selected, [...this.#drawn.keys()]];
    const [at, isBag, isOpen] = [paths.indexOf(path), this.#drawn.get(path)?.isBag, this.#levels.open.has(path)];
    const go = (/** @type {string | undefined} */ to) => to !== undefined && this.#scope.select(to, { replaces: true });
    /** @type {Record<string, () => unknown>} */
    const keys = {
      ArrowDown: () => go(paths[at + 1]),
      ArrowUp: () => go(paths[at - 1]),
      ArrowRight: () => isBag && (isOpen ? go(paths[at + 1]) : this.#toggle(path)),
      ArrowLeft: () => path !== this.#scope.root && (isOpen ? this.#toggle(path) : go(parentOf(path))),
      Home: () => go(paths[0]),
      End: () => go(paths.at(-1)),
      Enter: () => (isBag ? this.#toggle(path) : edit()),
      Delete: remove,
    };
    if (!Object.hasOwn(keys, event.key)) return;
    event.preventDefault();
    keys[event.key]();
  }

  #render() {
    const { root, name } = this.#scope;
    const top = this.#levels.open.get(root);
    this.#drawn.clear();
    const label = labelsOf(root).at(-1) ?? name;
    const lines = top?.node ? [this.#row({ ...top.node, path: root, label }, 0)] : [];
    if (top) this.#addLevel(top, 1, lines);
    render(this.#element, lines);
    const active = this.#drawn.get(this.#selected)?.id;
    if (active) this.#element.setAttribute("aria-activedescendant", active);
    else this.#element.removeAttribute("aria-activedescendant");
    if (active && this.#mustScroll) {
      byId(active).scrollIntoView({ block: "nearest" });
      this.#mustScroll = false;
    }
    this.#flash();
  }

  /** @type {(level: Level, depth: number, lines: Element[]) => void} */
  #addLevel(level, depth, lines) {
    const { path, node, rows, cursors, after, pinned, error } = level;
    /** @type {(key: string, ...children: import("./dom.js").Child[]) => void} */
    const addNote = (key, ...children) =>
      void lines.push(h("div", { class: `line ${key}`, "data-key": `${key}?${path}` }, guides(depth), children));
    const addRow = (/** @type {Row} */ row) => {
      lines.push(this.#row(row, depth));
      const below = this.#levels.open.get(row.path);
      if (below) this.#addLevel(below, depth + 1, lines);
    };
    if (error) addNote("bad", messageOf(error));
    else if (!node && level.arrived) addNote("dim", "Reading…");
    else if (rows.length === 0 && depth === 1 && !node?.children && node?.value === undefined) addNote("dim", "Nothing is here yet.");
    rows.forEach(addRow);
    if (after !== null || cursors.length > 0) {
      const first = cursors.length * PAGE_ROWS_MAX;
      addNote(
        "pager",
        h("button", { "data-action": "previous", "data-for": path, disabled: cursors.length === 0 }, "Previous"),
        h("button", { "data-action": "next", "data-for": path, disabled: after === null }, "Next"),
        `${numberOf(first + 1)}–${numberOf(first + rows.length)} of ${numberOf(node?.children)}`,
      );
    }
    if (pinned) addRow(pinned);
  }

  /** @type {(row: Row, depth: number) => Element} */
  #row(row, depth) {
    const { path, label = "", type, attrs } = row;
    const isBag = type === "bag";
    // The percent-encoding keeps spaces out of the id.
    const id = `row-${encodeURIComponent(path)}`;
    this.#drawn.set(path, { id, isBag });
    const implied = "blob" in attrs ? FILE_ATTRIBUTES.filter((name) => name !== "file" || isFile(row)) : [];
    const names = Object.keys(attrs).filter((name) => !implied.includes(name));
    const chips = names.slice(0, ROW_ATTRIBUTES_MAX).map((name) => shorten(`${name}=${withShortIds(textOf(attrs[name]))}`, ATTRIBUTE_CHARACTERS_MAX));
    if (names.length > chips.length) chips.push(`+${names.length - chips.length}`);
    if (row.resolver) chips.unshift(`resolver ${row.resolver}`);
    return h(
      "div",
      {
        id, class: "line", role: "treeitem", "data-key": path, "data-action": "select", "data-for": path, "aria-level": depth + 1,
        "aria-selected": String(path === this.#selected), "aria-expanded": isBag && String(this.#levels.open.has(path)),
      },
      guides(depth),
      h("span", isBag ? { class: "twisty", "data-action": "toggle", "data-for": path } : { class: "leaf" }),
      labelled(label),
      isBag ? h("span", { class: "count" }, numberOf(row.children)) : previewOfRow(row),
      chips.length > 0 && h("span", { class: "chips" }, chips.map((text) => h("span", { class: "chip" }, text))),
    );
  }

  /** Flashes the changed rows. For a change that is not drawn, the nearest row above it glows. */
  #flash() {
    /** @type {Map<string, boolean>} */
    const rows = new Map();
    for (const path of this.#changed) {
      let shown = path;
      while (shown !== "" && !this.#drawn.has(shown)) shown = parentOf(shown);
      const level = shown === path ? undefined : this.#levels.open.get(shown);
      if (level?.isStale || level?.arrived) continue;
      this.#changed.delete(path);
      rows.set(shown, rows.get(shown) || shown === path);
    }
    for (const [path, isOwn] of rows) {
      flash(document.getElementById(this.#drawn.get(path)?.id ?? "none"), !isOwn);
    }
  }
}

/** @param {number} depth */
const guides = (depth) => Array.from({ length: depth }, () => h("span", { class: "guide" }));
