// One request, and its failures as errors.

import { DhlrsError } from "./errors.js";
import { isBrowser, withoutProxy } from "./runtime.js";
import { Slots } from "./slots.js";
import { Sockets } from "./sockets.js";
import { parseTyped } from "./values.js";
import { warnOfNotes } from "./warnings.js";

/** @import { Attempt, Reply } from "./socket.js" */

const TIMEOUT_MS = 60_000;
const ANSWER_BYTES_MAX = 256 << 20;
/** The most that is read of the body of an error. */
const ERROR_BYTES_MAX = 64 << 10;
/** A node refuses a token before it reads the body, so the sender of a large one may see no answer. */
const REPEATED_CHARACTERS_MAX = 16 << 10;
/** A larger call would hold up the others on its socket. The URLs of all watches are one call, and may be longer. */
const CALL_CHARACTERS_MAX = 16 << 10;
const WATCHES_CHARACTERS_MAX = 192 << 10;
/** Outside of browsers, `fetch` opens a connection for each concurrent request. */
const FETCHED_READS_MAX = 64;
const STREAMS_URL = "/v2/streams";
/** A redirect would send a write a second time. */
const FETCH_OPTIONS = /** @type {const} */ ({ redirect: "manual", duplex: "half" });
/** The codes and words with which Node, Bun and Deno report that a connection or its TLS handshake has failed. */
const NOT_CONNECTED = new RegExp([
  "^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ConnectionRefused|FailedToOpenSocket) ",
  "^\\w*(CERT|UNABLE_TO_|INVALID_CA|INVALID_PURPOSE|UNKNOWN_CA|HANDSHAKE_FAILURE|WRONG_VERSION|PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL|UNRECOGNIZED_NAME)",
  "before secure TLS connection was established|TLS handshake failed|client error \\(Connect\\)",
].join("|"));
const LOOPBACK = /^(127(\.\d+){3}|\[::1\]|(.+\.)?localhost\.?)$/;
const SHORTER_URL = "shorten `where` and `args`, or raise the limit of a proxy (in nginx, `large_client_header_buffers`)";
/** @type {Record<number, [string, string] | undefined>} The cause and the remedy of a status that comes without an error of a node. */
const SIZE_REFUSALS = {
  413: ["a proxy has refused the body as too large", "send less at once, or raise the proxy's limit (in nginx, `client_max_body_size`)"],
  414: ["the URL is too long for a proxy or the node", SHORTER_URL],
  431: ["the URL and the headers are too long for a proxy or the node", SHORTER_URL],
};

/**
 * @typedef {object} Request
 * @property {string} [method]
 * @property {Record<string, string | number | boolean | undefined>} [query] `undefined` and `false` leave an option out.
 * @property {Record<string, string>} [headers]
 * @property {BodyInit} [body]
 * @property {AbortSignal} [signal]
 * @property {boolean} [isWrite] By default, each method but `GET` is.
 * @property {number} [msMax] Shortens the timeout.
 * @property {boolean} [isRetried] `false`: it gets one attempt, because its caller decides on retries.
 * @property {number} [calledAtMs] The time of the call, if the request may have waited since.
 * @property {boolean} [isInTurn] The read is a part of a write, so it must not wait for that write.
 * @property {import("./present-user.js").Caller} [caller] The operation that makes the request. It is sent only with that operation's token.
 * @property {boolean} [isUntimed] Only `signal` ends the request.
 */

/** The URL, the token and the limits that all requests to one node share. */
export class Http {
  #url;
  #prefix;
  #bearer;
  #timeoutMs;
  #isOnLoopback;
  #sockets;
  #reads = new Slots((taken) => taken < FETCHED_READS_MAX);
  #hasTls;

