// Redeems an invitation. The new key is stored before the base learns it, so a repetition heals a lost answer.

import { DhlrsError } from "./client/errors.js";
import { read_invitation } from "./engine.js";
import { Runner } from "./runner.js";

/** @import { Database } from "./database.js" */
/** @import { Settings } from "./runner.js" */

/**
 * `incomplete` names the stores that have not been in sync since the copy has joined or got them.
 *
 * @typedef {Settings & { url: string, invitation: string, shutOut?: boolean, incomplete?: string[] }} Membership
 */
/** @typedef {Pick<Settings, "name" | "stores">} Welcome */

/** The key of the own secret key. */
const SEED = "/seed";

/** @type {(database: Database, earlier: Membership | undefined, invitation: string, url: string) => Promise<Membership>} */
export async function join(database, earlier, invitation, url) {
  const { seed: guest, base, until } = parse(invitation);
  if (earlier && earlier.base !== base) throw unusable("this copy has joined another node: name a new `database`");
  const seed = await ownSeed(database);
  const welcome = (await ask(database, { seed: guest, base }, url, seed)) ?? (await ask(database, { seed, base }, url));
  if (!welcome?.name) {
    const isOver = Date.parse(until) <= Date.now();
    throw unusable(isOver ? `the invitation has expired at ${until}` : "the invitation was used already, or was withdrawn: ask for a new one");
  }
  const incomplete = welcome.stores.map(({ name }) => name);
  return { seed, base, url, invitation, name: welcome.name, stores: storesAfter(earlier, welcome), incomplete };
}

/** @type {(earlier: Membership, welcome: Welcome) => Membership} */
export function membershipAfter(earlier, welcome) {
  const offered = welcome.stores.map(({ name }) => name);
  const incomplete = offered.filter((name) => earlier.incomplete?.includes(name) || earlier.stores.every((old) => old.name !== name));
  return { ...earlier, stores: storesAfter(earlier, welcome), incomplete };
}

/**
 * A store that the base no longer offers stays readable.
 *
 * @type {(earlier: Membership | undefined, welcome: Welcome) => Settings["stores"]}
 */
function storesAfter(earlier, { stores }) {
  const withdrawn = (earlier?.stores ?? []).filter((old) => stores.every(({ name }) => name !== old.name));
  return [...stores, ...withdrawn.map((old) => ({ ...old, writable: false }))];
}

/** @type {(database: Database) => Promise<number[]>} */
async function ownSeed(database) {
  const [stored] = await database.read(SEED);
  const value = stored ?? [...crypto.getRandomValues(new Uint8Array(32))];
  if (!stored) await database.commit([{ key: SEED, value }]);
  return value;
}

/**
 * `undefined`: the base does not know the key.
 *
 * @type {(database: Database, keys: Pick<Settings, "seed" | "base">, url: string, enrolled?: number[]) => Promise<Welcome | undefined>}
 */
async function ask(database, keys, url, enrolled = []) {
  const runner = new Runner({ ...keys, name: `client/${crypto.randomUUID()}`, stores: [] }, database, () => {});
  try {
    const asked = runner.call({ op: "welcome", content: Uint8Array.from(enrolled) });
    const first = await Promise.race([asked, runner.link(url)]);
    if (first && "text" in first) return JSON.parse(first.text);
    if (!first?.isDenied) throw new DhlrsError("unavailable", `the copy cannot join: ${first?.message}`);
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
