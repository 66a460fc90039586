// One card: an item of a list, with a text and an attached photo.

import { $, make } from "./dom.js";
import { makeMovable } from "./drag.js";

/** @type {Map<string, { base: string, text: string }>} Unsaved input by label, so that it follows a card to another column. */
const unsaved = new Map();

export class Card {
  element = make("card");
  #store;
  #path;
  #photoPath;
  /** @type {string | undefined} */
  #photoHash;
  #text = "";
  #isDrawn = false;

  /**
   * @param {import("../../../clients/js/src/index.js").DocumentStore} store
   * @param {{ path: string, label: string }} row
   */
  constructor(store, { path, label }) {
    this.#store = store;
    this.#path = path;
    this.#photoPath = `${path}.photo`;
    this.element.id = label;
    const [text, picker] = [$("textarea", this.element), $("input", this.element)];
    text.oninput = () => unsaved.set(label, { base: unsaved.get(label)?.base ?? this.#text, text: text.value });
    text.onblur = () => this.#save();
    picker.onchange = () => picker.files[0] && store.attach(this.#photoPath, picker.files[0]);
    $(".remove", this.element).onclick = () => store.remove(path);
    makeMovable(this.element, (to, before) => store.move(path, before ? { to, before } : { to, at: -1 }));
  }

  /** @param {{ text: string, photo?: { $file?: { hash: string } } }} value */
  draw({ text, photo }) {
    const area = $("textarea", this.element);
    const input = unsaved.get(this.element.id);
    if (!this.#isDrawn || (!input && text !== this.#text)) area.value = input?.text ?? text;
    if (!this.#isDrawn && input) queueMicrotask(() => area.focus());
    this.#isDrawn = true;
    this.#text = text;
    if (photo?.$file && photo.$file.hash !== this.#photoHash) void this.#loadPhoto();
    this.#photoHash = photo?.$file?.hash;
    return this;
  }

  /** If another user has moved the card or changed its text, the write is refused and the input stays. */
  async #save() {
    const label = this.element.id;
    const input = unsaved.get(label);
    if (!input) return;
    try {
      await this.#store.set(this.#path, { text: input.text }, { base: { text: input.base } });
      const newer = unsaved.get(label);
      if (newer && newer !== input) newer.base = input.text;
      else unsaved.delete(label);
    } catch (/** @type {any} */ error) {
      if (error.kind !== "precondition_failed") throw error;
      const stored = await this.#store.get(`${this.#path}.text`);
      if (stored !== undefined) input.base = stored;
      $("#problem").textContent = stored === undefined ? `Another user has moved or removed the card in which you typed “${input.text}”.`
        : `Another user has written “${stored}”. Click your text and leave it again to save yours.`;
    }
  }

  /** An `img` cannot send a token. */
  async #loadPhoto() {
    const image = $("img", this.element);
    const url = URL.createObjectURL(await (await this.#store.fetch(this.#photoPath)).blob());
    image.onload = image.onerror = () => URL.revokeObjectURL(url);
    image.src = url;
    image.hidden = false;
  }
}