  /**
   * @param {string | URL} url
   * @param {{ timeoutMs?: number, answerBytesMax?: number }} options
   * @param {import("./bearer.js").Bearer} bearer The members of a cluster share one.
   */
  constructor(url, { timeoutMs = TIMEOUT_MS, answerBytesMax = ANSWER_BYTES_MAX }, bearer) {
    this.#url = urlOf(url);
    const { protocol, pathname, username, password } = this.#url;
    if (!/^https?:$/.test(protocol) || username || password) {
      throw new TypeError("the URL of a node must be http://HOST:PORT or https://HOST:PORT, without a user name");
    }
    this.#prefix = pathname.replace(/\/$/, "");
    this.#isOnLoopback = LOOPBACK.test(this.#url.hostname);
    this.#bearer = bearer;
    this.#timeoutMs = timeoutMs;
    this.answerBytesMax = answerBytesMax;
    this.#hasTls = protocol === "https:";
    this.#sockets = new Sockets(`${this.#url.origin}${this.#prefix}/v2/socket`);
  }

  /** Whether requests share the six connections that a browser has to a host without TLS. */
  get hasFewConnections() {
    return !this.#sockets.isOpen && !this.#hasTls && isBrowser();
  }

  /**
   * Whether another attempt to open a stream would fail in the same way.
   *
   * @param {DhlrsError} error
   */
  isFinal(error) {
    const { kind, status } = error;
    return ((status !== null && status < 500) || kind === "bad_answer" || kind === "too_large") && !this.#bearer.awaitsRenewal(error);
  }

  /**
   * @param {string} path
   * @param {Request} request
   * @returns {Promise<{ json: any, revision: string, leader?: string, incompleteUntil?: string }>}
   */
  json(path, request, parse = parseTyped) {
    const answerOf = (/** @type {Reply} */ { headers }, /** @type {string} */ text) => ({
      json: parse(text),
      revision: revisionOf(headers.get("etag") ?? ""),
      leader: headers.get("dhlrs-leader") ?? undefined,
      incompleteUntil: headers.get("dhlrs-incomplete-until") ?? undefined,
    });
    return this.#send(path, request, true, (reply) => (reply.wholeText !== undefined && 3 * reply.wholeText.length <= this.answerBytesMax
      ? answerOf(reply, reply.wholeText)
      : textOf(reply, this.answerBytesMax).then((text) => answerOf(reply, text))));
  }

  /**
   * Opens the stream of some subscriptions. The timeout ends with its headers.
   *
   * @type {(subscriptions: { url: string, after?: string }[], signal: AbortSignal) => Promise<ReadableStream<Uint8Array>>}
   */
  stream(subscriptions, signal) {
    return this.#send(STREAMS_URL, { method: "POST", isWrite: false, body: JSON.stringify(subscriptions), signal }, true, async ({ body, headers }) => {
      if (body && headers.get("content-type")?.startsWith("text/event-stream")) return body;
      await body?.cancel();
      throw new DhlrsError("bad_answer", "the answer is not an event stream");
    });
  }

  /**
   * Sends a request once, through `fetch`. The timeout covers `read`.
   *
   * @template T
   * @param {string} path
   * @param {Request} request
   * @param {(response: Response) => T | Promise<T>} read Takes a successful answer.
   * @returns {Promise<T>}
   */
  send(path, request, read) {
    return this.#send(path, request, false, (response) => read(/** @type {Response} */ (response)));
  }

  /** @type {<T>(path: string, request: Request, mayShare: boolean, read: (response: Reply) => T | Promise<T>) => Promise<T>} */
  async #send(path, request, mayShare, read) {
    const { method = "GET", query, headers, body, signal, isUntimed, caller, msMax = Infinity, isWrite = method !== "GET" } = request;
    signal?.throwIfAborted();
    const url = query ? withQuery(path, query) : path;
    // An invalid header is a mistake of the caller, and no failure of the request.
    if (headers && Object.values(headers).some((value) => /[^ -~]/.test(value))) new Headers(headers);
    const timeoutMs = Math.min(this.#timeoutMs, msMax);
    /** @type {Attempt} */
    const attempt = { isWrite, isStream: url === STREAMS_URL, timeoutMs, stop: new AbortController(), isStopped: false, mayHaveActed: false, onStop: undefined };
    const abort = () => stop(attempt, signal?.reason);
    const timer = isUntimed ? undefined : setTimeout(timeOut, timeoutMs, attempt);
    signal?.addEventListener("abort", abort);
    try {
      const call = mayShare && !isUntimed ? callOf(method, url, headers, body) : undefined;
      const isRepeatable = typeof body === "string" ? body.length <= REPEATED_CHARACTERS_MAX : !body;
      const response = await this.#bearer.send(async (token) => {
        const shared = call && (token ?? "").length <= CALL_CHARACTERS_MAX ? await this.#sockets.send(call, token ?? "", attempt) : undefined;
        const answer = shared ?? (await this.#fetch(url, request, token, attempt));
        attempt.mayHaveActed &&= answer.status !== 401;
        return answer;
      }, { isRepeatable, isWrite, stop: attempt.stop, caller });
      if (!response.ok) throw await refusalOf(response, isWrite);
      const notes = response.headers.get("dhlrs-notes");
      if (notes) warnOfNotes(JSON.parse(notes));
      const result = read(response);
      return result instanceof Promise ? await result : result;
    } catch (cause) {
      if (cause instanceof DhlrsError && cause.status !== null) throw cause;
      if (attempt.mayHaveActed && !wasNotSent(cause)) throw outcomeUnknown(describe(cause), { cause });
      signal?.throwIfAborted();
      throw failureOf(cause);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
  }

  /** @type {(url: string, request: Request, token: string | undefined, attempt: Attempt) => Promise<Reply>} */
  #fetch(url, { method = "GET", headers, body }, token, attempt) {
    const { signal } = attempt.stop;
    signal.throwIfAborted();
    const all = new Headers(headers);
    if (token) all.set("Authorization", `Bearer ${token}`);
    attempt.mayHaveActed = attempt.isWrite;
    const send = () => fetch(this.#url.origin + this.#prefix + url, { method, headers: all, body, signal, ...FETCH_OPTIONS, ...(this.#isOnLoopback && withoutProxy()) });
    // The probe of a frozen member must not wait behind its reads.
    return method === "GET" && url.startsWith("/v2/") ? this.#reads.run(signal, send) : send();
  }
}

