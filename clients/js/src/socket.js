// One WebSocket, and its calls. Each call is one attempt: retries and the order of writes are decided above it.

import { DhlrsError } from "./errors.js";

/** The calls that a node executes for one socket at a time. */
const CALLS_MAX = 256;
/** A message ends before it exceeds one of these. */
const MESSAGE_CHARACTERS_MAX = 16 << 10;
const MESSAGE_LINES_MAX = 128;
/** The wait of a call for the handshake, once the host is reached. After it, the call uses `fetch`. */
const HANDSHAKE_MS_MAX = 2_000;
/** The checks of a socket are counted rather than timed, so that a blocked event loop does not look like a silent node. */
const CHECK_MS = 1_000;
const OPENING_CHECKS_MAX = 30;
/** After so many checks without a message, the client asks for a sign of life. A stream has one every 15 s. */
const QUIET_CHECKS = 2;
const QUIET_STREAM_CHECKS = 20;
const PING_CHECKS_MAX = 6;
/** A node closes an idle socket after 60 s, and so do many proxies. */
const IDLE_MS_MAX = 45_000;

const ANSWER = /^(\d+)\t(\d+)(?:\t([^\t]*)(?:\t(.*))?)?/s;

/** @typedef {Pick<Response, "ok" | "status" | "body"> & { headers: Pick<Headers, "get">, wholeText?: string }} Reply */

/**
 * One attempt of a request.
 *
 * @typedef {object} Attempt
 * @property {boolean} isWrite
 * @property {boolean} isStream If it began with `fetch`, it would keep its connection for good.
 * @property {number} timeoutMs
 * @property {AbortController} stop
 * @property {boolean} isStopped
 * @property {((reason: unknown) => void) | undefined} onStop Is called with `stop.abort`. A listener of its signal would cost more than the call.
 * @property {boolean} mayHaveActed
 */

/**
 * @typedef {object} Listener
 * @property {() => void} onReach The connection to the host exists. Before that, `fetch` would fail alike.
 * @property {(message: string | Uint8Array) => void} onMessage
 * @property {(cause: unknown) => void} onClose
 */

/** @typedef {{ send: (text: string) => void, close: () => void, keepAlive: (isKept: boolean) => void }} Wire */
/** @typedef {(listener: Listener) => Wire} Open */

/**
 * @typedef {object} Call
 * @property {string} json
 * @property {string} token
 * @property {Attempt} attempt
 * @property {(reply: Reply | undefined) => void} resolve
 * @property {(error: unknown) => void} reject
 * @property {number} id 0 until it is sent.
 * @property {number} arrivals The messages that had arrived when it was sent.
 * @property {ReadableStreamDefaultController<Uint8Array> | undefined} body Takes the pieces of its answer.
 * @property {ReturnType<typeof setTimeout> | undefined} handshakeTimer
 */

export class Socket {
  /** @type {"connecting" | "shaking hands" | "open" | "closed"} */
  #state = "connecting";
  /** @type {Wire | undefined} */
  #wire;
  #onOutcome;
  /** @type {Set<Call>} The calls that are not sent yet, oldest first. */
  #waiting = new Set();
  /** @type {Map<number, Call>} */
  #sent = new Map();
  /** @type {number[]} */
  #cancelled = [];
  #lastId = 0;
  #isFlushDue = false;
  #arrivals = 0;
  #arrivedAtMs = Date.now();
  #silentChecks = 0;
  /** The checks since the unanswered ping. 0: there is none. */
  #pingChecks = 0;
  #hasAnswered = false;
  /** A call has timed out in silence. The socket only finishes its calls. */
  #isSuspect = false;
  #checks = setInterval(() => this.#check(), CHECK_MS);
  /** Successive answers often have equal headers. */
  #headers = { json: "", headers: headersOf("{}") };

