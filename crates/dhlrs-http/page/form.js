// The selected bag as a form. Save writes the changed fields in one transaction.

import { Tiles, fileOf } from "./attachment.js";
import { labelsOf } from "./client/index.js";
import { byId, h, onAction, render } from "./dom.js";
import { contentOf, contentOfValue, control, controlsOf, enter, entered, entryOf, submitOnEnter, ttlToKeep, typeOfRow, valueToSave } from "./fields.js";
import { isFile, isKind, labelled, messageOf, previewOfRow, withShortIds } from "./format.js";
import { PAGE_ROWS_MAX } from "./levels.js";
import { linkTo, presentRow } from "./places.js";

/** @import { Row } from "./client/index.js" */
/** @import { Scope } from "./session.js" */
/** @typedef {Row & { name: string }} Field `name` is the way from the record to the field. */

/**
 * @typedef {object} Edit
 * @property {Field} seen The field as it was when the edit began.
 * @property {import("./fields.js").Entry} entry
 * @property {Row | null} [theirs] Another writer's value, which the form has shown. `null`: that writer has removed the field.
 * @property {number} [expiresAtMs] The end of the field's TTL, which a Save must set again after its write.
 */

/** The bags within a record whose fields the form shows. Further ones are links. */
const INNER_BAGS_MAX = 12;
const INNER_FIELDS_MAX = 30;

/**
 * The fields of a bag, with those of its small inner bags. A bag of many records has none.
 *
 * @type {(scope: Scope, page: { node: Row, rows: Row[] }, signal: AbortSignal) => Promise<Field[]>}
 */
export async function readFields({ store }, top, signal) {
  let room = top.node.path === "" ? 0 : INNER_BAGS_MAX;
  if (isList(top) || (top.rows.length > room && top.rows.every(({ type }) => type === "bag"))) return [];
  /** @type {(page: typeof top, prefix: string) => Promise<Field[]>} */
  const fieldsOf = async (page, prefix) => {
    const small = page.rows.filter((row) => row.children > 0 && row.children <= INNER_FIELDS_MAX && !row.resolver);
    const opened = small.length <= room ? small : [];
    const hasItems = isList(page);
    room -= opened.length;
    const all = await Promise.all(page.rows.map(async (row, at) => {
      const name = prefix + (hasItems ? `#${at}` : withShortIds(String(row.label)));
      // A bag that cannot be read is a link.
      const inner = opened.includes(row) && (await store.children(row.path, { limit: PAGE_ROWS_MAX, signal }).catch(() => undefined));
      return inner ? fieldsOf(inner, `${name} › `) : [{ ...row, name }];
    }));
    return all.flat();
  };
  return fieldsOf(top, "");
}

/** Whether a bag node reads as a list in JSON. @param {{ node: Row, rows: Row[] }} page */
export function isList({ node, rows }) {
  if (node.type !== "bag" || "_json" in node.attrs) return node.type === "list" || node.attrs._json === "list";
  return rows.every(({ label }, at) => label === String(at)) && rows.some(({ type }) => type === "bag" || type === "list");
}

export class RecordForm {
  #element = byId("record");
  #path = "";
  /** @type {Field[]} */
  #fields = [];
  /** Why the last Save has failed. */
  #note = "";
  /** @type {import("./drafts.js").FormDrafts<Map<string, Edit>>} */
  #drafts;
  #scope;
  #tiles;

