// The open levels of a tree. Each holds one page of children, which the stream of changes keeps up to date.

import { labelsOf, pathOf, typeOf } from "./client/index.js";
import { isKind, isTransient } from "./format.js";
import { paced } from "./pace.js";
import { childOf, compareRevisions, isAtOrBelow, parentOf } from "./places.js";

/** @import { Change, Row, DocumentStore } from "./client/index.js" */

export const PAGE_ROWS_MAX = 200;
/** A further level closes the one that was opened first. */
const OPEN_LEVELS_MAX = 100;
/** The rows up to which small bags open by themselves. */
const SCREEN_ROWS_MAX = 28;
/** The changes that a level keeps during a read. With more, it is read again. */
const ARRIVED_CHANGES_MAX = 1_000;
/** A browser has six connections to a host, and the stream and the status need theirs. */
const READS_AT_ONCE_MAX = 3;
const REFRESH_PAUSE_MS = 150;
const RETRY_MS = 1_000;

/**
 * @typedef {object} Level
 * @property {string} path
 * @property {Row} [node] `undefined`: it has not been read, or is missing.
 * @property {Row[]} rows
 * @property {string[]} cursors The cursor behind each page before this one.
 * @property {string | null} after The cursor of the next page.
 * @property {Row} [pinned] The child on the way to the selected bag node, if it is on another page.
 * @property {unknown} [error]
 * @property {boolean} isStale
 * @property {Change[]} [arrived] The changes since the read in flight began. `undefined`: no read is in flight.
 */

export class Levels {
  /** @type {Map<string, Level>} */
  open = new Map();
  /** Whether small bags open by themselves. */
  fillsScreen = true;
  #revealed = "";
  #store;
  #signal;
  #onUpdate;
  #refresh;

  /**
   * @param {DocumentStore} store
   * @param {string} root
   * @param {AbortSignal} signal
   * @param {() => void} onUpdate
   */
  constructor(store, root, signal, onUpdate) {
    this.root = root;
    this.#store = store;
    this.#signal = signal;
    this.#onUpdate = onUpdate;
    this.#refresh = paced(() => this.#readStale(), REFRESH_PAUSE_MS, signal);
  }

  /** @param {string} path */
  async expand(path) {
    if (this.open.has(path)) return;
    if (this.open.size >= OPEN_LEVELS_MAX) {
      const oldest = [...this.open.keys()].find((own) => !isAtOrBelow(path, own) && !isAtOrBelow(this.#revealed, own));
      if (oldest !== undefined) this.collapse(oldest);
    }
    /** @type {Level} */
    const level = { path, rows: [], cursors: [], after: null, isStale: false };
    this.open.set(path, level);
    this.#onUpdate();
    await this.#read(level);
  }

  /** @param {string} path */
  collapse(path) {
    for (const own of this.open.keys()) {
      if (own !== this.root && isAtOrBelow(own, path)) this.open.delete(own);
    }
    this.#onUpdate();
  }

  /**
   * Opens the levels above a bag node.
   *
   * @param {string} path
   */
  reveal(path) {
    this.#revealed = path;
    const labels = labelsOf(path);
    for (let depth = labelsOf(this.root).length; depth < labels.length; depth++) {
      const above = pathOf(labels.slice(0, depth));
      const level = this.open.get(above);
      if (!level) void this.expand(above);
      else if (!rowsOf(level).some((row) => isAtOrBelow(path, row.path))) void this.#read(level);
    }
  }

  /** @type {(path: string, direction: "next" | "previous") => Promise<void>} */
  async turn(path, direction) {
    const level = this.open.get(path);
    if (!level) return;
    if (direction === "previous") level.cursors.pop();
    else if (level.after !== null && level.after !== level.cursors.at(-1)) level.cursors.push(level.after);
    await this.#read(level);
  }

  /** @param {Change} change */
  take(change) {
    const parent = parentOf(change.path);
    // The level above the parent shows the parent's number of children.
    const above = parentOf(parent);
    const isInPlace = settableRow(change, this.open.get(parent)) !== undefined;
    for (const level of this.open.values()) {
      if (level.path === parent || (!isInPlace && (level.path === above || isAtOrBelow(level.path, change.path)))) {
        this.#apply(change, level);
      }
    }
  }

  /** Reads all open levels again. */
  invalidate() {
    for (const level of this.open.values()) level.isStale = true;
    this.#refresh();
  }

  /** @type {(change: Change, level: Level) => void} */
  #apply(change, level) {
    if (level.arrived && level.arrived.length < ARRIVED_CHANGES_MAX) level.arrived.push(change);
    else if (level.arrived) level.isStale = true;
    // A resolved value changes without a revision, so a change at the level's own revision can be news.
    const order = compareRevisions(change.revision, level.node?.revision);
    const row = order >= 0 ? settableRow(change, level) : undefined;
    if (row) {
      Object.assign(row, { value: change.value, type: typeOf(change.value) });
      this.#onUpdate();
    } else if (order > 0 && !level.arrived) {
      level.isStale = true;
    }
    if (level.isStale) this.#refresh();
  }

  async #readStale() {
    const waiting = [...this.open.values()].filter((level) => level.isStale && !level.arrived);
    const work = async () => {
      for (let level = waiting.shift(); level; level = waiting.shift()) {
        if (this.open.get(level.path) === level) await this.#read(level);
      }
    };
    await Promise.all(Array.from({ length: READS_AT_ONCE_MAX }, work));
  }

