// The rights that a user's token lends to the key of a replica. The server forgets them when the token expires, or it restarts.

import { DhlrsError } from "./client/errors.js";
import { errorOf } from "./client/http.js";
import { sign_token } from "./engine.js";

/** @import { Keys, Membership, Welcome } from "./joining.js" */
/** @import { User } from "./user.js" */

/**
 * @typedef {Welcome & Details} Answer
 * @typedef {object} Details
 * @property {string} base The key of the server.
 * @property {Record<string, { store?: string, error?: { kind: string, message: string } }>} asked
 * @property {number} valid_ms
 * @property {boolean} lacks_grant
 */

const ANSWER_MS_MAX = 20_000;
/** The bounds of the pause before the next look for a new token. It is half of the time that the present one has left. */
const PAUSE_MS = { min: 500, max: 60_000 };
/** The pause before a missing write grant is requested again. */
const GRANT_MS = 5_000;

export class Loan {
  /** Whether the server has accepted a token since the last link has ended. */
  isHeld = false;
  #user;
  #renew;
  /** @type {string | undefined} A token that the server has refused. */
  #refused;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #closing = new AbortController();

  /**
   * @param {User} user
   * @param {() => Promise<unknown>} renew Makes another request.
   */
  constructor(user, renew) {
    this.#user = user;
    this.#renew = renew;
  }

  /** @type {(url: string, keys: Keys, stores: string[]) => Promise<Answer>} `url` is that of the link. */
  async request(url, { seed, oldSeed }, stores) {
    const address = url.replace(/^ws/, "http").replace(/link$/, "v2/replicas");
    const [token, signal] = [await this.#token(), AbortSignal.any([this.#closing.signal, AbortSignal.timeout(ANSWER_MS_MAX)])];
    const [proof, old_proof] = [seed, oldSeed].map((own) => own && sign_token(Uint8Array.from(own), token));
    const request = { method: "POST", headers: { Authorization: `Bearer ${token}` }, body: JSON.stringify({ proof, old_proof, stores }), signal };
    const { status, text } = await fetch(address, request).then(async (response) => ({ status: response.status, text: await response.text() })).catch((cause) => {
      throw new DhlrsError("unavailable", `${address} does not answer, has no --http-jwt, or refuses this origin (--http-origin)`, { cause });
    });
    this.#refused = status === 401 ? token : undefined;
    if (status !== 200 || !text.startsWith("{")) {
      const error = errorOf(text, status);
      throw error && error.kind !== "no_url" ? error : new DhlrsError("unavailable", `${address} is not that of a node with --http-jwt: the status is ${status}`);
    }
    const answer = /** @type {Answer} */ (JSON.parse(text));
    this.isHeld = true;
    this.#watch(token, performance.now() + answer.valid_ms, answer);
    return answer;
  }

  close() {
    this.#closing.abort();
    clearTimeout(this.#timer);
  }

  /** A function that never answers must not keep the replica from linking once it does. */
  #token() {
    const late = AbortSignal.timeout(ANSWER_MS_MAX);
    const silence = new Promise((resolve) => late.addEventListener("abort", resolve))
      .then(() => Promise.reject(new DhlrsError("unavailable", "the function `token` has not answered")));
    return Promise.race([this.#user.token(this.#refused), silence]);
  }

  /** @type {(presented: string, untilMs: number, answer: Answer) => void} Renews the loan in time, so that the link stays. */
  #watch(presented, untilMs, answer) {
    const isPartial = answer.lacks_grant || Object.values(answer.asked).some(({ error }) => error);
    const pauseMs = Math.min(answer.lacks_grant ? GRANT_MS : PAUSE_MS.max, Math.max((untilMs - performance.now()) / 2, PAUSE_MS.min));
    clearTimeout(this.#timer);
    if (this.#closing.signal.aborted) return;
    this.#timer = setTimeout(async () => {
      if (!this.isHeld) return;
      this.#watch(presented, untilMs, answer);
      const token = await this.#user.token().catch(() => presented);
      // After a failure, the link ends with the loan, and the status has the cause.
      if (isPartial || token !== presented) await this.#renew().catch(() => {});
    }, pauseMs);
  }
}

/** @type {(membership: Membership | undefined, text: string) => string | undefined} The name of a store that the replica has. */
export function storeOf(membership, text) {
  const name = membership?.names && Object.hasOwn(membership.names, text) ? membership.names[text] : text;
  return membership?.stores.find((store) => store.name === name)?.name;
}

/** @type {(membership: Membership | undefined) => string[]} The stores of a replica, by their names and as the page has spelled them. */
export const storesToAsk = (membership) =>
  [...Object.keys(membership?.names ?? {}), ...(membership?.stores ?? []).map(({ name }) => name)].filter((text) => storeOf(membership, text));

/** @type {(earlier: Membership | undefined, answer: Answer) => Record<string, string>} */
export function namesAfter(earlier, { asked }) {
  const claimed = Object.entries(asked).flatMap(([text, { store }]) => (store && store !== text ? [[text, store]] : []));
  return { ...earlier?.names, ...Object.fromEntries(claimed) };
}

/** @type {(earlier: Membership, answer: Answer) => boolean} Whether the server was restored or replaced, so that the replica must rejoin. */
export const hasParted = ({ base, stores, cutOff = {} }, answer) =>
  base !== answer.base || answer.stores.some(({ name, root }) => cutOff[name] === "forked" || stores.some((own) => own.name === name && own.root !== root));
