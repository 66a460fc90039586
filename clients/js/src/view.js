// A followed value for a page: the last state of the stream, with the own writes that it does not contain yet.

import { formatDocument } from "./documents.js";
import { edited, isShifted } from "./edits.js";
import { isSame } from "./patches.js";
import { scopeOf } from "./paths.js";

/** @import { Edit } from "./edits.js" */
/** @import { OwnWrite, OwnWrites } from "./own-writes.js" */
/** @import { State } from "./patches.js" */
/** @import { Found } from "./queries.js" */

/** The wait for a state that contains an acknowledged write. After it, the view reads its value. */
const ECHO_MS_MAX = 2_000;
/** The writes on top of a state. Each new state applies all of them again, so the oldest ones beyond this wait for the stream. */
const SHOWN_WRITES_MAX = 256;

/**
 * @typedef {object} Source The states of a path or a query.
 * @property {boolean} isQuery
 * @property {(signal?: AbortSignal) => AsyncGenerator<State, void>} events
 * @property {(state: State) => any} value
 * @property {(signal: AbortSignal) => Promise<any>} read Reads the value without the stream.
 */

/**
 * Pass `subscribe` and `getSnapshot` to React's `useSyncExternalStore`. `DocumentStore.view` returns it.
 *
 * @template [T=any]
 */
export class View {
  #path;
  #source;
  #own;
  #user;
  /** @type {Set<{ listener: () => void }>} */
  #listeners = new Set();
  /** @type {{ value?: any, revision?: string, data?: unknown, error?: unknown }} */
  #state = {};
  /** @type {Map<OwnWrite, string | undefined>} The writes on top of the state, with the revision of each acknowledged one. */
  #writes = new Map();
  /** @type {any} */
  #shown;
  #subscribed = new AbortController();
  #streaming = new AbortController();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #echoTimer;

  /**
   * @param {string} path
   * @param {Source} source
   * @param {OwnWrites} own
   * @param {import("./present-user.js").PresentUser} [user]
   */
  constructor(path, source, own, user) {
    this.#path = path;
    this.#source = source;
    this.#own = own;
    this.#user = user;
  }

