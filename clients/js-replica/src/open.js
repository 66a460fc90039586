import { DhlrsError } from "./client/errors.js";
import { parseJson } from "./client/json.js";
import { parseTyped } from "./client/values.js";
import { Endpoint } from "./endpoint.js";
import init from "./engine.js";
import { linkOf } from "./holder.js";
import { Replica } from "./replica.js";
import { Tabs } from "./tabs.js";

/** @typedef {{ connected: boolean, received: number, remaining: number }} Progress The numbers count events. */

/** @type {Promise<unknown> | undefined} */
let loading;

/**
 * Opens this browser's replica of a store. It waits until the first sync of the store is complete, also after a reload. Only
 * joining and that sync need the network.
 *
 * @param {object} options
 * @param {string} options.store
 * @param {string | URL | null} [options.join] An invitation, or its link. The replica ignores an invitation that it has
 *   already redeemed, and a fragment without one. A new invitation restores a replica that was cut off. The call fails
 *   if the invitation is for another name, or cannot be redeemed.
 * @param {string | URL} [options.url] The address of the server's `--http`. By default it is the last one, or the page's origin.
 * @param {string} [options.database] The name in IndexedDB. Each has one key, one server, and all stores of its invitation.
 * @param {string | URL} [options.module] The URL of `engine_bg.wasm`, if a bundler has not placed it.
 * @param {boolean} [options.exactFloats] Reads `3.0` as a `Float`.
 * @param {(progress: Progress) => void} [options.onProgress] Gets each advance of the first sync.
 * @param {AbortSignal} [options.signal] Ends the wait. The next call continues the sync.
 * @returns {Promise<Replica>}
 */
export async function openReplica({ store, join, url, database = "dhlrs", module, exactFloats, onProgress, signal, ...unknown }) {
  for (const name of Object.keys(unknown)) throw new TypeError(`${name} is no option of openReplica`);
  if (typeof store !== "string") throw new TypeError("openReplica needs the option `store`");
  if (!globalThis.navigator?.locks || !globalThis.indexedDB) {
    throw new DhlrsError("unsupported", "a copy needs a browser, and a page from https:// or http://localhost");
  }
  const [text, fragment] = String(join ?? "").trim().split("#");
  const call = { op: "open", join: fragment === undefined ? text : /dhlrs1-[\w-]*/.exec(fragment)?.[0], url: url && linkOf(url) };
  await load(module);
  const tabs = new Tabs(database);
  const endpoint = new Endpoint(tabs, store, exactFloats ? parseTyped : parseJson);
  const replica = new Replica(endpoint, tabs);
  try {
    const isIncomplete = JSON.parse((await endpoint.call(call, { signal })).text);
    void askForPersistence(tabs);
    if (isIncomplete) await firstSync(replica, signal, onProgress);
    return replica;
  } catch (error) {
    await tabs.close();
    throw error;
  }
}

/** @type {(replica: Replica, signal?: AbortSignal, onProgress?: (progress: Progress) => void) => Promise<void>} */
async function firstSync(replica, signal, onProgress) {
  const ended = new AbortController();
  const report = async () => {
    for await (const { connected, events } of replica.live(() => replica.status(), ended)) onProgress?.({ connected, ...events });
  };
  // Waiting cannot end these, and the page needs the replica to export, decide or sign out. Its status has the cause.
  const synced = replica.sync({ signal }).catch((error) => (["drafts_waiting", "denied", "cut_off"].includes(error?.kind) ? undefined : Promise.reject(error)));
  try {
    await Promise.all([synced.finally(() => ended.abort()), onProgress && report()]);
  } finally {
    ended.abort();
  }
}

/** @param {string | URL} [module] */
function load(module) {
  return (loading ??= init(module ? { module_or_path: module } : undefined).catch((cause) => {
    loading = undefined;
    const hint = "serve engine_bg.wasm beside engine.js, or name it in the option `module`; a page's policy must allow 'wasm-unsafe-eval'";
    throw new DhlrsError("unavailable", `the WebAssembly module cannot be loaded: ${cause}`, { hint, cause });
  }));
}

/** Some browsers ask their user, so nothing waits for this. @param {Tabs} tabs */
async function askForPersistence(tabs) {
  if (await navigator.storage?.persist?.().catch(() => false)) tabs.listeners.forEach((listener) => listener(""));
  else console.warn("dhlrs: the browser refuses persistent storage, and may delete this replica when it runs out of space");
}
