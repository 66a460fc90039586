// All watches of a connection on one stream, which takes one of the node's slots.

import { backOff } from "./backoff.js";
import { DhlrsError } from "./errors.js";
import { errorOf, failureOf } from "./http.js";
import { eventsOf } from "./sse.js";

/** @import { Nodes } from "./nodes.js" */

/** The most URLs that a node follows on one stream. */
const SUBSCRIPTIONS_MAX = 1_024;
/** A reader with so many waiting events leaves the stream, and resumes when it has taken them. */
const WAITING_EVENTS_MAX = 256;
/** The server sends a comment every 15 s, so this is two missed ones. */
const SILENCE_MS_MAX = 35_000;
const RECONNECT = { firstMs: 100, msMax: 2_000 };

/** @typedef {{ name: string, id: string, data: string }} Event */

/**
 * @typedef {object} StreamOptions
 * @property {string} [after] The revision up to which the caller has all changes.
 * @property {AbortSignal} [signal] Ends the iteration without an error.
 * @property {(error: DhlrsError | null) => void} [onConnection] Gets `null` when the stream opens, and the error when it is lost
 *   or cannot be opened.
 */

/**
 * @typedef {object} Subscription
 * @property {string} url
 * @property {string} [after]
 * @property {(event: Event | DhlrsError) => void} take An error is the last thing that it gets.
 * @property {(error: DhlrsError | null) => void} report
 */

export class Streams {
  /** @type {Set<Subscription>} */
  #all = new Set();
  #turn = new AbortController();
  #nodes;

  /** @param {Nodes} nodes */
  constructor(nodes) {
    this.#nodes = nodes;
  }

  /**
   * The events of one URL. A state replaces the events that still wait.
   *
   * @param {string} url
   * @param {StreamOptions} options
   * @returns {AsyncGenerator<Event, void>}
   */
  events(url, options) {
    return this.#nodes.user?.stream(options, (own) => this.#events(url, { ...options, ...own })) ?? this.#events(url, options);
  }

  /** @type {Streams["events"]} */
  async *#events(url, { after, signal, onConnection }) {
    /** @type {(Event | DhlrsError)[]} */
    const waiting = [];
    let wake = () => {};
    /** @type {DhlrsError | null | undefined} */
    let reported;
    /** @type {Subscription} */
    const subscription = {
      url, after,
      take: (event) => {
        if (event.name === "state") waiting.length = 0;
        if (waiting.push(event) >= WAITING_EVENTS_MAX || event instanceof DhlrsError) this.#remove(subscription);
        wake();
      },
      report: (error) => {
        // An exception of one listener must not end the stream of all.
        if (error !== reported) queueMicrotask(() => onConnection?.(error));
        reported = error;
      },
    };
    const end = () => (this.#remove(subscription), wake());
    signal?.addEventListener("abort", end);
    try {
      while (!signal?.aborted) {
        const event = waiting.shift();
        if (event instanceof DhlrsError) throw event;
        if (event) yield event;
        else await new Promise((resolve) => (this.#add(subscription), (wake = () => resolve(null))));
      }
    } finally {
      signal?.removeEventListener("abort", end);
      end();
    }
  }

  /** @param {Subscription} subscription */
  #add(subscription) {
    if (this.#all.has(subscription)) return;
    if (this.#all.size >= SUBSCRIPTIONS_MAX) {
      throw new DhlrsError("too_large", `too many watches: a connection can have at most ${SUBSCRIPTIONS_MAX}`, { hint: "watch a common parent bag instead" });
    }
    this.#all.add(subscription);
    this.#reopen();
  }

  /** @param {Subscription} subscription */
  #remove(subscription) {
    if (this.#all.delete(subscription)) this.#reopen();
  }

  /** The changes of one task take one request. */
  #reopen() {
    this.#turn.abort();
    const { signal } = (this.#turn = new AbortController());
    setTimeout(async () => {
      for (let failures = 0; !signal.aborted && this.#all.size > 0; failures++) {
        const openedAt = Date.now();
        await this.#listen([...this.#all], signal);
        if (Date.now() - openedAt > RECONNECT.msMax) failures = 0;
        await backOff(failures, RECONNECT, signal);
      }
    });
  }

  /** @type {(all: Subscription[], turn: AbortSignal) => Promise<void>} */
  async #listen(all, turn) {
    const [http, stop] = [this.#nodes.present, new AbortController()];
    const { signal } = stop;
    turn.addEventListener("abort", () => stop.abort(), { signal });
    let retry;
    try {
      const stream = await http.stream(all.map(({ url, after }) => ({ url, after })), signal);
      for await (const event of eventsOf(stream, { silenceMsMax: SILENCE_MS_MAX, bytesMax: http.answerBytesMax, signal })) {
        if (signal.aborted) break;
        // The others go on meanwhile.
        if (!deliver(all, event)) retry ??= setTimeout(() => stop.abort(), RECONNECT.msMax);
      }
      if (!retry) throw new DhlrsError("unavailable", "the node has closed the stream");
    } catch (cause) {
      const error = failureOf(cause);
      if (!turn.aborted) all.forEach((one) => (http.isFinal(error) ? one.take(error) : one.report(error)));
    } finally {
      clearTimeout(retry);
      stop.abort();
    }
    if (!turn.aborted) this.#nodes.leave(http);
  }
}

/**
 * Returns `false` if the store is unreachable. An error ends only its subscription: the stream is reopened for the others.
 *
 * @type {(all: Subscription[], event: { name: string, id?: string, data: string, error?: DhlrsError }) => boolean}
 */
function deliver(all, { name: words, id = "", data, error: oversized }) {
  const [name, number] = words.split(" ");
  const subscription = all[Number(number)];
  const error = oversized ?? (name === "away" || name === "end" ? errorOf(data) : null);
  if (!subscription || error === undefined) throw new SyntaxError(`the node sent an unknown event \`${words}\``);
  subscription.after = id || subscription.after;
  if (name === "open" || name === "away") subscription.report(error);
  else if (name !== "progress") subscription.take(error ?? { name, id, data });
  return name !== "away";
}