  /**
   * The value, which is the same object until it changes. `undefined`: none has arrived. It throws a refusal of the node.
   *
   * @returns {T | undefined}
   */
  getSnapshot = () => {
    if (this.#state.error) throw this.#state.error;
    return this.#shown;
  };

  /** Calls `listener` after each change, until the returned function is called. */
  subscribe = (/** @type {() => void} */ listener) => {
    const entry = { listener };
    if (this.#listeners.size === 0) this.#start();
    this.#listeners.add(entry);
    return () => {
      if (this.#listeners.delete(entry) && this.#listeners.size === 0) this.#stop();
    };
  };

  #start() {
    const { signal } = (this.#subscribed = new AbortController());
    globalThis.document?.addEventListener("visibilitychange", () => this.#stream(), { signal });
    this.#user?.onChange(() => this.#restart(), signal);
    this.#own.listen((write) => this.#take(write), signal);
    void this.#stream();
  }

  #stop() {
    this.#subscribed.abort();
    this.#streaming.abort();
    this.#writes.clear();
    clearTimeout(this.#echoTimer);
    this.#echoTimer = undefined;
    // The next listener may belong to another user.
    if (!this.#user) return;
    this.#state = {};
    this.#shown = undefined;
  }

  /** Forgets the value, the error and the writes of the former user. */
  #restart() {
    this.#stop();
    this.#start();
    this.#notify();
  }

  async #stream() {
    this.#streaming.abort();
    if (globalThis.document?.hidden) return;
    const streaming = (this.#streaming = new AbortController());
    try {
      for await (const event of this.#source.events(streaming.signal)) {
        if (event.name !== "state") continue;
        const value = isSame(event.data, this.#state.data) ? this.#state.value : this.#source.value(event);
        this.#state = { value, revision: event.id, data: event.data };
        this.#drop(this.#acknowledged().filter((write) => isAhead(this.#writes.get(write), event.id) !== true));
      }
    } catch (error) {
      if (streaming.signal.aborted) return;
      streaming.abort();
      this.#state = { error };
      this.#notify();
    }
  }

  /** @param {OwnWrite} write */
  #take(write) {
    if (write.userChanges !== this.#user?.changes) return;
    const { labels } = scopeOf(write.path);
    if (scopeOf(this.#path).labels.some((label, at) => at < labels.length && label !== labels[at])) {
      if (!isShifted(this.#path, write)) return;
      write = { ...write, value: undefined };
    }
    const [oldest] = this.#writes.set(write, undefined).keys();
    if (this.#writes.size > SHOWN_WRITES_MAX) this.#writes.delete(oldest);
    write.written.then(({ revision }) => this.#acknowledge(write, revision), () => this.#writes.has(write) && this.#drop([write]));
    this.#show(this.#edited(this.#shown, [write]));
  }

  /** @type {(write: OwnWrite, revision: string) => void} */
  #acknowledge(write, revision) {
    if (!this.#writes.has(write)) return;
    this.#writes.set(write, revision);
    if (isAhead(revision, this.#state.revision) === false) this.#drop([write]);
    else this.#awaitEcho();
  }

  /** A stream does not repeat an equal state. So none comes if a write has changed nothing, or another writer has undone it. */
  #awaitEcho() {
    const writes = this.#echoTimer ? [] : this.#acknowledged();
    if (writes.length === 0) return;
    this.#echoTimer = setTimeout(async () => {
      const state = this.#state;
      const left = writes.filter((write) => this.#writes.has(write));
      if (globalThis.document?.hidden || state.error) {
        this.#state = { error: state.error, value: this.#edited(state.value, left) };
        this.#drop(left);
      } else if (!left.some((write) => write.value) || ((await this.#isCurrent(state.value)) && state === this.#state)) {
        this.#drop(left);
      }
      this.#echoTimer = undefined;
      this.#awaitEcho();
    }, ECHO_MS_MAX);
  }

  /** @type {(value: any) => Promise<boolean>} `false` also if the read fails. The stream reports outages. */
  #isCurrent(value) {
    const textOf = (/** @type {any} */ value) => formatDocument((this.#source.isQuery ? value?.rows : value) ?? null);
    return this.#source.read(this.#subscribed.signal).then((read) => textOf(read) === textOf(value)).catch(() => false);
  }

  #acknowledged() {
    return [...this.#writes.keys()].filter((write) => this.#writes.get(write));
  }

  /** @param {OwnWrite[]} writes */
  #drop(writes) {
    for (const write of writes) this.#writes.delete(write);
    this.#show(this.#edited(this.#state.value, this.#writes.keys()));
  }

  /** @type {(value: any, writes: Iterable<OwnWrite>) => any} */
  #edited(value, writes) {
    for (const write of writes) {
      const isWhole = write.op === "set" && write.path === this.#path;
      if (!write.value || (!isWhole && this.#followsShift(write))) continue;
      if (this.#source.isQuery) value &&= editedRows(value, write);
      else if (value !== undefined || isWhole) value = edited(value, this.#path, write) ?? null;
    }
    return value;
  }

  /** @type {(write: OwnWrite) => boolean} Whether a position of the write may select another item in the store than in the state. */
  #followsShift(write) {
    return [...this.#writes.keys()].find((earlier) => earlier === write || isShifted(write.path, earlier)) !== write;
  }

  /** @param {unknown} value */
  #show(value) {
    if (Object.is(value, this.#shown)) return;
    this.#shown = value;
    this.#notify();
  }

  /** React resets a bound input, and its caret, unless it learns the new value during the input's event. */
  #notify() {
    for (const { listener } of [...this.#listeners]) {
      try {
        listener();
      } catch (error) {
        // The exception is reported, but fails neither the write nor the stream.
        void Promise.reject(error);
      }
    }
  }
}

/** @type {(found: Found, write: Edit) => Found} */
function editedRows(found, write) {
  const rows = found.rows.map((row) => {
    const value = edited(row.value, row.path, write);
    return value === row.value ? row : { ...row, value };
  });
  return found.rows.every((row, at) => row === rows[at]) ? found : { ...found, rows: rows.filter((row) => row.value !== undefined) };
}

/** Whether a revision is later than another. `undefined`: they are not of one history, whose incarnations share 8 digits. */
function isAhead(revision = "", other = "") {
  const [incarnation, number] = revision.split("/");
  const [otherIncarnation, otherNumber] = other.split("/");
  return otherNumber && incarnation.slice(0, 8) === otherIncarnation.slice(0, 8) ? Number(number) > Number(otherNumber) : undefined;
}
