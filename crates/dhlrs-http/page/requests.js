// The requests to one store for which the client has no call.

import { formatDocument, labelsOf } from "./client/index.js";
import { segmentsOf, storeOf } from "./client/paths.js";

/** @typedef {Record<string, string | boolean | undefined>} Options */
/** @typedef {{ nodes: number, skipped: number, first_skipped: string[], remarks: string[], planned?: Record<string, number> }} Imported */

export class Requests {
  #nodes;
  #tree;
  #signal;

  /**
   * @param {import("./client/nodes.js").Nodes} nodes
   * @param {string} address
   * @param {AbortSignal} signal Ends the downloads.
   */
  constructor(nodes, address, signal) {
    const [prefix, name] = storeOf(address);
    this.#nodes = nodes;
    this.#tree = `/v2${prefix}/stores/${name}`;
    this.#signal = signal;
  }

  /**
   * An append or a rename. Returns the new path.
   *
   * @type {(path: string, headers: Record<string, string>, query: Options, value?: unknown) => Promise<string>}
   */
  async post(path, headers, query, value) {
    const body = value === undefined ? undefined : formatDocument(value);
    return (await this.#nodes.json(this.#url(path), { method: "POST", query, body, headers })).json.path;
  }

  /** @type {(path: string, file: File, options: Options) => Promise<Imported>} */
  async import(path, file, options) {
    const query = { import: true, name: file.name, ...options };
    return (await this.#nodes.json(this.#url(path), { method: "POST", query, body: file, isUntimed: true })).json;
  }

  /** @type {(path: string, query: Options) => Promise<Blob>} An export or an attachment. */
  download(path, query) {
    return this.#nodes.send(this.#url(path), { query, signal: this.#signal, isUntimed: true }, (answer) => answer.blob());
  }

  /** @param {string} path */
  #url(path) {
    return path === "" ? this.#tree : `${this.#tree}/${segmentsOf(labelsOf(path))}`;
  }
}
