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
/** The wait for an answer, unless the last one was slow. */
const ANSWER_MS_MIN = 5_000;
/** The least pause after an answer, and the least wait for the next one, as a multiple of its duration. A node can have 10,000 stores. */
const REST_FACTOR = 4;

export class Monitor {
  /** @type {Json | undefined} `undefined`: it has not arrived, or the token has places. */
  status;
  /** @type {Awaited<ReturnType<Connection["stores"]>> & { caller?: string | null } | undefined} */
  list;
  /** @type {unknown} The failure of the last request. `null`: it has succeeded. */
  error = null;
  /** @type {Sample[]} A sample without numbers is a time without an answer. */
  samples = [];
  hasPlaces = false;
  /** Whether the token is refused. The monitor then has no data, and asks no more. */
  isLocked = false;
  #listCount = 0;
  #shownListCount = 0;
  #client;
  #signal;
  #onUpdate;

  /**
   * @param {Connection} client
   * @param {AbortSignal} signal
   * @param {() => void} onUpdate
   */
  constructor(client, signal, onUpdate) {
    this.#client = client;
    this.#signal = signal;
    this.#onUpdate = onUpdate;
    void this.#repeat((signal) => this.#readStatus(signal), () => STATUS_PAUSE_MS);
    const isUrgent = () => this.hasPlaces || this.error || !this.list;
    void this.#repeat((signal) => this.#readStores(signal), () => (isUrgent() ? STATUS_PAUSE_MS : STORES_PAUSE_MS));
  }

  /** Reads the rights at once. */
  checkRights() {
    void this.#run((signal) => this.#readStores(signal));
  }

  lock() {
    [this.isLocked, this.list, this.status, this.samples] = [true, undefined, undefined, []];
  }

  /** @type {(read: (signal?: AbortSignal) => Promise<void>, pauseMs: () => number) => Promise<void>} */
  async #repeat(read, pauseMs) {
    /** @type {number | undefined} `undefined`: the last read gives no measure, so only the client's timeout applies. */
    let restMs;
    while (!this.#signal.aborted && !this.isLocked) {
      const began = performance.now();
      await this.#run(read, restMs === undefined ? undefined : AbortSignal.timeout(Math.max(ANSWER_MS_MIN, restMs)));
      restMs = this.error ? undefined : Math.ceil(REST_FACTOR * (performance.now() - began));
      await sleep(Math.max(pauseMs(), restMs ?? 0));
    }
  }

  /** @type {(read: (signal?: AbortSignal) => Promise<void>, signal?: AbortSignal) => Promise<void>} */
  async #run(read, signal) {
    await read(signal).catch((error) => (this.error = error));
    if (this.isLocked || isKind(this.error, "no_token")) this.lock();
    if (!this.#signal.aborted) this.#onUpdate();
  }

  /** @param {AbortSignal} [signal] */
  async #readStores(signal) {
    const count = ++this.#listCount;
    const list = await this.#client.stores({ signal });
    // An answer that was overtaken may have the former rights.
    if (count < this.#shownListCount) return;
    [this.list, this.#shownListCount] = [list, count];
    this.error = null;
    this.hasPlaces = this.list.stores.some((store) => store.places) || (this.hasPlaces && this.list.stores.length === 0);
    if (this.hasPlaces) this.status = undefined;
  }

  /** @param {AbortSignal} [signal] */
  async #readStatus(signal) {
    if (this.hasPlaces) return;
    const [before, last, beganMs] = [this.status, this.samples.at(-1), Date.now()];
    /** @type {Sample} */
    const sample = { atMs: beganMs };
    try {
      const status = await this.#client.status({ signal });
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
  const stores = new Map(before.stores.map((/** @type {Json} */ own) => [own.name, own]));
  return sum(after.stores, ({ name, incarnation, revision }) => {
    const old = stores.get(name);
    return old?.incarnation === incarnation ? Math.max(revision - old.revision, 0) : 0;
  });
}
