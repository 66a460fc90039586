// The requests of one holder of a lock.

import { backOff } from "./backoff.js";
import { DhlrsError } from "./errors.js";
import { durationOf } from "./http.js";
import { newKey } from "./nodes.js";

/** @import { Request } from "./http.js" */

/**
 * As the `if` of a write, a lock holds while it is held.
 *
 * @typedef {object} Lock
 * @property {number} token Rises from holder to holder.
 * @property {string} holder The path of the child that stands for this holder.
 * @property {AbortSignal} signal Aborts when the lock is gone, or has not been renewed for four fifths of its time.
 */

const BACKOFF = { firstMs: 20, msMax: 500 };
/** A timer cannot wait longer. */
const TTL_MS_MAX = 2 ** 31 - 1;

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
  /** A time before the store has set the deadline. */
  #renewedMs = 0;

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

  /**
   * Returns the token.
   *
   * @type {(wait: boolean, signal?: AbortSignal) => Promise<number>}
   */
  async take(wait, signal) {
    const [query, body] = [{ ttl: durationOf(this.#ttlMs), held: true }, JSON.stringify({ [this.#label]: "JavaScript" })];
    for (;;) {
      try {
        this.#renewedMs = performance.now();
        const { json } = await this.#send({ method: "PUT", query, headers: { "If-None-Match": "*" }, body, signal });
        while (performance.now() > this.#renewedMs + this.#ttlMs / 4) await this.#renew(signal);
        return json.revision;
      } catch (error) {
        if (!is(error, "precondition_failed")) throw error;
      }
      await this.#untilFree(wait, signal);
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
    const [release] = await Promise.allSettled([this.#send({ method: "DELETE", query: { lock: this.#holder } })]);
    if (outcome.status === "rejected") throw outcome.reason;
    // A lock that was held to the end, and cannot be released, expires.
    if (release.status === "rejected" && (!wasHeld || is(release.reason, "precondition_failed"))) throw release.reason;
    return outcome.value;
  }

  /** @param {AbortController} end */
  async #keep(end) {
    const late = () => end.abort(new DhlrsError("timeout", `the lock ${this.#path} could not be renewed in time`));
    while (!end.signal.aborted) {
      const timer = setTimeout(late, Math.max(this.#leftMs(), 0));
      await backOff(0, { firstMs: this.#ttlMs / 4, msMax: Infinity }, end.signal);
      await this.#renew(end.signal).catch((error) => is(error, "precondition_failed") && end.abort(error));
      clearTimeout(timer);
    }
  }

  #leftMs() {
    return this.#renewedMs + 0.8 * this.#ttlMs - performance.now();
  }

  /** @param {AbortSignal} [signal] */
  async #renew(signal) {
    const [beganMs, query] = [performance.now(), { expire: durationOf(this.#ttlMs), held: true, lock: this.#holder }];
    await this.#send({ method: "POST", query, signal, msMax: this.#ttlMs / 4 });
    this.#renewedMs = beganMs;
  }

  /** @type {(wait: boolean, signal?: AbortSignal) => Promise<void>} */
  async #untilFree(wait, signal) {
    for (let looks = 0; ; looks++) {
      const found = await this.#send({ query: { ttl: true }, signal }).catch((error) => (is(error, "missing") ? null : Promise.reject(error)));
      if (!found) return;
      const hint = "a lock needs a path of its own";
      if (found.json.ttl_ms === null) throw new DhlrsError("exists", `${this.#path} is data that never expires`, { hint, status: 409 });
      if (!wait) throw new DhlrsError("precondition_failed", `another holder has the lock ${this.#path}`, { status: 412 });
      await backOff(looks, BACKOFF, signal);
    }
  }
}

/** @type {(error: unknown, kind: string) => boolean} */
const is = (error, kind) => error instanceof DhlrsError && error.kind === kind;
