import { DocumentStore } from "./client/document-store.js";
import { formatDocument } from "./client/documents.js";
import { DhlrsError } from "./client/errors.js";
import { Followed } from "./client/followed.js";
import { optionsOf } from "./client/queries.js";
import { decodeHistoryRow } from "./client/rows.js";

/** @import { Request } from "./client/http.js" */
/** @import { Target } from "./client/order.js" */
/** @import { Path } from "./client/paths.js" */
/** @import { HistoryRow } from "./client/rows.js" */
/** @import { ReadOptions, WriteOptions, Written } from "./client/store.js" */

/**
 * @typedef {object} Status
 * @property {string} name The name of this copy at the base.
 * @property {string} key Its public key.
 * @property {boolean} connected
 * @property {boolean} inSync Whether it is connected, and has the same changes as the base.
 * @property {boolean} shutOut Whether the base refuses its key, or the root key has revoked it.
 * @property {boolean} writable
 * @property {boolean} persistent `false`: the browser may delete the copy when it lacks space.
 * @property {{ changes: number, attachments: number }} unsent The own writes and attachments that the base lacks.
 * @property {number} drafts The writes that have lost their effect, and wait for a decision.
 * @property {{ kind: string, message: string }[]} problems
 */

/** The copy of a replicated store in this browser. `openReplica` makes it. */
export class Replica extends DocumentStore {
  #endpoint;
  #tabs;

  /**
   * @param {import("./endpoint.js").Endpoint} endpoint
   * @param {import("./tabs.js").Tabs} tabs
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
   * Waits until this copy and the base have the same changes, and the base has all own attachments. It fails with `denied` if the
   * copy is shut out, and with `drafts_waiting` if writes wait for a decision.
   *
   * @param {ReadOptions} [options]
   */
  async sync({ signal } = {}) {
    await this.#inTurn({ op: "check", path: "" }, signal, async () => {});
    for await (const { shutOut, inSync, unsent, drafts } of this.live(() => this.status(), { signal })) {
      if (shutOut) throw new DhlrsError("denied", "the base has shut this copy out");
      if (!inSync || unsent.changes + unsent.attachments > 0) continue;
      if (drafts === 0) return;
      throw new DhlrsError("drafts_waiting", `the base lacks writes that wait as drafts: ${drafts}`, { hint: "apply or drop them" });
    }
    throw signal?.reason ?? new DhlrsError("closed", "the copy was closed");
  }

  /**
   * The bag nodes of the changes that the base lacks, and the attachments. The `path` of one that no bag node shows is `null`.
   *
   * @returns {Promise<{ paths: string[], attachments: { blob: string, size: number, path: string | null }[] }>}
   */
  unsent() {
    return this.#ask({ op: "unsent" });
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

  /** @returns {Promise<number>} Deletes the attachments that the base has from this browser, and returns their bytes. */
  freeSpace() {
    return this.#ask({ op: "freeSpace" });
  }

  /** @returns {Promise<string>} The `state` of `dhlrs feeds`, which is equal on equal copies. */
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
      const { json: found, revision } = await this.#endpoint.json(this._url(pattern), { query: { ...query, after, count: !after }, signal, isInTurn: true });
      // With a misspelt field, `!=` matches every record.
      if (found.count && found.notes.length > 0) throw new DhlrsError("invalid", `nothing was removed, because ${found.notes[0]}`);
      const removals = found.rows.map(({ path }) =>
        this.#endpoint.json(this._url(path), { method: "DELETE", headers: { "If-Match": revision }, signal }).then(
          () => outcome.removed++,
          (error) => (error.kind === "precondition_failed" ? outcome.changed++ : Promise.reject(error)),
        ));
      await Promise.all(removals);
      if (!(after = found.after)) return { ...outcome, notes: found.notes };
    }
  }

  /** @type {DocumentStore["lock"]} */
  async lock() {
    throw new DhlrsError("invalid", "a replicated store has no locks");
  }

  /** Waits for the begun writes, ends all followed values, and leaves the copy to another tab. */
  async close() {
    await this.#endpoint.written();
    await this.#tabs.close();
  }

  /**
   * Deletes the copy from this browser, with its key and all stores of its `database`, and closes it. It fails with `unsent` while
   * the base lacks a change, an attachment or a draft of one of them.
   *
   * @param {{ force?: boolean }} [options] With `force`, unsent writes are lost.
   */
  async destroy({ force, ...unknown } = {}) {
    for (const name of Object.keys(unknown)) throw new TypeError(`${name} is no option of destroy`);
    await this.#endpoint.written();
    await this.#ask({ op: "destroy", force: force === true, key: crypto.randomUUID() });
    await this.#tabs.close();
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
