// One request, and its failures as errors.

import { DhlrsError } from "./errors.js";
import { exchange, fetchKind, withoutProxy } from "./node-http.js";
import { parseTyped } from "./values.js";
import { warnOfNotes } from "./warnings.js";

/** @import { Reply } from "./node-http.js" */

const TIMEOUT_MS = 60_000;
const ANSWER_BYTES_MAX = 256 << 20;
/** The most that is read of the body of an error. */
const ERROR_BYTES_MAX = 64 << 10;
/** A node refuses a token before it reads the body, so the sender of a large one may see no answer. */
export const REPEATED_CHARACTERS_MAX = 16 << 10;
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
 * @property {import("./present-user.js").Caller[]} [callers] The operations in the request. It is sent only with their token.
 * @property {boolean} [isUntimed] Only `signal` ends the request.
 */

/** The URL, the token and the limits that all requests to one node share. */
export class Http {
  #url;
  #prefix;
  #bearer;
  #timeoutMs;
  #isOnLoopback;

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
    this.hasTls = protocol === "https:";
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
    const { body } = request;
    const isLean = fetchKind() === "node" && !request.isUntimed && (body === undefined || String(body).length <= REPEATED_CHARACTERS_MAX);
    return this.#send(path, request, isLean, async (response) => ({
      json: parse(await textOf(response, this.answerBytesMax)),
      revision: response.headers.get("ETag")?.replace(/^W\/|"|;.*/g, "") ?? "",
      leader: response.headers.get("Dhlrs-Leader") ?? undefined,
      incompleteUntil: response.headers.get("Dhlrs-Incomplete-Until") ?? undefined,
    }));
  }

  /**
   * Sends a request once. The timeout covers `read`.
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

  /** @type {<T>(path: string, request: Request, isLean: boolean, read: (response: Reply) => T | Promise<T>) => Promise<T>} */
  async #send(path, { method = "GET", query = {}, headers, body, signal, isUntimed, callers, msMax = Infinity, isWrite = method !== "GET" }, isLean, read) {
    signal?.throwIfAborted();
    const url = this.#prefix + withQuery(path, query);
    const all = { ...headers };
    // An invalid header is a mistake of the caller, and no failure of the request.
    if (Object.values(all).some((value) => /[^ -~]/.test(value))) new Headers(all);
    const stop = new AbortController();
    const abort = () => stop.abort(signal?.reason);
    const timeoutMs = Math.min(this.#timeoutMs, msMax);
    const late = () => stop.abort(new DhlrsError("timeout", `no answer within ${timeoutMs} ms`));
    const timer = isUntimed ? undefined : setTimeout(late, timeoutMs);
    signal?.addEventListener("abort", abort);
    let mayHaveActed = false;
    try {
      const init = { method, headers: all, body, signal: stop.signal };
      const isRepeatable = typeof body === "string" ? body.length <= REPEATED_CHARACTERS_MAX : !body;
      const response = await this.#bearer.send(async (token) => {
        if (token) all.Authorization = `Bearer ${token}`;
        else delete all.Authorization;
        mayHaveActed = isWrite && !isLean;
        const answer = await (isLean
          ? exchange(this.#url, url, init, (isOk) => (isOk ? this.answerBytesMax : ERROR_BYTES_MAX), () => (mayHaveActed = isWrite))
          : fetch(this.#url.origin + url, { ...init, headers: new Headers(all), ...FETCH_OPTIONS, ...(this.#isOnLoopback && withoutProxy()) }));
        mayHaveActed &&= answer.status !== 401;
        return answer;
      }, { isRepeatable, isWrite, signal: stop.signal, callers });
      if (!response.ok) throw await refusalOf(response, isWrite);
      warnOfNotes(JSON.parse(response.headers.get("Dhlrs-Notes") ?? "[]"));
      return await read(response);
    } catch (cause) {
      if (cause instanceof DhlrsError && cause.status !== null) throw cause;
      if (mayHaveActed && !wasNotSent(cause)) throw outcomeUnknown(describe(cause), { cause });
      signal?.throwIfAborted();
      throw failureOf(cause);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
  }
}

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
  if (wholeText === null) throw tooLarge(bytesMax);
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
