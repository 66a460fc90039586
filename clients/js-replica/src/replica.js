import { DocumentStore } from "./client/document-store.js";
import { decode, formatDocument } from "./client/documents.js";
import { DhlrsError } from "./client/errors.js";
import { Followed } from "./client/followed.js";
import { pathOf } from "./client/paths.js";
import { optionsOf } from "./client/queries.js";
import { decodeHistoryRow } from "./client/rows.js";
import { warnOfQueryNotes } from "./client/warnings.js";
import { harmless } from "./endpoint.js";
import { exportOf } from "./export.js";
import { Tabs } from "./tabs.js";

/** @import { ReadOptions } from "./client/document-store.js" */
/** @import { Request } from "./client/http.js" */
/** @import { Target } from "./client/order.js" */
/** @import { Path } from "./client/paths.js" */
/** @import { HistoryRow } from "./client/rows.js" */
/** @import { WriteOptions, Written } from "./client/writes.js" */

/**
 * @typedef {object} Status
 * @property {string} name The name of this replica at the server.
 * @property {string} store The name of its store.
 * @property {string} key Its public key.
 * @property {boolean} connected
 * @property {boolean} inSync Whether it is connected, and has the same changes as the server.
 * @property {boolean} shutOut Whether the server refuses its key, or the root key has revoked it.
 * @property {import("./cut-off.js").CutOff | null} cutOff Why it needs a new invitation, or new rights. `null`: it needs neither.
 * @property {boolean} allSent Whether the server had all local writes and attachments at the last contact, and none is a draft.
 * @property {boolean} writable Whether it may write. While it waits for a feed, its writes are saved as drafts.
 * @property {boolean} returning Whether the comparison after a new invitation is still to come.
 * @property {number} oldCopies The replicas that new invitations have replaced.
 * @property {boolean} persistent `false`: the browser may delete the replica when it lacks space.
 * @property {{ changes: number, attachments: number }} unsent The local writes and attachments that the server lacks.
 * @property {number} drafts The writes that have lost their effect, and wait for a decision.
 * @property {number | null} conflicts The open conflicts. `null`: the store cannot be read.
 * @property {{ received: number, remaining: number }} events The events that are here, and those that only the server has reported.
 * @property {import("./cut-off.js").Problem[]} problems
 */

/**
 * @typedef {object} UnsentRecord
 * @property {string} path
 * @property {any} record The document with its drafts applied, and with descriptions of its attachments. `null`: it was removed.
 * @property {boolean} draft Whether it has drafts, which `get` and `query` do not show.
 * @property {{ blob: string, size: number, path: string }[]} attachments
 */

/** @typedef {{ hash: string, size: number, name?: string | null, type?: string | null }} FileDescription A `$file`, or the `file` of a conflict. */

/** The pause before the server is asked again for its state. */
const REACH_PAUSE_MS = 250;

/** This browser's replica of a store. `openReplica` returns it. */
export class Replica extends DocumentStore {
  #endpoint;
  #tabs;
  #isOld = false;

  /**
   * @param {import("./endpoint.js").Endpoint} endpoint
   * @param {Tabs} tabs
   */
  constructor(endpoint, tabs) {
    super(endpoint, endpoint, "", "copy", endpoint.turns);
    this.#endpoint = endpoint;
    this.#tabs = tabs;
  }

