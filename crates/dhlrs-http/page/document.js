// The selected branch as JSON, which can be edited.

import { formatDocument } from "./client/index.js";
import { byId, field, h, onAction, render } from "./dom.js";
import { isTransient, messageOf, numberOf } from "./format.js";
import { parseWhole } from "./input.js";
import { paced } from "./pace.js";
import { crumbsOf } from "./places.js";
import { endangered } from "./unseen.js";

/** A text area with more is too slow to type in. */
const DOCUMENT_CHARACTERS_MAX = 500_000;
const REFRESH_PAUSE_MS = 400;
const NAMED_LOSSES_MAX = 5;

export class DocumentView {
  #path = "";
  #isShown = false;
  /** @type {string | undefined} The text of the last read. `undefined`: there is none to edit. */
  #seen;
  /** @type {string | undefined} The edited text about whose losses the user has been warned. */
  #warned;
  /** @type {import("./drafts.js").FormDrafts<{ seen: string, text: string }>} */
  #drafts;
  #scope;

  /** @param {import("./session.js").Scope} scope */
  constructor(scope) {
    const { signal } = (this.#scope = scope);
    this.invalidate = paced(() => this.#isShown && !this.#isEdited() && this.#read(), REFRESH_PAUSE_MS, signal);
    this.#drafts = scope.draftsOf("document");
    byId("document").addEventListener("input", () => this.#keep(), { signal });
    onAction(byId("document-pane"), signal, {
      save: () => void this.#save().catch((error) => this.#render(error)),
      discard: () => (this.#fill(this.#seen), this.#keep(), this.invalidate()),
    });
  }

  /** @param {string | undefined} path `undefined`: the view is hidden. */
  show(path) {
    const wasShown = this.#isShown;
    this.#isShown = path !== undefined;
    if (path === undefined || (wasShown && path === this.#path)) return;
    const draft = this.#drafts.get(path);
    this.#path = path;
    this.#fill(draft?.seen, undefined, draft?.text);
    this.invalidate();
  }

  #keep() {
    this.#drafts.set(this.#path, this.#isEdited() ? { seen: String(this.#seen), text: field("document").value } : undefined);
    this.#render();
  }

  #isEdited() {
    return this.#seen !== undefined && field("document").value !== this.#seen;
  }

  async #read() {
    const [{ store, signal }, path] = [this.#scope, this.#path];
    const [text, error] = await store.get(path, { signal }).then((value) => [textOf(value)]).catch((error) => [undefined, error]);
    if (path !== this.#path || signal.aborted || this.#isEdited()) return;
    if (isTransient(error)) this.invalidate();
    this.#fill(isTransient(error) ? this.#seen : text, error);
  }

  async #save() {
    const [{ store, signal }, path, seen, text] = [this.#scope, this.#path, this.#seen, field("document").value];
    const value = parseWhole(text);
    const losses = text === this.#warned ? [] : await endangered(store, path, seen ? parseWhole(seen) : undefined, value);
    if (losses.length > 0) {
      this.#warned = text;
      const named = losses.slice(0, NAMED_LOSSES_MAX).map(({ path, names }) => `${path} (${names.join(", ")})`).join("; ");
      const more = losses.length > NAMED_LOSSES_MAX ? ` and ${numberOf(losses.length - NAMED_LOSSES_MAX)} more` : "";
      throw new Error(`Nothing was written. This edit may drop attributes or files that JSON does not show: ${named}${more}. Rename, Remove and the form of a record keep them.`);
    }
    await store.update(path, (present) => {
      // After a lost answer, the store has the edited text already.
      if ([seen, textOf(value)].includes(textOf(present))) return value;
      throw new Error("Conflict: another writer has changed it, and nothing was written. Copy your edits, then discard them.");
    });
    const typed = this.#drafts.get(path)?.text ?? text;
    this.#drafts.set(path, typed === text ? undefined : { seen: textOf(value), text: typed });
    if (path !== this.#path || signal.aborted) return;
    if (typed === text) this.#fill(textOf(value));
    else this.#seen = textOf(value);
    this.invalidate();
  }

  /** @type {(seen: string | undefined, error?: unknown, text?: string) => void} */
  #fill(seen, error, text = seen ?? "") {
    [this.#seen, this.#warned] = [seen, undefined];
    Object.assign(field("document"), { value: text, readOnly: seen === undefined || !this.#scope.mayWrite(this.#path) });
    this.#render(error);
  }

  /** @param {unknown} [error] */
  #render(error) {
    if (this.#scope.signal.aborted) return;
    const [disabled, isWarned] = [!this.#isEdited(), field("document").value === this.#warned];
    render(byId("document-head"), crumbsOf(this.#scope, this.#path), (this.#scope.mayWrite(this.#path) || !disabled) && [
      h("button", { "data-action": "discard", disabled }, "Discard"),
      h("button", { "data-action": "save", class: isWarned ? "danger" : "primary", disabled }, isWarned ? "Save anyway" : "Save"),
    ]);
    render(byId("document-notes"), error !== undefined && h("p", { class: "note bad" }, messageOf(error)));
  }
}

/**
 * Indented JSON. `JSON.stringify` would lose types and digits.
 *
 * @param {unknown} value
 */
function textOf(value) {
  const json = value === undefined ? "" : formatDocument(value);
  if (json.length > DOCUMENT_CHARACTERS_MAX) throw new Error("This branch is too large to edit here. Select a part of it, or use the table.");
  let depth = 0;
  const line = () => `\n${"  ".repeat(depth)}`;
  return json.replace(/\{"\$\w+":"[^"\\]*"\}|"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]/g, (token) => {
    if (token.length > 1 || token === ":") return token === ":" ? ": " : token;
    depth += "{[".includes(token) ? 1 : token === "," ? 0 : -1;
    return "}]".includes(token) ? line() + token : token + line();
  });
}
