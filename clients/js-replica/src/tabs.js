// One tab holds the replica, by a Web Lock. The others send their calls to it, and retry them at its successor.
// A tab gives up the lock before it is frozen. If its browser gives no notice of that, another tab steals the lock.

import { DhlrsError } from "./client/errors.js";
import { outcomeUnknown } from "./client/http.js";
import { Holder } from "./holder.js";
import { lockOf } from "./platform.js";

/** @import { Answer, Call } from "./runner.js" */

const PING_MS = 1_000;
/** The unanswered pings after which a holder counts as frozen. The number doubles each time, in case it was only busy. */
const FIRST_PINGS_MAX = 8;
/** A store recognises the retry of a write for 60 s. */
const REPEAT_MS_MAX = 45_000;

/**
 * @typedef {object} Pending
 * @property {Call} call
 * @property {number} [sentAt] The time at which a holder first got it.
 * @property {(answer: Answer) => void} resolve
 * @property {(error: unknown) => void} reject
 */

export class Tabs {
  /** @type {Set<(store?: string) => void>} Each gets a changed store or live query, "" for the status, or nothing if anything may have changed. */
  listeners = new Set();
  isClosed = false;
  /** @type {string | undefined} The name under which the page has opened an invited replica. Its calls reach no other. */
  owner;
  /** @type {DhlrsError | undefined} Why the replica has closed. `undefined`: it is open, or the page has closed it. */
  endedBy;
  #database;
  #channel;
  /** @type {Map<string, Pending>} */
  #pending = new Map();
  /** @type {string | undefined} The id of the present holder. */
  #term;
  /** @type {Holder | undefined} */
  #holder;
  /** Gives up the lock, or the wait for it. */
  #release = new AbortController();
  /** @type {Promise<void>} */
  #released;
  #isFrozen = false;
  /** Aborts when the replica closes. */
  closing = new AbortController();
  #pings = { unanswered: 0, max: FIRST_PINGS_MAX, timer: setInterval(() => this.#ping(), PING_MS) };

