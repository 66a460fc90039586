// Keys and values in memory, for Node. They last as long as the process, also while no replica is open.

/** @import { Change } from "./database.js" */

/** @type {Map<string, Map<string, unknown>>} By the name of the database. */
const databases = new Map();

/** Has the interface of `Database`, and never fails. */
export class MemoryDatabase {
  /** @type {import("./client/errors.js").DhlrsError | undefined} */
  failure;
  isStale = false;
  #values;

  /** @param {string} name */
  constructor(name) {
    this.#values = databases.get(name) ?? new Map();
    databases.set(name, this.#values);
  }

  async claim() {}

  /** @type {(prefix: string) => Promise<any[]>} */
  async read(prefix) {
    return this.#keys(prefix).sort().map((key) => structuredClone(this.#values.get(key)));
  }

  /** @type {(changes: Change[]) => Promise<void>} */
  async commit(changes) {
    for (const { key, value } of changes) {
      if (value === undefined) this.#keys(key).forEach((own) => this.#values.delete(own));
      else this.#values.set(key, structuredClone(value));
    }
  }

  async destroy() {
    this.#values.clear();
  }

  close() {
    this.#values = new Map();
  }

  /** @param {string} prefix */
  #keys(prefix) {
    return [...this.#values.keys()].filter((key) => key.startsWith(prefix));
  }
}
