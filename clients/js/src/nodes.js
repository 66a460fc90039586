// Requests that are retried, at one node or at the members of a cluster.

import { backOff } from "./backoff.js";
import { Bearer } from "./bearer.js";
import { DhlrsError } from "./errors.js";
import { Http, outcomeUnknown } from "./http.js";
import { parseJson } from "./json.js";
import { Keys } from "./keys.js";
import { Caller } from "./present-user.js";
import { parseTyped } from "./values.js";

/** @import { ConnectOptions } from "./connection.js" */
/** @import { Request } from "./http.js" */

const RETRY_MS = 15_000;
/** Asks for the whole outcome of a write, although a retry gets less. */
const WITH_DETAILS = "application/json; details=true";
/** A store keeps each key for a minute at least. */
const RETRY_MS_MAX = 45_000;
/** A node answers a small write within 5 s. So after this time, the answer is lost. */
const ATTEMPT_MS = 10_000;
/** A member that does not answer `/healthz` within this time counts as frozen. */
const PROBE_MS = 2_000;
/** The wait for a member that may lead. After it, the write takes the usual way. */
const SHORTCUT_MS = 1_000;
const SMALL_CHARACTERS_MAX = 16 << 10;
const BACKOFF = { firstMs: 10, msMax: 1_000 };

export class Nodes {
  #all;
  #keys = new Keys();
  #retryMs;
  #probes;
  /** The time at which a node has last accepted or refused a request. */
  #answeredAtMs = 0;
  /** @type {Map<string, { name: string, candidates: Http[] }>} For each strong store, its leader, and the nodes that may be it. */
  #leaders = new Map();

  /**
   * @param {readonly (string | URL)[]} urls
   * @param {ConnectOptions} options
   */
  constructor(urls, { retryMs = RETRY_MS, exactFloats, ...options }) {
    if (urls.length === 0) throw new TypeError("`connect` needs a URL");
    if (!(retryMs <= RETRY_MS_MAX)) throw new RangeError(`retryMs must be at most ${RETRY_MS_MAX}`);
    const bearer = new Bearer(options);
    this.user = bearer.user;
    this.#all = urls.map((url) => new Http(url, options, bearer));
    this.#retryMs = retryMs;
    this.#probes = urls.length > 1 && (options.timeoutMs ?? Infinity) > ATTEMPT_MS;
    /** @type {(text: string) => any} */
    this.parse = exactFloats ? parseTyped : parseJson;
  }

