// The calls of one round of the event loop, as one request to a node.
//
// This is one attempt of each call: retries and the order of writes are decided above it. Reads and writes travel apart, so
// that no read waits for a disk.

import { DhlrsError } from "./errors.js";
import { REPEATED_CHARACTERS_MAX, outcomeUnknown, withQuery } from "./http.js";
import { builtIn, fetchKind } from "./node-http.js";
import { warnOfNotes } from "./warnings.js";

/** @import { Http, Request } from "./http.js" */

const CALLS_MAX = 64;
const CALL_CHARACTERS_MAX = 4 << 10;
/** After a failed batch, calls go alone for a time, which doubles with each further failure. */
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 60_000;
/** The wait for the answer to an empty batch. */
const PROBE_MS_MAX = 2_000;
/** A batch that has no answer after this time has used up the attempt of its calls. Their keys may even have expired. */
const RESEND_MS_MAX = 5_000;
/** A node would return these calls unexecuted: patterns, positions, attributes, and options that may wait. */
const SLOW_URL = /^[^?]*(\*|%23|%3F)|[?&](?!(add|base|expire|keyed|list|lock|reason|ttl|update)\b)/;

const immediate = builtIn("timers")?.setImmediate;
/** @type {(task: () => void) => void} In Node, a round includes the callbacks of all ready sockets. A fake timer might never fire. */
const afterRound = String(immediate).includes("new Immediate(") ? immediate : (task) => void Promise.resolve().then(task);

/** @typedef {Awaited<ReturnType<Http["json"]>>} Answer */
/** @typedef {{ path: string, request: Request, text: string, resolve: (answer: Answer | Promise<Answer>) => void, reject: (error: unknown) => void }} Call */
/** @typedef {{ store: string, isWrite: boolean, msMax?: number, calls: Call[], characters: number }} Batch */

export class Batches {
  #http;
  #parse;
  /** @type {Batch[]} The batches that take further calls. */
  #open = [];
  #hasRoute = false;
  #pauseMs = 0;
  #failedAtMs = 0;

  /**
   * @param {Http} http
   * @param {(text: string) => any} parse
   */
  constructor(http, parse) {
    this.#http = http;
    this.#parse = parse;
  }

  /** @type {(store: string, path: string, request: Request) => Promise<Answer>} Like `Http.json`, below `/v2/stores/STORE`. */
  json(store, path, request) {
    const isPaused = this.#pauseMs > 0 && performance.now() < this.#failedAtMs + this.#pauseMs;
    const text = isPaused || !fetchKind() ? undefined : textOf(path.slice("/v2/stores//".length + store.length), request);
    if (!text) return this.#http.json(path, request, this.#parse);
    return new Promise((resolve, reject) => {
      const batch = this.#batchFor(store, request, text.length + 1);
      batch.calls.push({ path, request, text, resolve, reject });
    });
  }