  /** @returns {Promise<Status>} */
  async status() {
    return { ...(await this.#ask({ op: "status" })), persistent: (await navigator.storage?.persisted?.()) ?? false };
  }

  /**
   * The result of `read`, now and after each change of the store or of the status.
   *
   * @type {<T>(read: () => Promise<T>, options?: ReadOptions) => Followed<T>}
   */
  live(read, { signal } = {}) {
    return new Followed((signal) => this.#endpoint.repeat(read, true, signal), signal);
  }

  /**
   * Waits until this replica and the server have the same changes, and the server has all local attachments. A read then
   * sees each write that the server had acknowledged before the call, with its files if `attachments` is "all". It fails with
   * `denied` if the replica is shut out or has lost this store, with `cut_off` if it is cut off in another way, and with
   * `drafts_waiting` if drafts still have to be applied or dropped.
   *
   * @param {ReadOptions} [options]
   */
  async sync({ signal } = {}) {
    await this.#inTurn({ op: "check", path: "" }, signal, async () => {});
    await this.#endpoint.call({ op: "linkNow" }, { signal });
    for await (const { shutOut, cutOff, problems, inSync, unsent, drafts } of this.live(() => this.status(), { signal })) {
      if (shutOut) throw new DhlrsError("denied", "the server refuses this replica's key: ask an admin for a new invitation");
      if (cutOff) throw new DhlrsError(cutOff === "withdrawn" ? "denied" : "cut_off", problems[0].message, { hint: problems[0].remedy });
      if (!inSync || unsent.changes + unsent.attachments > 0) continue;
      if (!(await this.#hasReachedServer(signal))) continue;
      if (drafts === 0) return;
      throw new DhlrsError("drafts_waiting", `the server has not received writes that are kept as drafts: ${drafts}`, { hint: "apply or drop them" });
    }
    throw signal?.reason ?? new DhlrsError("closed", "the replica was closed");
  }

  /**
   * The bag nodes of the changes that the server lacks, and the attachments. The `path` of an unreferenced attachment is `null`.
   *
   * @returns {Promise<{ paths: string[], attachments: { blob: string, size: number, path: string | null }[] }>}
   */
  unsent() {
    return this.#ask({ op: "unsent" });
  }

  /**
   * The records with unsent changes, unsent attachments or drafts.
   *
   * @param {string} pattern The records, as for `query`: `surveys.*`.
   * @returns {Promise<UnsentRecord[]>}
   */
  unsentRecords(pattern) {
    return this.#records(pattern, false);
  }

  /** @type {(pattern: string, whole: boolean) => Promise<UnsentRecord[]>} */
  async #records(pattern, whole) {
    if (typeof pattern !== "string") throw new TypeError("name the records by a pattern, such as `surveys.*`");
    return decode(this.#endpoint.parse((await this.#endpoint.call({ op: "unsentRecords", path: pattern, whole })).text));
  }

  /**
   * The unsent records as one JSON file, with their attachments. An old replica, and one that cannot compare itself
   * with its server any more, export all their records: the server may have lost any of them.
   *
   * @type {(pattern: string) => Promise<Blob>}
   */
  async exportUnsent(pattern) {
    const whole = this.#isOld || ![null, "revoked", "withdrawn"].includes((await this.status()).cutOff);
    return exportOf(this, await this.#records(pattern, whole));
  }

  /** The content of an attachment that `unsent` lists. @param {string} blob */
  async unsentContent(blob) {
    return (await this.#endpoint.call({ op: "content", name: blob })).bytes ?? new Uint8Array();
  }

  /**
   * Ends a conflict. Unlike `set`, it also writes the value that shows already.
   *
   * @type {(path: Path, value: unknown, options?: WriteOptions) => Promise<Written>}
   */
  async settle(path, value, options) {
    return this._write(this._url(path), { method: "PUT", query: { confirm: true }, body: formatDocument(value) }, options);
  }

  /**
   * Ends a conflict of attachments in favour of one of them. It needs no download.
   *
   * @type {(path: Path, file: FileDescription) => Promise<void>}
   */
  async settleFile(path, { hash, size, name, type }) {
    const call = { op: "settleFile", path: pathOf(path), hash, size, name: name ?? "", mime: type ?? "", key: crypto.randomUUID() };
    await this.#inTurn({ path }, undefined, () => this.#ask(call));
  }

  /**
   * The content of an attachment by its description, also if only a conflict or a draft names it.
   *
   * @type {(file: FileDescription, options?: ReadOptions) => Promise<Blob>}
   */
  async fetchFile({ hash, size, type }, { signal } = {}) {
    const { bytes } = await this.#endpoint.call({ op: "fetchFile", hash, size }, { signal });
    return new Blob(bytes && [bytes], { type: harmless(String(type)) });
  }

  /** @returns {Promise<HistoryRow[]>} The events of the drafts. */
  async drafts() {
    return this.#endpoint.parse((await this.#endpoint.call({ op: "drafts" })).text).map(decodeHistoryRow);
  }

  /** Writes the drafts again, over later writes. */
  async applyDrafts() {
    await this.#inTurn({ path: "" }, undefined, () => this.#ask({ op: "applyDrafts", key: crypto.randomUUID() }));
  }

  /** Deletes the drafts. */
  async dropDrafts() {
    await this.#ask({ op: "dropDrafts", key: crypto.randomUUID() });
  }

  /**
   * A replica that a new invitation has replaced. It can only be read, and its `close` closes this one too.
   *
   * @param {number} [index] 0 is the newest.
   * @returns {Replica}
   */
  oldCopy(index = 0) {
    if (!Number.isInteger(index) || index < 0) throw new TypeError("the index of an old replica must be a non-negative integer");
    const old = new Replica(this.#endpoint.ofOldCopy(index), this.#tabs);
    old.#isOld = true;
    return old;
  }

  /**
   * Deletes the old replicas of this store. It fails with `unsent` until they are compared with this one.
   *
   * @param {{ force?: boolean }} [options] With `force`, their unsent writes are lost.
   */
  async deleteOldCopies({ force, ...unknown } = {}) {
    for (const name of Object.keys(unknown)) throw new TypeError(`${name} is no option of deleteOldCopies`);
    await this.#ask({ op: "deleteOldCopies", force: force === true, key: crypto.randomUUID() });
  }

  /** @returns {Promise<number>} Deletes the local attachments that are on the server, except those that `attachments` keeps. Returns the bytes freed. */
  freeSpace() {
    return this.#ask({ op: "freeSpace" });
  }

  /** @returns {Promise<string>} The `state` of `dhlrs feeds`, which is equal on equal replicas. */
  stateHash() {
    return this.#ask({ op: "stateHash" });
  }

  /** @type {DocumentStore["update"]} */
  update(path, change, options) {
    const { turns } = this.#endpoint;
    return super.update(path, typeof change === "function" ? (value) => turns.runChange(() => change(value)) : change, options);
  }

  /** @type {DocumentStore["removeWhere"]} */
  async removeWhere(pattern, { where, args, signal, ...unknown }) {
    if (!where || Object.keys(unknown).length > 0) throw new TypeError("`removeWhere` needs the option `where`, and takes `args` and `signal`");
    const query = optionsOf({ where, args });
    return this.#inTurn({ path: pattern, readsFirst: true }, signal, () => this.#removeMatches(pattern, query, signal));
  }

  /** @type {(pattern: string, query: Request["query"], signal?: AbortSignal) => ReturnType<DocumentStore["removeWhere"]>} */
  async #removeMatches(pattern, query, signal) {
    const outcome = { removed: 0, changed: 0 };
    for (let after; ; ) {
      /** @type {{ json: import("./client/queries.js").Found, revision: string }} */
      const { json: found, revision } = await this.#endpoint.json(this._url(pattern), { query: { ...query, after, count: !after, removes: true }, signal, isInTurn: true });
      const removals = found.rows.map(({ path }) =>
        this.#endpoint.json(this._url(path), { method: "DELETE", headers: { "If-Match": revision }, signal }).then(
          () => outcome.removed++,
          (error) => (error.kind === "precondition_failed" ? outcome.changed++ : Promise.reject(error)),
        ));
      await Promise.all(removals);
      warnOfQueryNotes(pattern, found);
      if (!(after = found.after)) return { ...outcome, notes: found.notes, ...(found.note_details && { note_details: found.note_details }) };
    }
  }

  /** @type {DocumentStore["lock"]} */
  async lock() {
    throw new DhlrsError("invalid", "a replicated store has no locks");
  }

  /** Waits for pending writes, stops all watches, and hands the replica to another tab. */
  async close() {
    await this.#endpoint.written();
    await this.#tabs.close();
  }

  /**
   * Deletes the replica from this browser, with its key and all stores of its `database`, and closes it. It fails with `unsent` while
   * the server lacks a change, an attachment or a draft of one of them. If the server is connected, it stops waiting for this replica.
   *
   * @param {{ force?: boolean }} [options] With `force`, unsent writes are lost.
   */
  async destroy({ force, ...unknown } = {}) {
    for (const name of Object.keys(unknown)) throw new TypeError(`${name} is no option of destroy`);
    await this.#endpoint.written();
    await this.#ask({ op: "destroy", force: force === true, key: crypto.randomUUID() });
    await Promise.all([this.#tabs.close(), this.#tabs.user?.forget()]);
  }

  /**
   * Forgets the user of `token`, and closes the replica. Like `destroy`, it deletes all their stores from this browser, unless the
   * server lacks a write. The stores are then `kept` until the same user signs in again.
   *
   * @returns {Promise<{ kept: boolean }>}
   */
  async signOut() {
    const { user } = this.#tabs;
    if (!user) throw new DhlrsError("invalid", "this replica has joined by an invitation, so it has no user", { hint: "call `destroy()`" });
    await user.forget();
    try {
      // The replica closes by itself if the sign-in library has signed out first.
      await this.destroy().catch((error) => (this.#tabs.isClosed ? destroyClosed(user) : Promise.reject(error)));
      return { kept: false };
    } catch (error) {
      if (Object(error).kind !== "unsent") throw error;
      return { kept: true };
    } finally {
      await this.close();
    }
  }

  /**
   * Deletes this store from the browser after the server has withdrawn it, and closes it. The key and the other stores stay. It fails
   * with `unsent` while the server lacks a change, an attachment or a draft of this store.
   *
   * @param {{ force?: boolean }} [options] With `force`, unsent writes are lost.
   */
  async dropStore({ force, ...unknown } = {}) {
    for (const name of Object.keys(unknown)) throw new TypeError(`${name} is no option of dropStore`);
    await this.#endpoint.written();
    await this.#ask({ op: "dropStore", force: force === true, key: crypto.randomUUID() });
    await this.#tabs.close();
  }

  /** @type {(signal?: AbortSignal) => Promise<boolean>} `false`: the status has changed, and has the cause. */
  async #hasReachedServer(signal) {
    for (;;) {
      const kind = await this.#fetchNews(signal).then(() => null, (error) => {
        if (!["timeout", "unavailable", "overloaded", "no_route", "denied", "no_store"].includes(error?.kind)) throw error;
        return error.kind;
      });
      if (!kind) return true;
      if (!(await this.status()).inSync) return false;
      await new Promise((resolve) => setTimeout(resolve, REACH_PAUSE_MS));
    }
  }

  /** @param {AbortSignal} [signal] */
  async #fetchNews(signal) {
    const ask = (/** @type {string} */ op) => this.#endpoint.call({ op }, { signal });
    await ask("reachServer");
    // A file may be missing because the link has ended, or because its author has not sent it yet.
    if ((await ask("keepFiles")).text !== "0") await ask("reachServer");
  }

  /** @type {<T>(target: Target, signal: AbortSignal | undefined, work: () => Promise<T>) => Promise<T>} */
  #inTurn(target, signal, work) {
    return this.#endpoint.turns.inTurn(this._url(""), [target], signal, work);
  }

  /** @param {import("./runner.js").Call} call */
  async #ask(call) {
    return JSON.parse((await this.#endpoint.call(call)).text);
  }
}

/** @param {import("./user.js").User} user */
async function destroyClosed(user) {
  const tabs = new Tabs(user.database, user);
  await tabs.call({ op: "destroy", store: "", force: false, key: crypto.randomUUID() }).finally(() => tabs.close());
}
