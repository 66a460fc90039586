// Redeems an invitation. The new key is stored before the server learns it, so a retry recovers from a lost response.

import { DhlrsError } from "./client/errors.js";
import { replaced } from "./copies.js";
import { read_invitation } from "./engine.js";
import { Runner } from "./runner.js";

/** @import { Storage } from "./platform.js" */
/** @import { Settings } from "./runner.js" */

/**
 * `incomplete` names the stores that have not been in sync since the replica has joined or got them. `redeemed` has the earlier
 * invitations. Without `withholdsIncomplete`, a page of 0.1 may have written to an incomplete store, which therefore opens.
 * `names` has the store for each spelling such as `tech-{sub}`, and `keepsFiles` the stores with `attachments: "all"`.
 *
 * @typedef {Settings & Obstacles & { url: string, invitation?: string, redeemed?: (string | undefined)[], names?: Record<string, string>, keepsFiles?: string[], shutOut?: boolean, incomplete?: string[], withholdsIncomplete?: boolean }} Membership
 */
/**
 * @typedef {object} Obstacles The findings of the last contact.
 * @property {boolean} [hasOtherBase] Whether another key has answered at the URL.
 * @property {Record<string, import("./cut-off.js").CutOff | null>} [cutOff] By store.
 */
/** @typedef {Pick<Settings, "name" | "stores">} Welcome */
/** @typedef {{ seed: number[], oldSeed?: number[] }} Keys The secret key, and the one that it replaces. */

/** The key of the first secret key. */
const SEED = "/seed";
/** The key of the secret key that replaces the present one. A membership with a new key deletes it. */
export const NEXT_SEED = "/next-seed";
/** The time for which `leave` waits until the server has ended the feeds of the key. */
const LEAVE_MS_MAX = 3_000;

/** @type {(database: Storage, earlier: Membership | undefined, invitation: string, url: string) => Promise<Membership>} */
export async function join(database, earlier, invitation, url) {
  const { seed: guest, base, until } = parse(invitation);
  // The server may have forgotten the present key, and would then give it the other name.
  const invited = earlier && (await ask(database, { seed: guest, base }, url));
  if (invited && invited.name !== earlier?.name) throw unusable(`the invitation is for ${invited.name}`);
  const { seed, oldSeed } = await keysToJoin(database, earlier);
  const enrolled = await ask(database, { seed: guest, base }, url, [...seed, ...(oldSeed ?? [])]).catch(async (error) => {
    // The server has revoked the next key of an interrupted attempt.
    if (error.kind === "invalid") await database.commit([{ key: NEXT_SEED }]);
    throw error;
  });
  // Only a new key proves by its welcome that it has redeemed this invitation.
  const welcome = enrolled ?? (seed === earlier?.seed ? undefined : await ask(database, { seed, base }, url));
  if (!welcome?.name) {
    const isOver = Date.parse(until) <= Date.now();
    throw unusable(isOver ? `the invitation has expired at ${until}` : "the invitation was used already, or was withdrawn: ask for a new one");
  }
  const redeemed = earlier && [...(earlier.redeemed ?? []), earlier.invitation];
  return { ...joined(earlier, { seed, oldSeed }, welcome), base, url, invitation, redeemed };
}

/** @type {(database: Storage, membership: Membership) => Promise<void>} Ends the feeds of the key, for which compaction would wait. */
export async function leave(database, membership) {
  // An engine with stores would ask for new feeds.
  const runner = new Runner({ ...membership, stores: [] }, database, () => {});
  const late = setTimeout(() => runner.close(), LEAVE_MS_MAX);
  await Promise.race([runner.call({ op: "leave" }), runner.link(membership.url)]).catch(() => {});
  clearTimeout(late);
  runner.close();
}

/** @type {(database: Storage, earlier: Membership | undefined) => Promise<Keys>} */
export async function keysToJoin(database, earlier) {
  // A root key knows the present key by feeds that the replica cannot continue.
  const oldSeed = earlier?.stores.some(({ root, seed }) => root && !seed) ? earlier.seed : undefined;
  return { seed: oldSeed ? await storedSeed(database, NEXT_SEED) : (earlier?.seed ?? (await storedSeed(database, SEED))), oldSeed };
}

