// A worker: it fetches the calls of a function, runs them, and reports their outcomes. The node decides on retries.

import { backOff } from "./backoff.js";
import { decode, formatDocument } from "./documents.js";
import { DhlrsError, GiveUp } from "./errors.js";
import { newKey } from "./keys.js";
import { Caller } from "./present-user.js";
import { warn } from "./warnings.js";

/** @import { Http } from "./http.js" */
/** @import { Nodes } from "./nodes.js" */

const AT_ONCE_MAX = 256;
/** In UTF-8, a character takes up to three bytes, and a node takes a body of 2 MiB. */
const ANSWER_CHARACTERS_MAX = 256 << 10;
/** Half a surrogate pair in JSON, which a node cannot read. */
const HALF_PAIR = /(?<!\\)(?:\\\\)*\\ud[89a-f]/;
const ERROR_CHARACTERS_MAX = 1_000;
/** A node answers a poll within 2 s. */
const REQUEST_MS_MAX = 10_000;
/** The time without an answer from any node after which a warning is printed. */
const QUIET_MS = 5_000;
const BACKOFF = { firstMs: 100, msMax: 1_000 };
/** The requests that try to deliver one outcome. */
const REPORTS_MAX = 60;

export class CallWorker {
  #nodes;
  #url;
  #handler;
  #atOnce;
  #id = newKey();
  /** @type {Set<Promise<string>>} The jobs whose handler runs. */
  #jobs = new Set();
  #refused = new AbortController();
  #hasPolled = false;
  #warnAtMs = performance.now() + QUIET_MS;

  /**
   * @param {Pick<Nodes, "all" | "parse" | "user">} nodes
   * @param {string} url
   * @param {(call: any) => unknown} handler
   * @param {number} atOnce
   */
  constructor(nodes, url, handler, atOnce) {
    if (typeof handler !== "function") throw new TypeError("`work` takes a name and a function");
    if (!(Number.isInteger(atOnce) && atOnce >= 1 && atOnce <= AT_ONCE_MAX)) throw new RangeError(`atOnce must be from 1 to ${AT_ONCE_MAX}`);
    this.#nodes = nodes;
    this.#url = url;
    this.#handler = handler;
    this.#atOnce = atOnce;
  }

  /** @param {AbortSignal} [signal] Polls each node until it aborts, because only the leader of a cluster has calls. */
  async run(signal) {
    await Promise.all(this.#nodes.all.map((http) => this.#poll(http, signal)));
    this.#refused.signal.throwIfAborted();
  }

  /** @type {(http: Http, signal?: AbortSignal) => Promise<void>} Each poll is also the heartbeat of the attempts that it lists. */
  async #poll(http, signal) {
    const running = new Set();
    for (let failures = 0, isLast = false; !isLast; ) {
      const isStopping = this.#refused.signal.aborted || Boolean(signal?.aborted);
      isLast = isStopping && running.size === 0;
      try {
        const poll = { worker: this.#id, at_once: isStopping ? 0 : this.#atOnce, running: [...running] };
        for (const { id, call } of (await this.#post(http, this.#url, JSON.stringify(poll))).attempts) {
          running.add(id);
          this.#attempt(http, id, call).finally(() => running.delete(id));
        }
        failures = 0;
        this.#hasPolled = true;
        this.#warnAtMs = performance.now() + QUIET_MS;
      } catch (error) {
        // A 404 after a success may come from a proxy, or a member, during a deployment.
        const isPassing = mayPass(error) || (this.#hasPolled && error instanceof DhlrsError && ![400, 401, 403].includes(error.status ?? 0));
        if (!isPassing) this.#refused.abort(error);
        else if (performance.now() >= this.#warnAtMs) warn(`a worker cannot fetch calls, and keeps trying: ${error}`);
        await backOff(failures++, BACKOFF);
      }
    }
  }

  /** @type {(http: Http, id: string, call: any) => Promise<void>} */
  async #attempt(http, id, call) {
    // After a change of leader, two members can each fill the worker.
    while (this.#jobs.size >= this.#atOnce) await Promise.race(this.#jobs);
    const { key } = call;
    /** @type {Promise<string>} */
    const job = this.#outcome(call).finally(() => this.#jobs.delete(job));
    this.#jobs.add(job);
    const outcome = await job;
    for (let failures = 0; failures < REPORTS_MAX; failures++) {
      try {
        if ((await this.#post(http, `${this.#url}/${id}`, outcome)).accepted) return;
        break;
      } catch (error) {
        if (!mayPass(error)) break;
        await backOff(failures, BACKOFF);
      }
    }
    warn(`the node has not taken the outcome of ${key}, and may repeat it`);
  }

  /** @param {any} call */
  async #outcome(call) {
    const [{ key }, handler] = [call, this.#handler];
    let result;
    try {
      result = await handler(decode(call));
    } catch (error) {
      console.warn(`dhlrs: the call ${key} has failed:`, error);
      const why = (error instanceof Error || typeof error === "string" ? String(error) : "the handler has thrown").slice(0, ERROR_CHARACTERS_MAX);
      // A node refuses half a surrogate pair.
      return JSON.stringify({ [error instanceof GiveUp ? "give_up" : "retry"]: why.replace(/\p{Surrogate}/gu, "\uFFFD") });
    }
    try {
      const answer = formatDocument(result ?? null);
      if (answer.length <= ANSWER_CHARACTERS_MAX && !HALF_PAIR.test(answer)) return `{"done":${answer}}`;
    } catch {
      // The job is done, whatever it has returned.
    }
    warn(`the result of ${key} is no document of up to 256 KiB, so the response is null; further such results are not logged`, this.#id);
    return '{"done":null}';
  }

  /** @type {(http: Http, url: string, body: string) => Promise<any>} Both requests can be repeated, so neither counts as a write. */
  async #post(http, url, body) {
    const { user, parse } = this.#nodes;
    const request = { method: "POST", body, isWrite: false, msMax: REQUEST_MS_MAX, caller: user && new Caller(user) };
    return (await http.json(url, request, parse)).json;
  }
}

/** @param {unknown} error */
const mayPass = (error) => error instanceof DhlrsError && (error.status === null || error.status >= 500 || [408, 429].includes(error.status));
