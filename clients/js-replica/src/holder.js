// The replica, in the tab that holds it: starts the engine, and keeps it linked to the server.

import { backOff } from "./client/backoff.js";
import { DhlrsError } from "./client/errors.js";
import { deletionOf, deletionOfOld, OldCopies, viewOf, withFields } from "./copies.js";
import { withCutOff } from "./cut-off.js";
import { join, joined, keysToJoin, leave, membershipAfter, NEXT_SEED } from "./joining.js";
import { hasParted, Loan, namesAfter, storeOf, storesToAsk } from "./loan.js";
import { Look } from "./look.js";
import { openDatabase } from "./platform.js";
import { Runner } from "./runner.js";

/** @import { CutOff } from "./cut-off.js" */
/** @import { Membership } from "./joining.js" */
/** @import { Answer, Call } from "./runner.js" */

const MEMBERSHIP = "/membership";
const LINK_BACKOFF = { firstMs: 250, msMax: 15_000 };
/** The time after which a replica whose database has failed starts again, unless a write does that earlier. */
const RESTART_MS = 10_000;
/** The pause before the server is asked again for the stores and their grants. */
const WELCOME_MS = 60_000;
/** The time from a change to the look for forks and new files, and from a failed download to its retry. */
const LOOK_MS = 1_000;
const FILES_RETRY_MS = 15_000;

export class Holder {
  #database;
  #onChange;
  #oldCopies;
  /** `undefined`: the replica joins by an invitation. */
  #loan;
  /** @type {Promise<unknown>} */
  #lastSignIn = Promise.resolve();
  #signIns = 0;
  #look = new Look(() => this.#lookAtStores(), LOOK_MS, FILES_RETRY_MS);
  /** @type {Membership | undefined} */
  #membership;
  /** @type {Runner | undefined} */
  #runner;
  /** @type {Promise<unknown>} The last change of the membership or of the runner. */
  #lastChange = Promise.resolve();
  /** @type {Promise<unknown>} Ends when all writes that the runner has got have. */
  #written = Promise.resolve();
  /** Ends the pause between two links. */
  #pause = new AbortController();
  /** @type {Map<string, string>} */
  #problems = new Map();
  #welcomes = setInterval(() => this.#isConnected && this.#askWelcome(), WELCOME_MS);
  #isConnected = false;
  #needsStart = true;
  #isClosed = false;

