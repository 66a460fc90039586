// The form that writes. Each write has a condition, so that it replaces only what its user has seen.

import { formatValue, labelsOf, typeOf } from "./client/index.js";
import { byId, field, h, render } from "./dom.js";
import { counted, isKind, messageOf, preview, previewOfRow, textOf } from "./format.js";
import { TYPES, valueOf } from "./input.js";
import { childOf, parentOf } from "./places.js";

/** @import { Row } from "./client/index.js" */
/** @import { Scope } from "./session.js" */

/** The writes of one click, while other parts of the bag node keep changing. */
const WRITE_ATTEMPTS_MAX = 5;

/**
 * @typedef {object} Task
 * @property {"value" | "attribute" | "child" | "remove"} kind
 * @property {string} path
 * @property {string} attribute The attribute to edit or remove. `""`: none, or a new one.
 * @property {Row} [seen] The bag node as the user has seen it.
 */

/**
 * The thing that a write replaces.
 *
 * @typedef {{ path: string, attribute: string, seen?: Row }} Target
 */

export class Editor {
  /** @type {Task | undefined} */
  #task;
  /** @type {Target | undefined} The target as the note about a conflict shows it. */
  #conflict;
  #isWriting = false;
  /** @type {Element | null} */
  #opener = null;
  #scope;
  #onWritten;