  /**
   * @param {Open} open
   * @param {(hasWorked: boolean) => void} onOutcome Gets `true` at the first answer, and `false` if a reached host has given none.
   */
  constructor(open, onOutcome) {
    this.#onOutcome = onOutcome;
    Object(this.#checks).unref?.();
    try {
      this.#wire = open({ onReach: () => this.#reach(), onMessage: (message) => this.#receive(message), onClose: (cause) => this.#close(cause) });
    } catch (cause) {
      // The policy of a page can forbid the socket.
      this.#reach();
      this.#close(cause);
    }
  }

  get isOpen() {
    return this.#state === "open";
  }

  /** Timers do not run while a device sleeps, so this looks at the clock too. */
  takesCalls() {
    if (this.isOpen && this.#sent.size === 0 && this.#isIdle()) this.#close(undefined);
    return this.#state !== "closed" && !this.#isSuspect;
  }

  /** @type {(json: string, token: string, attempt: Attempt) => Promise<Reply | undefined>} `undefined`: the call needs `fetch`. */
  send(json, token, attempt) {
    return new Promise((resolve, reject) => {
      if (attempt.isStopped) attempt.stop.signal.throwIfAborted();
      if (this.#state === "closed") return resolve(undefined);
      /** @type {Call} */
      const call = { json, token, attempt, resolve, reject, id: 0, arrivals: 0, body: undefined, handshakeTimer: undefined };
      attempt.onStop = (reason) => this.#stop(call, reason);
      this.#waiting.add(call);
      if (this.#state === "shaking hands") this.#limitHandshake(call);
      this.#flushSoon();
    });
  }

  #reach() {
    this.#state = "shaking hands";
    for (const call of this.#waiting) this.#limitHandshake(call);
  }

  /** @param {Call} call */
  #limitHandshake(call) {
    // A proxy may hold the handshake. Then only the first calls wait for it.
    const waitMs = this.#silentChecks > HANDSHAKE_MS_MAX / CHECK_MS ? 0 : Math.min(HANDSHAKE_MS_MAX, call.attempt.timeoutMs / 4);
    call.handshakeTimer = setTimeout(() => {
      this.#waiting.delete(call);
      call.resolve(undefined);
      this.#flushSoon();
    }, waitMs);
  }

  /** The calls of one task share a message. */
  #flushSoon() {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    void Promise.resolve().then(() => this.#flush());
  }

  #flush() {
    this.#isFlushDue = false;
    if (this.isOpen) {
      while (this.#cancelled.length > 0) this.#wire?.send(`\n${this.#cancelled.splice(0, MESSAGE_LINES_MAX).join("\n")}`);
      while (this.#waiting.size > 0 && this.#sent.size < CALLS_MAX) this.#wire?.send(this.#nextMessage());
    }
    // A pending connection would keep a process alive.
    if (this.#state === "connecting" && this.#waiting.size === 0) this.#close(undefined);
    this.#wire?.keepAlive(this.#sent.size + this.#waiting.size > 0);
  }

  #nextMessage() {
    let [token, lines, count] = ["", "", 0];
    for (const call of this.#waiting) {
      const isFull = lines.length + call.json.length > MESSAGE_CHARACTERS_MAX || count === MESSAGE_LINES_MAX || this.#sent.size === CALLS_MAX;
      if (count++ > 0 && (isFull || call.token !== token)) break;
      token = call.token;
      do this.#lastId = (this.#lastId % 2 ** 30) + 1;
      while (this.#sent.has(this.#lastId));
      call.id = this.#lastId;
      call.arrivals = this.#arrivals;
      call.attempt.mayHaveActed = call.attempt.isWrite;
      this.#waiting.delete(call);
      this.#sent.set(call.id, call);
      lines += `\n${call.id}\t${call.json}`;
    }
    return token + lines;
  }

  /** @param {string | Uint8Array} message */
  #receive(message) {
    if (this.#state === "closed") return;
    this.#arrivals++;
    this.#arrivedAtMs = Date.now();
    this.#silentChecks = this.#pingChecks = 0;
    try {
      if (!this.isOpen) this.#greet(message);
      else if (typeof message !== "string") this.#takePiece(message);
      else for (const line of message.split("\n")) if (line) this.#takeLine(line);
    } catch (cause) {
      this.#close(cause);
    }
    if (this.#waiting.size > 0) this.#flush();
    else if (this.#sent.size === 0) this.#wire?.keepAlive(false);
  }

  /** @param {string | Uint8Array} message */
  #greet(message) {
    if (message !== "") throw new SyntaxError("the socket does not lead to a node");
    this.#state = "open";
    for (const call of this.#waiting) clearTimeout(call.handshakeTimer);
  }

  /** @param {string} line */
  #takeLine(line) {
    const [, id, status, json, wholeText] = ANSWER.exec(line) ?? [];
    if (id === "0") throw new SyntaxError(`the node has refused a message: ${wholeText}`);
    const call = this.#sent.get(Number(id));
    if (!call) return;
    if (status === "0") return this.#end(call, new Error("the answer has broken off"));
    if (!this.#hasAnswered) this.#onOutcome((this.#hasAnswered = true));
    if (json !== this.#headers.json) this.#headers = { json, headers: headersOf(json) };
    const body = wholeText !== undefined ? null : new ReadableStream({ start: (own) => void (call.body = own), cancel: () => this.#cancel(call) });
    if (!body) this.#sent.delete(call.id);
    // A node marks the refusals of an overload like this. The limits of its sockets do not apply to a request.
    if (!body && !call.attempt.isWrite && !call.attempt.isStream && this.#headers.headers.get("connection") === "close") return call.resolve(undefined);
    call.resolve({ ok: status[0] === "2", status: Number(status), headers: this.#headers.headers, body, wholeText });
  }

  /** @param {Uint8Array} message */
  #takePiece(message) {
    const call = this.#sent.get(new DataView(message.buffer, message.byteOffset).getUint32(0));
    if (message.length > 4) return call?.body?.enqueue(message.subarray(4));
    call?.body?.close();
    this.#sent.delete(call?.id ?? 0);
  }

  /** @type {(call: Call, reason: unknown) => void} */
  #stop(call, reason) {
    if (!this.#waiting.has(call) && this.#sent.get(call.id) !== call) return;
    this.#isSuspect ||= call.id > 0 && call.arrivals === this.#arrivals && reason instanceof DhlrsError && reason.kind === "timeout";
    this.#cancel(call);
    this.#end(call, reason);
  }

  /** @param {Call} call */
  #cancel(call) {
    if (this.#sent.delete(call.id)) this.#cancelled.push(call.id);
    this.#flushSoon();
  }

  /** @type {(call: Call, error: unknown) => void} */
  #end(call, error) {
    clearTimeout(call.handshakeTimer);
    this.#waiting.delete(call);
    this.#sent.delete(call.id);
    call.body?.error(error);
    call.reject(error);
  }

  #isIdle() {
    return Math.abs(Date.now() - this.#arrivedAtMs) > IDLE_MS_MAX;
  }

  #check() {
    if (!this.isOpen) {
      if (++this.#silentChecks > OPENING_CHECKS_MAX) this.#close(new DhlrsError("timeout", "the connection is not established"));
    } else if (this.#sent.size === 0) {
      if (this.#isSuspect || this.#isIdle()) this.#close(undefined);
    } else {
      const isWaiting = this.#isSuspect || [...this.#sent.values()].some((call) => !call.body);
      if (++this.#silentChecks < (isWaiting ? QUIET_CHECKS : QUIET_STREAM_CHECKS) && this.#pingChecks === 0) return;
      if (this.#pingChecks++ === 0) this.#wire?.send("");
      if (this.#pingChecks > PING_CHECKS_MAX) this.#close(new DhlrsError("timeout", "the socket has been silent"));
    }
  }

  /** @param {unknown} cause `undefined`: the socket has no calls. */
  #close(cause) {
    if (this.#state === "closed") return;
    const isReached = this.#state !== "connecting";
    this.#state = "closed";
    clearInterval(this.#checks);
    this.#wire?.close();
    if (isReached && !this.#hasAnswered && cause) this.#onOutcome(false);
    for (const call of [...this.#waiting, ...this.#sent.values()]) {
      // A write that was sent is in doubt. A read can be sent again, and a stream reopens on a new socket.
      if (isReached && !call.attempt.mayHaveActed && !(call.attempt.isStream && this.#hasAnswered)) call.resolve(undefined);
      this.#end(call, cause);
    }
  }
}

/** @type {(json: string) => Reply["headers"]} Its names must be in lower case. */
function headersOf(json) {
  const members = JSON.parse(json);
  return { get: (name) => members[name] ?? null };
}
