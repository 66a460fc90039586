// Takes the requests of a `DocumentStore` in the place of a node's HTTP API.

import { DhlrsError } from "./client/errors.js";
import { outcomeUnknown } from "./client/http.js";
import { isPattern, pathOfSegments } from "./client/paths.js";
import { Turns } from "./turns.js";

/** @import { Request } from "./client/http.js" */
/** @import { StreamOptions } from "./client/streams.js" */
/** @import { Answer, Call } from "./runner.js" */
/** @import { Tabs } from "./tabs.js" */

/** @type {Record<string, string>} */
const OPS = { GET: "get", PUT: "set", PATCH: "patch", POST: "append", DELETE: "remove" };
/** The options that choose another call. */
const FLAGS = ["add", "children", "conflicts", "dismiss", "history", "items", "move", "restore", "token", "upload", "why"];

export class Endpoint {
  turns = new Turns();
  /** It has no `?patch`, so a `DocumentStore` asks for no patches. */
  isLocal = true;
  #tabs;
  #store;
  /** @type {Promise<unknown>} Ends when all sent writes have. */
  #written = Promise.resolve();
  /** @type {Promise<unknown>} Ends with the last `attach`, which a later write would overtake. */
  #attached = Promise.resolve();

  /**
   * @param {Tabs} tabs
   * @param {string} store
   * @param {(text: string) => any} parse
   */
  constructor(tabs, store, parse) {
    this.#tabs = tabs;
    this.#store = store;
    this.parse = parse;
  }

  /** @param {number} index */
  ofOldCopy(index) {
    return new Endpoint(this.#tabs, `${this.#store}/${index}`, this.parse);
  }

  /** Ends when all earlier writes have, except for an update whose slow function has lost its turn. */
  async written() {
    await this.turns.ended();
    await this.#written;
  }

  /**
   * Writes keep their order, and a read sees all earlier ones.
   *
   * @type {(call: Call, request?: Pick<Request, "signal" | "isInTurn">) => Promise<Answer>}
   */
  call(call, { signal, isInTurn } = {}) {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = () => reject(call.key ? outcomeUnknown("the call was aborted", { cause: signal?.reason }) : signal?.reason);
      signal?.addEventListener("abort", abort);
      const { attachment, ...options } = call;
      const earlier = call.key ? this.#attached : this.turns.holdsReads && !isInTurn ? this.written() : this.#written;
      const answer = earlier.then(async () =>
        this.#tabs.call({ ...options, store: this.#store, content: attachment && new Uint8Array(await attachment.arrayBuffer()) }));
      if (call.key) this.#written = Promise.allSettled([this.#written, answer]).then(() => {});
      if (attachment) this.#attached = this.#written;
      answer.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
    });
  }

  /** @type {(url: string, request: Request) => Promise<{ json: any, revision: string, incompleteUntil?: string }>} */
  async json(url, request) {
    const call = callOf(url, request);
    if (call.op === "attach" || call.op === "upload") Object.assign(call, attachmentOf(request));
    const { text, revision = "" } = await this.call(call, request);
    // These lists have the time of their cut in the place of a revision.
    if (["conflicts", "history"].includes(call.op)) return { json: this.parse(text), revision: "", incompleteUntil: revision || undefined };
    return { json: this.parse(text), revision };
  }

  /** @type {<T>(url: string, request: Request, read: (response: Response) => T | Promise<T>) => Promise<T>} */
  async send(url, request, read) {
    const { text, bytes } = await this.call(callOf(url, request), request);
    return read(new Response(new Blob(bytes && [bytes], { type: harmless(JSON.parse(text) ?? "") })));
  }

  /** @type {(url: string, options: StreamOptions) => AsyncGenerator<{ name: string, id: string, data: string }, void>} */
  async *events(url, { after, signal, onConnection }) {
    const [path, search] = url.split("?");
    const { whole, items, state, limit, desc, count, ...rest } = Object.fromEntries(new URLSearchParams(search));
    if ((whole ?? items ?? rest.args) === undefined) {
      throw new DhlrsError("unsupported", "a browser replica supports `watch` only with `items`", { hint: "use `follow`" });
    }
    const flags = { desc: desc === "", count: count === "", items: items === "" || undefined };
    const call = callOf(path, { query: { ...rest, ...flags, limit: limit && Number(limit) } });
    if (call.op === "query") call.follow = `${this.#store} ${url}`;
    let latest = "";
    const read = async () => {
      const { text, revision } = await this.call(call).catch((error) => (error.kind === "missing" ? { text: "null", revision: "" } : Promise.reject(error)));
      call.since = revision || undefined;
      // A document that has not changed has no text.
      return { text: call.op === "get" ? (latest = text || latest) : text, revision };
    };
    onConnection?.(null);
    const answers = this.repeat(read, false, signal, call.follow);
    if (flags.items) return yield* itemEvents(answers, state !== "false" ? "state" : after ? "gap" : "begin");
    for await (const { text, revision = "" } of answers) yield { name: "state", id: revision, data: text };
  }

