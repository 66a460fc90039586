// One card: an item of a list, with a text and an attached photo.

import { $, make } from "./dom.js";
import { makeMovable } from "./drag.js";
import { attempt, notify, singleClick } from "./notices.js";

/** @import { DocumentStore } from "../../../clients/js/src/index.js" */
/** @typedef {{ text: string, photo?: { $file?: { hash: string } } }} Value */

const UNDO_MS = 30_000;
/** The time for which the store keeps a removed card. */
const BIN_MS = 3_600_000;

export class Card {
  element = make("card");
  #store;
  #board;
  #outbox;
  #label;
  /** The path of the card's column. */
  #list = "";
  #text = "";
  /** @type {string | undefined} */
  #photoHash;

  /**
   * @param {{ store: DocumentStore, board: string, outbox: import("./outbox.js").Outbox }} context
   * @param {string} label It stays the same when the card moves.
   */
  constructor({ store, board, outbox }, label) {
    this.#store = store;
    this.#board = board;
    this.#outbox = outbox;
    this.element.id = this.#label = label;
    const area = $("textarea", this.element);
    area.oninput = () => outbox.type(label, { list: this.#list, base: this.#text, text: area.value });
    area.onblur = () => outbox.submit((typed) => typed === label);
    const picker = $("input", this.element);
    picker.onchange = () => {
      const [file] = picker.files;
      picker.value = "";
      if (file) void attempt("add the photo", () => store.attach(`${this.#path}.photo`, file));
    };
    $(".remove", this.element).onclick = singleClick(() => this.#remove());
    makeMovable(this.element, (to, before) => attempt("move the card", () => this.#move(this.#path, to, before)));
  }

  get #path() {
    return `${this.#list}.${this.#label}`;
  }

  /** @type {(list: string, value: Value) => void} */
  draw(list, { text, photo }) {
    this.#list = list;
    this.#text = text;
    this.drawText();
    if (photo?.$file && photo.$file.hash !== this.#photoHash) void this.#loadPhoto();
    this.#photoHash = photo?.$file?.hash;
  }

  drawText() {
    const area = $("textarea", this.element);
    const change = this.#outbox.get(this.#label);
    const text = change?.text ?? this.#text;
    if (area.value !== text) area.value = text;
    this.element.classList.toggle("unsaved", change?.state === "refused");
  }

  /** The card moves into a list of its own, which expires. So an undo brings back its label and its photo. */
  #remove() {
    const list = this.#list;
    const next = this.element.nextElementSibling?.id;
    const bin = `${this.#board}.removed.${crypto.randomUUID()}`;
    const undo = () => attempt("restore the card", () => this.#move(`${bin}.${this.#label}`, list, next));
    return attempt("remove the card", async () => {
      await this.#move(this.#path, bin);
      const notice = notify(`Removed “${this.#text}”.`, { Undo: undo }, "done");
      setTimeout(() => notice.remove(), UNDO_MS);
      // A bin that stays does no harm.
      this.#store.expire(bin, BIN_MS).catch(() => {});
    });
  }

  /** @type {(path: string, to: string, before?: string) => Promise<void>} If the card `before` has left, it goes to the end. */
  async #move(path, to, before) {
    const isThere = before && document.getElementById(before)?.closest(".column")?.getAttribute("data-list") === to;
    await this.#store.move(path, isThere ? { to, before } : { to, at: -1 });
  }

  /** An `img` cannot send a token. */
  async #loadPhoto() {
    const response = await this.#store.fetch(`${this.#path}.photo`).catch(() => {});
    // The card may have moved meanwhile. The next `draw` tries again.
    if (!response) return void (this.#photoHash = undefined);
    const image = $("img", this.element);
    const url = URL.createObjectURL(await response.blob());
    image.onload = image.onerror = () => URL.revokeObjectURL(url);
    image.src = url;
    image.hidden = false;
  }
}