/** @type {(attempt: Attempt, reason: unknown) => void} */
function stop(attempt, reason) {
  attempt.isStopped = true;
  attempt.stop.abort(reason);
  attempt.onStop?.(reason);
}

/** @param {Attempt} attempt */
const timeOut = (attempt) => stop(attempt, new DhlrsError("timeout", `no answer within ${attempt.timeoutMs} ms`));

/**
 * The JSON of a call over a socket. `undefined`: the request needs `fetch`.
 *
 * @type {(method: string, url: string, headers: Request["headers"], body: Request["body"]) => string | undefined} `url` is percent-encoded.
 */
function callOf(method, url, headers, body = "") {
  const charactersMax = url === STREAMS_URL ? WATCHES_CHARACTERS_MAX : CALL_CHARACTERS_MAX;
  if (typeof body !== "string" || url.length + body.length > charactersMax || !url.startsWith("/v2/")) return undefined;
  let json = method === "GET" ? `{"url":"${url}"` : `{"method":"${method}","url":"${url}"`;
  if (headers?.["Idempotency-Key"]) json += `,"key":"${headers["Idempotency-Key"]}"`;
  if (headers?.["If-Match"]) json += `,"if_match":${JSON.stringify(headers["If-Match"])}`;
  if (headers?.["If-None-Match"]) json += `,"if_none_match":${JSON.stringify(headers["If-None-Match"])}`;
  return body ? `${json},"body":${body}}` : `${json}}`;
}

/** @param {string} tag `"REVISION"` or `"REVISION;HASH"`. A proxy may have marked it as weak. */
const revisionOf = (tag) => /^(?:W\/)?"?([^";]*)/.exec(tag)?.[1] ?? "";

