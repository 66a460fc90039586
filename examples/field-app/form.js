// The survey form, for a new record or an existing one. A save is one write, and replaces no answer that the form has not shown.

import { formatDocument, pathOf } from "./dhlrs/index.js";
import { attempt, button, element, find, showError } from "./dom.js";
import { answerOf, nameOf, placeOf, textOf } from "./format.js";
import { claimKept, keep, keepPhoto, keptPhoto } from "./kept.js";
import { thumbnailOf } from "./photos.js";

/** @import { Replica } from "./dhlrs/index.js" */
/** @typedef {Record<string, string>} Answers */
/** @typedef {File | null | undefined} Photo `null` removes the stored photo, and `undefined` leaves it. */

/**
 * @typedef {object} Subject The record of the form.
 * @property {string} path A new record gets it before its first save, so that a second save cannot add it twice.
 * @property {any} [base] The stored record, as the form has shown it. `undefined`: the record is new.
 * @property {Answers} before The texts of the inputs for `base`.
 * @property {string[]} [clashes] The fields in which a save replaces the change of another team.
 * @property {boolean} [isGone] Whether another team has removed the record.
 */

const FIELDS = ["place", "water", "people", "notes"];

const form = find("#survey");
/** @type {Replica} */
let field;
/** @type {Subject} */
let subject;
/** @type {Photo} */
let photo;

/** @type {(replica: Replica, user: string, team: string) => Promise<void>} */
export async function setUpForm(replica, user, team) {
  field = replica;
  subject = subjectOf();
  await restore(user).catch(showError);
  show();
  form.oninput = noteChange;
  form.photo.onchange = () => form.photo.files[0] && whileLocked(() => choosePhoto(form.photo.files[0]));
  find("#clear").onclick = () => mayDiscard() && whileLocked(() => begin());
  find("#remove").onclick = () => confirm(`Remove ${placeOf(subject.base)} for all teams?`) && whileLocked(remove);
  // A double tap would answer a refusal before the user has read it.
  find("#save").onclick = (/** @type {MouseEvent} */ event) => event.detail < 2;
  form.onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    void whileLocked(() => save(team));
  };
}

/** @type {(path: string, record: any) => Promise<void>} */
export async function edit(path, record) {
  if (form.inert || !mayDiscard()) return;
  await begin(path, record);
  form.scrollIntoView();
  form.place.focus();
}

/** The unsaved input, for an export. `null`: there is none. */
export async function unfinishedForm() {
  if (!isChanged()) return null;
  const file = photo && { name: photo.name, type: photo.type, content: new Uint8Array(await photo.arrayBuffer()) };
  return { path: subject.path, answers: entered(), photo: file };
}

/** @param {string} team */
async function save(team) {
  const { path, base, isGone } = subject;
  const answers = Object.entries(changedAnswers()).map(([name, text]) => [name, name === "people" ? Number(text) : text]);
  // The photo is stored first, so its refusal leaves no record without it.
  const record = { team, time: new Date(), ...base, ...Object.fromEntries(answers), photo: await uploadPhoto() };
  try {
    if (isGone) await field.set(path, record, { if: "missing" });
    // With `base`, only the differences are written, and another team's changes of the other fields stay.
    else if (base) await field.set(path, record, { base });
    else await field.transaction([{ op: "set", path, value: record, if: "missing" }, { op: "add", path: "visits", value: 1 }]);
  } catch (/** @type {any} */ error) {
    if (error.kind !== "precondition_failed") throw error;
    rebase(await field.get(path));
    throw new Error("Not saved: the record has changed meanwhile. Check the form.", { cause: error });
  }
  await begin();
}

/** Returns the record's field `photo`. */
async function uploadPhoto() {
  if (photo !== undefined) return photo ? field.upload(photo) : undefined;
  const stored = subject.base?.photo;
  if (!subject.isGone || !stored?.$file) return stored;
  // A write cannot name the file of a removed record.
  return field.upload(await field.fetchFile(stored.$file), { name: stored.$file.name, type: stored.$file.type });
}

async function remove() {
  const stored = await field.read(subject.path);
  if (stored && formatDocument(Object(stored.value)) !== formatDocument(subject.base)) {
    rebase(stored.value);
    throw new Error("Not removed: the record has changed meanwhile. Check the form.");
  }
  if (stored) await field.remove(subject.path, { if: stored.revision });
  await begin();
}

/** @param {any} stored Becomes the base. The form shows all of it: in the untouched inputs, and beside the changed ones. */
function rebase(stored) {
  const { path, base } = subject;
  if (stored === undefined) {
    subject = { ...subject, clashes: [], isGone: true };
  } else {
    const own = changedAnswers();
    subject = subjectOf(path, Object(stored));
    fill({ ...subject.before, ...own });
    subject.clashes = changedFields().filter((name) => textOf(stored?.[name]) !== textOf(base?.[name]));
  }
  show();
  find("#meanwhile").scrollIntoView({ block: "nearest" });
}

