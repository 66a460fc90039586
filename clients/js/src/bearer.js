// The token that a client sends: a fixed one, or the last result of a function.

import { DhlrsError } from "./errors.js";

/**
 * An access token, or a function that supplies one. The function is called again when a node has refused its last result.
 *
 * @typedef {string | (() => string | null | undefined | Promise<string | null | undefined>)} Token
 */

export class Bearer {
  #source;
  /** @type {Promise<string | undefined> | undefined} */
  #present;
  /** @type {string | undefined} */
  #last;
  /** Rises when the token gets another owner of idempotency keys. A renewed JWT keeps its user. */
  epoch = 0;

  /** @param {Token} [source] */
  constructor(source) {
    this.#source = typeof source === "function" ? source : checked(source);
  }

  /**
   * Calls `attempt` with the token. If the node refuses one of the function, it calls it again with a new one.
   *
   * @param {(token: string | undefined) => Promise<import("./node-http.js").Reply>} attempt
   * @param {{ isRepeatable: boolean, signal: AbortSignal, epoch?: number }} options A request that is not repeatable begins with a new
   *   token. With `epoch`, it is sent only in that epoch.
   */
  async send(attempt, { isRepeatable, signal, epoch }) {
    const source = this.#source;
    if (typeof source !== "function") return attempt(source);
    if (!isRepeatable) this.#present = undefined;
    for (let isLast = !isRepeatable; ; isLast = true) {
      // Concurrent requests share one call.
      const call = (this.#present ??= resultOf(source));
      const forget = () => this.#present === call && (this.#present = undefined);
      const token = await Promise.race([call, abortOf(signal)]).catch((error) => {
        forget();
        throw error;
      });
      const owner = /^ey[\w-]+\.ey[\w-]+\./.test(token ?? "") ? "jwt" : (token ?? "");
      if (owner !== (this.#last ?? owner)) this.epoch++;
      this.#last = owner;
      if (this.epoch !== (epoch ?? this.epoch)) throw new DhlrsError("no_token", "the token has changed, so a retry could act twice", { status: 401 });
      const response = await attempt(token);
      if (response.status !== 401) return response;
      forget();
      if (isLast) return response;
      await response.body?.cancel();
    }
  }
}

/** @param {Exclude<Token, string>} supply */
async function resultOf(supply) {
  let token;
  try {
    token = await supply();
  } catch (cause) {
    throw new DhlrsError("unavailable", `the function \`token\` has failed: ${cause}`, { cause });
  }
  try {
    return checked(token);
  } catch (cause) {
    throw new DhlrsError("bad_answer", "the function `token` must return a text of visible ASCII characters", { cause });
  }
}

/** @param {string | null | undefined} token */
function checked(token) {
  // The error of `Headers` would print the token.
  if (token && !/^[!-~]+$/.test(token)) throw new TypeError("a token consists of visible ASCII characters");
  return token || undefined;
}

/** @type {(signal: AbortSignal) => Promise<never>} */
const abortOf = (signal) => new Promise((_, reject) => {
  signal.throwIfAborted();
  signal.addEventListener("abort", () => reject(signal.reason));
});
