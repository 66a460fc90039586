import { backOff } from "./backoff.js";
import { decode, formatDocument } from "./documents.js";
import { DhlrsError } from "./errors.js";
import { Followed } from "./followed.js";
import { durationOf, withQuery } from "./http.js";
import { Claim, delayRelease } from "./lock.js";
import { checkSlashes, checkedChange, refuseCallback, refuseQuery } from "./mistakes.js";
import { OwnWrites } from "./own-writes.js";
import { Lists, isSame, statesOf } from "./patches.js";
import { isPattern, namesAttributes, optionOf, pathOf, pathOfSegments, scopeOf, segmentsOf } from "./paths.js";
import { Caller } from "./present-user.js";
import { ROWS, foundOf, optionsOf } from "./queries.js";
import { decodeHistoryRow, decodeRow, listingOf } from "./rows.js";
import { UpdateTurn, attributed } from "./update-turn.js";
import { SERVER_TIME, formatValue, revive } from "./values.js";
import { View } from "./view.js";
import { warnOfQueryNotes } from "./warnings.js";
import { documentChangesOf, typedChangesOf } from "./watch.js";
import { CallWorker } from "./work.js";
import { formatStep, uploadOf, withOptions, writtenOf } from "./writes.js";

/** @import { Edit } from "./edits.js" */
/** @import { Http, Request } from "./http.js" */
/** @import { Lock } from "./lock.js" */
/** @import { Target, WriteOrder } from "./order.js" */
/** @import { Path } from "./paths.js" */
/** @import { PresentUser } from "./present-user.js" */
/** @import { Found, Query } from "./queries.js" */
/** @import { HistoryRow, Listing, Row } from "./rows.js" */
/** @import { StreamOptions, Streams } from "./streams.js" */
/** @import { Decimal, Float, Timestamp } from "./values.js" */
/** @import { Change } from "./watch.js" */
/** @import { Position, Step, WriteOptions, Written } from "./writes.js" */

const UPDATE_ATTEMPTS_MAX = 500;
const UPDATE_BACKOFF = { firstMs: 4, msMax: 250 };

/** @typedef {{ signal?: AbortSignal }} ReadOptions */

/**
 * An attached file, as a document shows it. A write of this object keeps or attaches the file.
 *
 * @typedef {{ $file: { name: string, type: string, size: number, hash: string } }} Attachment
 */

/**
 * `name` defaults to that of a `File`. `type` is the media type, and defaults to that of a `Blob`, or else follows from the name.
 *
 * @typedef {{ name?: string, type?: string }} UploadOptions
 */

/**
 * `files` has no effect.
 *
 * @typedef {{ files?: boolean }} FileOptions
 */