/** @type {(path?: string, record?: any) => Promise<void>} Without a record, the form is empty. */
async function begin(path, record) {
  subject = subjectOf(path, record);
  await choosePhoto(undefined);
}

/** @type {(path?: string, base?: any) => Subject} It fills the inputs, which may not be able to hold the stored values exactly. */
function subjectOf(path = pathOf(["surveys", crypto.randomUUID()]), base = undefined) {
  fill(base ?? {});
  return { path, base, before: entered() };
}

/** @param {Photo} file */
async function choosePhoto(file) {
  photo = file;
  form.photo.value = "";
  await keepPhoto(file).finally(show);
}

/** @param {string} user */
async function restore(user) {
  const kept = await claimKept(user);
  if (!kept) return;
  subject = kept.subject ?? (kept.edited ? await completed(kept.edited) : subject);
  fill(kept.answers);
  photo = typeof kept.photoName === "string" ? await keptPhoto(kept.photoName) : kept.photoName;
}

/** @type {(edited: Subject) => Promise<Subject>} In a form of version 0.1, the base has only the answers. */
async function completed({ path, before, base }) {
  const others = Object.entries(Object(await field.get(path))).filter(([name]) => !FIELDS.includes(name));
  return { path, before, base: { ...Object.fromEntries(others), ...base } };
}

function noteChange() {
  // A phone that may no longer write still shows its unfinished form.
  form.classList.toggle("writes", !isChanged());
  try {
    keep(isChanged() || subject.base ? { subject, answers: entered(), photoName: photo && photo.name } : null);
  } catch (error) {
    // A full storage must not stop a save.
    showError(error);
  }
}

function show() {
  const { base, isGone } = subject;
  noteChange();
  find("#survey h2").textContent = base ? `Edit ${placeOf(base)}` : "New record";
  find("#save").textContent = isGone ? "Restore the record" : base ? "Save changes" : "Save";
  find("#clear").textContent = base ? "Cancel" : "Clear";
  find("#remove").hidden = !base || isGone;
  find("#meanwhile").replaceChildren(...otherChanges());
  showPhoto();
}

/** The changes of other teams that the next save would undo. */
function otherChanges() {
  const { base, clashes = [], isGone } = subject;
  if (isGone) return [element("p", {}, "Another team has removed this record. You can restore it with your input.")];
  const rows = clashes.filter((name) => changedFields().includes(name)).map((name) => element("div", { className: "other" },
    base[name]?.$file ? thumbnailOf(() => field.fetchFile(base[name].$file), "Photo of the other team") : "",
    element("p", {}, `Another team has changed the ${nameOf(name)} to “${answerOf(base[name])}”.`)));
  return rows.length > 0 ? [...rows, element("small", {}, "Save again to replace this with your input.")] : [];
}

function showPhoto() {
  const chosen = photo;
  const stored = chosen === undefined && subject.base?.photo?.$file;
  /** @type {(thumbnail: HTMLElement, name: unknown, next: Photo) => (HTMLElement | string)[]} */
  const rowOf = (thumbnail, name, next) => [thumbnail, textOf(name), button("Remove", () => choosePhoto(next), { ariaLabel: "Remove the photo" })];
  const row = chosen ? rowOf(thumbnailOf(async () => chosen, "Chosen photo"), chosen.name, undefined)
    : stored ? rowOf(thumbnailOf(() => field.fetchFile(stored), "Saved photo"), stored.name ?? "", null) : [];
  find("#chosen").replaceChildren(...row);
  find("#choose").hidden = Boolean(chosen);
  find("#choose span").textContent = stored ? "Replace the photo" : "Add a photo";
}

/** @param {Record<string, unknown>} record */
function fill(record) {
  form.reset();
  for (const name of FIELDS) form[name].value = textOf(record[name]);
}

/** @param {() => unknown} action */
async function whileLocked(action) {
  form.inert = true;
  await attempt(action);
  form.inert = false;
}

/** @returns {Answers} */
const entered = () => Object.fromEntries(FIELDS.map((name) => [name, form[name].value]));

const changedAnswers = () => Object.fromEntries(Object.entries(entered()).filter(([name, text]) => text !== subject.before[name]));

const changedFields = () => [...Object.keys(changedAnswers()), ...(photo === undefined ? [] : ["photo"])];

const isChanged = () => changedFields().length > 0;

const mayDiscard = () => !isChanged() || confirm("Discard the unsaved input of the form?");