  /**
   * @param {Scope} scope
   * @param {() => void} onWritten
   */
  constructor(scope, onWritten) {
    const [form, options] = [byId("editor"), { signal: scope.signal }];
    this.#scope = scope;
    this.#onWritten = onWritten;
    form.hidden = true;
    form.addEventListener("submit", () => void this.#save(), options);
    form.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.close();
      if (event.key !== "Enter" || event.shiftKey || event.isComposing || event.target !== byId("editor-value")) return;
      event.preventDefault();
      void this.#save();
    }, options);
    byId("editor-force").addEventListener("click", () => void this.#save(this.#conflict), options);
    byId("editor-cancel").addEventListener("click", () => this.close(), options);
    byId("editor-type").addEventListener("change", showType, options);
    byId("editor-name").addEventListener("input", () => this.#note(), options);
  }

  /** @param {Task} task */
  open(task) {
    const { kind, attribute, seen } = task;
    [this.#task, this.#opener] = [task, document.activeElement];
    const old = kind === "value" ? seen?.value : attribute === "" ? undefined : seen?.attrs[attribute];
    const needsName = kind === "child" || (kind === "attribute" && attribute === "");
    const types = Object.keys(TYPES).filter((type) => kind !== "attribute" || (type !== "bag" && type !== "null"));
    render(byId("editor-title"), titleOf(task));
    render(byId("editor-name-caption"), kind === "child" ? "Label" : "Name");
    render(byId("editor-type"), types.map((type) => h("option", {}, type)));
    render(byId("editor-save"), kind === "remove" ? "Remove" : "Save");
    render(byId("editor-force"), kind === "remove" ? "Remove anyway" : "Replace it with mine");
    byId("editor-save").className = kind === "remove" ? "danger" : "primary";
    byId("editor-name-field").hidden = !needsName;
    byId("editor-value-field").hidden = byId("editor-type-field").hidden = kind === "remove";
    const placeholder = kind === "child" ? "empty: a new label that sorts by time" : "";
    Object.assign(field("editor-name"), { value: "", placeholder, required: needsName && kind === "attribute" });
    field("editor-type").value = old === undefined || old === null ? "automatic" : typeOf(old);
    field("editor-value").value = old === undefined ? "" : textOf(old);
    field("editor-reason").value = "";
    showType();
    this.#note();
    byId("editor").hidden = false;
    field("editor-value").select();
    byId(needsName ? "editor-name" : kind === "remove" ? "editor-save" : "editor-value").focus();
  }

  close() {
    const form = byId("editor");
    const hadFocus = form.contains(document.activeElement);
    form.hidden = true;
    this.#task = undefined;
    // In a narrow window, the opener can be in a view that is hidden now.
    const heirs = [this.#opener, byId("details-head").querySelector("button")];
    const heir = heirs.find((element) => element instanceof HTMLElement && element.offsetParent !== null);
    if (hadFocus && heir instanceof HTMLElement) heir.focus();
  }

  /** @param {Target} [accepted] The conflict that the user has chosen to overwrite. */
  async #save(accepted) {
    const task = this.#task;
    if (!task || this.#isWriting) return;
    this.#isWriting = true;
    byId("editor").ariaBusy = "true";
    const name = byId("editor-name-field").hidden ? "" : field("editor-name").value;
    try {
      const conflict = await this.#write(task, name, accepted);
      if (conflict) return this.#fail(task, describe(conflict, task), conflict);
      if (task !== this.#task || this.#scope.signal.aborted) return;
      this.close();
      if (task.kind !== "remove" || task.attribute !== "") return;
      this.#scope.select(task.path === this.#scope.root ? task.path : parentOf(task.path), { view: "tree" });
      byId("tree").focus();
    } catch (error) {
      this.#fail(task, [messageOf(error)]);
    } finally {
      this.#isWriting = false;
      byId("editor").ariaBusy = null;
      this.#onWritten();
    }
  }

  /** @type {(task: Task, name: string, accepted?: Target) => Promise<Target | undefined>} Returns the conflict, if any. */
  async #write(task, name, accepted) {
    const { store } = this.#scope;
    const { kind, path, seen } = task;
    const reason = field("editor-reason").value || undefined;
    const value = kind === "remove" ? undefined : valueOf(field("editor-type").value, field("editor-value").value);
    if (kind === "child" && name === "") {
      await store.append(path, value, { reason });
      return undefined;
    }
    const target = accepted ?? (kind === "child" ? { path: childOf(path, name), attribute: "" } : { path, attribute: task.attribute || name, seen });
    // A new path is given as labels, because its text may have a second reading.
    const node = kind === "child" ? labelsOf(target.path) : target.path;
    const address = target.attribute === "" ? node : `${path}?${target.attribute.replace(/[./#?*~&=\\]/g, "\\$&")}`;
    // A new attribute must not replace one that the bag node has.
    if (!accepted && kind === "attribute" && name !== "" && partOf(target) !== undefined) return target;
    // A busy bag would change again before each next click, and its user has been warned.
    let condition = accepted && kind === "remove" && partOf(target) === "bag" ? "present" : (target.seen?.revision ?? "missing");
    for (let attempt = 1; ; attempt++) {
      try {
        await (kind === "remove" ? store.remove(address, { if: condition, reason }) : store.set(address, value, { if: condition, reason }));
        return undefined;
      } catch (error) {
        if (!isKind(error, "precondition_failed") || attempt === WRITE_ATTEMPTS_MAX) throw error;
      }
      const now = { ...target, seen: await this.#present(target.path) };
      // The condition covers the whole bag node, and the write may concern only a part that is as it was.
      if (!now.seen || partOf(now) === "bag" || partOf(now) !== partOf(target)) return now;
      condition = now.seen.revision;
    }
  }

  /** @param {string} path */
  async #present(path) {
    try {
      return (await this.#scope.store.children(path, { limit: 0 })).node;
    } catch (error) {
      if (isKind(error, "missing")) return undefined;
      throw error;
    }
  }

  /** @type {(task: Task, message: import("./dom.js").Child[], conflict?: Target) => void} */
  #fail(task, message, conflict) {
    if (task === this.#task && !this.#scope.signal.aborted) return this.#note(message, conflict);
    // The form is gone, and its user believes that the write has succeeded.
    alert(`The write to ${task.path || "the root"}: ${h("p", {}, message).textContent}`);
  }

  /** @type {(message?: import("./dom.js").Child[], conflict?: Target) => void} */
  #note(message = [], conflict) {
    const note = byId("editor-note");
    this.#conflict = conflict;
    note.hidden = message.length === 0;
    note.className = conflict ? "note warn" : "note bad";
    render(note, message);
    byId("editor-force").hidden = !conflict || (this.#task?.kind === "remove" && partOf(conflict) === undefined);
    // A second Enter must not overwrite the other writer's value.
    if (conflict && document.activeElement === byId("editor-save")) byId("editor-cancel").focus();
    byId("editor-save").hidden = conflict !== undefined;
  }
}

function showType() {
  const { example } = TYPES[field("editor-type").value];
  Object.assign(field("editor-value"), { placeholder: example, disabled: example === "" });
}

/** @param {Task} task */
function titleOf({ kind, attribute, seen }) {
  if (kind === "child") return "Add a child";
  if (kind === "value") return "Edit the value";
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
  if (!seen) return undefined;
  if (attribute === "") return seen.type === "bag" ? "bag" : formatValue(seen.value);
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
