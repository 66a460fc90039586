// Keys and values in IndexedDB.

import { DhlrsError } from "./client/errors.js";

/** The version of the stored format, which is that of the database. */
const FORMAT = 1;
const VALUES = "values";
/** The key of the number of commits. No name of a store begins with a slash. */
const COMMITS = "/commits";

/** @typedef {{ key: string, value?: unknown }} Change Without a value, it deletes all keys that begin with `key`. */

/**
 * Executes its jobs in the order of the calls. It refuses a commit if another tab has made one since `claim`, so a tab that has
 * lost its lock while it was frozen spoils nothing.
 */
export class Database {
  /** @type {DhlrsError | undefined} The failure of the last commit. */
  failure;
  /** Whether a commit has found that another tab has made one. */
  isStale = false;
  #name;
  /** @type {IDBDatabase | undefined} */
  #connection;
  #commits = 0;
  /** @type {Promise<unknown>} */
  #lastJob = Promise.resolve();

  /** @param {string} name */
  constructor(name) {
    this.#name = name;
  }

  /** Opens the database anew, and takes its present content for the own one. */
  claim() {
    return this.#inTurn(async () => {
      this.#connection?.close();
      const request = indexedDB.open(this.#name, FORMAT);
      request.onupgradeneeded = () => request.result.createObjectStore(VALUES);
      const connection = (this.#connection = await resultOf(request));
      connection.onversionchange = () => connection.close();
      this.#commits = (await resultOf(this.#values("readonly").get(COMMITS))) ?? 0;
      this.isStale = false;
    });
  }

  /** @type {(prefix: string) => Promise<any[]>} */
  read(prefix) {
    return this.#inTurn(() => resultOf(this.#values("readonly").getAll(rangeOf(prefix))));
  }

  /** @type {(changes: Change[]) => Promise<void>} */
  async commit(changes) {
    try {
      await this.#inTurn(() => this.#commit(changes));
      this.failure = undefined;
    } catch (error) {
      throw (this.failure = /** @type {DhlrsError} */ (error));
    }
  }

  close() {
    return this.#inTurn(async () => this.#connection?.close());
  }

  /** @param {Change[]} changes */
  async #commit(changes) {
    const values = this.#values("readwrite");
    const { transaction } = values;
    const stored = values.get(COMMITS);
    stored.onsuccess = () => (this.isStale = (stored.result ?? 0) !== this.#commits) && transaction.abort();
    // A full quota takes only a transaction that writes nothing.
    const adds = changes.some(({ value }) => value !== undefined);
    try {
      for (const { key, value } of changes) {
        if (value === undefined) values.delete(rangeOf(key));
        else values.put(value, key);
      }
      if (adds) values.put(this.#commits + 1, COMMITS);
    } catch (error) {
      transaction.abort();
      throw error;
    }
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error ?? new Error("another tab has changed it"));
    });
    if (adds) this.#commits++;
  }

  /** @param {IDBTransactionMode} mode */
  #values(mode) {
    if (!this.#connection) throw new Error("it is not open");
    return this.#connection.transaction(VALUES, mode, { durability: "strict" }).objectStore(VALUES);
  }

  /** @type {<T>(job: () => Promise<T>) => Promise<T>} */
  #inTurn(job) {
    const result = this.#lastJob.then(job).catch((cause) => Promise.reject(errorOf(cause)));
    this.#lastJob = result.catch(() => {});
    return result;
  }
}

/** @param {string} prefix */
const rangeOf = (prefix) => IDBKeyRange.bound(prefix, `${prefix}\uffff`);

/** @type {<T>(request: IDBRequest<T>) => Promise<T>} */
const resultOf = (request) =>
  new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });

/** @param {Error} cause */
function errorOf(cause) {
  if (cause.name === "QuotaExceededError") {
    return new DhlrsError("store_full", "the browser's storage for this site is full: free space on the device", { cause });
  }
  if (cause.name === "VersionError") {
    return new DhlrsError("version_too_new", "a later version of dhlrs-replica has stored this copy: load the page again", { cause });
  }
  return new DhlrsError("unavailable", `the browser's database has failed: ${cause.message}`, { cause });
}
