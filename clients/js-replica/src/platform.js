// The differences between a browser and Node.

import { Database } from "./database.js";
import { MemoryDatabase } from "./memory.js";

/** @typedef {Database | MemoryDatabase} Storage */

/** Node's `process`. `undefined`: this is a browser. */
const node = globalThis.indexedDB || !Object(globalThis).process?.getBuiltinModule ? undefined : Object(globalThis).process;
/** The threads of Node share their locks and channels, but not their memory. */
const thread = node ? ` ${crypto.randomUUID()}` : "";

export const IS_IN_MEMORY = Boolean(node);

/** @type {(name: string) => Storage} */
export const openDatabase = (name) => (node ? new MemoryDatabase(name) : new Database(name));

/** @type {(database: string) => string} The name of the lock and of the channel of a database. */
export const lockOf = (database) => `dhlrs-replica ${database}${thread}`;

/** @type {(url?: string | URL) => Promise<string | URL | Uint8Array | undefined>} The `fetch` of Node reads no files. */
export async function moduleAt(url) {
  return node ? node.getBuiltinModule("node:fs/promises").readFile(url ?? new URL("engine_bg.wasm", import.meta.url)) : url;
}