  /**
   * @param {string} database
   * @param {import("./user.js").User} [user] Without one, the replica joins by an invitation.
   */
  constructor(database, user) {
    this.#database = database;
    this.user = user;
    this.#channel = new BroadcastChannel(lockOf(database));
    this.#channel.onmessage = ({ data }) => this.#receive(data);
    this.#post({ type: "ping" });
    this.#released = this.#compete(false);
    const { signal } = this.closing;
    globalThis.document?.addEventListener("freeze", () => this.#freeze(), { signal });
    globalThis.document?.addEventListener("resume", () => this.#resume(), { signal });
    globalThis.addEventListener?.("pagehide", () => this.#freeze(), { signal });
    globalThis.addEventListener?.("pageshow", () => this.#resume(), { signal });
  }

  /** @type {(call: Call) => Promise<Answer>} A call with a `key` is a write. */
  call(call) {
    return new Promise((resolve, reject) => {
      if (this.isClosed) return reject(this.endedBy ?? closed());
      const [id, pending] = [crypto.randomUUID(), { call: { ...call, owner: this.owner }, resolve, reject }];
      if (this.#term) this.#send(id, pending);
      this.#pending.set(id, pending);
    });
  }

  /** @param {DhlrsError} [cause] The error of all further calls. */
  async close(cause) {
    if (!this.isClosed) this.endedBy = cause;
    this.isClosed = true;
    clearInterval(this.#pings.timer);
    this.closing.abort();
    this.#channel.close();
    this.#release.abort();
    for (const { call, reject } of this.#pending.values()) reject(call.key ? outcomeUnknown("the replica was closed", {}) : (cause ?? closed()));
    this.#notify();
    await this.#released;
  }

  /** A frozen tab of Chromium still answers pings, but its database stands still. */
  #freeze() {
    this.#isFrozen = true;
    this.#release.abort();
  }

  #resume() {
    if (!this.#isFrozen) return;
    this.#isFrozen = false;
    this.#post({ type: "ping" });
    this.#released = this.#compete(false);
    this.#notify();
  }

  /** @param {boolean} steal */
  async #compete(steal) {
    const release = (this.#release = new AbortController());
    const { signal } = release;
    try {
      await navigator.locks.request(this.#channel.name, steal ? { steal } : { signal }, () => this.#hold(signal));
    } catch (error) {
      if (signal.aborted) return;
      release.abort();
      // Another tab has taken this one for frozen.
      if (Object(error).name === "AbortError") this.#released = this.#compete(false);
      else for (const id of this.#pending.keys()) this.#settle({ id, error });
    }
  }

  /** @param {AbortSignal} signal */
  async #hold(signal) {
    if (signal.aborted) return;
    const holder = new Holder(this.#database, this.user, (store) => {
      this.#post({ type: "changed", store });
      this.#notify(store);
    });
    this.#holder = holder;
    this.#beginTerm(crypto.randomUUID());
    this.#post({ type: "holder", term: this.#term });
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    this.#holder = this.#term = undefined;
    this.#post({ type: "ping" });
    holder.close();
  }

  /** A tab that is frozen without notice keeps its lock. */
  #ping() {
    const pings = this.#pings;
    if (this.#holder || this.#isFrozen || (globalThis.document?.hidden && this.#pending.size === 0)) return;
    // The token function of the holder's tab may be stuck with an expired token.
    void this.user?.token().then((token) => this.#post({ type: "token", token }), () => {});
    if (pings.unanswered++ < pings.max) return this.#post({ type: "ping" });
    [pings.unanswered, pings.max] = [0, 2 * pings.max];
    this.#release.abort();
    this.#released = this.#compete(true);
  }

  /** @param {any} message */
  #receive(message) {
    const { type, term, id } = message;
    if (type === "changed") this.#notify(message.store);
    else if (type === "token" && this.#holder && this.user?.offer(message.token)) void this.#serve({ op: "linkNow", store: "" }, () => {});
    else if (type === "answer" && term === this.#term) this.#settle(message);
    else if (type === "holder" && !this.#holder) this.#beginTerm(term);
    else if (type === "ping" && this.#holder) this.#post({ type: "holder", term: this.#term });
    else if (type === "call" && term === this.#term) void this.#serve(message.call, (result) => this.#post({ type: "answer", term, id, ...result }));
  }

  /** @param {string} term */
  #beginTerm(term) {
    this.#pings.unanswered = 0;
    if (term === this.#term) return;
    this.#term = term;
    for (const [id, pending] of this.#pending) this.#send(id, pending);
    this.#notify();
  }

  /** @type {(id: string, pending: Pending) => void} */
  #send(id, pending) {
    const { call } = pending;
    pending.sentAt ??= Date.now();
    if (call.key && Date.now() - pending.sentAt > REPEAT_MS_MAX) {
      this.#settle({ id, error: outcomeUnknown("the tab that held the replica has not answered", {}) });
    } else if (this.#holder) {
      void this.#serve(call, (result) => this.#settle({ id, ...result }));
    } else {
      this.#post({ type: "call", term: this.#term, id, call });
    }
  }

  /** @type {(call: Call, reply: (result: { answer?: Answer, error?: object }) => void) => Promise<void>} */
  async #serve(call, reply) {
    const holder = this.#holder;
    try {
      const answer = await holder?.call(call);
      if (answer) reply({ answer });
    } catch (error) {
      const { kind, message = String(error), hint } = Object(error);
      if (holder === this.#holder) reply({ error: { kind, message, hint } });
    }
  }

  /** @param {{ id: string, answer?: Answer, error?: any }} result */
  #settle({ id, answer, error }) {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    if (answer) pending?.resolve(answer);
    else pending?.reject(new DhlrsError(error.kind ?? "unavailable", error.message, { hint: error.hint }));
  }

  /** @param {object} message */
  #post(message) {
    if (!this.isClosed) this.#channel.postMessage(message);
  }

  /** @param {string} [store] */
  #notify(store) {
    for (const listener of this.listeners) listener(store);
  }
}

const closed = () => new DhlrsError("closed", "the replica was closed");
