// Follows the files of a list's rows through the function of `update`, which sees each file as `null`.

/** A row has its files under this key, which `{ ...row }` copies too. */
const FILES = Symbol("files");

/** @param {any} value */
const isObject = (value) => typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

/** @type {(document: any, isInList?: boolean) => boolean} Whether a row without `id` has a `null`, which may be a file. */
export function mayHaveRowFiles(document, isInList = false) {
  if (Array.isArray(document)) return document.some((item) => mayHaveRowFiles(item, item?.id === undefined));
  return isObject(document) && Object.values(document).some((member) => (member === null ? isInList : mayHaveRowFiles(member, isInList)));
}

export class RowFiles {
  /** @type {Map<object, number>} The number of rows of the result that have each file. */
  #uses = new Map();
  /** @type {Set<any>} */
  #marked = new Set();
  hasAny = false;

  /** @type {(document: any, described: any, isInList?: boolean) => void} `described` is the document as read with `files`. */
  mark(document, described, isInList = false) {
    if (Array.isArray(document)) return document.forEach((item, at) => this.mark(item, described?.[at], item?.id === undefined));
    for (const [key, member] of isObject(document) ? Object.entries(document) : []) {
      if (isInList && member === null && described?.[key]?.$file) {
        (document[FILES] ??= new Map()).set(key, described[key]);
        this.#marked.add(document);
        this.hasAny = true;
      } else this.mark(member, described?.[key], isInList);
    }
  }

  /** @param {any} document Returns a copy with the descriptions of its files. The node decides between two copies of a row. */
  describe(document) {
    this.#described(document, (file) => !this.#uses.set(file, (this.#uses.get(file) ?? 0) + 1));
    const described = this.#described(document, (file) => this.#uses.get(file) === 1);
    for (const row of this.#marked) Reflect.deleteProperty(row, FILES);
    return described;
  }

  /** @type {(document: any, isWanted: (file: object) => boolean) => any} */
  #described(document, isWanted) {
    if (Array.isArray(document)) return document.map((item) => this.#described(item, isWanted));
    if (!isObject(document)) return document;
    if (document[FILES]) this.#marked.add(document);
    return Object.fromEntries(Object.entries(document).map(([key, member]) => {
      const file = document[FILES]?.get(key);
      return [key, member === null && file && isWanted(file) ? file : this.#described(member, isWanted)];
    }));
  }
}
