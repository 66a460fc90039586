// One open store: its stream, and the views that follow it.

import { Changes } from "./changes.js";
import { Conflicts } from "./conflicts.js";
import { Details } from "./details.js";
import { DocumentView } from "./document.js";
import { Finder } from "./finder.js";
import { Importer } from "./importer.js";
import { sleep } from "./pace.js";
import { canonical, isAtOrBelow } from "./places.js";
import { Records } from "./records.js";
import { Tree } from "./tree.js";

/** @import { Change, DocumentStore } from "./client/index.js" */

/** The pause before a refused stream is opened again. A store can come back with its node. */
const REOPEN_MS = 2_000;

/**
 * The store, as its views know it.
 *
 * @typedef {object} Scope
 * @property {DocumentStore} store
 * @property {import("./requests.js").Requests} requests
 * @property {(form: "editor" | "record" | "document") => import("./drafts.js").FormDrafts<any>} draftsOf
 * @property {string} name
 * @property {string} root The place of the token, or `""` for the whole store.
 * @property {boolean} isReplicated
 * @property {(path: string) => boolean} mayWrite
 * @property {boolean} hasRules
 * @property {AbortSignal} signal Aborts when another store is opened, or the rights change.
 * @property {(path: string, how?: { view?: string, replaces?: boolean }) => void} select `view` is shown, unless the window has it
 *   beside the present view. `replaces`: the browser's history gets no new entry.
 */

export class Session {
  /** @type {unknown} Why the stream is closed. `null`: it is open, or is opened for the first time. */
  trouble = null;
  /** @type {string | undefined} */
  #selected;
  /** @type {string | undefined} The revision of the last change. */
  #revision;
  #scope;
  #details;
  #tree;
  #finder;
  #changes;
  #records;
  #document;

  /**
   * @param {Scope} scope
   * @param {() => void} onTrouble Is called when `trouble` changes.
   */
  constructor(scope, onTrouble) {
    this.#scope = scope;
    const importer = new Importer(scope);
    const conflicts = new Conflicts(scope, () => {
      this.#records.markConflicts(conflicts.all.map(({ path }) => path));
      this.#details.render();
    });
    this.#details = new Details(scope, conflicts);
    this.#tree = new Tree(scope, { edit: () => this.#details.begin("value"), remove: () => this.#details.begin("remove") });
    this.#finder = new Finder(scope);
    this.#changes = new Changes(scope);
    this.#records = new Records(scope, {
      add: () => this.#details.begin("child", { back: location.hash }),
      import: () => importer.open(this.#selected ?? ""),
    });
    this.#document = new DocumentView(scope);
    void this.#follow((error) => {
      if (scope.signal.aborted) return;
      if (this.trouble && !error) this.#invalidate();
      this.trouble = error;
      onTrouble();
    });
  }

  /** @type {(path: string, shown: string) => void} */
  select(path, shown) {
    this.#records.show(shown === "records" ? path : undefined);
    this.#document.show(shown === "document" ? path : undefined);
    if (path === this.#selected) return;
    this.#selected = path;
    for (const view of [this.#tree, this.#finder, this.#details]) view.select(path);
  }

  /**
   * A hidden tab closes its stream and resumes it later, because all tabs share the browser's six connections to a host.
   *
   * @param {(error: unknown) => void} onConnection
   */
  async #follow(onConnection) {
    const { store, root, signal } = this.#scope;
    while (!signal.aborted) {
      const turn = new AbortController();
      const ended = new Promise((resolve) => turn.signal.addEventListener("abort", resolve));
      signal.addEventListener("abort", () => turn.abort(), { signal: turn.signal });
      document.addEventListener("visibilitychange", () => turn.abort(), { signal: turn.signal });
      try {
        if (document.hidden) await ended;
        for await (const change of store.watch(root, { typed: true, state: false, after: this.#revision, signal: turn.signal, onConnection })) {
          this.#take(change);
        }
      } catch (error) {
        onConnection(error);
        await sleep(REOPEN_MS);
      }
      turn.abort();
    }
  }

  /** @param {Change} own */
  #take(own) {
    const change = { ...own, path: canonical(own.path) };
    this.#revision = change.revision;
    if (change.kind !== "begin") this.#changes.take(change);
    if (change.kind === "begin" || change.kind === "gap") return this.#invalidate();
    this.#tree.take(change);
    this.#details.take(change);
    this.#finder.invalidate();
    const selected = this.#selected ?? "";
    if (!isAtOrBelow(change.path, selected) && !isAtOrBelow(selected, change.path)) return;
    for (const view of [this.#records, this.#document]) view.invalidate();
  }

  #invalidate() {
    for (const view of [this.#tree, this.#finder, this.#details, this.#records, this.#document]) view.invalidate();
  }
}
