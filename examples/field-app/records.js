// The list of all teams' records.

import { formatDocument, labelsOf, pathOf } from "./dhlrs/index.js";
import { button, element, find } from "./dom.js";
import { edit } from "./form.js";

/** @import { Replica } from "./dhlrs/index.js" */

/** @type {Map<string, HTMLElement>} The items by their content. An unchanged one keeps its open photo. */
let items = new Map();

/** The records with changes or photos that the base lacks. @param {Replica} field */
export async function unsentRecords(field) {
  const { paths, attachments } = await field.unsent();
  const all = [...paths, ...attachments.map(({ path }) => path ?? "")].map(labelsOf);
  return new Set(all.filter(([bag, label]) => bag === "surveys" && label).map((labels) => pathOf(labels.slice(0, 2))));
}

/** @type {(field: Replica, limit: number) => Promise<void>} */
export async function showRecords(field, limit) {
  const { rows, count } = await field.query("surveys.*", { sort: "time", desc: true, count: true, limit });
  const [unsent, conflicts, visits] = await Promise.all([unsentRecords(field), field.conflicts(), field.get("visits")]);
  items = new Map(rows.map(({ path, value }) => {
    const open = conflicts.filter((one) => one.kind === "concurrent" && !one.attr && one.path.startsWith(`${path}.`));
    const key = formatDocument([path, value, unsent.has(path), open]);
    return [key, items.get(key) ?? itemOf(field, path, Object(value), unsent.has(path), open)];
  }));
  const [list, wanted] = [find("#records"), [...items.values()]];
  if (wanted.length !== list.children.length || wanted.some((item, at) => item !== list.children[at])) list.replaceChildren(...wanted);
  find("#totals").textContent = `records: ${count}, visits: ${textOf(visits ?? 0)}`;
  find("#more").hidden = rows.length === count;
}

/** Other programs may have written any value. @param {unknown} value */
export const textOf = (value = "") => (typeof value === "string" ? value : formatDocument(value));

/** @type {(field: Replica, path: string, record: any, isUnsent: boolean, conflicts: any[]) => HTMLElement} */
function itemOf(field, path, record, isUnsent, conflicts) {
  const photo = button("Photo", async () => {
    const src = URL.createObjectURL(await (await field.fetch(`${path}.photo`)).blob());
    photo.parentElement?.append(element("img", { src, alt: `Photo of ${textOf(record.place)}`, onload: () => URL.revokeObjectURL(src) }));
    photo.remove();
  });
  return element("li", {},
    button("Edit", () => edit(path, record)),
    "photo" in record ? photo : "",
    element("h3", {}, textOf(record.place), " ", isUnsent ? element("mark", {}, "unsent") : ""),
    element("small", {}, `${textOf(record.team)} · water ${textOf(record.water)} · ${textOf(record.people)} people`),
    element("p", {}, textOf(record.notes)),
    ...conflicts.map((conflict) => choiceOf(field, conflict)));
}

/** @type {(field: Replica, conflict: { path: string, values: { value: unknown }[] }) => HTMLElement} */
function choiceOf(field, { path, values }) {
  const choices = values.map(({ value }) => button(`Keep “${textOf(value)}”`, () => field.settle(path, value)));
  return element("div", { className: "conflict" }, element("p", {}, `Teams disagree on ${labelsOf(path).at(-1)}.`), ...choices);
}
