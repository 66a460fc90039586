// The user who is signed in, for a client with the option `presentUser`.

import { DhlrsError } from "./errors.js";
import { parseJson } from "./json.js";

/** @import { Event } from "./streams.js" */

/** The pause between two checks of the user, while a stream or a view is open. */
const POLL_MS = 1_000;
/** The wait for the function in a check. After it, the user counts as unchanged. */
const CHECK_MS_MAX = 5_000;

/** @typedef {Promise<string | undefined>} Caller The user at the time of a call. `undefined`: unknown. */

export class PresentUser {
  /** Rises with each change of the user. */
  changes = 0;
  /** @type {string | undefined} A token that a node has refused. The next call of the function gets it. */
  refused;
  #supply;
  /** @type {string | undefined} The user of the newest token. `undefined`: the function has not returned yet. */
  #name;
  #calls = 0;
  /** The number of the call that has supplied the newest token. */
  #newestCall = 0;
  /** @type {Set<() => void>} */
  #listeners = new Set();
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #poll;
  /** @type {Promise<unknown> | undefined} */
  #checking;

  /** @param {(refused?: string) => Promise<string | undefined>} supply */
  constructor(supply) {
    this.#supply = supply;
  }

  /** Calls the function. Requests share no call, because the user can change between any two of them. */
  async ask() {
    const call = ++this.#calls;
    const { refused } = this;
    this.refused = undefined;
    const token = await this.#supply(refused);
    const name = nameOf(token);
    if (call > this.#newestCall) {
      const hasChanged = name !== (this.#name ?? name);
      this.#newestCall = call;
      this.#name = name;
      if (hasChanged) this.#notify();
    }
    return { token, name };
  }

  /** @returns {Caller} If the function fails, the last known user is the caller. */
  caller() {
    const last = this.#name;
    return this.ask().then(({ name }) => name, () => last);
  }

  /**
   * The token for an attempt. It fails unless all callers are the present user.
   *
   * @param {readonly (Caller | undefined)[]} callers
   */
  async tokenFor(callers) {
    const names = await Promise.all(callers.filter(Boolean));
    if (names.includes(undefined)) {
      throw new DhlrsError("no_token", "cannot determine which user made the write, because the function `token` has failed", { status: 401 });
    }
    for (;;) {
      const { token, name } = await this.ask();
      // A later call has returned first, with another user.
      if (name !== this.#name) continue;
      if (names.some((caller) => caller !== name)) throw userChanged();
      return token;
    }
  }

  /** Looks for a change of the user. It never fails, and concurrent checks share one call. */
  check() {
    return (this.#checking ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, CHECK_MS_MAX);
      void this.caller().then(resolve).then(() => clearTimeout(timer));
    }).then(() => (this.#checking = undefined)));
  }

  /** @type {(listener: () => void, signal: AbortSignal) => void} Calls `listener` after each change, until `signal` aborts. */
  onChange(listener, signal) {
    this.#listeners.add(listener);
    this.#poll ??= setInterval(() => this.check(), POLL_MS);
    Object(this.#poll).unref?.();
    // A new view must not paint the pending writes of a user who has just left.
    void this.check();
    signal.addEventListener("abort", () => {
      if (!this.#listeners.delete(listener) || this.#listeners.size > 0) return;
      clearInterval(this.#poll);
      this.#poll = undefined;
    });
  }

  /**
   * The events of a stream, which is opened again for each new user. No event of one user is yielded to the next.
   *
   * @param {{ after?: string, signal?: AbortSignal }} options
   * @param {(options: { after?: string, signal: AbortSignal }) => AsyncGenerator<Event, void>} open
   * @returns {AsyncGenerator<Event, void>}
   */
  async *stream({ after, signal }, open) {
    for (let hasBegun = after !== undefined; !signal?.aborted; after = undefined) {
      const turn = new AbortController();
      const end = () => turn.abort();
      signal?.addEventListener("abort", end, { signal: turn.signal });
      this.onChange(end, turn.signal);
      try {
        for await (const event of open({ after, signal: turn.signal })) {
          await this.check();
          if (turn.signal.aborted) break;
          yield hasBegun && event.name === "begin" ? { ...event, name: "gap" } : event;
          hasBegun = true;
        }
      } finally {
        end();
      }
    }
  }

  #notify() {
    this.changes++;
    for (const listener of [...this.#listeners]) if (this.#listeners.has(listener)) listener();
  }
}

export const userChanged = () => new DhlrsError("user_changed", "the user who made this call is no longer signed in", { status: 401 });

/** The issuer and the subject of a JWT. Any other token is a user of its own, and "" stands for no token. */
function nameOf(token = "") {
  try {
    const payload = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
    const { iss, sub } = parseJson(new TextDecoder().decode(Uint8Array.from(payload, (byte) => byte.charCodeAt(0))));
    return sub === undefined ? token : `${iss}\n${sub}`;
  } catch {
    return token;
  }
}
