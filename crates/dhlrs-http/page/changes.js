// The list of the latest changes.

import { byId, flash, h, onAction, render } from "./dom.js";
import { clockOf, labelled, numberOf, preview, previewOfFile, shorten } from "./format.js";
import { paced } from "./pace.js";

/** @import { Change } from "./client/index.js" */
/** @import { Scope } from "./session.js" */

const LIST_CHANGES_MAX = 500;
const DRAW_PAUSE_MS = 80;
const NAMES_CHARACTERS_MAX = 80;

export class Changes {
  #list = byId("changes");
  /** @type {{ change: Change, time: Date }[]} The changes that are not drawn yet, oldest first. */
  #waiting = [];
  #count = 0;
  /** @type {number | undefined} The count at which the list was paused. `undefined`: it runs. */
  #pausedAt;
  #draw;

  /** @param {Scope} scope */
  constructor({ signal, select }) {
    this.#draw = paced(() => this.#render(), DRAW_PAUSE_MS, signal);
    this.#list.replaceChildren();
    onAction(this.#list, signal, { select: (path) => select(path, { view: "details" }) });
    byId("pause").addEventListener("click", () => {
      this.#render();
      this.#pausedAt = this.#pausedAt === undefined ? this.#count : undefined;
      this.#render();
    }, { signal });
    this.#draw();
  }

  /** @param {Change} change */
  take(change) {
    if (change.kind !== "gap") this.#count++;
    if (this.#waiting.push({ change, time: new Date() }) > LIST_CHANGES_MAX) this.#waiting.shift();
    this.#draw();
  }

  #render() {
    const [list, pausedAt] = [this.#list, this.#pausedAt];
    render(byId("pause"), pausedAt === undefined ? "Pause" : "Resume");
    const seen = this.#count > LIST_CHANGES_MAX ? `last ${LIST_CHANGES_MAX} of ${numberOf(this.#count)}` : numberOf(this.#count);
    render(byId("changes-count"), pausedAt === undefined ? seen : `paused, ${numberOf(this.#count - pausedAt)} new`);
    if (pausedAt !== undefined) return;
    const lines = this.#waiting.splice(0).reverse().map(line);
    list.prepend(...lines);
    while (list.children.length > LIST_CHANGES_MAX) list.lastElementChild?.remove();
    flash(lines[0], true);
  }
}

/** @param {{ change: Change, time: Date }} arrival */
function line({ change: { kind, path, value, attrs = {}, reason, revision }, time }) {
  const when = h("time", { title: `Arrived with revision ${revision.split("/")[1]}` }, clockOf(time));
  if (kind === "gap") return h("li", {}, when, h("span", { class: "dim" }, "Some changes are not listed. The tree was read again."));
  const [first, ...others] = Object.entries(attrs);
  const names = Object.keys(attrs).join("&");
  const isAttachment = typeof attrs.blob === "string" && (kind === "attrs" || value === null);
  return h(
    "li",
    { "data-action": "select", "data-for": path },
    when,
    labelled(kind === "attrs" && !isAttachment ? `${path}?${shorten(names, NAMES_CHARACTERS_MAX)}` : path),
    kind === "remove" && h("span", { class: "chip bad" }, "removed"),
    isAttachment ? previewOfFile(attrs.file, attrs.size) : kind === "set" && preview(value),
    kind === "attrs" && !isAttachment && first && others.length === 0 && preview(first[1]),
    reason && h("span", { class: "aside", title: reason }, reason),
  );
}