/** @param {string | URL} url In a page, it can be a path at the page's origin. */
function urlOf(url) {
  const isPath = /^\/(?![/\\])/.test(String(url));
  try {
    return new URL(url, isPath ? globalThis.location?.origin : undefined);
  } catch {
    const cause = isPath ? `\`${url}\` has no host, and there is no page to take it from` : "the URL is invalid";
    throw new TypeError(`${cause}: give the URL of a node that runs \`dhlrs serve --http\`, such as http://127.0.0.1:7480`);
  }
}

/** @param {number} ms */
export const durationOf = (ms) => `${Math.ceil(ms)}ms`;

/** @type {(path: string, query: NonNullable<Request["query"]>) => string} */
export function withQuery(path, query) {
  let search = "";
  for (const name in query) {
    const value = query[name];
    if (value === undefined || value === false) continue;
    // `fetch` encodes an apostrophe too. A retry must have the same bytes, whichever way it takes.
    search += (search ? "&" : "?") + (value === true ? name : `${name}=${encodeURIComponent(value ?? "").replaceAll("'", "%27")}`);
  }
  return path + search;
}

/**
 * The error of a read that has no answer, or an unreadable one.
 *
 * @param {unknown} cause
 */
export function failureOf(cause) {
  if (cause instanceof DhlrsError) return cause;
  if (cause instanceof SyntaxError) return new DhlrsError("bad_answer", `the answer is unreadable: ${cause.message}`, { cause });
  return new DhlrsError("unavailable", `the node does not answer: ${describe(cause)}`, { cause });
}

/**
 * The error in a text, or `undefined` if the text is not from a node.
 *
 * @param {string} text
 * @param {number} [status]
 */
export function errorOf(text, status) {
  try {
    const { kind, message, hint } = JSON.parse(text).error;
    return typeof kind === "string" ? new DhlrsError(kind, message, { hint, status }) : undefined;
  } catch {
    return undefined;
  }
}

/** @type {(response: Reply, isWrite: boolean) => Promise<DhlrsError>} */
async function refusalOf(response, isWrite) {
  const { status } = response;
  const error = errorOf(await textOf(response, ERROR_BYTES_MAX).catch(() => ""), status);
  if (error) return error;
  const [cause, hint] = SIZE_REFUSALS[status] ?? [];
  if (cause) return new DhlrsError("bad_answer", `${cause} (status ${status})`, { hint, status });
  const message = `the answer has the status ${status}, and is not from a node`;
  // A proxy may have passed the write on before it failed.
  if (isWrite && status >= 500) return outcomeUnknown(message, { status });
  return new DhlrsError(status >= 500 ? "unavailable" : "bad_answer", message, { status });
}

/** @type {(why: string, details: { cause?: unknown, status?: number }) => DhlrsError} */
export function outcomeUnknown(why, details) {
  const hint = "the write may or may not have been applied: read the path before you repeat the write";
  return new DhlrsError("outcome_unknown", `the outcome of the write is unknown: ${why}`, { ...details, hint });
}

/** @param {any} error A browser does not name the cause of a network error. */
function wasNotSent(error) {
  const cause = error?.cause ?? error;
  return cause?.syscall === "connect" || NOT_CONNECTED.test(`${cause?.code} ${cause?.message} ${error?.message}`);
}

/** @param {any} error */
const describe = (error) => String(error?.cause?.message || error?.cause?.code || error?.message || error);

/** @type {(response: Reply, bytesMax: number) => Promise<string>} */
async function textOf({ body, wholeText }, bytesMax) {
  if (wholeText && new TextEncoder().encode(wholeText).length > bytesMax) throw tooLarge(bytesMax);
  if (!body) return wholeText ?? "";
  const [reader, decoder] = [body.getReader(), new TextDecoder()];
  let [text, bytes] = ["", 0];
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    bytes += piece.value.length;
    if (bytes > bytesMax) {
      await reader.cancel();
      throw tooLarge(bytesMax);
    }
    text += decoder.decode(piece.value, { stream: true });
  }
  return text;
}

/** @param {number} bytesMax */
export function tooLarge(bytesMax) {
  const hint = "read less at once, or raise the client's `answerBytesMax`";
  return new DhlrsError("too_large", `the answer has more than ${bytesMax} bytes`, { hint });
}
