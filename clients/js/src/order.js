// The order of a connection's writes.
//
// A write claims its bag node, and each bag above it. At each of them, successive claims of one shared mode form a group, which
// waits for the group before it. So the cost of a write does not depend on the number of waiting ones.

import { scopeOf } from "./paths.js";
import { Slots, unlessAborted } from "./slots.js";

/** @import { Path } from "./paths.js" */

/** The writes that a connection has in flight. */
const WRITES_MAX = 64;
/** Without TLS or a socket, a browser has six connections to a host. This leaves one to the stream, and one to reads and renewals. */
const PAGE_WRITES_MAX = 4;

/** @typedef {{ op?: string, path: Path, to?: Path, if?: unknown, readsFirst?: boolean, isShown?: boolean }} Target A write, or a step of a transaction. */

/**
 * `numbered` and `named` are the claims of writes below a bag. They differ because a number can reach a named item of a list.
 *
 * @typedef {"exclusive" | "add" | "numbered" | "named"} Mode
 */

/** @typedef {{ key: string, mode: Mode, writes: number, before?: Promise<void>, end?: () => void }} Group */

/**
 * Ends a turn early. Until its work ends, `onOvertaken` gets the targets of each overlapping write that begins.
 *
 * @typedef {(onOvertaken?: (targets: readonly Target[]) => void) => void} Leave
 */

export class WriteOrder {
  /** @type {Map<string, Group>} The newest group of each claimed bag node. */
  #newest = new Map();
  /** @type {Map<Map<string, Mode>, (targets: readonly Target[]) => void>} The claims and callbacks of running writes that have left. */
  #overtakable = new Map();
  #slots;

  /** @param {() => boolean} [hasFewConnections] */
  constructor(hasFewConnections = () => false) {
    this.#slots = new Slots((taken) => taken < PAGE_WRITES_MAX || (taken < WRITES_MAX && !hasFewConnections()));
  }

  /**
   * Runs `work` when all earlier writes that overlap the targets have ended.
   *
   * @template T
   * @param {string} store
   * @param {readonly Target[]} targets
   * @param {AbortSignal | undefined} signal Ends the wait.
   * @param {(leave: Leave) => Promise<T>} work
   * @returns {Promise<T>}
   */
  async inTurn(store, targets, signal, work) {
    signal?.throwIfAborted();
    const modes = claimsOf(store, targets);
    /** @type {Group[]} */
    const groups = [];
    /** @type {Promise<void>[]} */
    const earlier = [];
    modes.forEach((mode, key) => {
      const group = this.#join(key, mode);
      groups.push(group);
      if (group.before) earlier.push(group.before);
    });
    const leave = () => groups.splice(0).forEach((group) => this.#leave(group));
    const turn = earlier.length > 0 && Promise.all(earlier);
    try {
      if (turn) await unlessAborted(turn, signal);
      for (const [others, notify] of this.#overtakable) if (overlap(others, modes)) notify(targets);
      return await work((onOvertaken) => {
        if (onOvertaken) this.#overtakable.set(modes, onOvertaken);
        leave();
      });
    } finally {
      this.#overtakable.delete(modes);
      // An aborted write stays in line, since later ones wait only for it.
      if (turn) void turn.then(leave);
      else leave();
    }
  }

  /**
   * Runs `send` within the bound of writes in flight.
   *
   * @type {<T>(signal: AbortSignal | undefined, send: () => Promise<T>) => Promise<T>}
   */
  inSlot(signal, send) {
    return this.#slots.run(signal, send);
  }

  /** @type {(key: string, mode: Mode) => Group} */
  #join(key, mode) {
    let group = this.#newest.get(key);
    if (group?.mode !== mode || mode === "exclusive") {
      const last = group;
      group = { key, mode, writes: 0, end: undefined, before: last && new Promise((resolve) => (last.end = resolve)) };
      this.#newest.set(key, group);
    }
    group.writes++;
    return group;
  }

  /** @param {Group} group Only the newest one has no `end`. */
  #leave(group) {
    if (--group.writes > 0) return;
    if (group.end) group.end();
    else this.#newest.delete(group.key);
  }
}

/** @type {(store: string, targets: readonly Target[]) => Map<string, Mode>} */
function claimsOf(store, targets) {
  /** @type {Map<string, Mode>} */
  const claims = new Map();
  /** @type {(labels: string[], mode: Mode) => void} */
  const claim = (labels, last) => {
    for (let depth = 0, key = store; depth <= labels.length; key += `\n${labels[depth++]}`) {
      const mode = depth === labels.length ? last : /^\d+$/.test(labels[depth]) ? "numbered" : "named";
      claims.set(key, (claims.get(key) ?? mode) === mode ? mode : "exclusive");
    }
  };
  for (const { op, path, to, if: condition } of targets) {
    const { labels, isExact } = scopeOf(path);
    // A move changes the positions of its whole list, and so may the removal of a number.
    if (isExact && (op === "move" || (op === "remove" && /^\d+$/.test(labels.at(-1) ?? "")))) labels.pop();
    claim(labels, op === "add" && isExact && typeof condition !== "string" ? "add" : "exclusive");
    if (to !== undefined && to !== null) claim(scopeOf(to).labels, "exclusive");
  }
  return claims;
}

/** @type {(first: Map<string, Mode>, second: Map<string, Mode>) => boolean} */
function overlap(first, second) {
  return [...first].some(([key, mode]) => second.has(key) && (mode === "exclusive" || second.get(key) !== mode));
}
