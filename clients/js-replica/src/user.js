// The signed-in user of a page, and that user's database.

import { Bearer } from "./client/bearer.js";
import { DhlrsError } from "./client/errors.js";
import { claimsOf, userChanged } from "./client/present-user.js";
import { lockOf, openDatabase } from "./platform.js";

/** @import { Token } from "./client/bearer.js" */
/** @import { PresentUser } from "./client/present-user.js" */

const LAST_USER = "/last-user";

export class User {
  #present;
  #name;
  #sharedDatabase;
  /** The token of another tab, which may expire later. */
  #offered = "";

  /**
   * Finds the user in the token without verifying it, so an expired one will do. If the function fails, as it may without a
   * network, it returns the last user of this browser.
   *
   * @type {(token: Token | null, database: string) => Promise<User>}
   */
  static async of(token, database) {
    const present = /** @type {PresentUser} */ (new Bearer({ token: typeof token === "function" ? token : () => token }).user);
    const name = await present.ask().then(({ name }) => name, async (error) => (await replaceLast(database, (last) => last)) ?? Promise.reject(error));
    const isJwt = name.includes("\n");
    await replaceLast(database, () => (isJwt ? name : undefined));
    if (!name) throw new DhlrsError("no_token", "no user is signed in", { hint: "open the replica once the function `token` returns a JWT" });
    if (!isJwt) throw new DhlrsError("no_token", "the token of a replica must be a JWT with the claim `sub`");
    return new User(present, name, database);
  }

  /**
   * @param {PresentUser} present
   * @param {string} name The issuer and the subject.
   * @param {string} database
   */
  constructor(present, name, database) {
    this.#present = present;
    this.#name = present.name = name;
    this.#sharedDatabase = database;
    /** The name of this user's own database. */
    this.database = `${database} ${JSON.stringify(name)}`;
  }

  /** @type {(refused?: string) => Promise<string>} It never returns the token of another user. */
  async token(refused) {
    this.#present.refused ??= refused;
    const { token, name } = await this.#present.ask();
    if (!token || name !== this.#name) throw userChanged();
    return expiryOf(this.#offered) > expiryOf(token) && this.#offered !== refused ? this.#offered : token;
  }

  /** @type {(token: string) => boolean} Takes the token of another tab of this user. Returns whether it is the newest such token. */
  offer(token) {
    const isNewer = expiryOf(token) > expiryOf(this.#offered);
    if (isNewer) this.#offered = token;
    return isNewer;
  }

  /** @type {(listener: () => void, signal: AbortSignal) => void} */
  onLeave(listener, signal) {
    this.#present.onChange(() => void this.forget().catch(() => {}).then(listener), signal);
  }

  /** Afterwards, only a token of this user opens their database. */
  async forget() {
    await replaceLast(this.#sharedDatabase, (last) => (last === this.#name ? undefined : last));
  }
}

/** @param {string} token */
const expiryOf = (token) => Number(claimsOf(token).exp ?? 0);

/** @type {(database: string, next: (last?: string) => string | undefined) => Promise<string | undefined>} Returns the earlier user. */
function replaceLast(database, next) {
  const name = `${database} user`;
  return navigator.locks.request(lockOf(name), async () => {
    const storage = openDatabase(name);
    try {
      await storage.claim();
      const [last] = await storage.read(LAST_USER);
      const value = next(last);
      if (value === last) return last;
      // With a full quota, only the deletion succeeds. The user then needs a token to open the replica again.
      await storage.commit([{ key: LAST_USER }]);
      if (value) await storage.commit([{ key: LAST_USER, value }]).catch(() => {});
      return last;
    } finally {
      storage.close();
    }
  });
}
