// The dialog that imports a file. The node reads the file, and first counts the changes.

import { byId, field, h, render } from "./dom.js";
import { counted, isKind, messageOf, numberOf } from "./format.js";

/** @type {Record<string, string>} */
const CHANGES = { insert: "added", value: "changed", attrs: "with other attributes", move: "moved", remove: "removed" };

export class Importer {
  #dialog = /** @type {HTMLDialogElement} */ (byId("importer"));
  #path = "";
  /** Whether the dialog shows the changes of its present file and key. */
  #isPreviewed = false;
  /** The changes that it shows, as JSON. `undefined`: the file is too large for a preview. */
  #plan = /** @type {string | undefined} */ (undefined);
  #scope;

  /** @param {import("./session.js").Scope} scope */
  constructor(scope) {
    const { signal } = (this.#scope = scope);
    this.#dialog.addEventListener("input", () => this.#show([]), { signal });
    this.#dialog.addEventListener("submit", () => void this.#send(), { signal });
    byId("importer-close").addEventListener("click", () => this.#dialog.close(), { signal });
  }

  /** @param {string} path */
  open(path) {
    // The dialog of a running import keeps its path.
    if (!this.#dialog.ariaBusy) {
      if (path !== this.#path) field("importer-key").value = "";
      this.#path = path;
      render(byId("importer-title"), `Import a file into ${path || this.#scope.name}`);
      this.#show([]);
    }
    this.#dialog.showModal();
  }

  async #send() {
    const [file, key] = [field("importer-file").files?.[0], field("importer-key").value || undefined];
    if (!file) return;
    this.#setBusy(true);
    const send = (/** @type {boolean} */ dry_run) => this.#scope.requests.import(this.#path, file, { key, dry_run }).catch((/** @type {Error} */ error) => error);
    // The store may have changed since the preview.
    const preview = this.#isPreviewed && this.#plan === undefined ? undefined : await send(true);
    const plan = preview instanceof Error ? undefined : JSON.stringify(preview?.planned);
    const isDry = !this.#isPreviewed || plan !== this.#plan;
    const result = isDry && preview ? preview : await send(false);
    this.#plan = plan;
    if (this.#scope.signal.aborted) return;
    this.#setBusy(false);
    if (!this.#dialog.open && !isDry) this.#dialog.showModal();
    if (isDry && isKind(result, "too_large")) return this.#show([note("The file is too large for a preview. Nothing is written yet.", "warn")], true);
    if (result instanceof Error) return this.#show([note(messageOf(result), "bad")]);
    const { nodes, planned = {}, skipped, first_skipped: reasons, remarks } = result;
    const changes = Object.entries(planned).map(([kind, count]) => `${counted(count, "value")} ${CHANGES[kind] ?? kind}`).join(", ");
    const summary = isDry ? `Nothing is written yet. Planned: ${changes || "no change"}.` : `Imported: ${counted(nodes, "bag node")}.`;
    const warnings = [...(skipped > 0 ? [`Skipped: ${numberOf(skipped)}. ${reasons.join("; ")}`] : []), ...remarks];
    if (!isDry) field("importer-file").value = "";
    this.#show([note(summary, planned.remove ? "warn" : "good"), ...warnings.map((text) => note(text, "warn"))], isDry);
  }

  /** @param {boolean} isBusy */
  #setBusy(isBusy) {
    this.#dialog.ariaBusy = isBusy ? "true" : null;
    for (const id of ["importer-file", "importer-key", "importer-send"]) field(id).disabled = isBusy;
  }

  /** @param {Element[]} notes */
  #show(notes, isPreviewed = false) {
    this.#isPreviewed = isPreviewed;
    render(byId("importer-notes"), notes);
    render(byId("importer-send"), isPreviewed ? "Import" : "Preview");
  }
}

/** @type {(text: string, tone: string) => Element} */
const note = (text, tone) => h("p", { class: `note ${tone}` }, text);
