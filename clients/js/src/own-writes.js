// The unanswered writes of one connection to one store, for its views.

/** @import { Edit, UnknownEdit } from "./edits.js" */

/**
 * `userChanges` is the count of the changes of the present user before the call.
 *
 * @typedef {(Edit | UnknownEdit) & { written: Promise<{ revision: string }>, userChanges?: number }} OwnWrite
 */

/** @type {WeakMap<object, Map<string, OwnWrites>>} */
const connections = new WeakMap();

export class OwnWrites {
  /** @type {Set<OwnWrite>} */
  #unanswered = new Set();
  /** @type {Set<(write: OwnWrite) => void>} */
  #listeners = new Set();

  /**
   * All handles of a store share the result.
   *
   * @type {(connection: object, store: string) => OwnWrites}
   */
  static of(connection, store) {
    const stores = connections.get(connection) ?? new Map();
    if (!stores.has(store)) connections.set(connection, stores.set(store, new OwnWrites()));
    return stores.get(store);
  }

  /** @param {OwnWrite} write */
  add(write) {
    const forget = () => this.#unanswered.delete(write);
    this.#unanswered.add(write);
    write.written.then(forget, forget);
    for (const listener of [...this.#listeners]) listener(write);
  }

  /**
   * Calls `listener` with each unanswered write, and with each new one until `signal` aborts.
   *
   * @type {(listener: (write: OwnWrite) => void, signal: AbortSignal) => void}
   */
  listen(listener, signal) {
    for (const write of this.#unanswered) listener(write);
    this.#listeners.add(listener);
    signal.addEventListener("abort", () => this.#listeners.delete(listener));
  }
}
