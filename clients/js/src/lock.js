// The requests of one holder of a lock.

import { backOff } from "./backoff.js";
import { DhlrsError } from "./errors.js";
import { durationOf } from "./http.js";
import { newKey } from "./keys.js";
import { mayPass } from "./nodes.js";

/** @import { Request } from "./http.js" */

/**
 * As the `if` of a write, a lock holds while it is held.
 *
 * @typedef {object} Lock
 * @property {number} token Rises from holder to holder.
 * @property {string} holder The path of the child that stands for this holder.
 * @property {AbortSignal} signal Aborts when the lock is gone, or has not been renewed for four fifths of its TTL.
 */

const BACKOFF = { firstMs: 20, msMax: 500 };
/** A timer cannot wait longer. */
const TTL_MS_MAX = 2 ** 31 - 1;
const ATTEMPT_MS_MAX = 10_000;
/** The further wait for the answer to a waiter. A node holds that back for up to 1 s. */
const HOLD_MS = 2_000;
/** The wait for the answer to a release, after an outage has ended the wait for the lock. */
const ABANDON_MS = 500;
const WAIT_MS_MAX = 365 * 86_400_000;

/** @type {Map<unknown, Set<Promise<unknown>>>} The unanswered writes that have a held lock as their condition, by its holder. */
const guardedWrites = new Map();

/** @type {(holder: unknown, write: Promise<unknown>) => void} If this program holds the lock, its release waits for the write. */
export function delayRelease(holder, write) {
  const writes = guardedWrites.get(holder);
  if (!writes) return;
  const forget = () => writes.delete(write);
  writes.add(write);
  write.then(forget, forget);
}

export class Claim {
  #path;
  #ttlMs;
  #send;
  #label = `holder-${newKey()}`;
  #body = JSON.stringify({ [this.#label]: "JavaScript" });
  /** A time before the store has set the deadline. */
  #renewedMs = 0;
  #hasReachedStore = false;
  /** Whether `waitMs` bounds an outage from the start, in place of the client's `retryMs`. */
  #isLimited = false;

  /**
   * @param {string} path
   * @param {number} ttlMs
   * @param {(request: Request) => Promise<{ json: any }>} send Sends a request to the URL of the lock.
   */
  constructor(path, ttlMs, send) {
    if (!path || !(ttlMs >= 1_000 && ttlMs <= TTL_MS_MAX)) throw new RangeError("a lock needs a path, and a ttlMs from 1 s to 24 days");
    this.#path = path;
    this.#ttlMs = ttlMs;
    this.#send = send;
  }

  get #holder() {
    return `${this.#path}.${this.#label}`;
  }

  /** The wait for a silent member. It leaves time to try the others before the lock ends. */
  get #attemptMs() {
    return Math.min(Math.max(this.#ttlMs / 8, Math.min(this.#ttlMs / 4, 1_000)), ATTEMPT_MS_MAX);
  }

  /**
   * Returns the token.
   *
   * @type {(waitMs: number, signal?: AbortSignal) => Promise<number>}
   */
  async take(waitMs, signal) {
    signal?.throwIfAborted();
    const untilMs = performance.now() + waitMs;
    this.#isLimited = waitMs > 0 && waitMs < Infinity;
    for (let failures = 0; ; ) {
      try {
        const token = await this.#ask(untilMs, signal);
        this.#hasReachedStore = true;
        while (this.#renewalMs() === 0) await this.#renew(signal);
        return token;
      } catch (error) {
        const isBusy = is(error, "precondition_failed");
        const isOutage = error instanceof DhlrsError && mayPass(error);
        // An outage from the start may be a wrong address, so it must have an end.
        this.#hasReachedStore ||= isBusy || is(error, "overloaded");
        if ((this.#hasReachedStore || this.#isLimited) && (isBusy || isOutage) && performance.now() < untilMs && !signal?.aborted) {
          if (isOutage) await backOff(failures++, BACKOFF, signal);
          continue;
        }
        // The store may have granted the lock. The release also gives up the position in the queue.
        if (isOutage || signal?.aborted) await this.#release(false, signal?.aborted ? undefined : ABANDON_MS).catch(() => {});
        signal?.throwIfAborted();
        throw error;
      }
    }
  }

  /** @type {<T>(token: number, work: (lock: Lock) => T | Promise<T>) => Promise<T>} */
  async hold(token, work) {
    const end = new AbortController();
    const renewing = this.#keep(end);
    const writes = new Set();
    guardedWrites.set(this.#holder, writes);
    const [outcome] = await Promise.allSettled([(async () => work({ token, holder: this.#holder, signal: end.signal }))()]);
    guardedWrites.delete(this.#holder);
    await Promise.allSettled(writes);
    const wasHeld = this.#leftMs() > 0;
    end.abort();
    await renewing;
    const [release] = await Promise.allSettled([this.#release(true)]);
    if (outcome.status === "rejected") throw outcome.reason;
    // A lock that was held to the end, and cannot be released, expires.
    if (release.status === "rejected" && (!wasHeld || is(release.reason, "precondition_failed"))) throw release.reason;
    return outcome.value;
  }

  /** @param {AbortController} end */
  async #keep(end) {
    const late = () => end.abort(new DhlrsError("timeout", `the lock ${this.#path} could not be renewed in time`));
    for (let failures = 0; !end.signal.aborted; ) {
      const timer = setTimeout(late, Math.max(this.#leftMs(), 0));
      await backOff(failures, failures > 0 ? BACKOFF : { firstMs: this.#renewalMs(), msMax: Infinity }, end.signal);
      try {
        await this.#renew(end.signal);
        failures = 0;
      } catch (error) {
        if (is(error, "precondition_failed")) end.abort(error);
        failures++;
      }
      clearTimeout(timer);
    }
  }

  /** The time until the next renewal is due. */
  #renewalMs() {
    return Math.max(this.#renewedMs + this.#ttlMs / 4 - performance.now(), 0);
  }

  #leftMs() {
    return this.#renewedMs + 0.8 * this.#ttlMs - performance.now();
  }

  /** @param {AbortSignal} [signal] */
  async #renew(signal) {
    const [beganMs, query] = [performance.now(), { expire: durationOf(this.#ttlMs), held: true, lock: this.#holder }];
    await this.#send({ method: "POST", query, signal, msMax: this.#attemptMs, isRetried: false });
    this.#renewedMs = beganMs;
  }

  /** @param {boolean} isRetried */
  #release(isRetried, msMax = this.#attemptMs) {
    return this.#send({ method: "DELETE", query: { lock: this.#holder }, msMax, isRetried });
  }

  /** @type {(untilMs: number, signal?: AbortSignal) => Promise<number>} */
  async #ask(untilMs, signal) {
    this.#renewedMs = performance.now();
    const leftMs = Math.max(untilMs - this.#renewedMs, 0);
    const wait = durationOf(Math.min(leftMs, WAIT_MS_MAX));
    const msMax = Math.min(this.#attemptMs, this.#isLimited ? Math.ceil(leftMs) : Infinity) + HOLD_MS;
    const request = { method: "PUT", query: { acquire: true, ttl: durationOf(this.#ttlMs), wait }, body: this.#body, signal };
    return (await this.#send({ ...request, msMax, isRetried: !this.#hasReachedStore && !this.#isLimited })).json.revision;
  }
}

/** @type {(error: unknown, kind: string) => boolean} */
const is = (error, kind) => error instanceof DhlrsError && error.kind === kind;
