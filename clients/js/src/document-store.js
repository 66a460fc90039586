import { BaseStore } from "./base-store.js";
import { decode, formatDocument } from "./documents.js";
import { Followed } from "./followed.js";
import { durationOf, withQuery } from "./http.js";
import { Claim } from "./lock.js";
import { checkedChange, warnOfCallback, warnOfQuery } from "./mistakes.js";
import { OwnWrites } from "./own-writes.js";
import { isPattern, pathOf } from "./paths.js";
import { ROWS, foundOf, optionsOf } from "./queries.js";
import { RowFiles, mayHaveRowFiles } from "./row-files.js";
import { listingOf } from "./rows.js";
import { revive } from "./values.js";
import { View } from "./view.js";
import { warn, warnOfQueryNotes } from "./warnings.js";
import { changesOf } from "./watch.js";

/** @import { Edit } from "./edits.js" */
/** @import { Request } from "./http.js" */
/** @import { Lock } from "./lock.js" */
/** @import { Path } from "./paths.js" */
/** @import { PresentUser } from "./present-user.js" */
/** @import { Found, Query } from "./queries.js" */
/** @import { Listing } from "./rows.js" */
/** @import { Position, ReadOptions, Step, WriteOptions, Written } from "./store.js" */
/** @import { StreamOptions, Streams } from "./streams.js" */
/** @import { Decimal, Float, Timestamp } from "./values.js" */
/** @import { Change } from "./watch.js" */

/**
 * With `files`, an attachment is `{ $file: { name, type, size, hash } }`, and not `null`. A write accepts this object at the same path.
 *
 * @typedef {{ files?: boolean }} FileOptions
 */

/**
 * In a replicated store, `at` is a past time or history `stamp`, and `reach` is a `token` of another replica to wait for.
 *
 * @typedef {ReadOptions & FileOptions & { at?: string | Date | Timestamp, reach?: string }} GetOptions
 */

/**
 * `T`, which the compiler never infers from the use of a result. So a call without a type argument returns `any`. `NoInfer` would need
 * TypeScript 5.4.
 *
 * @template T
 * @typedef {[T][T extends unknown ? 0 : never]} Stated
 */

/**
 * A followed value: the result of a query, or a document, which is `null` while it is missing.
 *
 * @template T
 * @typedef {T extends Found ? Stated<T> : Stated<T> | null} Current
 */

/** One store. `Connection.store` returns it. */
export class DocumentStore extends BaseStore {
  #streams;
  #parse;
  #own;

  /**
   * @param {Pick<import("./nodes.js").Nodes, "json" | "send" | "answerBytesMax" | "parse"> & { user?: PresentUser }} nodes
   * @param {Pick<Streams, "events">} streams
   * @param {string} prefix
   * @param {string} name
   * @param {Pick<import("./order.js").WriteOrder, "inTurn" | "inSlot">} order
   */
  constructor(nodes, streams, prefix, name, order) {
    super(nodes, `/v2${prefix}`, name, order);
    this.#streams = streams;
    this.#parse = nodes.parse;
    this.#own = OwnWrites.of(nodes, this._url(""));
  }

  /**
   * The document at a path. `undefined`: it is missing.
   *
   * @template [T=any] The type of the document. It is not checked at run time.
   * @param {Path} [path]
   * @param {GetOptions} [options]
   * @returns {Promise<Stated<T> | undefined>}
   */
  async get(path = "", options) {
    return (await this.read(path, options))?.value;
  }

  /**
   * As `get`, with the revision for a later `if`.
   *
   * @template [T=any]
   * @param {Path} [path]
   * @param {GetOptions} [options]
   * @returns {Promise<{ value: Stated<T>, revision: string, notes?: import("./warnings.js").Note[] } | undefined>}
   */
  async read(path = "", { at, reach, files, signal, ...others } = {}) {
    warnOfQuery(others);
    const found = await this._read(path, { query: { at: typeof at === "object" ? revive(at).toJSON() : at, reach, files }, signal });
    return found && { value: decode(found.json), revision: found.revision, ...(found.notes && { notes: found.notes }) };
  }

