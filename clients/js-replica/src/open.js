import { abortOf } from "./client/bearer.js";
import { DhlrsError } from "./client/errors.js";
import { parseJson } from "./client/json.js";
import { userChanged } from "./client/present-user.js";
import { parseTyped } from "./client/values.js";
import { Endpoint } from "./endpoint.js";
import init from "./engine.js";
import { linkOf } from "./holder.js";
import { IS_IN_MEMORY, moduleAt } from "./platform.js";
import { Replica } from "./replica.js";
import { Tabs } from "./tabs.js";
import { User } from "./user.js";

/** @typedef {{ connected: boolean, received: number, remaining: number }} Progress The numbers count events. */

/** @type {Promise<unknown> | undefined} */
let loading;

/**
 * Opens this browser's replica of a store. It waits until the first sync of the store is complete, also after a reload. Only
 * joining and that sync need the network. In Node, the replica is kept in memory.
 *
 * @param {object} options
 * @param {string} options.store Its name or, with `token`, its spelling in the server's JWT file, such as `tech-{sub}`.
 * @param {import("./client/bearer.js").Token | null} [options.token] The JWT of the signed-in user, instead of an invitation. Each
 *   user has a database of their own. If the function fails, the last user's opens. The replica closes when the user changes.
 * @param {"all"} [options.attachments] Downloads each file, so that it can be read offline.
 * @param {string | URL | null} [options.join] An invitation, or its link. The replica ignores an invitation that it has
 *   already redeemed, and a fragment without one. A new invitation restores a replica that was cut off. The call fails
 *   if the invitation is for another name, or cannot be redeemed.
 * @param {string | URL} [options.url] The address of the server's `--http`. By default it is the last one, or the page's origin.
 * @param {string} [options.database] The name in IndexedDB. Each has one key and one server. With `token`, it begins the name.
 * @param {string | URL} [options.module] The URL of `engine_bg.wasm`, if a bundler has not placed it.
 * @param {boolean} [options.exactFloats] Reads `3.0` as a `Float`.
 * @param {(progress: Progress) => void} [options.onProgress] Gets each advance of the first sync.
 * @param {AbortSignal} [options.signal] Ends the wait. The next call continues the sync.
 * @returns {Promise<Replica>}
 */
export async function openReplica({ store, token, join, url, attachments, database = "dhlrs", module, exactFloats, onProgress, signal, ...unknown }) {
  for (const name of Object.keys(unknown)) throw new TypeError(`${name} is no option of openReplica`);
  if (typeof store !== "string") throw new TypeError("openReplica needs the option `store`");
  if (token !== undefined && join) throw new TypeError("openReplica takes either `token` or `join`");
  if (attachments !== undefined && attachments !== "all") throw new TypeError('the option `attachments` must be "all"');
  if (IS_IN_MEMORY && !url) throw new TypeError("in Node, openReplica needs the option `url`");
  if (!globalThis.navigator?.locks || !(globalThis.indexedDB || IS_IN_MEMORY)) {
    throw new DhlrsError("unsupported", "a replica needs Node, or a browser and a page from https:// or http://localhost");
  }
  const [text, fragment] = String(join ?? "").trim().split("#");
  const invitation = fragment === undefined ? text : /dhlrs1-[\w-]*/.exec(fragment)?.[0];
  const call = { op: "open", join: invitation, url: url && linkOf(url), keepsFiles: attachments === "all" };
  await load(module);
  const user = token === undefined ? undefined : await unlessAborted(User.of(token, database), signal);
  const tabs = new Tabs(user?.database ?? database, user);
  const parse = exactFloats ? parseTyped : parseJson;
  let endpoint = new Endpoint(tabs, store, parse);
  user?.onLeave(() => endpoint.written().then(() => tabs.close(userChanged())), tabs.closing.signal);
  try {
    const opened = JSON.parse((await endpoint.call(call, { signal })).text);
    tabs.owner = opened.owner;
    endpoint = new Endpoint(tabs, opened.store, parse);
    const replica = new Replica(endpoint, tabs);
    if (!IS_IN_MEMORY) void askForPersistence(tabs);
    if (opened.isIncomplete) await firstSync(replica, signal, onProgress);
    return replica;
  } catch (error) {
    await tabs.close();
    throw error;
  }
}

/** @type {<T>(result: Promise<T>, signal?: AbortSignal) => Promise<T>} */
const unlessAborted = (result, signal) => (signal ? Promise.race([result, abortOf(signal)]) : result);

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
  return (loading ??= moduleAt(module).then((source) => init(source ? { module_or_path: source } : undefined)).catch((cause) => {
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
