import { DocumentStore } from "./document-store.js";
import { parseJson } from "./json.js";
import { Nodes } from "./nodes.js";
import { WriteOrder } from "./order.js";
import { storeOf } from "./paths.js";
import { Streams } from "./streams.js";

/** @import { ReadOptions } from "./document-store.js" */

/**
 * @typedef {object} ConnectOptions
 * @property {import("./bearer.js").Token} [token]
 * @property {boolean} [presentUser] Has no effect.
 * @property {number} [timeoutMs] The wait for one answer. The default is 60 s.
 * @property {number} [retryMs] The time for which a request is retried, up to 45 s. The default is 15 s.
 * @property {number} [answerBytesMax] The largest JSON answer or event. The default is 256 MiB.
 * @property {boolean} [exactFloats] A float such as 21.0 is read as a `Float`, and not as a number.
 */

/**
 * A connection to one node, or to the members of one cluster. This sends no request.
 *
 * @param {string | URL | readonly (string | URL)[]} urls Such as `http://127.0.0.1:7480`, with a path behind a proxy.
 * @param {ConnectOptions} [options]
 */
export const connect = (urls, options = {}) => new Connection(new Nodes([urls].flat(), options));

/** Returned by `connect`. */
export class Connection {
  #nodes;
  #streams;
  #order;

  /** @param {Nodes} nodes */
  constructor(nodes) {
    this.#nodes = nodes;
    this.#streams = new Streams(nodes);
    this.#order = new WriteOrder(() => nodes.present.hasFewConnections);
  }

  /**
   * @param {string} address `STORE` at this node, or `MACHINE/PROCESS/STORE`. A name such as `tech-*` stands for all stores with that
   *   prefix, and supports only queries and `conflicts`.
   */
  store(address) {
    return new DocumentStore(this.#nodes, this.#streams, ...storeOf(address), this.#order);
  }

  /** If `token` is a function, call this after a sign-in or a sign-out. Views then change at once, instead of within a second. */
  async checkUser() {
    await this.#nodes.user?.ask().catch(() => {});
  }

  /**
   * The stores that the node reaches, and the nodes that have not answered.
   *
   * @param {ReadOptions} [options]
   * @returns {Promise<{ node: string, stores: Record<string, any>[], unanswered: string[] }>}
   */
  async stores({ signal } = {}) {
    return (await this.#nodes.json("/v2/stores", { signal }, parseJson)).json;
  }

  /** @type {(options?: ReadOptions) => Promise<Record<string, any>>} The document of `/status`. */
  async status({ signal } = {}) {
    return (await this.#nodes.json("/v2/status", { signal }, parseJson)).json;
  }
}
