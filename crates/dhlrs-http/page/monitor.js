// Asks the node for its status and its stores, and keeps the numbers of the last five minutes.

import { isKind } from "./format.js";
import { sleep } from "./pace.js";

/** @import { Connection } from "./client/index.js" */
/** @typedef {Record<string, any>} Json */
/** @typedef {{ atMs: number, revisions?: number, nodes?: number, lag?: number, answerMs?: number }} Sample */

export const WINDOW_MS = 300_000;
const STATUS_PAUSE_MS = 1_000;
/** The list of stores is dearer than the status, because the node asks all other nodes for it. */
const STORES_PAUSE_MS = 5_000;
const ANSWER_MS_MAX = 5_000;

export class Monitor {
  /** @type {Json | undefined} `undefined`: it has not arrived, or the token has places. */
  status;
  /** @type {Awaited<ReturnType<Connection["stores"]>> | undefined} */
  list;
  /** @type {unknown} The failure of the last request. `null`: it has succeeded. */
  error = null;
  /** @type {Sample[]} A sample without numbers is a time without an answer. */
  samples = [];
  hasPlaces = false;
  #client;

  /**
   * @param {Connection} client
   * @param {AbortSignal} signal
   * @param {() => void} onUpdate
   */
  constructor(client, signal, onUpdate) {
    this.#client = client;
    void this.#repeat(() => this.#readStatus(), () => STATUS_PAUSE_MS, signal, onUpdate);
    const isUrgent = () => this.hasPlaces || this.error || !this.list;
    void this.#repeat(() => this.#readStores(), () => (isUrgent() ? STATUS_PAUSE_MS : STORES_PAUSE_MS), signal, onUpdate);
  }

  /** @type {(read: () => Promise<void>, pauseMs: () => number, signal: AbortSignal, onUpdate: () => void) => Promise<void>} */
  async #repeat(read, pauseMs, signal, onUpdate) {
    while (!signal.aborted) {
      await read().catch((error) => (this.error = error));
      if (!signal.aborted) onUpdate();
      await sleep(pauseMs());
    }
  }

  async #readStores() {
    this.list = await this.#client.stores({ signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    this.error = null;
    this.hasPlaces = this.list.stores.some((store) => store.places) || (this.hasPlaces && this.list.stores.length === 0);
  }

  async #readStatus() {
    if (this.hasPlaces) return;
    const [before, last, beganMs] = [this.status, this.samples.at(-1), Date.now()];
    /** @type {Sample} */
    const sample = { atMs: beganMs };
    try {
      const status = await this.#client.status({ signal: AbortSignal.timeout(ANSWER_MS_MAX) });
      status.peers.sort((/** @type {Json} */ a, /** @type {Json} */ b) => a.node.localeCompare(b.node));
      [this.status, this.error] = [status, null];
      sample.answerMs = Date.now() - beganMs;
      sample.nodes = sum(status.stores, (store) => store.nodes);
      sample.lag = sum(status.stores, (store) => sum(store.feeds?.peers ?? [], (peer) => peer.ahead + peer.behind));
      if (before && last?.answerMs !== undefined && beganMs > last.atMs) {
        sample.revisions = (revisionsBetween(before, status) * 1_000) / (beganMs - last.atMs);
      }
    } catch (error) {
      // A token with places may not read the status. Any other denial shows in the list of stores too.
      if (!isKind(error, "denied")) throw error;
      [this.hasPlaces, this.status] = [true, undefined];
    } finally {
      this.samples = [...this.samples.filter(({ atMs }) => atMs > beganMs - WINDOW_MS && atMs < beganMs), sample];
    }
  }
}

/** @type {(rows: Json[], number: (row: Json) => number) => number} */
const sum = (rows, number) => rows.reduce((total, row) => total + (Number(number(row)) || 0), 0);

/** @type {(before: Json, after: Json) => number} */
function revisionsBetween(before, after) {
  return sum(after.stores, ({ name, incarnation, revision }) => {
    const old = before.stores.find((/** @type {Json} */ own) => own.name === name && own.incarnation === incarnation);
    return old ? Math.max(revision - old.revision, 0) : 0;
  });
}