  /**
   * The records at a pattern such as `orders.*`, at one revision.
   *
   * @template [T=any] The type of a record.
   * @param {string} pattern
   * @param {Query & ReadOptions} [options]
   * @returns {Promise<Found<Stated<T>>>}
   */
  async query(pattern, { signal, ...query } = {}) {
    const { json, revision } = await this._http.json(this._url(pattern), { query: optionsOf(query), signal });
    return foundOf(json, revision, { ...query, pattern });
  }

  /**
   * Each row of a query, however many match. It reads them in pages, each at one revision.
   *
   * @template [T=any] The type of a record.
   * @param {string} pattern
   * @param {Omit<Query, "count"> & ReadOptions} [options] `limit` is the page size.
   * @returns {AsyncGenerator<Found<Stated<T>>["rows"][number], void>}
   */
  async *queryAll(pattern, { after, limit, ...options } = {}) {
    do {
      const found = await this.query(pattern, { ...options, after, limit: limit || ROWS });
      yield* found.rows;
      after = found.after;
    } while (after);
  }

  /**
   * The whole document at a path, `null` while it is missing; or for a pattern, the result of its query. It may skip values, but
   * never the newest.
   *
   * @template [T=any] The type of the document, or `Found<…>` for a pattern.
   * @param {Path} [path]
   * @param {Query & Omit<StreamOptions, "after">} [options]
   * @returns {Followed<Current<T>>}
   */
  follow(path = "", options = {}) {
    warnOfCallback("follow", options);
    const { signal, ...others } = options;
    const source = this.#source(path, others);
    return new Followed(async function* (signal) {
      let last;
      for await (const event of source.events(signal)) {
        if (event.name === "state" && event.data !== last) yield source.value(event);
        last = event.data;
      }
    }, signal, this._http.user);
  }

