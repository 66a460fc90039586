// The form that writes. Each write has a condition, so that it replaces only what its user has seen.

import { DhlrsError, formatValue, labelsOf, typeOf } from "./client/index.js";
import { newKey } from "./client/keys.js";
import { byId, field, h, render } from "./dom.js";
import { contentOf, contentOfValue, control, controlsOf, enter, entered, entryOf, submitOnEnter, ttlToKeep, typeOfRow, valueToSave } from "./fields.js";
import { counted, isFile, isKind, messageOf, preview, previewOfRow } from "./format.js";
import { TYPES, guessOf } from "./input.js";
import { attributeOf, canonical, childOf, parentOf, presentRow } from "./places.js";
import { currentToken } from "./token.js";

/** @import { Row } from "./client/index.js" */
/** @import { Entry } from "./fields.js" */
/** @import { Scope } from "./session.js" */

/** The writes of one click, while other parts of the bag node keep changing. */
const WRITE_ATTEMPTS_MAX = 5;
/** A store remembers each idempotency key for at least this time. */
const KEY_MS_MIN = 60_000;

/**
 * @typedef {object} Task
 * @property {"value" | "attribute" | "child" | "rename" | "remove"} kind
 * @property {string} path
 * @property {string} attribute The attribute to edit or remove. `""`: none, or a new one.
 * @property {Row} [seen] The bag node as the user has seen it.
 * @property {string} [type] The type that is chosen at first.
 * @property {boolean} [isList] A new child is an item, and takes no label.
 * @property {Row[]} [template] The fields of a sibling of the new child.
 * @property {boolean} [settles] The user has seen the concurrent values, so the write closes their conflict.
 * @property {string} [back] The link to follow when the form closes.
 */

/**
 * @typedef {object} Draft
 * @property {Task} task
 * @property {Record<string, Entry>} entries The content of each control.
 * @property {string} key The idempotency key of an append or a rename.
 * @property {number} [sentAtMs] The time of such a write whose outcome is unknown. Its retry must be the same request.
 * @property {string} [sentWith] The token of that write.
 */

/**
 * The thing that a write replaces.
 *
 * @typedef {{ path: string, attribute: string, seen?: Row }} Target
 */

export class Editor {
  #form = byId("editor");
  /** @type {Draft | undefined} */
  #draft;
  /** @type {Target | undefined} The target as the note about a conflict shows it. */
  #conflict;
  /** @type {Set<Draft>} The drafts whose writes are in flight. */
  #writing = new Set();
  /** @type {Element | null} */
  #opener = null;
  /** @type {import("./drafts.js").FormDrafts<Draft>} */
  #drafts;
  #scope;
  #onWritten;

