// Keys and values in IndexedDB.

import { DhlrsError } from "./client/errors.js";

/** The version of the stored format, which is that of the database. 2 has added old replicas and kept conflicts. */
const FORMAT = 2;
const VALUES = "values";
/** The key of a number that each commit raises. No name of a store begins with a slash. */
const COMMITS = "/commits";

/** @typedef {{ key: string, value?: unknown }} Change Without a value, it deletes all keys that begin with `key`. */

/**
 * Executes its jobs in the order of the calls. It refuses a commit if another tab has made one since `claim`, so a tab that has
 * lost its lock while it was frozen spoils nothing. Browsers close the connections of background pages, so a failed job runs once
 * more on a new connection.
 */
export class Database {
  /** @type {DhlrsError | undefined} The failure of the last commit. */
  failure;
  /** Whether a commit has found that another tab has made one. */
  isStale = false;
  #name;
  /** @type {IDBDatabase | undefined} */
  #connection;
  /** @type {IDBTransaction | undefined} The last one. */
  #transaction;
  #commits = 0;
  #isClosed = false;
  /** @type {Promise<unknown>} */
  #lastJob = Promise.resolve();

  /** @param {string} name */
  constructor(name) {
    this.#name = name;
  }

  /** Takes the present content of the database for the own one. */
  claim() {
    return this.#inTurn(async () => {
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

  /** Deletes the database. A later job finds an empty one. */
  async destroy() {
    // Unlike the deletion, a commit notices the writes of another tab, and does not wait for its connection.
    await this.commit([{ key: "" }]);
    await this.#inTurn(async () => {
      this.#disconnect();
      const request = indexedDB.deleteDatabase(this.#name);
      await Promise.race([resultOf(request), new Promise((resolve) => (request.onblocked = resolve))]);
    });
  }

  /** Fails all unfinished jobs. It waits for nothing, because the transaction of a frozen tab would block all other tabs. */
  close() {
    this.#isClosed = true;
    try {
      this.#transaction?.abort();
    } catch {
      // The transaction has ended, or ends without this tab.
    }
    this.#disconnect();
  }

  /** @param {Change[]} changes */
  async #commit(changes) {
    const values = this.#values("readwrite");
    const { transaction } = values;
    const stored = values.get(COMMITS);
    stored.onsuccess = () => (this.isStale = (stored.result ?? 0) !== this.#commits) && transaction.abort();
    // A full quota takes only a transaction that writes nothing.
    const adds = changes.some(({ value }) => value !== undefined);
    // A random start keeps the holder of a deleted replica from taking a new one for its own.
    const next = (this.#commits || crypto.getRandomValues(new Uint32Array(1))[0]) + 1;
    try {
      for (const { key, value } of changes) {
        if (value === undefined) values.delete(rangeOf(key));
        else values.put(value, key);
      }
      if (adds) values.put(next, COMMITS);
    } catch (error) {
      transaction.abort();
      throw error;
    }
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error ?? new Error("another tab has changed it"));
    });
    if (adds) this.#commits = next;
  }

  /** @param {IDBTransactionMode} mode */
  #values(mode) {
    if (!this.#connection) throw new Error("it is not open");
    this.#transaction = this.#connection.transaction(VALUES, mode, { durability: "strict" });
    return this.#transaction.objectStore(VALUES);
  }

  /** @type {<T>(job: () => Promise<T>) => Promise<T>} */
  #inTurn(job) {
    const result = this.#lastJob.then(() => this.#execute(job)).catch((cause) => Promise.reject(errorOf(cause)));
    this.#lastJob = result.catch(() => {});
    return result;
  }

  /** @type {<T>(job: () => Promise<T>) => Promise<T>} If a commit has failed but was stored, its retry is stale. */
  async #execute(job) {
    try {
      await this.#connect();
      return await job();
    } catch (error) {
      if (Object(error).name === "QuotaExceededError") throw error;
      this.#disconnect();
      await this.#connect();
      return job();
    }
  }

  async #connect() {
    if (!this.#connection && !this.#isClosed) {
      const request = indexedDB.open(this.#name, FORMAT);
      request.onupgradeneeded = ({ oldVersion }) => oldVersion === 0 && request.result.createObjectStore(VALUES);
      const connection = (this.#connection = await resultOf(request));
      connection.onversionchange = () => connection.close();
    }
    if (!this.#isClosed) return;
    this.#disconnect();
    throw new Error("this tab has closed it");
  }

  #disconnect() {
    this.#connection?.close();
    this.#connection = undefined;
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
    return new DhlrsError("version_too_new", "a later version of dhlrs-replica has stored this replica: reload the page", { cause });
  }
  return new DhlrsError("unavailable", `the browser's database has failed: ${cause.message}`, { cause });
}
