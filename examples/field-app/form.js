// The survey form, for a new record or an existing one. Its input survives a reload: a phone may unload the page for its camera.

import { attempt, button, find, showError } from "./dom.js";
import { placeOf, textOf } from "./format.js";
import { thumbnailOf } from "./photos.js";

/** @import { Replica } from "./dhlrs/index.js" */
/** @typedef {Record<string, string>} Answers */

const FIELDS = ["place", "water", "people", "notes"];
/** The key of the answers in `localStorage`, and of the photo in the cache of this name. */
const KEPT = "field-form";

const form = find("#survey");
/** @type {{ path: string, before: Answers, base?: object, isPartial?: boolean } | undefined} `base`: the stored answers. `isPartial`: the record has lost its team and time. */
let edited;
/** @type {File | undefined} */
let photo;

/** @type {(field: Replica, team: string) => Promise<void>} */
export async function setUpForm(field, team) {
  await restore().catch(showError);
  form.oninput = keep;
  form.photo.onchange = () => form.photo.files[0] && whileLocked(() => choosePhoto(form.photo.files[0]));
  find("#clear").onclick = () => mayDiscard() && whileLocked(() => begin());
  form.onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    void whileLocked(() => save(field, team));
  };
}

/** @type {(path: string, record: any) => Promise<void>} */
export async function edit(path, record) {
  if (form.inert || !mayDiscard()) return;
  await begin(path, record);
  form.scrollIntoView();
  form.place.focus();
}

/** @type {(field: Replica, team: string) => Promise<void>} */
async function save(field, team) {
  // If another team has removed the record meanwhile, the input becomes a new one.
  if (edited && (await field.get(edited.path)) === undefined) edited = undefined;
  // Only the changed fields, so that another team's changes of the others stay.
  const changed = Object.entries(entered()).filter(([name, text]) => text !== edited?.before[name]);
  const values = Object.fromEntries(changed.map(([name, text]) => [name, name === "people" ? Number(text) : text]));
  const whole = { ...values, team, time: new Date() };
  if (edited) await saveChanges(field, edited, edited.isPartial ? whole : values);
  const path = edited?.path ?? (await field.append("surveys", whole, { keyed: true })).path;
  // If the photo fails, a second try does not make a second record.
  edited = { path, before: entered(), base: { ...edited?.base, ...values } };
  keep();
  if (photo) await field.attach(`${path}.photo`, photo, { name: photo.name });
  await field.add("visits", 1);
  await begin();
}

/** @type {(field: Replica, record: NonNullable<typeof edited>, values: object) => Promise<void>} After a refusal, the input stays. */
async function saveChanges(field, record, values) {
  try {
    await field.set(record.path, { ...record.base, ...values }, { base: record.base ?? {} });
  } catch (/** @type {any} */ error) {
    if (error.kind !== "precondition_failed") throw error;
    const before = Object(record.base);
    const stored = (record.base = answersOf((await field.get(record.path)) ?? {}));
    keep();
    const others = FIELDS.filter((name) => name in values && stored[name] !== before[name]).map((name) => `the ${name} to “${textOf(stored[name])}”`);
    throw new Error(`Another team has changed ${others.join(", ") || "this record"}. Save again to keep your input.`, { cause: error });
  }
}

/** @param {Record<string, unknown>} record */
const answersOf = (record) => Object.fromEntries(FIELDS.filter((name) => name in record).map((name) => [name, record[name]]));

/** @type {(path?: string, record?: any) => Promise<void>} Without a record, the form is empty. */
async function begin(path, record = {}) {
  fill(record);
  edited = path ? { path, before: entered(), base: answersOf(record), isPartial: !record.time } : undefined;
  await choosePhoto(undefined);
}

/** @param {File | undefined} file */
async function choosePhoto(file) {
  [photo, form.photo.value] = [file, ""];
  keep();
  try {
    await caches.delete(KEPT);
    if (file) await (await caches.open(KEPT)).put(KEPT, new Response(file));
  } finally {
    show();
  }
}

/** A full storage must not stop a save. */
function keep() {
  try {
    localStorage.setItem(KEPT, JSON.stringify({ answers: entered(), edited, photoName: photo?.name }));
  } catch (error) {
    showError(error);
  }
}

async function restore() {
  const kept = JSON.parse(localStorage.getItem(KEPT) ?? "{}");
  fill(kept.answers ?? {});
  edited = kept.edited;
  const content = kept.photoName && (await (await caches.match(KEPT, { cacheName: KEPT }))?.blob());
  // A copy in memory, because the cache's file ends with its entry.
  if (content) photo = new File([await content.arrayBuffer()], kept.photoName, { type: content.type });
  show();
}

function show() {
  const file = photo;
  find("#survey h2").textContent = edited ? `Edit ${placeOf(edited.before)}` : "New record";
  find("#save").textContent = edited ? "Save changes" : "Save";
  find("#clear").textContent = edited ? "Cancel" : "Clear";
  find("#choose").hidden = Boolean(file);
  find("#chosen").replaceChildren(...(file ? [thumbnailOf(async () => file, "Chosen photo"), file.name, button("Remove", () => choosePhoto(undefined))] : []));
}

/** @param {Record<string, unknown>} record */
function fill(record) {
  form.reset();
  for (const name of FIELDS) form[name].value = textOf(record[name]);
}

function mayDiscard() {
  const isChanged = photo || FIELDS.some((name) => form[name].value !== (edited?.before[name] ?? ""));
  return !isChanged || confirm("Discard the unsaved input of the form?");
}

/** @param {() => unknown} action */
async function whileLocked(action) {
  form.inert = true;
  await attempt(action);
  form.inert = false;
}

/** @returns {Answers} */
const entered = () => Object.fromEntries(FIELDS.map((name) => [name, form[name].value]));
