// The token that a client sends: a fixed one, or the result of a function.

import { DhlrsError } from "./errors.js";
import { Caller, PresentUser } from "./present-user.js";

/** @import { Reply } from "./socket.js" */

/**
 * An access token, or a function that returns the token of the user who is signed in. Each operation calls it, so it must answer
 * from a cache. After a refusal, the next call gets the refused token, so that the cache can drop it.
 *
 * @typedef {string | (() => Supplied) | ((refused?: string) => Supplied)} Token
 */

/** @typedef {string | null | undefined | Promise<string | null | undefined>} Supplied */

/**
 * @typedef {object} SendOptions
 * @property {boolean} isRepeatable `false`: the request gets one attempt.
 * @property {boolean} isWrite
 * @property {AbortController} stop
 * @property {Caller} [caller] The operation that makes the request. `undefined`: it is an operation of its own.
 */

export class Bearer {
  #fixed;

  /** @param {{ token?: Token }} options */
  constructor({ token }) {
    if (typeof token !== "function") this.#fixed = checked(token);
    /** `undefined`: the token is fixed. */
    else this.user = new PresentUser((refused) => resultOf(() => (refused ? token(refused) : token())));
  }

  /**
   * Whether a stream is retried after a refusal. On a device whose clock is behind, a sign-in library renews its token late.
   *
   * @param {DhlrsError} error
   */
  awaitsRenewal({ kind, message }) {
    // A node names this cause only in its message.
    return Boolean(this.user) && kind === "no_token" && message.includes("JWT has expired");
  }

  /**
   * Calls `attempt` with the token. If the node refuses one of the function, it calls it again with a new one of the same user.
   *
   * @param {(token: string | undefined) => Promise<Reply>} attempt
   * @param {SendOptions} options
   */
  send(attempt, options) {
    return this.user ? this.#sendAs(options.caller ?? new Caller(this.user), attempt, options) : attempt(this.#fixed);
  }

  /** @type {(caller: Caller, ...send: Parameters<Bearer["send"]>) => Promise<Reply>} */
  async #sendAs(caller, attempt, { isRepeatable, isWrite, stop: { signal } }) {
    const token = () => Promise.race([caller.token(), abortOf(signal)]);
    for (let isLast = !isRepeatable; ; isLast = true) {
      const response = await attempt(await token());
      if (response.status === 401) {
        caller.noteRefusal();
        if (isLast) return response;
        await response.body?.cancel();
        continue;
      }
      try {
        // The caller of a write must learn its outcome, but the answer to a read must not reach the next user.
        if (!isWrite) await token();
        return response;
      } catch (error) {
        await response.body?.cancel();
        throw error;
      }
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
  if (token && !/^[!-~]+$/.test(token)) throw new TypeError("a token must consist of visible ASCII characters");
  return token || undefined;
}

/** @type {(signal: AbortSignal) => Promise<never>} */
export const abortOf = (signal) => new Promise((_, reject) => {
  signal.throwIfAborted();
  signal.addEventListener("abort", () => reject(signal.reason));
});