  get all() {
    return [...this.#all];
  }

  /** The node that gets the next request. */
  get present() {
    return this.#all[0];
  }

  /** @param {Http} failed */
  leave(failed) {
    if (failed === this.present) this.#all.push(...this.#all.splice(0, 1));
  }

  /** @type {Http["json"]} */
  json(path, request, parse = this.parse) {
    const store = /^\/v2\/stores\/([^/]+)/.exec(path)?.[1];
    return this.#repeat(request, store, (http, attempt) => {
      return http.json(path, attempt, parse).then((answer) => {
        this.#answeredAtMs = Date.now();
        if (store && answer.leader && attempt.headers?.["Idempotency-Key"]) this.#ruleOut(http, store, answer.leader);
        return answer;
      }, (error) => {
        if (error instanceof DhlrsError && !mayPass(error)) this.#answeredAtMs = Date.now();
        throw error;
      });
    });
  }

  /** @type {Http["send"]} */
  send(path, request, read) {
    return this.#repeat(request, undefined, (http, attempt) => http.send(path, attempt, read));
  }

  /**
   * Notes that a node is not this leader of a store. So each node is tried once for each leader.
   *
   * @type {(http: Http, store: string, name: string) => void}
   */
  #ruleOut(http, store, name) {
    const known = this.#leaders.get(store);
    const candidates = known?.name === name ? known.candidates : this.#all;
    this.#leaders.set(store, { name, candidates: candidates.filter((other) => other !== http) });
  }

  /** @type {<T>(request: Request, store: string | undefined, send: (http: Http, request: Request) => Promise<T>) => Promise<T>} */
  #repeat(request, store, send) {
    if (this.user && !request.caller) request = { ...request, caller: new Caller(this.user) };
    if (!request.method) return this.#attempts(request, request, store, send);
    const series = this.#keys.take(Date.now());
    const headers = { Accept: WITH_DETAILS, "Idempotency-Key": series.prefix + series.number, ...request.headers };
    const answer = this.#attempts(request, { ...request, headers }, store, send);
    answer.then(() => this.#keys.giveBack(series), (error) => error instanceof DhlrsError && !mayPass(error) && this.#keys.giveBack(series));
    return answer;
  }

  /** @type {<T>(request: Request, keyed: Request, store: string | undefined, send: (http: Http, request: Request) => Promise<T>) => Promise<T>} */
  async #attempts(request, keyed, store, send) {
    // A wait during an outage counts as time for retries. Otherwise each waiting write would fail `retryMs` after the one before.
    const beganAtMs = Math.max(request.calledAtMs ?? Date.now(), this.#answeredAtMs);
    const retryMs = request.isRetried === false ? 0 : this.#retryMs;
    // An upload can be a stream, which is gone after one attempt.
    const isStream = typeof request.body === "object" && (request.body instanceof ReadableStream || Symbol.asyncIterator in Object(request.body));
    const deadline = beganAtMs + (isStream ? 0 : retryMs);
    const isQuick = keyed !== request && !request.query?.where && String(request.body).length <= SMALL_CHARACTERS_MAX;
    let isInDoubt = false;
    // A refusal leaves no key. So an attempt that was given up could act after its retry was refused.
    const isPlain = isQuick && typeof request.body !== "object" && !Object.keys(request.headers ?? {}).some((name) => name.startsWith("If-"));
    const leader = store && isPlain && !request.query?.acquire && retryMs > SHORTCUT_MS ? this.#leaders.get(store) : undefined;
    const candidate = leader?.candidates[0];
    if (store && candidate && candidate !== this.present) {
      try {
        return await send(candidate, { ...keyed, msMax: Math.min(SHORTCUT_MS, keyed.msMax ?? Infinity) });
      } catch (error) {
        if (!(error instanceof DhlrsError) || isVerdict(error) || request.signal?.aborted) throw error;
        isInDoubt = error.kind === "outcome_unknown";
        this.#ruleOut(candidate, store, leader.name);
        // A device that has slept may wake after the key has expired.
        if (isInDoubt && Date.now() >= deadline) throw error;
      }
    }
    for (let failures = 0; ; failures++) {
      const http = this.present;
      try {
        if (store && !request.method && this.#probes && Date.now() + ATTEMPT_MS + PROBE_MS < deadline) return await read(http, request, send);
        return await send(http, isQuick && Date.now() + ATTEMPT_MS + BACKOFF.msMax < deadline ? { msMax: ATTEMPT_MS, ...keyed } : keyed);
      } catch (error) {
        if (!(error instanceof DhlrsError)) throw error;
        isInDoubt ||= error.kind === "outcome_unknown";
        if (mayPass(error) && !request.caller?.failure) {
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

/**
 * Fails early at a frozen member. A living one gets a slow read again, with the whole timeout.
 *
 * @type {<T>(http: Http, request: Request, send: (http: Http, request: Request) => Promise<T>) => Promise<T>}
 */
async function read(http, request, send) {
  try {
    return await send(http, { msMax: ATTEMPT_MS, ...request });
  } catch (error) {
    if (!isSilence(error)) throw error;
    const probe = http.json("/healthz", { msMax: PROBE_MS, signal: request.signal, caller: request.caller });
    if (await probe.then(() => false, isSilence)) throw error;
    return send(http, request);
  }
}

/** @param {unknown} error */
const isSilence = (error) => error instanceof DhlrsError && error.kind === "timeout" && error.status === null;

/** @param {DhlrsError} error */
export const mayPass = ({ kind, status }) =>
  ["outcome_unknown", "unavailable", "timeout"].includes(kind) || (status === 503 && kind !== "resolver" && kind !== "no_blob");

/**
 * Whether each member would refuse the write alike.
 *
 * @param {DhlrsError} error
 */
const isVerdict = ({ kind, status }) => kind === "missing" || [400, 409, 412, 413].includes(status ?? 0);
