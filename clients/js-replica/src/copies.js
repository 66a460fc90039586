// The replicas of one store in the database: the present one, and those that new invitations have replaced.

import { DhlrsError } from "./client/errors.js";
import { Runner } from "./runner.js";

/** @import { Change } from "./database.js" */
/** @import { Membership } from "./joining.js" */
/** @import { Storage } from "./platform.js" */
/** @import { Answer, Call, Settings } from "./runner.js" */

/** @typedef {{ seed: number[], root?: string | null, prefix: string }} OldCopy */
/**
 * @typedef {object} StoreSettings
 * @property {string} name
 * @property {boolean} writable
 * @property {boolean} [isWithdrawn] Whether the server no longer offers the store to this key.
 * @property {string | null} [root]
 * @property {number[]} [seed] The key that writes this store, if the browser has taken another one since.
 * @property {string} [prefix] The text before the keys of this replica. The first replica has none.
 * @property {OldCopy[]} [old] The oldest comes first.
 * @property {OldCopy[]} [uncompared] The old replicas that wait for their comparison. It is set until the store has returned.
 */

/** The prefix that stands for none. */
const FIRST = "/copy/first/";
/** The keys below `STORE/` that each replica has for itself. Attachments are shared. */
const OWN_KEYS = ["log/", "confirmed"];
/** The calls that an old replica refuses although they carry no key of a write. */
const CHANGING = ["freeSpace", "return"];

/** @type {(store: StoreSettings, seed: number[]) => StoreSettings} An empty replica in the place of one that `seed` has written. */
export function replaced({ name, writable, root, prefix = FIRST, old = [], uncompared = [] }, seed) {
  const copy = { seed, root, prefix };
  return { name, writable, prefix: `/copy/${crypto.randomUUID()}/`, old: [...old, copy], uncompared: [...uncompared, copy] };
}

/** @type {(stores: StoreSettings[], name: string, fields: Partial<StoreSettings>) => StoreSettings[]} */
export const withFields = (stores, name, fields) => stores.map((store) => (store.name === name ? { ...store, ...fields } : store));

/** @type {(database: Storage, stores: StoreSettings[]) => Pick<Storage, "read" | "commit">} The database as an engine sees it. */
export function viewOf(database, stores) {
  /** @param {string} key */
  const place = (key) => stored(stores.find(({ name }) => OWN_KEYS.some((own) => key.startsWith(`${name}/${own}`)))?.prefix, key);
  return {
    read: (prefix) => database.read(place(prefix)),
    commit: (changes) => database.commit(changes.map(({ key, value }) => ({ key: place(key), value }))),
  };
}

/** @type {(store: StoreSettings) => Change[]} */
export const deletionOfOld = ({ name, old = [] }) => old.flatMap(({ prefix }) => OWN_KEYS.map((own) => ({ key: stored(prefix, `${name}/${own}`) })));

/** @type {(store: StoreSettings) => Change[]} Deletes all replicas of a store, and its attachments. */
export const deletionOf = (store) => [{ key: `${store.name}/` }, ...OWN_KEYS.map((own) => ({ key: stored(store.prefix, `${store.name}/${own}`) })), ...deletionOfOld(store)];

/** @type {(prefix: string | undefined, key: string) => string} */
const stored = (prefix = "", key) => `${prefix}${key}`.replace(new RegExp(`^${FIRST}`), "");

/** Reads old replicas. Each gets an engine without a link, whose commits are dropped. */
export class OldCopies {
  /** @type {Map<string, Runner>} By `STORE/INDEX`, where the newest has the index 0. */
  #runners = new Map();
  #database;

  /** @param {Storage} database */
  constructor(database) {
    this.#database = database;
  }

  /** @type {(membership: Membership, call: Call) => Promise<Answer | undefined>} */
  async call(membership, call) {
    const [name, index] = call.store.split("/");
    const copy = membership.stores.find((store) => store.name === name)?.old?.at(-1 - Number(index));
    if (!copy) throw new DhlrsError("no_store", `${name} has no old replica with the index ${index}`);
    if (call.key || CHANGING.includes(call.op)) throw new DhlrsError("not_granted", "an old replica is read-only");
    const runner = this.#runners.get(call.store) ?? this.#start({ ...membership, seed: copy.seed, stores: [{ ...copy, name, writable: false }] });
    this.#runners.set(call.store, runner);
    return runner.call({ ...call, store: name });
  }

  close() {
    this.#runners.forEach((runner) => runner.close());
    this.#runners.clear();
  }

  /** @param {Settings} settings */
  #start(settings) {
    return new Runner(settings, { ...viewOf(this.#database, settings.stores), commit: async () => {} }, () => {});
  }
}