  /** @type {(store: string, request: Request, characters: number) => Batch} */
  #batchFor(store, { method, msMax }, characters) {
    const isWrite = method !== undefined;
    const open = this.#open.find((batch) => batch.store === store && batch.isWrite === isWrite && batch.msMax === msMax);
    if (open && open.calls.length < CALLS_MAX && (open.characters += characters) < REPEATED_CHARACTERS_MAX) return open;
    const batch = { store, isWrite, msMax, calls: [], characters };
    this.#open = [batch, ...this.#open.filter((other) => other !== open)];
    afterRound(() => {
      this.#open = this.#open.filter((other) => other !== batch);
      this.#send(batch);
    });
    return batch;
  }

  /** @param {Batch} batch */
  #send(batch) {
    const isAlone = (/** @type {Call} */ call) => batch.calls.length === 1 || call.request.signal?.aborted;
    for (const call of batch.calls.filter(isAlone)) call.resolve(this.#alone(call));
    const calls = batch.calls.filter((call) => !isAlone(call));
    if (calls.length === 0) return;
    const signals = new Set(calls.flatMap((call) => call.request.signal ?? []));
    const abort = () => {
      for (const { request: { signal }, reject } of calls) {
        if (signal?.aborted) reject(batch.isWrite ? outcomeUnknown("the call was aborted", { cause: signal.reason }) : signal.reason);
      }
    };
    for (const signal of signals) signal.addEventListener("abort", abort);
    void this.#exchange(batch, calls)
      .catch((error) => calls.forEach((call) => call.reject(error)))
      .then(() => signals.forEach((signal) => signal.removeEventListener("abort", abort)));
  }

  /** @type {(batch: Batch, calls: Call[]) => Promise<void>} */
  async #exchange(batch, calls) {
    if (!this.#hasRoute) {
      await this.#probe(batch, calls[0]);
      calls = calls.filter((call) => !call.request.signal?.aborted);
      if (!this.#hasRoute) return calls.forEach((call) => call.resolve(this.#alone(call)));
    }
    const beganAtMs = Date.now();
    let answer;
    try {
      answer = await this.#post(batch, calls);
    } catch (error) {
      this.#pause();
      if (!(error instanceof DhlrsError)) throw error;
      const isInDoubt = error.kind === "outcome_unknown";
      if ([error.kind, Object(error.cause).kind].includes("timeout") && error.status === null) throw error;
      if (isInDoubt && Date.now() - beganAtMs > RESEND_MS_MAX) throw error;
      for (const call of calls) call.resolve(isInDoubt ? this.#alone(call).catch(doubted) : this.#alone(call));
      return;
    }
    this.#pauseMs = 0;
    const { json, leader } = answer;
    calls.forEach((call, at) => {
      if (json[at] === null) return call.resolve(this.#alone(call));
      const { status, body, revision = "", notes } = json[at];
      if (notes) warnOfNotes(notes);
      if (status < 300) call.resolve({ json: body, revision, leader });
      else call.reject(new DhlrsError(body.error.kind, body.error.message, { hint: body.error.hint, status }));
    });
  }

  /** @type {(batch: Batch, first: Call) => Promise<void>} Some refusals of a proxy look like a lost answer, so an empty batch tries the route first. */
  async #probe(batch, first) {
    const beganAtMs = performance.now();
    try {
      await this.#post({ ...batch, msMax: Math.min(batch.msMax ?? Infinity, PROBE_MS_MAX) }, [], first.request.callers);
      this.#hasRoute = true;
    } catch {
      // Probes may take a tenth of the time.
      this.#pause(10 * (performance.now() - beganAtMs));
    }
  }

  /** @type {(batch: Batch, calls: Call[], callers?: Request["callers"]) => Promise<Answer>} */
  #post({ store, isWrite, msMax }, calls, callers = calls.flatMap((call) => call.request.callers ?? [])) {
    const body = `[${calls.map((call) => call.text).join(",")}]`;
    const headers = { Accept: calls[0]?.request.headers?.Accept ?? "*/*" };
    return this.#http.json(`/v2/batches/${store}`, { method: "POST", headers, body, msMax, callers, isWrite: isWrite && calls.length > 0 }, (text) => {
      const answers = this.#parse(text);
      const isAnswer = (/** @type {any} */ own) => own === null || own.status < 300 || own.body?.error;
      if (Array.isArray(answers) && answers.length === calls.length && answers.every(isAnswer)) return answers;
      throw new SyntaxError("its results do not match the calls of the batch");
    });
  }

  #pause(msMin = 0) {
    this.#hasRoute = false;
    // Batches that fail together count once.
    if (performance.now() < this.#failedAtMs + this.#pauseMs) return;
    this.#pauseMs = Math.min(Math.max(2 * this.#pauseMs, PAUSE_MS_MIN, msMin), PAUSE_MS_MAX);
    this.#failedAtMs = performance.now();
  }

  /** @param {Call} call */
  #alone({ path, request }) {
    return this.#http.json(path, request, this.#parse);
  }
}

/** @type {(rest: string, request: Request) => string | undefined} The JSON of a call. `undefined`: it must go alone. */
function textOf(rest, { method, query = {}, headers, body }) {
  const url = withQuery(rest, query);
  if (rest === "" || url.length > CALL_CHARACTERS_MAX || SLOW_URL.test(url)) return undefined;
  if (!method) return url === rest ? `{"url":"${url}"}` : undefined;
  const key = headers?.["Idempotency-Key"];
  if (!key || (body !== undefined && (typeof body !== "string" || body.length > CALL_CHARACTERS_MAX))) return undefined;
  let text = `{"method":"${method}","url":"${url}","key":"${key}"`;
  if (headers["If-Match"]) text += `,"if_match":${JSON.stringify(headers["If-Match"])}`;
  if (headers["If-None-Match"]) text += `,"if_none_match":${JSON.stringify(headers["If-None-Match"])}`;
  return body === undefined ? `${text}}` : `${text},"body":${body}}`;
}

/** @type {(error: any) => never} Throws the error of a write that a failed batch may have applied. */
function doubted(error) {
  // The store judges a condition only if it does not know the key.
  throw error?.status === 412 || error?.kind === "outcome_unknown" ? error : outcomeUnknown(String(error?.message), { cause: error });
}