  /**
   * @param {Scope} scope
   * @param {() => Promise<void>} readAgain
   */
  constructor(scope, readAgain) {
    const { signal } = (this.#scope = scope);
    this.#drafts = scope.draftsOf("record");
    this.#tiles = new Tiles(scope);
    this.#element.addEventListener("input", ({ target }) => this.#take(/** @type {HTMLInputElement} */ (target)), { signal });
    this.#element.addEventListener("keydown", submitOnEnter, { signal });
    this.#element.addEventListener("submit", () => void this.#save(readAgain), { signal });
    onAction(this.#element, signal, { discard: () => this.#keep(new Map()) });
  }

  /** @type {(path: string, fields: Field[]) => void} */
  show(path, fields) {
    if (path !== this.#path) this.#note = "";
    [this.#path, this.#fields] = [path, fields];
    this.#render();
  }

  #edits() {
    return this.#drafts.get(this.#path) ?? /** @type {Map<string, Edit>} */ (new Map());
  }

  /** @param {HTMLInputElement} control */
  #take(control) {
    const [edits, path, entry] = [this.#edits(), String(control.dataset.entry), entered(control)];
    const seen = edits.get(path)?.seen ?? this.#fields.find((field) => field.path === path);
    if (!seen || entry === entryOf(seen.value)) edits.delete(path);
    else edits.set(path, { ...edits.get(path), seen, entry });
    this.#keep(edits);
  }

  /** @param {Map<string, Edit>} edits */
  #keep(edits) {
    this.#drafts.set(this.#path, edits.size > 0 ? edits : undefined);
    this.#note = "";
    this.#render();
  }

  /** @param {() => Promise<void>} readAgain */
  async #save(readAgain) {
    const [path, edits] = [this.#path, this.#edits()];
    if (this.#element.inert || edits.size === 0) return;
    const focused = document.activeElement;
    this.#element.inert = true;
    const failure = await this.#write(path, [...edits.values()]).catch((error) => error);
    await readAgain();
    if (!failure) this.#drafts.set(path, undefined);
    this.#element.inert = false;
    // A second Enter must not overwrite another writer's value.
    if (!failure && focused instanceof HTMLTextAreaElement && document.activeElement === document.body) focused.focus();
    const message = isKind(failure, "precondition_failed") ? "Another writer has just changed the record. Nothing was written." : failure && messageOf(failure);
    if (path === this.#path) this.#note = message ?? "";
    this.#render();
  }

  /** @type {(path: string, edits: Edit[]) => Promise<void>} */
  async #write(path, edits) {
    const { store } = this.#scope;
    if (!(await presentRow(store, path))) throw new Error("Another writer has removed or renamed the record. Nothing was written.");
    /** @type {import("./client/index.js").Step[]} */
    const steps = [];
    let hasConflict = false;
    for (const edit of edits) {
      const { seen, entry, theirs } = edit;
      const value = await valueToSave(store, typeOfRow(seen), entry, seen.value).catch((cause) => {
        throw new Error(`${seen.name}: ${messageOf(cause)}`, { cause });
      });
      const now = await presentRow(store, seen.path);
      // An earlier Save has arrived, though its answer was lost.
      if (contentOf(now) === contentOfValue(value)) continue;
      if (contentOf(now) !== contentOf(theirs === undefined ? seen : (theirs ?? undefined))) [edit.theirs, hasConflict] = [now ?? null, true];
      const ttlMs = await ttlToKeep(this.#scope, seen.path);
      edit.expiresAtMs = ttlMs ? Date.now() + ttlMs : undefined;
      steps.push({ op: "set", path: labelsOf(seen.path), value, if: now?.revision ?? "missing" });
    }
    if (hasConflict) throw new Error("Conflict: nothing was written. Compare the marked fields.");
    if (steps.length > 0) await store.transaction(path === "" ? steps : [{ op: "check", path: labelsOf(path), if: "present" }, ...steps]);
    // A step takes no TTL.
    await Promise.all(edits.map(({ seen, expiresAtMs }) => expiresAtMs && store.expire(labelsOf(seen.path), Math.max(1, expiresAtMs - Date.now()))));
  }

  #render() {
    const edits = this.#edits();
    // An edited field stays in the form, even if it is gone or has another type now.
    const all = new Map([...this.#fields, ...[...edits.values()].map(({ seen }) => seen)].map((field) => [field.path, field]));
    const hasConflict = [...edits.values()].some(({ theirs }) => theirs !== undefined);
    this.#element.hidden = all.size === 0;
    render(this.#element, [...all.values()].map((field) => this.#line(field, edits.get(field.path))), edits.size > 0 && h(
      "footer",
      { class: "buttons", "data-key": "?buttons" },
      this.#note !== "" && h("p", { class: `note ${hasConflict ? "warn" : "bad"}`, role: "alert" }, this.#note),
      h("button", { class: hasConflict ? "danger" : "primary", "data-key": "save" }, hasConflict ? "Replace with mine" : "Save"),
      h("button", { type: "button", "data-key": "discard", "data-action": "discard" }, "Discard"),
    ));
    for (const [path, own] of controlsOf(this.#element)) enter(own, edits.get(path)?.entry ?? entryOf(all.get(path)?.value));
    this.#tiles.draw(this.#element);
  }

  /** @type {(field: Field, edit?: Edit) => Element} */
  #line(field, edit) {
    const { path, name, type, resolver } = field;
    const [href, theirs] = [linkTo({ path, view: "details" }), edit?.theirs];
    const isLocked = !this.#scope.mayWrite(path) || resolver !== undefined;
    const locks = { readonly: isLocked, disabled: isLocked && type === "bool" };
    return h(
      "div",
      { class: `field${edit ? " edited" : ""}`, "data-key": path },
      h("p", {}, labelled(name, href), h("span", { class: "kind" }, isFile(field) ? "file" : type)),
      (type === "bag" || isFile(field)) && h("a", { href }, isFile(field) && Tiles.blank(path, fileOf(field)), previewOfRow(field)),
      type !== "bag" && !(isLocked && isFile(field)) && control(typeOfRow(field), path, { "aria-label": name, ...locks }),
      theirs !== undefined && h("p", { class: "note warn" }, theirs ? ["Another writer has set ", previewOfRow(theirs)] : "Another writer has removed it."),
    );
  }
}