/**
 * `at` is a past time, a revision or a history `stamp`. In a replicated store, `reach` is a `token` of another replica to wait for.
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
export class DocumentStore {
  #nodes;
  #streams;
  #order;
  #tree;
  #transactions;
  #own;

  /**
   * @param {Pick<import("./nodes.js").Nodes, "json" | "send" | "parse"> & { user?: PresentUser, all?: Http[] }} nodes
   * @param {Pick<Streams, "events"> & { isLocal?: boolean }} streams A local source sends no patches.
   * @param {string} prefix The part of the URL that names another node, or an empty string.
   * @param {string} name Percent-encoded.
   * @param {Pick<WriteOrder, "inTurn" | "inSlot">} order
   */
  constructor(nodes, streams, prefix, name, order) {
    this.#nodes = nodes;
    this.#streams = streams;
    this.#order = order;
    this.#tree = `/v2${prefix}/stores/${name}`;
    this.#transactions = `/v2${prefix}/transactions/${name}`;
    this.#own = OwnWrites.of(nodes, this.#tree);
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
   * @returns {Promise<{ value: Stated<T>, revision: string } | undefined>}
   */
  async read(path = "", { at, reach, signal, ...others } = {}) {
    refuseQuery(others);
    const found = await this.#read(path, { query: { at: at && typeof at === "object" ? revive(at).toJSON() : at, reach }, signal });
    return found && { value: decode(found.json), revision: found.revision };
  }

  /**
   * The records at a pattern such as `orders.*`, at one revision.
   *
   * @template [T=any] The type of a record.
   * @param {string} pattern
   * @param {Query & ReadOptions} [options]
   * @returns {Promise<Found<Stated<T>>>}
   */
  async query(pattern, options = {}) {
    return this.#query(pattern, options);
  }

  /** @type {(pattern: string, options: Query & ReadOptions, caller?: Caller) => Promise<Found>} */
  async #query(pattern, { signal, ...query }, caller) {
    const { json, revision } = await this.#nodes.json(this._url(pattern), { query: optionsOf(query), signal, caller });
    return foundOf(json, revision, pattern);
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
    const [caller, seen] = [this.#caller(), new Set()];
    // A record whose sort value changes can move to a later page.
    const isNew = (/** @type {string} */ key) => !options.sort || seen.size < seen.add(key).size;
    do {
      const found = await this.#query(pattern, { ...options, after, limit: limit || ROWS }, caller);
      yield* found.rows.filter(({ store, path }) => isNew(`${store}/${path}`));
      after = found.after;
    } while (after);
  }

  /**
   * The bag nodes that match a pattern, without their content.
   *
   * @param {string} pattern
   * @param {ReadOptions} [options]
   * @returns {Promise<Row[]>}
   */
  async matches(pattern, { signal } = {}) {
    if (!isPattern(pattern)) throw new DhlrsError("usage", `\`${pattern}\` is not a pattern: it has no \`*\``, { hint: "read a path with `get`" });
    return (await this.#nodes.json(this._url(pattern), { signal })).json.map(decodeRow);
  }

  /**
   * A bag node and a page of its children. `after` continues the list, and is `null` on the last page.
   *
   * @param {Path} [path]
   * @param {ReadOptions & { after?: string, limit?: number }} [options] `limit` is at most 1,000, which is the default.
   * @returns {Promise<{ node: Row, rows: Row[], after: string | null }>}
   */
  async children(path = "", { after, limit, signal } = {}) {
    const { json } = await this.#nodes.json(this._url(path), { query: { children: true, after, limit }, signal });
    const node = decodeRow(json.node);
    const prefix = node.path === "" ? "" : `${node.path}.`;
    const rows = json.rows.map((/** @type {any} */ row) => decodeRow({ ...row, path: prefix + pathOf([row.label]) }));
    return { node, rows, after: json.after };
  }

  /**
   * Who changed what, the newest entry first.
   *
   * @param {Path} [path]
   * @param {ReadOptions & { siblings?: boolean, before?: string, limit?: number }} [options] `siblings` asks for the concurrent
   *   writes of a value. `before` is the `stamp` of an entry.
   * @returns {Promise<Listing<HistoryRow>>}
   */
  async history(path = "", { siblings, before, limit, signal } = {}) {
    const { json, incompleteUntil } = await this.#nodes.json(this._url(path), { query: { history: true, siblings, before, limit }, signal });
    return listingOf(json.map(decodeHistoryRow), incompleteUntil);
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
    refuseCallback("follow", options);
    const { signal, ...others } = options;
    const source = this.#source(path, others);
    return new Followed(async function* (signal) {
      let last;
      for await (const event of source.events(signal)) {
        if (event.name === "state" && !isSame(event.data, last)) yield source.value(event);
        last = event.data;
      }
    }, signal, this.#nodes.user);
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
    return new View(pathOf(path), this.#source(path, options), this.#own, this.#nodes.user);
  }

  /**
   * The state at a path or a pattern, then each change. A change within a list contains the whole list.
   *
   * With `items`, the path must be a list. Its state is an array of `{ path, label, rank, value }`, and each change has one
   * whole item.
   *
   * @param {Path} [path]
   * @param {StreamOptions & FileOptions & { state?: boolean, typed?: boolean, items?: boolean }} [options] With `typed`, and for a
   *   pattern, changes are those of bag nodes, with their attributes.
   * @returns {AsyncGenerator<Change, void>}
   */
  watch(path = "", options = {}) {
    refuseCallback("watch", options);
    return this.#changes(path, options);
  }

  /** @type {DocumentStore["watch"]} */
  async *#changes(path = "", { state = true, typed = false, items, ...options } = {}) {
    const query = { typed: typed || (isPattern(path) && !items), state: state ? undefined : "false", items };
    const { labels, isExact } = scopeOf(path);
    // A patch applies to a list of the state, which a watch with `after` does not get.
    const patch = Boolean(state) && options.after === undefined && isExact && !query.typed && !items && !this.#streams.isLocal;
    const lists = patch ? new Lists(labels.length) : undefined;
    for await (const { name, id, data } of this.#streams.events(withQuery(this._url(path), { ...query, patch }), options)) {
      const json = this.#nodes.parse(data);
      yield* (query.typed ? typedChangesOf : documentChangesOf)(name, lists ? lists.take(name, json) : json, pathOf(path), id);
    }
  }

  /**
   * Replaces the document at a path. With `base`, the document that a form has read, it writes only the difference from it. It then
   * fails with `precondition_failed` if the record is gone, or if a changed field has got a third value. Under the merge
   * policy `text`, it instead places the edits of a string in the stored one. A `base` of `undefined` or `null` is a missing record.
   *
   * @param {Path} path
   * @param {unknown} value
   * @param {WriteOptions & FileOptions & { parts?: boolean, base?: unknown, confirm?: boolean }} [given] With `parts`, a large document may take
   *   several transactions. With `confirm`, a replica writes the unchanged fields too, and closes the conflict of a lost text.
   * @returns {Promise<Written>}
   */
  async set(path, value, given = {}) {
    const { parts, base, confirm, ...options } = given;
    if ("base" in given) {
      const body = `{"base":${formatDocument(base ?? null)},"value":${formatDocument(value)}}`;
      const request = { method: "PUT", query: { base: true, parts, confirm }, body };
      // A view shows a text at once, so that a controlled input loses no keystroke.
      return typeof value === "string" ? this.#edit("set", path, request, options, JSON.stringify(value)) : this._write(this._url(path), request, options);
    }
    return this.#edit("set", path, { method: "PUT", query: { parts, confirm }, body: formatDocument(value) }, options);
  }

  /** @type {(path: Path, options?: WriteOptions) => Promise<Written>} Removes a bag node with its content, or an attribute. */
  async remove(path, options) {
    return this.#edit("remove", path, { method: "DELETE" }, options);
  }

  /**
   * Applies a JSON Merge Patch: `null` removes, and lists replace.
   *
   * @type {(path: Path, patch: unknown, options?: WriteOptions & FileOptions) => Promise<Written>}
   */
  async patch(path, patch, options) {
    return this.#edit("patch", path, { method: "PATCH", body: formatDocument(patch) }, options);
  }

  /**
   * Adds an item at the end of a list, or a member under a new key to an object. A missing path becomes a list, or with `keyed` an object.
   * With `list`, an object is refused.
   *
   * @type {(path: Path, value: unknown, options?: WriteOptions & { list?: boolean, keyed?: boolean }) => Promise<Written & { label: string, path: string }>}
   */
  async append(path, value, { list, keyed, ...options } = {}) {
    return this._write(this._url(path), { method: "POST", query: { list, keyed }, body: formatDocument(value) }, options, { op: "append" });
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
   * Moves an item within its list, or to the list `to`. With `store`, it moves a record with its files to the same path of that
   * store of the node.
   *
   * @param {Path} item
   * @param {Omit<WriteOptions, "ttlMs"> & Position & { to?: Path, store?: string }} [given]
   * @returns {Promise<Written & { label: string, path: string }>}
   */
  async move(item, given = {}) {
    if (typeof given !== "object") throw new TypeError("the second argument of `move` must be options, such as `{ store }` or `{ to }`");
    const { to, store, at, before, after, ...options } = given;
    // With an undefined store, the call would move an item to the end of its list.
    if ("store" in given && typeof store !== "string") throw new TypeError("`store` must be the name of a store");
    if (store !== undefined && this.#streams.isLocal) throw new TypeError("a replica cannot move a record to another store: use `connect`");
    const query = { move: true, to: to && optionOf(to), store, at, before, after };
    return this._write(this._url(item), { method: "POST", query }, options, { op: "move", to });
  }

  /**
   * Adds to a number. `value` is the sum.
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
  async update(path, change, { attemptsMax = UPDATE_ATTEMPTS_MAX, ttlMs, reason, signal, ...others } = {}) {
    const checked = checkedChange(change);
    if (Object(others).if?.holder) throw new TypeError("`update` takes no lock: use `get`, and `set` with `if`");
    if (namesAttributes(path)) throw new DhlrsError("usage", "`update` takes a bag node, not an attribute");
    const url = this._url(path);
    const calledAtMs = Date.now();
    const caller = this.#caller();
    const read = () => this.#order.inSlot(signal, () => this.#read(path, { signal, calledAtMs, caller, isInTurn: true }));
    const written = this.#order.inTurn(this.#tree, attributed([{ op: "update", path, readsFirst: true }]), signal, async (leave) => {
      const turn = new UpdateTurn(pathOf(path), leave);
      for (let attempt = 1; ; attempt++) {
        const before = await read();
        // Without its revision, the write would have no condition.
        if (before?.revision === "") throw new DhlrsError("bad_answer", "the answer has no ETag");
        const document = decode(before?.json);
        const value = await turn.run(() => checked(document));
        const request = { method: "PUT", query: { update: true }, body: formatDocument(value) };
        const write = withOptions(request, { if: before?.revision ?? "missing", ttlMs, reason, signal });
        try {
          return { ...writtenOf(await this.#order.inSlot(signal, () => this.#nodes.json(url, { caller, ...write }))), value };
        } catch (error) {
          if (!(error instanceof DhlrsError && error.kind === "precondition_failed" && attempt < attemptsMax)) throw error;
        }
        await backOff(attempt - 1, UPDATE_BACKOFF, signal);
      }
    });
    this.#tellViews({ path: pathOf(path) }, written);
    return written;
  }

  /**
   * Applies all steps or none.
   *
   * @type {(steps: readonly Step[], options?: Omit<WriteOptions, "if" | "ttlMs"> & FileOptions & { if?: Lock }) => Promise<Written>}
   */
  async transaction(steps, options) {
    const request = withOptions({ method: "POST", body: `[${steps.map(formatStep).join(",")}]` }, options);
    return writtenOf(await this.#send(this.#transactions, request, steps));
  }

  /**
   * Attaches a file to a bag node. The upload has no timeout.
   *
   * @param {Path} path
   * @param {BodyInit} content
   * @param {UploadOptions & Omit<WriteOptions, "ttlMs">} [options]
   * @returns {Promise<Written & { blob: string, size: number }>}
   */
  async attach(path, content, { name, type, ...options } = {}) {
    if (Object(options).ttlMs !== undefined) throw new TypeError("`attach` takes no `ttlMs`: call `expire` afterwards");
    return this._write(this._url(path), uploadOf("PUT", "attachment", content, { name, type }), options);
  }

  /**
   * Uploads a file without attaching it. A write of the result attaches it, also as a step of a transaction. That write fails with
   * `no_blob` if the node has restarted or pruned its files meanwhile.
   *
   * @param {BodyInit} content
   * @param {UploadOptions & ReadOptions} [options]
   * @returns {Promise<Attachment>}
   */
  async upload(content, { name, type, signal } = {}) {
    const request = withOptions(uploadOf("POST", "upload", content, { name, type }), { signal });
    return (await this.#nodes.json(this.#transactions, request)).json;
  }

  /**
   * Begins the download of an attachment. Read it with `arrayBuffer()`, `blob()`, `text()` or `body`.
   *
   * @param {Path} path
   * @param {ReadOptions & { hash?: string }} [options] `hash` selects a file of the conflict at `path`. `signal` and the timeout hold
   *   until the download has begun.
   * @returns {Promise<Response>}
   */
  async fetch(path, { hash, signal } = {}) {
    if (hash !== undefined && this.#streams.isLocal) throw new TypeError("a replica reads the file of a conflict with `fetchFile`");
    return this.#nodes.send(this._url(path), { query: { attachment: true, hash }, signal }, (response) => response);
  }

  /**
   * Lets the store remove a bag node after `ttlMs`, or with `null` never. `held` marks an entry that this process keeps renewing,
   * such as its presence. Such an entry does not expire in the first 10 s after a restart or an election.
   *
   * @type {(path: Path, ttlMs: number | null, options?: ReadOptions & { held?: boolean }) => Promise<Written>}
   */
  async expire(path, ttlMs, { held, ...options } = {}) {
    return this._write(this._url(path), { method: "POST", query: { expire: ttlMs === null ? "never" : durationOf(ttlMs), held } }, options);
  }

  /**
   * The time in ms until a bag node expires. `null`: never. `undefined`: it is missing.
   *
   * @type {(path: Path, options?: ReadOptions) => Promise<number | null | undefined>}
   */
  async timeToLive(path, { signal } = {}) {
    return (await this.#read(path, { query: { ttl: true }, signal }))?.json.ttl_ms;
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
    if (wait && wait !== true && waitMs === undefined) throw new TypeError("`wait` must be true or false: to limit the wait, use `waitMs`");
    if (waitMs !== undefined && !(wait && waitMs >= 0)) throw new RangeError("waitMs must be at least 0, and cannot be used with `wait: false`");
    const url = this._url(path);
    // Only the first request waits for its turn. Behind other writes, a renewal or a release could come after the deadline.
    let requests = 0;
    const caller = this.#caller();
    const claim = new Claim(pathOf(path), ttlMs, (request) =>
      requests++ === 0 ? this.#send(url, { caller, ...request }, [{ path }]) : this.#nodes.json(url, { caller, ...request }));
    return claim.hold(await claim.take(wait ? (waitMs ?? Infinity) : 0, signal), work);
  }

  /**
   * Passes each call that this rule store makes to the function `name` to `handler`. A return acknowledges the call, an exception
   * retries it, and `GiveUp` abandons it. The worker waits out an outage, and fails if a node refuses it.
   *
   * @template [T=Record<string, any>] The type of the arguments. It is not checked at run time.
   * @param {string} name
   * @param {(call: T & { key: string }) => unknown} handler It must not block the event loop for long.
   * @param {{ atOnce?: number, signal?: AbortSignal }} [options] `atOnce` limits the concurrent jobs, by default to 1. After `signal`
   *   aborts, the worker finishes its jobs, and the promise resolves.
   * @returns {Promise<void>}
   */
  async work(name, handler, { atOnce = 1, signal } = {}) {
    const [{ all, parse, user }, store] = [this.#nodes, /^\/v2\/stores\/(.*)/.exec(this.#tree)?.[1]];
    if (!all || !store) throw new TypeError("a worker must connect to the node that has the rule store");
    await new CallWorker({ all, parse, user }, `/v2/rules/${store}/workers/${encodeURIComponent(name)}`, handler, atOnce).run(signal);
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
    const { json } = await this.#send(this._url(pattern), { method: "DELETE", query, signal }, [{ op: "remove", path: pattern }]);
    warnOfQueryNotes(pattern, json);
    return json;
  }

  /**
   * The concurrent values at and below a path of a replicated store, as in `dhlrs conflicts --json`.
   *
   * @type {(path?: Path, options?: ReadOptions) => Promise<Listing<Record<string, any>>>}
   */
  async conflicts(path = "", { signal } = {}) {
    const { json, incompleteUntil } = await this.#nodes.json(this._url(path), { query: { conflicts: true }, signal });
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
    return (await this.#nodes.json(this._url(path), { query: { why: true }, signal })).json;
  }

  /**
   * Returns a token for all changes in this replica. With a scoped access token, pass one of its scopes as `path`.
   *
   * @type {(path?: Path, options?: ReadOptions) => Promise<string>}
   */
  async token(path = "", { signal } = {}) {
    return (await this.#nodes.json(this._url(path), { query: { token: true }, signal })).json.token;
  }

  /**
   * @protected
   * @param {Path} path
   */
  _url(path) {
    const text = pathOf(path);
    checkSlashes(text, "bad_address");
    return text === "" ? this.#tree : `${this.#tree}/${segmentsOf(path)}`;
  }

  /**
   * @protected
   * @param {string} url The result of `_url`.
   * @param {Request} request
   * @param {WriteOptions} [options]
   * @param {Pick<Target, "op" | "to" | "isShown">} [target]
   */
  async _write(url, request, options, target) {
    const path = pathOfSegments(url.slice(this.#tree.length + 1));
    return writtenOf(await this.#send(url, withOptions(request, options), [{ path, if: options?.if, ...target }]));
  }

  /** @type {(path: Path, request: Request) => Promise<Awaited<ReturnType<Http["json"]>> | undefined>} `undefined`: it is missing. */
  async #read(path, request) {
    if (isPattern(path)) throw new DhlrsError("usage", `\`${path}\` is a pattern`, { hint: "find its matches with `query`" });
    try {
      return await this.#nodes.json(this._url(path), request);
    } catch (error) {
      if (error instanceof DhlrsError && error.kind === "missing") return undefined;
      throw error;
    }
  }

  /** Binds an operation to the present user, before it waits. `undefined`: the token is fixed. */
  #caller() {
    return this.#nodes.user && new Caller(this.#nodes.user);
  }

  /**
   * Sends a write in its turn.
   *
   * @param {string} url
   * @param {Request} request
   * @param {readonly Target[]} targets
   */
  #send(url, request, targets) {
    const calledAtMs = Date.now();
    const caller = request.caller ?? this.#caller();
    const send = () => this.#nodes.json(url, { calledAtMs, caller, ...request });
    const answer = this.#order.inTurn(this.#tree, attributed(targets), request.signal, () => this.#order.inSlot(request.signal, send));
    delayRelease(request.query?.lock, answer);
    for (const { op = "", path, to, isShown } of targets) {
      if (isShown || ["add", "append", "check"].includes(op)) continue;
      const written = answer.then(({ json }) => ({ revision: `${json.incarnation}/${json.revision}` }));
      this.#tellViews({ op, path: pathOf(path) }, written);
      if (to) this.#tellViews({ path: pathOf(to) }, written);
    }
    return answer;
  }

  /** @type {(edit: Edit | import("./edits.js").UnknownEdit, written: Promise<{ revision: string }>) => void} */
  #tellViews(edit, written) {
    this.#own.add({ written, userChanges: this.#nodes.user?.changes, ...edit });
  }

  /**
   * A write that views show at once, unless it has a condition on the data.
   *
   * @type {(op: Edit["op"], path: Path, request: Request & { body?: string }, options?: WriteOptions, shown?: string) => Promise<Written>}
   */
  #edit(op, path, request, options, shown = request.body) {
    const isShown = typeof options?.if !== "string";
    const written = this._write(this._url(path), request, options, { op, isShown });
    if (isShown) {
      /** @type {unknown} */
      let value;
      // Until the answer arrives, a view shows the time of this device.
      const predicted = () => (shown ?? "null").replaceAll(formatValue(SERVER_TIME), () => formatValue(new Date()));
      this.#tellViews({ op, path: pathOf(path), value: () => (value ??= decode(this.#nodes.parse(predicted()))) }, written);
    }
    return written;
  }

  /**
   * @param {Path} path
   * @param {Query & Pick<StreamOptions, "onConnection">} options
   * @returns {import("./view.js").Source}
   */
  #source(path, { onConnection, ...query }) {
    const pattern = pathOf(path);
    const isQuery = isPattern(path) || Object.keys(query).some((name) => name !== "files");
    const patch = !isQuery && !this.#streams.isLocal;
    const options = isQuery ? optionsOf(query) : { whole: true, patch };
    const events = (/** @type {AbortSignal | undefined} */ signal) => this.#streams.events(withQuery(this._url(path), options), { signal, onConnection });
    return {
      isQuery,
      events: patch ? (signal) => statesOf(events, this.#nodes, signal) : events,
      value: ({ id, data }) => (isQuery ? foundOf(this.#nodes.parse(data), id, pattern) : decode(patch ? data : this.#nodes.parse(data))),
      read: (signal) => (isQuery ? this.query(pattern, { ...query, signal }) : this.get(path, { signal })),
    };
  }
}