  /**
   * The value of `follow`, for a page. It shows each `set`, `patch` and `remove` of this connection at once, and needs no stream
   * while its tab is hidden.
   *
   * @template [T=any] The type of the document, or `Found<…>` for a pattern.
   * @param {Path} [path]
   * @param {Query & Pick<StreamOptions, "onConnection">} [options]
   * @returns {View<Current<T>>}
   */
  view(path = "", options = {}) {
    if (typeof options === "function") throw new TypeError("`view` takes no callback: pass it to `subscribe` of the result");
    return new View(pathOf(path), this.#source(path, options), this.#own, this._http.user);
  }

  /**
   * The state at a path or a pattern, then each change. A change within a list contains the whole list.
   *
   * With `items`, the path must be a list. Its state is an array of `{ path, label, rank, value }`, and each change has one
   * whole item. Only such a watch takes `files`.
   *
   * @param {Path} [path]
   * @param {StreamOptions & FileOptions & { state?: boolean, typed?: boolean, items?: boolean }} [options] With `typed`, and for a
   *   pattern, changes are those of bag nodes, with their attributes.
   * @returns {AsyncGenerator<Change, void>}
   */
  watch(path = "", options = {}) {
    warnOfCallback("watch", options);
    return this.#changes(path, options);
  }

  /** @type {DocumentStore["watch"]} */
  async *#changes(path = "", { state = true, typed = false, items, files, ...options } = {}) {
    const query = { typed: typed || (isPattern(path) && !items), state: state ? undefined : "false", items, files };
    for await (const { name, id, data } of this.#streams.events(withQuery(this._url(path), query), options)) {
      yield* (query.typed ? changesOf : documentChangesOf)(name, this.#parse(data), pathOf(path), id);
    }
  }

  /**
   * Replaces the document at a path. With `base`, the document that a form has read, it writes only the difference from it. It then
   * fails with `precondition_failed` if the record is gone, or if a changed field has got a third value.
   *
   * @param {Path} path
   * @param {unknown} value
   * @param {WriteOptions & FileOptions & { parts?: boolean, base?: unknown, confirm?: boolean }} [options] With `parts`, a large document may take
   *   several transactions. With `confirm`, a replica writes even the values that it already has.
   * @returns {Promise<Written>}
   */
  async set(path, value, { parts, files, base, confirm, ...options } = {}) {
    if (base !== undefined) {
      const body = `{"base":${formatDocument(base)},"value":${formatDocument(value)}}`;
      return this._write(this._url(path), { method: "PUT", query: { base: true, parts, files, confirm }, body }, options);
    }
    return this.#edit("set", path, { method: "PUT", query: { parts, files, confirm }, body: formatDocument(value) }, options);
  }

  /** @type {BaseStore["remove"]} */
  async remove(path, options) {
    return this.#edit("remove", path, { method: "DELETE" }, options);
  }

  /**
   * Applies a JSON Merge Patch: `null` removes, and lists replace. If it removes attachments, `removed_files` has their paths.
   *
   * @type {(path: Path, patch: unknown, options?: WriteOptions & FileOptions) => Promise<Written & { removed_files?: string[] }>}
   */
  async patch(path, patch, { files, ...options } = {}) {
    return this.#edit("patch", path, { method: "PATCH", query: { files }, body: formatDocument(patch) }, options);
  }

  /**
   * Adds an item to a list, or a member under a new key to an object. A missing path becomes a list with `list`, and otherwise an
   * object; `keyed` says that an object is meant.
   *
   * @type {(path: Path, value: unknown, options?: WriteOptions & { list?: boolean, keyed?: boolean }) => Promise<Written & { label: string, path: string }>}
   */
  async append(path, value, { list, keyed, ...options } = {}) {
    return this._write(this._url(path), { method: "POST", query: { list, keyed }, body: formatDocument(value) }, options);
  }

  /**
   * Adds an item at a position of a list.
   *
   * @type {(list: Path, value: unknown, options?: WriteOptions & Position) => Promise<Written & { label: string, path: string }>}
   */
  async insert(list, value, { at, before, after, ...options } = {}) {
    return this._write(this._url(list), { method: "POST", query: { at, before, after }, body: formatDocument(value) }, options);
  }

  /**
   * Moves an item within its list, or to the list `to`. A numbered item gets a new label in another list.
   *
   * @param {Path} item
   * @param {Omit<WriteOptions, "ttlMs"> & Position & { to?: Path }} [options]
   * @returns {Promise<Written & { label: string, path: string }>}
   */
  async move(item, { to, at, before, after, ...options } = {}) {
    const query = { move: true, to: to && pathOf(to), at, before, after };
    return this._write(this._url(item), { method: "POST", query }, options, { op: "move", to });
  }

  /**
   * Adds to a number. `value` is the sum, unless the store runs an earlier version.
   *
   * @type {(path: Path, amount: number | bigint | Decimal | Float, options?: WriteOptions) => Promise<Written & { value: any }>}
   */
  async add(path, amount, options) {
    const request = { method: "POST", query: { add: true }, body: formatDocument(amount) };
    return decode(await this._write(this._url(path), request, options, { op: "add" }));
  }

  /**
   * Writes the result of `change` by compare-and-swap, and retries after a concurrent write. Records keep their attributes and
   * attachments, and a number that replaces a float is a float.
   *
   * @template T
   * @param {Path} path
   * @param {(value: any) => T | Promise<T>} change Gets `undefined` if the path is missing. It can be called many times.
   * @param {Omit<WriteOptions, "if"> & FileOptions & { attemptsMax?: number }} [options] The default is 500 attempts.
   * @returns {Promise<Written & { value: T }>}
   */
  async update(path, change, { files, ...options } = {}) {
    const checked = checkedChange(change);
    return this._update(path, { files }, async (before, described) => {
      const document = decode(before);
      const rows = new RowFiles();
      if (described) rows.mark(document, decode(described.json));
      const value = await checked(document);
      const body = formatDocument(rows.hasAny ? rows.describe(value) : value);
      return [value, { method: "PUT", query: { update: true, files: files || rows.hasAny }, body }];
      // A node of 0.1.1 does not know the option `files`.
    }, options, async (before, read) =>
      !files && mayHaveRowFiles(before) && read({ files: true }).catch((error) => error.kind !== "usage" && Promise.reject(error)));
  }

  /**
   * Applies all steps or none.
   *
   * @type {(steps: readonly Step[], options?: Omit<WriteOptions, "if" | "ttlMs"> & FileOptions & { if?: Lock }) => Promise<Written>}
   */
  async transaction(steps, { files, ...options } = {}) {
    return this._transaction(steps, formatDocument, options, { files });
  }

  /**
   * Lets the store remove a bag node after `ttlMs`, or with `null` never.
   *
   * @type {(path: Path, ttlMs: number | null, options?: ReadOptions) => Promise<Written>}
   */
  async expire(path, ttlMs, options) {
    return this._write(this._url(path), { method: "POST", query: { expire: ttlMs === null ? "never" : durationOf(ttlMs) } }, options);
  }

  /**
   * The time in ms until a bag node expires. `null`: never. `undefined`: it is missing.
   *
   * @type {(path: Path, options?: ReadOptions) => Promise<number | null | undefined>}
   */
  async timeToLive(path, { signal } = {}) {
    return (await this._read(path, { query: { ttl: true }, signal }))?.json.ttl_ms;
  }

  /**
   * Runs `work` while it holds a lock, and returns its result. Waiters get it in the order of their arrival, and wait out an outage.
   * It fails with `precondition_failed` if another holder has the lock after `waitMs`, or at once with `wait: false`, or if the lock
   * was lost meanwhile.
   *
   * @template T
   * @param {Path} path
   * @param {(lock: Lock) => T | Promise<T>} work
   * @param {{ ttlMs?: number, wait?: boolean, waitMs?: number, signal?: AbortSignal }} [options] The lock outlives a dead holder by
   *   `ttlMs`, by default 15 s. `signal` ends the wait.
   * @returns {Promise<T>}
   */
  async lock(path, work, { ttlMs = 15_000, wait = true, waitMs, signal } = {}) {
    if (typeof work !== "function") throw new TypeError("`lock` takes a path and a function");
    if (waitMs !== undefined && typeof waitMs !== "number") throw new TypeError("waitMs must be a number of milliseconds");
    if (wait && wait !== true && waitMs === undefined) warn(`\`wait: ${wait}\` sets no limit for a lock: use \`waitMs\``);
    if (waitMs !== undefined && !(wait && waitMs >= 0)) throw new RangeError("waitMs must be at least 0, and cannot be used with `wait: false`");
    const url = this._url(path);
    // Only the first request waits for its turn. Behind other writes, a renewal or a release could come after the deadline.
    let requests = 0;
    const callers = this._callers();
    const claim = new Claim(pathOf(path), ttlMs, (request) =>
      requests++ === 0 ? this._send(url, { callers, ...request }, [{ path }]) : this._http.json(url, { callers, ...request }));
    return claim.hold(await claim.take(wait ? (waitMs ?? Infinity) : 0, signal), work);
  }

  /**
   * Removes the records that match, unless they have `changed` meanwhile.
   *
   * @param {string} pattern
   * @param {{ where: string, args?: Query["args"], signal?: AbortSignal }} options
   * @returns {Promise<{ removed: number, changed: number, notes: string[], note_details?: import("./warnings.js").Note[] }>}
   */
  async removeWhere(pattern, { signal, ...choice }) {
    if (!choice.where) throw new TypeError("`removeWhere` needs the option `where`");
    const query = { ...choice, args: formatDocument(choice.args ?? {}) };
    const { json } = await this._send(this._url(pattern), { method: "DELETE", query, signal }, [{ path: pattern }]);
    warnOfQueryNotes(pattern, json);
    return json;
  }

  /**
   * The concurrent values at and below a path of a replicated store, as in `dhlrs conflicts --json`.
   *
   * @type {(path?: Path, options?: ReadOptions) => Promise<Listing<Record<string, any>>>}
   */
  async conflicts(path = "", { signal } = {}) {
    const { json, incompleteUntil } = await this._http.json(this._url(path), { query: { conflicts: true }, signal });
    return listingOf(decode(json), incompleteUntil);
  }

  /**
   * Writes back the `record` of a conflict with its files, and closes the conflict on all replicas.
   *
   * @type {(path: Path, options?: Pick<WriteOptions, "reason" | "signal">) => Promise<Written>}
   */
  async restoreRecord(path, options) {
    return this._write(this._url(path), { method: "POST", query: { restore: true } }, options);
  }

  /**
   * Closes the conflicts of the removed records at and below a path on all replicas. The records stay removed.
   *
   * @type {(path: Path, options?: Pick<WriteOptions, "reason" | "signal">) => Promise<Written>}
   */
  async dismissRecords(path, options) {
    return this._write(this._url(path), { method: "POST", query: { dismiss: true } }, options);
  }

  /**
   * The rules and facts behind a conclusion.
   *
   * @type {(path: Path, options?: ReadOptions) => Promise<Record<string, any>[]>}
   */
  async why(path, { signal } = {}) {
    return (await this._http.json(this._url(path), { query: { why: true }, signal })).json;
  }

  /**
   * Returns a token for all changes in this replica. With a scoped access token, pass one of its scopes as `path`.
   *
   * @type {(path?: Path, options?: ReadOptions) => Promise<string>}
   */
  async token(path = "", { signal } = {}) {
    return (await this._http.json(this._url(path), { query: { token: true }, signal })).json.token;
  }

  /**
   * A write that views show at once, unless it has a condition on the data.
   *
   * @type {(op: Edit["op"], path: Path, request: Request & { body?: string }, options?: WriteOptions) => Promise<Written>}
   */
  #edit(op, path, request, options) {
    const written = this._write(this._url(path), request, options);
    if (typeof options?.if !== "string") {
      /** @type {unknown} */
      let value;
      this.#own.add({ op, path: pathOf(path), value: () => (value ??= decode(this.#parse(request.body ?? "null"))), written, userChanges: this._http.user?.changes });
    }
    return written;
  }

  /**
   * @param {Path} path
   * @param {Query & Pick<StreamOptions, "onConnection">} options
   * @returns {import("./view.js").Source}
   */
  #source(path, { onConnection, files, ...query }) {
    const pattern = pathOf(path);
    const isQuery = isPattern(path) || Object.keys(query).length > 0;
    const options = isQuery ? optionsOf({ ...query, files }) : { whole: true, files };
    return {
      isQuery,
      events: (signal) => this.#streams.events(withQuery(this._url(pattern), options), { signal, onConnection }),
      value: ({ id, data }) => (isQuery ? foundOf(this.#parse(data), id, { ...query, pattern, isLive: true }) : decode(this.#parse(data))),
      read: (signal) => (isQuery ? this.query(pattern, { ...query, files, signal }) : this.get(pattern, { files, signal })),
    };
  }
}

/** @type {typeof changesOf} */
function documentChangesOf(name, json, path, revision) {
  if (name === "state") return [{ kind: name, path, value: decode(json), revision }];
  if (name !== "change") return changesOf(name, json, path, revision);
  return decode(json).map((/** @type {any} */ { removed, ...change }) => ({ kind: removed ? "remove" : "set", ...change, revision }));
}