  /**
   * Reads now, and after each change. After a read it pauses for as long as that took, so that writes get half of the time.
   * With the name of a live query in `follow`, only the changes count that may concern its result.
   *
   * @type {<T>(read: () => Promise<T>, withStatus: boolean, signal?: AbortSignal, follow?: string) => AsyncGenerator<T, void>}
   */
  async *repeat(read, withStatus, signal, follow) {
    let wake = () => {};
    const own = follow ?? this.#store;
    const listener = (changed = own) => (changed === own || (withStatus && changed === "")) && wake();
    const abort = () => wake();
    this.#tabs.listeners.add(listener);
    signal?.addEventListener("abort", abort);
    try {
      while (!signal?.aborted && !this.#tabs.isClosed) {
        const [changed, began] = [new Promise((resolve) => (wake = () => resolve(null))), performance.now()];
        const value = await read();
        const rested = new Promise((resolve) => setTimeout(resolve, Math.min(performance.now() - began, 1_000)));
        if (!signal?.aborted) yield value;
        await Promise.all([changed, rested]);
      }
    } catch (error) {
      if (!this.#tabs.isClosed) throw error;
    } finally {
      this.#tabs.listeners.delete(listener);
      // A replica that has ended has no live queries.
      if (follow) this.call({ op: "unfollow", follow }).catch(() => {});
      signal?.removeEventListener("abort", abort);
    }
    if (this.#tabs.endedBy && !signal?.aborted) throw this.#tabs.endedBy;
  }
}

/**
 * The events of `?items`, from successive reads of a list. Each read has one row in each line. After the line `changed`, it has
 * only the items that may have changed.
 *
 * @param {AsyncIterable<{ text: string, revision?: string }>} answers
 * @param {string} first The name of the first event.
 */
async function* itemEvents(answers, first) {
  /** @type {Map<string, string>} */
  const known = new Map();
  let name = first;
  for await (const { text, revision: id = "" } of answers) {
    const rows = new Map(text.split("\n").filter((line) => line.startsWith("{")).map((row) => [row.slice(0, row.indexOf(',"label":')), row]));
    const entries = takeRows(known, rows, !text.startsWith("changed"));
    if (name === first || entries.length > 0) yield { name, id, data: `[${entries.join(",")}]` };
    name = "change";
  }
}

/**
 * Updates the known rows, and returns the entries of the change: the removed items by rank, then the written ones.
 * The key of a row is its member `path`.
 *
 * @type {(known: Map<string, string>, rows: Map<string, string>, isWhole: boolean) => string[]}
 */
function takeRows(known, rows, isWhole) {
  const [gone, written] = [/** @type {Record<string, string>[]} */ ([]), /** @type {string[]} */ ([])];
  for (const key of isWhole ? new Set([...rows.keys(), ...known.keys()]) : rows.keys()) {
    const [before, row] = [known.get(key), rows.get(key)];
    if (!row || row.endsWith('"removed":true}')) {
      if (before) gone.push(JSON.parse(before));
      known.delete(key);
    } else {
      if (row !== before) written.push(row);
      known.set(key, row);
    }
  }
  gone.sort((a, b) => (a.rank < b.rank ? -1 : 1));
  return [...gone.map(({ path, label }) => JSON.stringify({ path, label, removed: true })), ...written];
}

/** @type {(url: string, request: Request) => Call} */
function callOf(url, { method = "GET", query = {}, headers = {}, body }) {
  const [, , route, , ...segments] = url.split("/");
  const { ttl, expire, lock, attachment, ...options } = query;
  if (ttl ?? expire ?? lock) throw new DhlrsError("invalid", "a replicated store does not support expiry or locks");
  const [path, flag] = [pathOfSegments(segments.join("/")), FLAGS.find((name) => options[name])];
  let op = flag ?? (route === "transactions" ? "transaction" : OPS[method]);
  if (attachment) op = method === "GET" ? "fetch" : "attach";
  if (op === "get" && options.args !== undefined) op = "query";
  if (op === "get" && isPattern(path)) op = "matches";
  const given = Object.entries(options).filter(([name, value]) => name !== flag && value !== null);
  const call = { ...Object.fromEntries(given), op, path, labels: segments.length > 1 || undefined };
  if (method === "GET") return call;
  const condition = headers["If-None-Match"] ? "missing" : headers["If-Match"]?.replace(/^\*$/, "present").replaceAll('"', "");
  // For the engine, `at` is the time of a read.
  return { ...call, at: undefined, index: options.at, condition, key: crypto.randomUUID(), body: attachment || op === "upload" ? undefined : body };
}

/** @param {Request} request */
function attachmentOf({ body, headers }) {
  if (typeof body !== "string" && !ArrayBuffer.isView(body) && ![Blob, ArrayBuffer, ReadableStream].some((type) => body instanceof type)) {
    throw new TypeError(`an attachment is a Blob, bytes, a stream or a text, not ${body}`);
  }
  const attachment = new Response(body, { headers });
  return { attachment, mime: attachment.headers.get("Content-Type") ?? "" };
}

/**
 * The URL of a blob has the origin of its page, so a document from another team could run scripts there.
 *
 * @param {string} type
 */
export const harmless = (type) => (/^[\w.+-]+\/[\w.+-]+(;[\w ;=-]*)?$/.test(type) && !/html|[/+]xml|xsl|multipart|unknown/i.test(type) ? type : "application/octet-stream");
