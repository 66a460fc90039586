// The selected branch as JSON, which can be edited.

import { formatDocument, parseDocument } from "./client/index.js";
import { byId, field, h, onAction, render } from "./dom.js";
import { isTransient, messageOf } from "./format.js";
import { paced } from "./pace.js";
import { crumbsOf } from "./places.js";

/** A text area with more is too slow to type in. */
const DOCUMENT_CHARACTERS_MAX = 500_000;
const REFRESH_PAUSE_MS = 400;

export class DocumentView {
  #path = "";
  #isShown = false;
  /** @type {string | undefined} The text of the last read. `undefined`: there is none to edit. */
  #seen;
  #scope;

  /** @param {import("./session.js").Scope} scope */
  constructor(scope) {
    const { signal } = (this.#scope = scope);
    this.invalidate = paced(() => this.#isShown && !this.#isEdited() && this.#read(), REFRESH_PAUSE_MS, signal);
    byId("document").addEventListener("input", () => this.#render(), { signal });
    onAction(byId("document-pane"), signal, {
      save: () => void this.#save().catch((error) => this.#render(error)),
      discard: () => (this.#fill(this.#seen), this.invalidate()),
    });
    this.#fill(undefined);
  }

  /** @param {string | undefined} path `undefined`: the view is hidden, and keeps its edits. */
  show(path) {
    const wasShown = this.#isShown;
    this.#isShown = path !== undefined;
    if (path === undefined || (wasShown && path === this.#path)) return;
    if (path !== this.#path) {
      this.#path = path;
      this.#fill(undefined);
    }
    this.invalidate();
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
    const [path, seen, text] = [this.#path, this.#seen, field("document").value];
    const value = parseDocument(text);
    await this.#scope.store.update(path, (present) => {
      if (textOf(present) === seen) return value;
      throw new Error("Conflict: another writer has changed it, and nothing was written. Copy your edits, then discard them.");
    });
    if (path === this.#path) this.#seen = text;
    this.#render();
    this.invalidate();
  }

  /** @type {(text: string | undefined, error?: unknown) => void} */
  #fill(text, error) {
    this.#seen = text;
    Object.assign(field("document"), { value: text ?? "", readOnly: text === undefined || this.#scope.isReadOnly });
    this.#render(error);
  }

  /** @param {unknown} [error] */
  #render(error) {
    const disabled = !this.#isEdited();
    render(
      byId("document-head"),
      crumbsOf(this.#scope, this.#path),
      h("button", { "data-action": "discard", disabled }, "Discard"),
      h("button", { "data-action": "save", class: "primary", disabled }, "Save"),
    );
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