  /** @type {(level: Level) => Promise<void>} */
  async #read(level) {
    /** @type {Change[]} */
    const arrived = [];
    Object.assign(level, { arrived, isStale: false });
    const page = await this.#page(level).catch((error) => ({ error }));
    // A later read of the level has overtaken this one.
    if (level.arrived !== arrived || this.#signal.aborted) return;
    Object.assign(level, page, { arrived: undefined });
    if (isKind(page.error, "bad_position")) {
      // The children around the cursor are gone.
      level.cursors.pop();
      return this.#read(level);
    }
    if (isTransient(page.error)) {
      level.isStale = true;
      setTimeout(this.#refresh, RETRY_MS);
    } else {
      for (const change of arrived) this.#apply(change, level);
      if (level.isStale) this.#refresh();
    }
    if (!page.error) this.#closeVanished(level);
    if (this.fillsScreen) this.#fillScreen();
    this.#onUpdate();
  }

  /** @param {Level} level */
  async #page({ path, cursors }) {
    const read = (/** @type {string} */ own, /** @type {number} */ limit) =>
      this.#store.children(own, { after: cursors.at(-1), limit, signal: this.#signal }).catch((error) => {
        if (isKind(error, "missing")) return { node: undefined, rows: [], after: null };
        throw error;
      });
    const page = await read(path, PAGE_ROWS_MAX);
    const label = isAtOrBelow(this.#revealed, path) ? labelsOf(this.#revealed)[labelsOf(path).length] : undefined;
    const isPaged = page.after !== null || cursors.length > 0;
    if (!isPaged || label === undefined || page.rows.some((row) => row.label === label)) {
      return { ...page, pinned: undefined, error: undefined };
    }
    const { node } = await read(childOf(path, label), 0);
    return { ...page, pinned: node && { ...node, path: childOf(path, label), label }, error: undefined };
  }

  /** Opens the bags that fit on a screen, those with the latest changes first. */
  #fillScreen() {
    const rows = [...this.open.values()].flatMap(rowsOf);
    const bags = rows.filter((row) => row.children > 0).sort((a, b) => b.changed - a.changed);
    const coming = bags.filter((row) => this.open.has(row.path) && !this.open.get(row.path)?.node);
    let room = SCREEN_ROWS_MAX - rows.length - coming.reduce((total, row) => total + row.children, 0);
    for (const { path, children } of bags) {
      if (this.open.has(path) || children > room) continue;
      room -= children;
      void this.expand(path);
    }
  }

  /** @param {Level} level */
  #closeVanished(level) {
    const bags = new Set(rowsOf(level).filter((row) => row.type === "bag").map((row) => row.path));
    for (const path of this.open.keys()) {
      if (path !== level.path && parentOf(path) === level.path && !bags.has(path)) this.collapse(path);
    }
  }
}

/** @param {Level} level */
const rowsOf = ({ rows, pinned }) => (pinned ? [...rows, pinned] : rows);

/**
 * The row of a value that a change replaces by another value. Such a change needs no read.
 *
 * @type {(change: Change, level: Level | undefined) => Row | undefined}
 */
function settableRow({ kind, path, value, attrs }, level) {
  if (!level || kind !== "set" || attrs || typeOf(value) === "bag") return undefined;
  return rowsOf(level).find((row) => row.path === path && row.type !== "bag");
}