  /**
   * @param {string} database
   * @param {import("./user.js").User | undefined} user
   * @param {(store?: string) => void} onChange Gets a store or a live query, "" for the status, or nothing if anything may have changed.
   */
  constructor(database, user, onChange) {
    this.#database = openDatabase(database);
    this.#loan = user && new Loan(user, () => this.#signIn());
    this.#onChange = onChange;
    this.#oldCopies = new OldCopies(this.#database);
    globalThis.addEventListener?.("online", this.#linkNow);
    this.#startInBackground();
  }

  /** @type {(call: Call) => Promise<Answer | undefined>} `undefined`: the holder was closed first. */
  async call({ join, url, keepsFiles, owner, ...call }) {
    if (owner && !this.#membership) await this.#startIfNeeded();
    // Another tab has destroyed the replica, and has joined under another name.
    if (owner && this.#membership?.name !== owner) throw notJoined();
    const isOld = call.store?.includes("/");
    if (call.op === "deleteOldCopies" && !isOld) return this.#change(() => this.#deleteOldCopies(call.store, call.force));
    if (call.op === "linkNow") {
      this.#linkNow();
      return { text: "null" };
    }
    if (call.op === "destroy" && !isOld) return this.#change(() => this.#destroy(call.force));
    if (call.op === "dropStore" && !isOld) return this.#change(() => this.#dropStore(call.store, call.force));
    if (Object(call).condition === "missing" && this.#membership?.withholdsIncomplete && this.#isIncomplete(call.store)) {
      throw new DhlrsError("unavailable", "the first sync is incomplete, so the replica cannot tell whether a path is missing");
    }
    const opened = call.op === "open" && (await this.#open(call.store, { invitation: join, url, keepsFiles }));
    if (opened) call.store = opened.store;
    const hasAllFiles = this.#membership?.keepsFiles?.includes(call.store) ?? false;
    if (call.op === "keepFiles" && !hasAllFiles) return { text: "0" };
    if (call.op === "freeSpace") call.whole = hasAllFiles;
    // After a failure of the database, reads go on without a start.
    for (let mayStart = call.key !== undefined; !this.#isClosed; mayStart = true) {
      await (mayStart || !this.#runner ? this.#startIfNeeded() : this.#lastChange);
      if (!this.#membership || (owner && this.#membership.name !== owner)) throw notJoined();
      const running = isOld ? this.#oldCopies.call(this.#membership, call) : this.#runner?.call(call);
      if (call.key) this.#written = Promise.allSettled([this.#written, running]).then(() => {});
      const answer = await running?.catch((error) => {
        if (!this.#database.isStale) throw error;
        // The earlier holder has woken up, and may have stored this very call.
        this.#needsStart = true;
      });
      if (answer && opened) return { text: JSON.stringify(opened) };
      if (answer) return call.op === "status" ? this.#status(call.store, answer) : answer;
    }
    return undefined;
  }

  close() {
    this.#isClosed = true;
    clearInterval(this.#welcomes);
    this.#loan?.close();
    this.#look.close();
    globalThis.removeEventListener?.("online", this.#linkNow);
    this.#stop();
    this.#database.close();
  }

  /**
   * Returns the name of the store, the name of an invited replica, and whether its initial sync is incomplete.
   *
   * @type {(text: string, options: { invitation?: string, url?: string, keepsFiles: boolean }) => Promise<{ store: string, owner?: string, isIncomplete: boolean }>}
   */
  async #open(text, { invitation, url, keepsFiles }) {
    await this.#startIfNeeded();
    const link = () => url ?? this.#membership?.url ?? linkOf(location.origin);
    if (this.#loan && (!storeOf(this.#membership, text) || link() !== this.#membership?.url)) await this.#signIn(text, link());
    const opened = await this.#change(async () => {
      const earlier = this.#membership;
      if (invitation && invitation !== earlier?.invitation && !earlier?.redeemed?.includes(invitation)) await this.#redeem(invitation, link());
      else if (earlier && earlier.url !== link()) await this.#startAs({ ...earlier, url: link() });
      if (!this.#membership) throw notJoined();
      const [store, names] = [storeOf(this.#membership, text), this.#membership.stores.map(({ name }) => name)];
      if (!store) throw new DhlrsError("no_store", `the invitation does not include the store ${text}; it includes: ${names.join(", ")}`);
      const owner = this.#loan ? undefined : this.#membership.name;
      return { store, owner, isIncomplete: this.#isIncomplete(store) && (this.#membership.withholdsIncomplete || (await this.#isEmpty(store))) };
    });
    await this.#amend(({ keepsFiles: all = [] }) =>
      all.includes(opened.store) !== keepsFiles && { keepsFiles: keepsFiles ? [...all, opened.store] : all.filter((name) => name !== opened.store) });
    this.#look.ask();
    return opened;
  }

  /** @type {(added?: string, url?: string) => Promise<void>} Each request replaces the loan, so they take turns. */
  #signIn(added, url) {
    this.#signIns++;
    const result = this.#lastSignIn.then(() => this.#requestLoan(added, url)).finally(() => this.#signIns--);
    this.#lastSignIn = result.catch(() => {});
    return result;
  }

  /** @type {(added?: string, url?: string) => Promise<void>} It waits for the server outside `#change`, so that reads go on. */
  async #requestLoan(added, url = this.#membership?.url) {
    const [earlier, loan] = [this.#membership, this.#loan];
    if (!loan || !url) return;
    const stores = [...storesToAsk(earlier), ...(added === undefined ? [] : [added])];
    const keys = earlier ? { seed: earlier.seed } : await keysToJoin(this.#database, earlier);
    const answer = await loan.request(url, keys, stores);
    if (earlier && earlier.url !== url && earlier.base !== answer.base) {
      throw new DhlrsError("invalid", `this replica belongs to the server at ${earlier.url}, and ${url} is another one`, { hint: "give each server a `database`" });
    }
    const error = added === undefined ? undefined : answer.asked[added].error;
    if (error) throw new DhlrsError(error.kind, error.message);
    await this.#change(async () => {
      const present = this.#membership;
      // The replica was destroyed meanwhile.
      if (this.#isClosed || String(present?.seed) !== String(earlier?.seed)) return;
      const fields = { base: answer.base, url, names: namesAfter(present, answer) };
      if (!present) return this.#startAs({ ...joined(present, keys, answer), ...fields });
      if (hasParted(present, answer)) {
        return this.#rejoin(async () => {
          const next = await keysToJoin(this.#database, present);
          return { ...joined(present, next, await loan.request(url, next, stores)), ...fields };
        });
      }
      const next = { ...membershipAfter(present, answer), ...fields };
      if (JSON.stringify([next.stores, next.names]) !== JSON.stringify([present.stores, present.names])) await this.#startAs(next);
    });
  }

  /** @type {(invitation: string, url: string) => Promise<void>} */
  async #redeem(invitation, url) {
    try {
      await this.#rejoin(() => join(this.#database, this.#membership, invitation, url));
    } catch (cause) {
      if (!this.#membership || !(cause instanceof DhlrsError)) throw cause;
      // The invitation may be another user's, who must not get this replica.
      const hint = "open the replica without `join`; for another user, call `destroy()` first, or give each user a `database`";
      throw new DhlrsError(cause.kind, `this browser has the replica of ${this.#membership.name}, and ${cause.message}`, { hint, cause });
    }
  }

  /** @type {(enrol: () => Promise<Membership>) => Promise<void>} One commit replaces the key and the replicas. */
  async #rejoin(enrol) {
    await this.#written;
    // The server evicts the old key, and a linked engine would ask it for another feed.
    this.#stop();
    try {
      await this.#database.commit([{ key: MEMBERSHIP, value: await enrol() }, { key: NEXT_SEED }]);
      this.#problems.clear();
    } finally {
      await this.#start();
    }
  }

  /** @type {(runner: Runner, store: string) => Promise<void>} After a failure, the next start compares again. */
  async #finishReturn(runner, store) {
    const answer = await runner.call({ op: "return", store }).catch(({ message }) => void this.#problems.set("join_incomplete", message));
    if (answer) await this.#amend(({ stores }) => runner === this.#runner && { stores: withFields(stores, store, { uncompared: undefined }) });
    this.#onChange("");
  }

  /** @type {(name: string, force: boolean) => Promise<Answer>} */
  async #deleteOldCopies(name, force) {
    if (this.#needsStart) await this.#start();
    const store = this.#membership?.stores.find((store) => store.name === name);
    if (!this.#membership || !store) throw notJoined();
    if (store.uncompared?.length && !force) throw notCompared(name);
    const stores = withFields(this.#membership.stores, name, { old: undefined, uncompared: store.uncompared && [] });
    const membership = { ...this.#membership, stores };
    await this.#database.commit([{ key: MEMBERSHIP, value: membership }, ...deletionOfOld(store)]);
    this.#membership = membership;
    this.#oldCopies.close();
    if (store.uncompared) await this.#start();
    this.#onChange("");
    return { text: "null" };
  }

  /** @type {(force: boolean) => Promise<Answer>} Later calls wait for it, so no write slips in behind the check. */
  async #destroy(force) {
    if (this.#needsStart) await this.#start();
    if (!force) await this.#refuseUnsent(this.#membership?.stores ?? [], "wait for `sync()`, or give them up with `destroy({ force: true })`");
    const linked = this.#isConnected && this.#membership;
    this.#stop();
    await this.#database.destroy();
    if (linked) await leave(this.#database, linked);
    this.#problems.clear();
    this.#membership = undefined;
    this.#onChange();
    return { text: "null" };
  }

  /** @type {(name: string, force: boolean) => Promise<Answer>} One commit deletes the store and removes it from the membership. */
  async #dropStore(name, force) {
    if (this.#needsStart) await this.#start();
    if (!this.#membership) throw notJoined();
    const { stores, cutOff } = this.#membership;
    const store = stores.find((store) => store.name === name);
    // Another tab has dropped it.
    if (!store) return { text: "null" };
    if (!store.isWithdrawn) {
      throw new DhlrsError("invalid", `cannot drop ${name}, because the server offered it at the last contact`, { hint: "`destroy()` deletes all stores" });
    }
    if (!force) await this.#refuseUnsent([store], "save them with `exportUnsent`, and then call `dropStore({ force: true })`");
    const membership = { ...this.#membership, stores: stores.filter((other) => other !== store), cutOff: { ...cutOff, [name]: null } };
    await this.#written;
    this.#stop();
    try {
      await this.#database.commit([{ key: MEMBERSHIP, value: membership }, ...deletionOf(store)]);
    } finally {
      await this.#start();
    }
    return { text: "null" };
  }

  /** @type {(stores: Membership["stores"], hint: string) => Promise<void>} */
  async #refuseUnsent(stores, hint) {
    await this.#written;
    for (const { name, uncompared } of stores) {
      if (uncompared) throw notCompared(name);
      const answer = await this.#runner?.call({ op: "status", store: name });
      if (!answer) throw new DhlrsError("unavailable", "nothing was deleted, because the engine has stopped");
      const { unsent: { changes, attachments }, drafts, cutOff } = JSON.parse(answer.text);
      // A server that denies the key may be a new one. Only a revocation proves that the old server answers.
      const cause = cutOff ?? this.#knownCutOff(name);
      if (this.#membership?.hasOtherBase || ["forked", "other_root", "denied"].includes(cause)) throw mayBeOnlyCopy(name);
      if (changes + attachments + drafts === 0) continue;
      const counts = `changes: ${changes}, attachments: ${attachments}, drafts: ${drafts}`;
      throw new DhlrsError("unsent", `nothing was deleted, because the server has not received all writes to ${name} (${counts})`, { hint });
    }
  }

  /** @type {(store: string, answer: Answer) => Promise<Answer>} It also stores that the initial sync is complete. */
  async #status(store, { text }) {
    const { cutOff: found, writable, inSync, problems, ...rest } = JSON.parse(text);
    const own = this.#membership?.stores.find(({ name }) => name === store);
    const cause = await this.#cutOff(store, found, inSync);
    // A token needs no new invitation.
    const rejoins = Boolean(this.#loan) && cause === "forked" && !own?.isWithdrawn;
    if (rejoins && this.#isConnected && this.#signIns === 0) this.#signIn().catch(({ message }) => this.#problems.set("join_incomplete", message));
    const returning = rejoins || Boolean(own?.uncompared);
    const cutOff = rejoins ? null : (cause ?? (own?.isWithdrawn ? "withdrawn" : null));
    if (inSync && this.#isConnected && this.#isIncomplete(store)) {
      await this.#amend(({ incomplete }) => this.#isIncomplete(store) && { incomplete: incomplete?.filter((name) => name !== store) });
    }
    const { name, shutOut = false, stores = [] } = this.#membership ?? {};
    const { failure } = this.#database;
    const more = [...this.#problems, ...(failure ? [[failure.kind, failure.message]] : [])];
    const status = {
      ...rest, name, store, returning,
      oldCopies: own?.old?.length ?? 0,
      connected: this.#isConnected,
      inSync: inSync && this.#isConnected && !returning && !own?.isWithdrawn,
      cutOff,
      shutOut: shutOut || cutOff === "revoked",
      allSent: !cutOff && !returning && rest.unsent.changes + rest.unsent.attachments + rest.drafts === 0,
      writable: writable && stores.some((one) => one.name === store && one.writable),
      problems: withCutOff([...more.map(([kind, message]) => ({ kind, message })), ...problems], cutOff),
    };
    return { text: JSON.stringify(status) };
  }

  /** @type {(store: string, found: CutOff | null, inSync: boolean) => Promise<CutOff | null>} The engine sees a fork only over a link. */
  async #cutOff(store, found, inSync) {
    const stored = () => this.#membership?.cutOff?.[store] ?? null;
    const runner = this.#runner;
    if ((found || inSync) && found !== stored()) {
      await this.#amend(({ cutOff }) => runner === this.#runner && { cutOff: { ...cutOff, [store]: found } });
    }
    return found ?? this.#knownCutOff(store);
  }

  /** @param {string} store */
  #knownCutOff(store) {
    const { cutOff, shutOut, hasOtherBase } = this.#membership ?? {};
    return cutOff?.[store] ?? (hasOtherBase ? "other_base" : shutOut ? "denied" : null);
  }

  /** @param {string} store */
  async #isEmpty(store) {
    const answer = await this.#runner?.call({ op: "status", store });
    return !answer || JSON.parse(answer.text).events.received === 0;
  }

  /** @param {string} store */
  #isIncomplete(store) {
    return this.#membership?.incomplete?.includes(store) ?? false;
  }

  /** @type {<T>(change: () => Promise<T>) => Promise<T>} */
  #change(change) {
    const result = this.#lastChange.then(change);
    this.#lastChange = result.catch(() => {});
    return result;
  }

  #startInBackground() {
    this.#startIfNeeded().catch((error) => this.#isClosed || console.warn(`dhlrs: ${error.message}`));
  }

  #startIfNeeded() {
    return this.#change(async () => this.#needsStart && this.#start());
  }

  /** @param {Membership} membership */
  async #startAs(membership) {
    await this.#database.commit([{ key: MEMBERSHIP, value: membership }]);
    await this.#start();
  }

  async #start() {
    this.#stop();
    if (this.#isClosed) return;
    await this.#database.claim();
    [this.#membership] = await this.#database.read(MEMBERSHIP);
    if (!this.#membership || this.#isClosed) return;
    const { stores } = this.#membership;
    /** @type {Runner} */
    const runner = new Runner(this.#membership, viewOf(this.#database, stores), (kind, key) => runner === this.#runner && this.#take(kind, key));
    [this.#runner, this.#needsStart] = [runner, false];
    // The new engine has no live queries.
    this.#onChange();
    void this.#keepLinked(runner, this.#membership.url);
    for (const { name } of stores.filter((store) => store.uncompared)) void this.#finishReturn(runner, name);
  }

  #stop() {
    this.#runner?.close();
    this.#oldCopies.close();
    [this.#runner, this.#isConnected, this.#needsStart] = [undefined, false, true];
    this.#pause.abort();
  }

  /** @type {(kind: string, store: string) => void} */
  #take(kind, store) {
    if (kind === "up") {
      this.#isConnected = true;
      this.#problems.delete("link_down");
      this.#problems.delete("token_refused");
      this.#noteRefusal(false, false);
      void this.#askWelcome();
    } else if (kind === "stopped") {
      this.#needsStart = true;
      setTimeout(() => this.#startInBackground(), RESTART_MS);
    }
    // A store that no page has opened becomes complete too. Its `open` reports a failure.
    for (const name of this.#membership?.incomplete ?? []) this.call({ op: "status", store: name }).catch(() => {});
    this.#look.ask();
    this.#onChange(store);
  }

  /** Notices a fork, and fetches new files, although the page asks for nothing. Returns whether files are still missing. */
  async #lookAtStores() {
    const failures = [];
    for (const { name: store } of (this.#isConnected && this.#membership?.stores.filter((own) => !own.isWithdrawn)) || []) {
      try {
        if (this.#loan) await this.call({ op: "status", store });
        const missing = Number((await this.call({ op: "keepFiles", store }))?.text);
        if (missing > 0) failures.push(`the server does not have ${missing} files of ${store} yet`);
      } catch (error) {
        failures.push(Object(error).message);
      }
    }
    if (failures[0] !== this.#problems.get("attachments_missing")) {
      if (failures[0]) this.#problems.set("attachments_missing", failures[0]);
      else this.#problems.delete("attachments_missing");
      this.#onChange("");
    }
    return failures.length > 0;
  }

  /** @type {(runner: Runner, url: string) => Promise<void>} */
  async #keepLinked(runner, url) {
    for (let failures = 0; runner === this.#runner; failures++) {
      const { isDenied, isOtherBase, message, kind } = await this.#link(runner, url).catch(({ message, kind }) => ({ isDenied: false, isOtherBase: false, message, kind }));
      if (runner !== this.#runner) return;
      if (this.#isConnected) failures = 0;
      this.#isConnected = false;
      this.#problems.set("link_down", message);
      if (kind === "no_token") this.#problems.set("token_refused", message);
      // The next sign-in finds out what has changed.
      if (this.#loan) this.#loan.isHeld = false;
      else if (isDenied || isOtherBase) this.#noteRefusal(isDenied, !isDenied);
      this.#onChange("");
      await backOff(failures, LINK_BACKOFF, (this.#pause = new AbortController()).signal);
    }
  }

  /** @type {(runner: Runner, url: string) => Promise<import("./runner.js").Ending & { kind?: string }>} Links until the link ends. */
  async #link(runner, url) {
    if (this.#loan && !this.#loan.isHeld) await this.#signIn();
    return runner === this.#runner ? runner.link(url) : { isDenied: false, message: "the replica has started again" };
  }

  #linkNow = () => this.#pause.abort();

  /** @type {(shutOut: boolean, hasOtherBase: boolean) => void} */
  #noteRefusal(shutOut, hasOtherBase) {
    void this.#amend((old) => (shutOut !== Boolean(old.shutOut) || hasOtherBase !== Boolean(old.hasOtherBase)) && { shutOut, hasOtherBase });
  }

  /** @param {(membership: Membership) => Partial<Membership> | false} changed Gives the fields to store, which need no new start. */
  #amend(changed) {
    const noted = this.#change(async () => {
      const fields = this.#membership && changed(this.#membership);
      if (!this.#membership || !fields) return;
      this.#membership = { ...this.#membership, ...fields };
      await this.#database.commit([{ key: MEMBERSHIP, value: this.#membership }]);
    });
    // The status has the failures of the database.
    return noted.catch(() => {});
  }

  /** Follows a change of the rights. A root also writes a missing grant when it is asked. */
  async #askWelcome() {
    if (this.#loan) return;
    try {
      const answer = await this.#runner?.call({ op: "welcome" });
      this.#problems.delete("join_incomplete");
      await this.#change(async () => {
        if (!answer || !this.#membership) return;
        const next = membershipAfter(this.#membership, JSON.parse(answer.text));
        if (JSON.stringify(next.stores) !== JSON.stringify(this.#membership.stores)) await this.#startAs(next);
      });
    } catch (error) {
      if (this.#isConnected) this.#problems.set("join_incomplete", Object(error).message);
    }
  }
}

/** The WebSocket of the node at an HTTP address. @param {string | URL} url */
export function linkOf(url) {
  const { protocol, host, pathname } = new URL(url);
  if (!/^https?:$/.test(protocol)) throw new TypeError("`url` is the address of the node's --http: https://HOST:PORT");
  return `${protocol.replace("http", "ws")}//${host}${pathname.replace(/\/$/, "")}/link`;
}

/** @param {string} store */
const notCompared = (store) =>
  new DhlrsError("unsent", `nothing was deleted, because the old replica of ${store} has not been compared with the new replica yet`, { hint: "wait for `sync()`, or pass `force: true`" });

/** @param {string} store */
const mayBeOnlyCopy = (store) =>
  new DhlrsError("unsent", `nothing was deleted, because the server may have lost writes to ${store}`, { hint: "open a new invitation, or pass `force: true`" });

const notJoined = () => new DhlrsError("not_joined", "this browser has no replica", { hint: "open the link of `dhlrs invite --app`" });
