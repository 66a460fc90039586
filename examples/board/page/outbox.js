// The texts that the store does not have yet. They outlast a reload and any outage, and are applied once, in order.

import { ended } from "./dom.js";
import { draftOf, keepDraft } from "./drafts.js";
import { notify } from "./notices.js";

/** @import { DocumentStore } from "../../../clients/js/src/index.js" */

/**
 * @typedef {object} Change
 * @property {string} list The path of the card's column.
 * @property {string} text
 * @property {string} [base] The text that the user has edited. `undefined`: the card is new.
 * @property {"typing" | "due" | "refused"} state
 */

/** The client retries a write for up to 45 s, and then fails with one of these kinds. */
const OUTAGES = ["unavailable", "timeout", "outcome_unknown"];
const RETRY_MS = 1_000;
const RECEIPT_MS = 7 * 24 * 3_600_000;

export class Outbox {
  /** @type {Map<string, Change>} By the label of the card. A new card has a random ID instead. */
  #changes = new Map(draftOf("outbox") ?? []);
  /** @type {Map<string, HTMLElement>} */
  #notices = new Map();
  #isSending = false;
  #store;
  #board;
  #onChange;

  /**
   * @param {DocumentStore} store
   * @param {string} board
   * @param {(label: string) => void} onChange
   */
  constructor(store, board, onChange) {
    this.#store = store;
    this.#board = board;
    this.#onChange = onChange;
    for (const [id, change] of this.#changes) this.#put(id, { ...change, state: "due" });
    ended.signal.addEventListener("abort", () => this.submit(() => true));
  }

  /** @param {string} label */
  get(label) {
    return this.#changes.get(label);
  }

  /** @type {(list: string, text: string) => void} */
  add(list, text) {
    this.#put(crypto.randomUUID(), { list, text, state: "due" });
  }

  /** @type {(label: string, edit: { list: string, base: string, text: string }) => void} The first edit of a card sets the base. */
  type(label, { list, base, text }) {
    this.#put(label, { list, base: this.get(label)?.base ?? base, text, state: "typing" });
  }

  /** @param {(label: string) => boolean} isFinished Selects the typed texts that are sent now. */
  submit(isFinished) {
    for (const [label, change] of this.#changes) if (change.state === "typing" && isFinished(label)) this.#put(label, { ...change, state: "due" });
  }

  /** @type {(id: string, change?: Change, notice?: HTMLElement) => void} Without a change, it deletes the entry. */
  #put(id, change, notice) {
    if (change) this.#changes.set(id, change);
    else this.#changes.delete(id);
    this.#notices.get(id)?.remove();
    if (change?.state === "due") notice = notify(`Waiting to save “${change.text}”…`, {}, "waiting");
    if (notice) this.#notices.set(id, notice);
    else this.#notices.delete(id);
    this.#onChange(id);
    // A write redraws the views at once, and the caller may be drawing.
    queueMicrotask(() => this.#sendAll());
    keepDraft("outbox", this.#changes.size > 0 && [...this.#changes]);
  }

  async #sendAll() {
    if (this.#isSending) return;
    this.#isSending = true;
    for (let next; (next = [...this.#changes].find(([, { state }]) => state === "due")); ) {
      const [id, change] = next;
      try {
        ended.signal.throwIfAborted();
        await (change.base === undefined ? this.#sendCard(id, change) : this.#sendEdit(id, change));
      } catch (/** @type {any} */ error) {
        if (OUTAGES.includes(error.kind)) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
        else this.#refuse(id, error.message, "Try again");
      }
    }
    this.#isSending = false;
  }

  /** @type {(id: string, change: Change) => Promise<void>} An earlier attempt may have arrived unanswered. Its receipt then refuses this one. */
  async #sendCard(id, { list, text }) {
    const receipt = `${this.#board}.receipts.${id}`;
    try {
      await this.#store.transaction([{ op: "set", path: receipt, value: true, if: "missing" }, { op: "insert", path: list, value: { text } }]);
    } catch (/** @type {any} */ error) {
      if (error.kind !== "precondition_failed") throw error;
    }
    this.#put(id);
    // A receipt that stays does no harm.
    this.#store.expire(receipt, RECEIPT_MS).catch(() => {});
  }

  /** @type {(label: string, change: Change) => Promise<void>} */
  async #sendEdit(label, { list, base, text }) {
    try {
      await this.#store.set(`${list}.${label}.text`, text, { base });
    } catch (/** @type {any} */ error) {
      if (error.kind !== "precondition_failed") throw error;
      return this.#examine(label, list);
    }
    const newest = this.get(label);
    this.#put(label, newest && newest.text !== text ? { ...newest, base: text } : undefined);
  }

  /** @type {(label: string, list: string) => Promise<void>} Finds out whether another user has removed, moved or rewritten the card. */
  async #examine(label, list) {
    const [card] = (await this.#store.query(`${this.#board}.*.${label}`)).rows;
    const change = this.get(label);
    if (!change) return;
    if (!card) return this.#refuse(label, "Its card was removed.", "Add as a new card", () => (this.#put(label), this.add(list, change.text)));
    const present = card.path.slice(0, card.path.lastIndexOf("."));
    if (present !== list) return this.#put(label, { ...change, list: present });
    const { text: theirs } = card.value;
    this.#refuse(label, `Another user has written “${theirs}”.`, "Save mine", () => this.#put(label, { ...change, base: theirs ?? "", state: "due" }));
  }

  /** @type {(id: string, cause: string, remedy: string, apply?: () => void) => void} */
  #refuse(id, cause, remedy, apply) {
    const change = this.get(id);
    // A text that the user has resumed is refused when it is sent again.
    if (change?.state !== "due") return;
    const actions = { [remedy]: apply ?? (() => this.#put(id, change)), Discard: () => this.#put(id) };
    this.#put(id, { ...change, state: "refused" }, notify(`“${change.text}” is not saved. ${cause}`, actions));
  }
}