/** @type {(earlier: Membership | undefined, keys: Keys, welcome: Welcome) => Omit<Membership, "base" | "url">} */
export function joined(earlier, { seed, oldSeed }, welcome) {
  const incomplete = welcome.stores.map(({ name }) => name);
  const kept = (earlier?.stores ?? []).map((store) => ({ ...store, seed: store.seed ?? oldSeed, uncompared: store.uncompared ?? [] }));
  const stores = storesAfter({ seed, stores: kept }, welcome);
  return { seed, name: welcome.name, stores, incomplete, withholdsIncomplete: true, keepsFiles: earlier?.keepsFiles };
}

/** @type {(earlier: Membership, welcome: Welcome) => Membership} */
export function membershipAfter(earlier, welcome) {
  const offered = welcome.stores.map(({ name }) => name);
  const incomplete = offered.filter((name) => earlier.incomplete?.includes(name) || earlier.stores.every((old) => old.name !== name));
  // A store with another root key gets the writes of a replica only after a new invitation, which has left `seed` in the replica.
  const stores = welcome.stores.map((store) =>
    earlier.stores.find(({ name, root, seed }) => name === store.name && root !== store.root && !(root && seed)) ?? store);
  const withholdsIncomplete = earlier.withholdsIncomplete || !earlier.incomplete?.length;
  return { ...earlier, stores: storesAfter(earlier, { ...welcome, stores }), incomplete, withholdsIncomplete };
}

/**
 * A store that the server no longer offers stays readable. A replica is replaced if its root key, or its own key under one, has changed.
 *
 * @type {(earlier: Pick<Settings, "seed" | "stores">, welcome: Welcome) => Settings["stores"]}
 */
function storesAfter(earlier, { stores }) {
  const offered = stores.map((store) => {
    const old = earlier.stores.find(({ name }) => name === store.name);
    const isReplaced = old && (old.root !== store.root || (store.root && old.seed));
    return { ...(isReplaced ? replaced(old, old.seed ?? earlier.seed) : old), ...store, isWithdrawn: undefined };
  });
  const withdrawn = earlier.stores.filter((old) => stores.every(({ name }) => name !== old.name));
  return [...offered, ...withdrawn.map((old) => ({ ...old, writable: false, isWithdrawn: true, uncompared: old.uncompared?.length ? old.uncompared : undefined }))];
}

/** @type {(database: Storage, key: string) => Promise<number[]>} */
async function storedSeed(database, key) {
  const [stored] = await database.read(key);
  const value = stored ?? [...crypto.getRandomValues(new Uint8Array(32))];
  if (!stored) await database.commit([{ key, value }]);
  return value;
}

/**
 * `undefined`: the server does not know the key.
 *
 * @type {(database: Storage, keys: Pick<Settings, "seed" | "base">, url: string, enrolled?: number[]) => Promise<Welcome | undefined>}
 */
async function ask(database, keys, url, enrolled = []) {
  const runner = new Runner({ ...keys, name: `client/${crypto.randomUUID()}`, stores: [] }, database, () => {});
  try {
    const asked = runner.call({ op: "welcome", content: Uint8Array.from(enrolled) });
    const first = await Promise.race([asked, runner.link(url)]);
    if (first && "text" in first) return JSON.parse(first.text);
    if (!first?.isDenied) throw new DhlrsError("unavailable", `the replica cannot join: ${first?.message}`);
  } catch (error) {
    if (!(error instanceof DhlrsError && error.kind === "denied")) throw error;
  } finally {
    runner.close();
  }
  return undefined;
}

/** @type {(text: string) => { seed: number[], base: string, until: string }} */
function parse(text) {
  try {
    return JSON.parse(read_invitation(text));
  } catch (why) {
    throw unusable(String(why));
  }
}

/** @param {string} why */
const unusable = (why) => new DhlrsError("invitation", why);
