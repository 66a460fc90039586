// Requests that are repeated, at one node or at the members of a cluster.

import { backOff } from "./backoff.js";
import { DhlrsError } from "./errors.js";
import { Http, outcomeUnknown } from "./http.js";
import { parseJson } from "./json.js";
import { parseTyped } from "./values.js";

/** @import { ConnectOptions } from "./connection.js" */
/** @import { Request } from "./http.js" */

const RETRY_MS = 15_000;
/** A store keeps each key for a minute at least. */
const RETRY_MS_MAX = 45_000;
/** A node answers a small write within 5 s. So after this time, the answer is lost. */
const ATTEMPT_MS = 10_000;
const SMALL_CHARACTERS_MAX = 16 << 10;
const BACKOFF = { firstMs: 10, msMax: 1_000 };

export class Nodes {
  #all;
  #retryMs;

  /**
   * @param {readonly (string | URL)[]} urls
   * @param {ConnectOptions} options
   */
  constructor(urls, { retryMs = RETRY_MS, exactFloats, ...options }) {
    if (urls.length === 0) throw new TypeError("`connect` needs a URL");
    if (!(retryMs <= RETRY_MS_MAX)) throw new RangeError(`retryMs is at most ${RETRY_MS_MAX}`);
    this.#all = urls.map((url) => new Http(url, options));
    this.#retryMs = retryMs;
    /** @type {(text: string) => any} */
    this.parse = exactFloats ? parseTyped : parseJson;
    this.answerBytesMax = this.present.answerBytesMax;
  }

  /** The node that gets the next request. */
  get present() {
    return this.#all[0];
  }

  /** @param {DhlrsError} error */
  isOldMember({ kind }) {
    return kind === "no_url" && this.#all.length > 1;
  }

  /** @param {Http} failed */
  leave(failed) {
    if (failed === this.present) this.#all.push(...this.#all.splice(0, 1));
  }

  /** @type {Http["json"]} */
  json(path, request, parse = this.parse) {
    return this.#repeat(request, (http, attempt) => http.json(path, attempt, parse));
  }

  /** @type {Http["send"]} */
  send(path, request, read) {
    return this.#repeat(request, (http, attempt) => http.send(path, attempt, read));
  }

  /** @type {<T>(request: Request, send: (http: Http, request: Request) => Promise<T>) => Promise<T>} */
  async #repeat(request, send) {
    // An upload can be a stream, which is gone after one attempt.
    const deadline = Date.now() + (request.body instanceof ReadableStream || Symbol.asyncIterator in Object(request.body) ? 0 : this.#retryMs);
    const keyed = request.method ? { ...request, headers: { ...request.headers, "Idempotency-Key": newKey() } } : request;
    const isQuick = keyed !== request && !request.query?.where && String(request.body).length <= SMALL_CHARACTERS_MAX;
    let isInDoubt = false;
    for (let failures = 0; ; failures++) {
      const http = this.present;
      try {
        return await send(http, isQuick && Date.now() + ATTEMPT_MS + BACKOFF.msMax < deadline ? { msMax: ATTEMPT_MS, ...keyed } : keyed);
      } catch (error) {
        if (!(error instanceof DhlrsError)) throw error;
        if (error.kind === "unsupported" && keyed !== request && !isInDoubt) return send(http, request);
        if (error.kind === "no_url") error.hint = "check the URL; a node of an earlier version needs `new Client(url)`";
        isInDoubt ||= error.kind === "outcome_unknown";
        if (mayPass(error) || this.isOldMember(error)) {
          this.leave(http);
          await backOff(failures, BACKOFF, request.signal);
          if (Date.now() < deadline && !request.signal?.aborted) continue;
        }
        // The store judges a condition only if it does not know the key.
        throw isInDoubt && error.status !== 412 && error.kind !== "outcome_unknown" ? outcomeUnknown(error.message, { cause: error }) : error;
      }
    }
  }
}

/** @param {DhlrsError} error */
const mayPass = ({ kind, status }) =>
  ["outcome_unknown", "unavailable", "timeout"].includes(kind) || (status === 503 && kind !== "resolver" && kind !== "no_blob");

/** `randomUUID` is missing in a page without TLS. */
export const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
