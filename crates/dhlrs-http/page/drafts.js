// The unsaved input of one user. It is only in this tab's memory, so no other tab or user can get it.

/** @import { Place } from "./places.js" */

/**
 * The drafts of one form in one store, by path.
 *
 * @template T
 * @typedef {{ get: (path: string) => T | undefined, set: (path: string, draft: T | undefined) => void }} FormDrafts
 */

export class Drafts {
  /** @type {Map<string, { place: Pick<Place, "store" | "path" | "view">, draft: any }>} */
  #all = new Map();
  #onChange;

  /**
   * @param {string} user
   * @param {() => void} onChange Is called when a draft begins or ends.
   */
  constructor(user, onChange) {
    this.user = user;
    this.#onChange = onChange;
  }

  /** The places that show the drafts. */
  get places() {
    return [...this.#all.values()].map(({ place }) => place);
  }

  /** @type {(store: string, form: "editor" | "record" | "document") => FormDrafts<any>} */
  of(store, form) {
    const keyOf = (/** @type {string} */ path) => JSON.stringify([store, form, path]);
    return {
      get: (path) => this.#all.get(keyOf(path))?.draft,
      set: (path, draft) => {
        const count = this.#all.size;
        if (draft === undefined) this.#all.delete(keyOf(path));
        else this.#all.set(keyOf(path), { place: { store, path, view: form === "document" ? form : "details" }, draft });
        if (this.#all.size !== count) this.#onChange();
      },
    };
  }
}