  /**
   * @param {Scope} scope
   * @param {() => void} onWritten
   */
  constructor(scope, onWritten) {
    const [form, options] = [this.#form, { signal: scope.signal }];
    this.#scope = scope;
    this.#onWritten = onWritten;
    this.#drafts = scope.draftsOf("editor");
    form.addEventListener("submit", () => void this.#save(), options);
    form.addEventListener("input", () => this.#take(), options);
    form.addEventListener("keydown", (event) => (event.key === "Escape" ? this.#mayDiscard() && this.#close() : submitOnEnter(event)), options);
    byId("editor-force").addEventListener("click", () => void this.#save(this.#conflict), options);
    byId("editor-cancel").addEventListener("click", () => this.#close(), options);
  }

  /** Shows the draft of a bag node, if it has one. @param {string} path */
  select(path) {
    this.#show(this.#drafts.get(path));
  }

  /** @param {Task} task */
  open(task) {
    if (!this.#mayDiscard()) return;
    this.#opener = document.activeElement;
    this.#drafts.set(task.path, undefined);
    this.#show({ task, entries: firstEntries(task), key: newKey() });
    const first = task.kind === "remove" ? field("editor-save") : controlsOf(this.#form).find(([, own]) => own.offsetParent !== null)?.[1];
    first?.focus();
    first?.select?.();
  }

  #mayDiscard() {
    return !this.#draft || !this.#drafts.get(this.#draft.task.path) || confirm("Discard the text that you have typed here?");
  }

  #close() {
    const [task, hadFocus] = [this.#draft?.task, this.#form.contains(document.activeElement)];
    if (task) this.#drafts.set(task.path, undefined);
    this.#show(undefined);
    if (task?.back) location.hash = task.back;
    // In a narrow window, the opener can be in a view that is hidden now.
    const heirs = [this.#opener, byId("details-head").querySelector("button")];
    const heir = heirs.find((element) => element instanceof HTMLElement && element.offsetParent !== null);
    if (hadFocus && heir instanceof HTMLElement) heir.focus();
  }

  /** @param {Draft | undefined} draft */
  #show(draft) {
    this.#draft = draft;
    this.#form.hidden = !draft;
    const { kind, template = [] } = draft?.task ?? {};
    const types = [...(template.length > 0 ? ["record"] : []), ...Object.keys(TYPES)];
    const offered = types.filter((type) => kind !== "attribute" || !["bag", "null", "file"].includes(type));
    render(byId("editor-type"), offered.map((type) => h("option", { "data-key": type }, type)));
    render(byId("editor-fields"), template.map((row) =>
      h("label", { "data-key": row.path }, h("span", {}, row.label), control(typeOfRow(row), `field ${row.label}`, { "aria-label": row.label }))));
    if (!draft) return;
    render(byId("editor-title"), titleOf(draft.task));
    render(byId("editor-name-caption"), kind === "attribute" ? "Name" : "Label");
    render(byId("editor-save"), kind === "remove" ? "Remove" : "Save");
    render(byId("editor-force"), kind === "remove" ? "Remove anyway" : "Replace it with mine");
    byId("editor-save").className = kind === "remove" ? "danger" : "primary";
    this.#fill(draft);
    this.#note(draft.sentAtMs ? [IN_DOUBT] : []);
  }

  /** @param {Draft} draft */
  #fill(draft) {
    const { task: { kind, attribute, isList }, entries, sentAtMs } = draft;
    const type = kind === "remove" || kind === "rename" ? "" : String(entries.type);
    for (const [name, own] of controlsOf(this.#form)) {
      enter(own, entries[name] ?? "");
      own.readOnly = sentAtMs !== undefined || this.#writing.has(draft);
    }
    const needsName = kind === "rename" || (kind === "attribute" && attribute === "");
    const example = TYPES[type]?.example ?? "";
    byId("editor-name-field").hidden = !needsName && (kind !== "child" || Boolean(isList));
    byId("editor-value-field").hidden = example === "";
    byId("editor-file-field").hidden = type !== "file";
    byId("editor-fields").hidden = type !== "record";
    byId("editor-type-field").hidden = type === "";
    Object.assign(field("editor-name"), { placeholder: needsName ? "" : "empty: a new label that sorts by time", required: needsName });
    field("editor-value").placeholder = example;
    render(byId("editor-guess"), type === "automatic" && guessOf(String(entries.value)));
    this.#form.ariaBusy = this.#writing.has(draft) ? "true" : null;
  }

  #take() {
    const draft = this.#draft;
    if (!draft) return;
    if (draft.sentAtMs === undefined && !this.#writing.has(draft)) {
      const [first, name] = [firstEntries(draft.task), draft.entries.name];
      draft.entries = Object.fromEntries(controlsOf(this.#form).map(([name, own]) => [name, entered(own)]));
      const isEdited = Object.entries(draft.entries).some(([name, entry]) => name !== "type" && entry !== (first[name] ?? ""));
      this.#drafts.set(draft.task.path, isEdited ? draft : undefined);
      if (!this.#conflict || name !== draft.entries.name) this.#note();
    }
    this.#fill(draft);
  }

  /** @param {Target} [accepted] The conflict that the user has chosen to overwrite. */
  async #save(accepted) {
    const draft = this.#draft;
    if (!draft || this.#writing.has(draft)) return;
    const { task } = draft;
    this.#writing.add(draft);
    this.#fill(draft);
    const result = await this.#write(draft, accepted).catch((/** @type {Error} */ error) => error);
    this.#writing.delete(draft);
    const isShown = draft === this.#draft && !this.#scope.signal.aborted;
    if (typeof result === "string" && this.#drafts.get(task.path) === draft) this.#drafts.set(task.path, undefined);
    this.#onWritten();
    if (typeof result === "string") {
      if (isShown) this.#close();
      if (isShown && result !== task.path) this.#scope.select(result, { view: task.kind === "remove" ? "tree" : "details" });
      if (isShown && result !== task.path) byId("tree").focus();
      return;
    }
    const conflict = result instanceof Error ? undefined : result;
    const message = conflict ? describe(conflict, task) : [draft.sentAtMs ? IN_DOUBT : messageOf(result)];
    if (isShown) this.#fill(draft);
    if (isShown) this.#note(message, conflict);
    // The form is gone, and its user believes that the write has succeeded.
    else if (!this.#scope.signal.aborted) alert(`The write to ${task.path || "the root"}: ${h("p", {}, message).textContent}`);
  }

  /** @type {(draft: Draft, accepted?: Target) => Promise<Target | string>} Returns the conflict, or else the path to select. */
  async #write(draft, accepted) {
    const { store, root } = this.#scope;
    const { kind, path, seen, isList, settles } = draft.task;
    const [name, reason] = [String(draft.entries.name), String(draft.entries.reason) || undefined];
    if (kind === "rename" && this.#scope.draftsOf("record").get(path)) throw new Error("Save or discard the changed fields first.");
    if (kind === "rename") return canonical(await this.#postOnce(draft, { rename: name, reason }));
    const value = kind === "remove" ? undefined : await this.#valueOf(draft);
    if (kind === "child" && name === "") {
      await this.#postOnce(draft, { [isList || !seen ? "list" : "keyed"]: true, reason }, value);
      return path;
    }
    const target = accepted ?? (kind === "child" ? { path: childOf(path, name), attribute: "" } : { path, attribute: draft.task.attribute || name, seen });
    const done = kind === "remove" && target.attribute === "" && path !== root ? parentOf(path) : path;
    // A new path is given as labels, because its text may have a second reading.
    const node = kind === "child" ? labelsOf(target.path) : target.path;
    const address = target.attribute === "" ? node : attributeOf(path, target.attribute);
    // A new attribute must not replace one that the bag node has.
    if (!accepted && kind === "attribute" && name !== "" && partOf(target) !== undefined) return target;
    // A busy bag would change again before each next click, and its user has been warned.
    let condition = accepted && kind === "remove" && partOf(target) === "bag" ? "present" : (target.seen?.revision ?? "missing");
    const options = { reason, confirm: settles, ttlMs: kind === "value" ? await ttlToKeep(this.#scope, path) : undefined };
    for (let attempt = 1; ; attempt++) {
      try {
        await (kind === "remove" ? store.remove(address, { if: condition, reason }) : store.set(address, value, { if: condition, ...options }));
        return done;
      } catch (error) {
        if (!isKind(error, "precondition_failed") || attempt === WRITE_ATTEMPTS_MAX) throw error;
      }
      const now = { ...target, seen: await presentRow(store, target.path) };
      // An earlier Save has arrived, though its answer was lost.
      if (kind === "value" && !settles && partOf(now) === contentOfValue(value)) return done;
      // The condition covers the whole bag node, and the write may concern only a part that is as it was.
      if (!now.seen || partOf(now) === "bag" || partOf(now) !== partOf(target)) return now;
      condition = now.seen.revision;
    }
  }

  /** @param {Draft} draft */
  async #valueOf({ task, entries }) {
    const [{ store }, type] = [this.#scope, String(entries.type)];
    if (type !== "record") return valueToSave(store, type, entries[type === "file" ? "file" : "value"], oldValueOf(task));
    const filled = (task.template ?? []).filter(({ label }) => entries[`field ${label}`]);
    if (filled.length === 0) throw new Error("Fill in at least one field.");
    const members = filled.map((row) => valueToSave(store, typeOfRow(row), entries[`field ${row.label}`]).catch((cause) => {
      throw new Error(`${row.label}: ${messageOf(cause)}`, { cause });
    }));
    return new Map((await Promise.all(members)).map((value, at) => [filled[at].label, value]));
  }

  /** @type {(draft: Draft, query: import("./requests.js").Options, value?: unknown) => Promise<string>} */
  async #postOnce(draft, query, value) {
    const { task: { path, seen }, sentAtMs } = draft;
    const wasInDoubt = sentAtMs !== undefined;
    if (!wasInDoubt) Object.assign(draft, { sentAtMs: Date.now(), sentWith: currentToken() });
    // A key expires, and belongs to its token. Without it, only an unchanged bag node proves that the first write is missing.
    const isForgotten = wasInDoubt && (Date.now() - sentAtMs > KEY_MS_MIN || draft.sentWith !== currentToken());
    const [name, text] = !isForgotten ? ["Idempotency-Key", draft.key] : seen ? ["If-Match", `"${seen.revision}"`] : ["If-None-Match", "*"];
    try {
      return await this.#scope.requests.post(path, { [name]: text }, query, value);
    } catch (error) {
      // The store judges a write only if it does not know the key.
      const isJudged = error instanceof DhlrsError && [400, 404, 409, 412, 413].includes(error.status ?? 0);
      if (isJudged || (!wasInDoubt && !isKind(error, "outcome_unknown"))) draft.sentAtMs = undefined;
      if (!isForgotten || !isKind(error, "precondition_failed")) throw error;
      draft.key = newKey();
      throw new Error(PROBABLY_SAVED, { cause: error });
    }
  }

  /** @type {(message?: import("./dom.js").Child[], conflict?: Target) => void} */
  #note(message = [], conflict) {
    const note = byId("editor-note");
    this.#conflict = conflict;
    note.hidden = message.length === 0;
    note.className = conflict ? "note warn" : "note bad";
    render(note, message);
    const kind = this.#draft?.task.kind;
    // A mistyped label must not replace a whole record.
    byId("editor-force").hidden = !conflict || (kind === "remove" && partOf(conflict) === undefined) || (kind === "child" && partOf(conflict) === "bag");
    // A second Enter must not overwrite the other writer's value.
    if (conflict && document.activeElement === byId("editor-save")) byId("editor-cancel").focus();
    byId("editor-save").hidden = conflict !== undefined;
  }
}

const IN_DOUBT = "The answer was lost, so this may be saved already. Press Save again: the node applies it only once.";
const PROBABLY_SAVED = "Nothing was written now, because the first Save has probably arrived. If you see its result, press Cancel.";

/** @param {Task} task */
const oldValueOf = ({ kind, attribute, seen }) => (kind === "value" ? seen?.value : kind === "attribute" && attribute !== "" ? seen?.attrs[attribute] : undefined);

/** @type {(task: Task) => Record<string, Entry>} */
function firstEntries(task) {
  const old = oldValueOf(task);
  const type = task.type ?? (task.template?.length ? "record" : old === undefined || old === null ? "automatic" : typeOf(old));
  return { type, name: task.kind === "rename" ? String(labelsOf(task.path).at(-1)) : "", value: entryOf(old), file: "", reason: "" };
}

/** @param {Task} task */
function titleOf({ kind, attribute, seen, isList }) {
  if (kind === "child") return isList ? "Add an item" : "Add a child";
  if (kind === "rename") return "Rename it, with its files and attributes";
  if (kind === "value") return seen && isFile(seen) ? "Replace the file" : "Edit the value";
  if (kind === "attribute") return attribute === "" ? "Add an attribute" : `Edit the attribute ${attribute}`;
  if (attribute !== "") return `Remove the attribute ${attribute}?`;
  return seen?.children ? `Remove this bag with its ${counted(seen.children, "child", "children")}?` : "Remove this bag node?";
}

/**
 * The value that a write replaces, in a form that can be compared. `undefined`: there is none.
 *
 * @param {Target} target
 */
function partOf({ attribute, seen }) {
  if (!seen || attribute === "") return contentOf(seen);
  return Object.hasOwn(seen.attrs, attribute) ? formatValue(seen.attrs[attribute]) : undefined;
}

/** @type {(conflict: Target, task: Task) => import("./dom.js").Child[]} */
function describe(conflict, task) {
  const { attribute, seen } = conflict;
  const head = h("strong", {}, "Conflict: nothing was written. ");
  if (!seen || partOf(conflict) === undefined) return [head, "Another writer has removed it."];
  const isNew = task.kind === "child" || (task.kind === "attribute" && task.attribute === "");
  const now = attribute === "" ? previewOfRow(seen) : preview(seen.attrs[attribute]);
  return [head, isNew ? "It exists already, and has " : "Another writer has changed it. Now it has ", now];
}
