// The user who is signed in, for a client whose token is a function.

import { DhlrsError } from "./errors.js";
import { parseJson } from "./json.js";

/** @import { Event } from "./streams.js" */

/** The time for which a result of the function counts as the present user. Open streams and views check this often. */
const POLL_MS = 1_000;
/** The wait for the function in a check. After it, the user counts as unchanged. */
const CHECK_MS_MAX = 5_000;
/** After so many opaque tokens in a row that all differ, the function counts as one that mints a token for each call. */
const NEW_TOKENS_MAX = 8;

/** One operation, bound to the user who was signed in at its start. It sends only tokens of that user. */
export class Caller {
  /** @type {unknown} The failure of the function, if it has left the user unknown. The operation then has no attempt. */
  failure;
  #user;
  #name;
  /** @type {{ token: string | undefined, atMs: number } | undefined} `undefined`: the function has failed, or a node has refused its token. */
  #held;
  #first;

  /** @param {PresentUser} user If its function fails, the last known user is the caller. */
  constructor(user) {
    this.#user = user;
    this.#name = user.name;
    this.#first = user.ask().then(({ token, name }) => {
      this.#name = name;
      this.#held = { token, atMs: Date.now() };
    }, (error) => {
      if (this.#name === undefined) this.failure = error;
    });
  }

  /** The token for an attempt. It asks again only if the token is old or refused, or if a later call has found another user. */
  async token() {
    await this.#first;
    if (this.failure) throw this.failure;
    const held = this.#held;
    if (held && Math.abs(Date.now() - held.atMs) < POLL_MS && this.#mayBe(this.#user.name)) return held.token;
    const answer = await this.#user.ask().catch((error) => (held ? { token: held.token, name: this.#name } : Promise.reject(error)));
    const source = answer.name === this.#name ? answer : this.#mayBe(answer.name) && held;
    if (!source) throw userChanged();
    this.#held = { token: source.token, atMs: Date.now() };
    return source.token;
  }

  noteRefusal() {
    this.#user.refused = this.#held?.token;
    this.#held = undefined;
  }

  /** @param {string | undefined} name Another opaque token may be a renewed one, so the operation goes on with its own. */
  #mayBe(name) {
    return name === this.#name || (isOpaque(name) && isOpaque(this.#name));
  }
}

export class PresentUser {
  /** Rises with each change of the user. */
  changes = 0;
  /** @type {string | undefined} A token that a node has refused. The next call of the function gets it. */
  refused;
  /** @type {string | undefined} The user of the newest token. `undefined`: the function has not returned yet. */
  name;
  #supply;
  /** The latest calls in a row that have each replaced an opaque token by another. */
  #newTokens = 0;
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

  /** Calls the function. Operations share no call, because the user can change between any two of them. */
  async ask() {
    const call = ++this.#calls;
    const { refused } = this;
    this.refused = undefined;
    const token = await this.#supply(refused);
    const name = nameOf(token);
    if (call > this.#newestCall) {
      const hasChanged = name !== (this.name ?? name);
      this.#newTokens = hasChanged && isOpaque(name) && isOpaque(this.name) ? this.#newTokens + 1 : 0;
      this.#newestCall = call;
      this.name = name;
      if (hasChanged && this.#newTokens < NEW_TOKENS_MAX) this.#notify();
    }
    return { token, name };
  }

  /** Looks for a change of the user. It never fails, and concurrent checks share one call. */
  check() {
    return (this.#checking ??= new Promise((resolve) => {
      const timer = setTimeout(resolve, CHECK_MS_MAX);
      void this.ask().then(resolve, resolve).then(() => clearTimeout(timer));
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
          if (this.#newTokens >= NEW_TOKENS_MAX) throw new DhlrsError("user_changed", "a watch needs a function `token` that caches its token");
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

/** @param {string | undefined} name */
const isOpaque = (name) => Boolean(name) && !name?.includes("\n");

/** The issuer and the subject of a JWT. An opaque token is its own name, and "" stands for no token. */
function nameOf(token = "") {
  const { iss, sub } = claimsOf(token);
  return sub === undefined ? token : `${iss}\n${sub}`;
}

/** @type {(token: string) => Record<string, unknown>} The claims of a JWT, unverified. Any other token has none. */
export function claimsOf(token) {
  try {
    const payload = atob(token.split(".")[1].replaceAll("-", "+").replaceAll("_", "/"));
    return Object(parseJson(new TextDecoder().decode(Uint8Array.from(payload, (byte) => byte.charCodeAt(0)))));
  } catch {
    return {};
  }
}
