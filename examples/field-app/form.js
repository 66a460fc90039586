// The survey form, for a new record or an existing one.

import { attempt, find } from "./dom.js";

const FIELDS = ["place", "water", "people", "notes"];

const form = find("#survey");
/** @type {{ path: string, before: Record<string, unknown> } | undefined} */
let edited;

/** @type {(field: import("./dhlrs/index.js").Replica, team: string) => void} */
export function setUpForm(field, team) {
  form.onreset = () => {
    edited = undefined;
    find("#save").textContent = "Save";
  };
  form.onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    form.inert = true;
    await attempt(save);
    form.inert = false;
  };

  async function save() {
    const [values, [photo]] = [entered(), form.photo.files];
    if (edited) {
      // Only the changed fields, so that another team's changes of the others stay.
      const changed = Object.entries(values).filter(([name, value]) => value !== edited?.before[name]);
      await field.patch(edited.path, Object.fromEntries(changed));
    }
    // If the photo fails, a second try does not make a second record.
    const path = edited?.path ?? (await field.append("surveys", { ...values, team, time: new Date() })).path;
    edited = { path, before: values };
    if (photo) await field.attach(`${path}.photo`, photo, { name: photo.name });
    await field.add("visits", 1);
    form.reset();
  }
}

/** @type {(path: string, record: any) => void} */
export function edit(path, record) {
  form.reset();
  for (const name of FIELDS) form[name].value = record[name] ?? "";
  edited = { path, before: entered() };
  find("#save").textContent = "Save changes";
  form.place.focus();
}

const entered = () => Object.fromEntries(FIELDS.map((name) => [name, name === "people" ? Number(form[name].value) : form[name].value]));
