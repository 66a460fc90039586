// The open conflicts of the records, each with the choices that end it.

import { labelsOf, pathOf } from "./dhlrs/index.js";
import { button, element, find, showEach } from "./dom.js";
import { edit } from "./form.js";
import { answerOf, bylineOf, counted, nameOf, placeOf, textOf, timeOf } from "./format.js";
import { thumbnailOf } from "./photos.js";

/** @import { FileDescription, Replica } from "./dhlrs/index.js" */
/** @typedef {{ value: unknown, file?: FileDescription, byline: string }} Version */
/** @typedef {{ path: string, kind: string, record: any, isLost: boolean, versions: Version[] }} Conflict `isLost`: only the conflict has the record. */

/** The others show as these end. */
const SHOWN_CONFLICTS_MAX = 10;

/** @type {(field: Replica) => Promise<Set<string>>} Returns the paths of the records that have conflicts. */
export async function showConflicts(field) {
  const [all, teams] = await Promise.all([field.conflicts(), field.get("teams")]);
  // The name, size and type of a photo follow the choice of its content.
  const open = all.filter(({ path, attr }) => path.startsWith("surveys.") && (!attr || attr === "blob"));
  /** @type {(value: any) => Version} */
  const versionOf = (write) => ({ value: write.value, file: write.file, byline: bylineOf(write, teams) });
  const shown = await Promise.all(open.slice(0, SHOWN_CONFLICTS_MAX).map(async ({ path, kind, values, record }) =>
    ({ path, kind, record: record ?? (await field.get(recordAround(path))), isLost: record !== undefined, versions: values.map(versionOf).reverse() })));
  showEach(find("#conflicts > div"), shown, (conflict) => cardOf(field, conflict));
  find("#conflicts").hidden = find("#disputes").hidden = open.length === 0;
  find("#disputes").textContent = counted(open.length, "conflict");
  find("#conflicts h2").textContent = `${counted(open.length, "conflict")} to settle`;
  find("#incomplete").textContent = all.incompleteUntil ? `This phone may lack conflicts up to ${timeOf(all.incompleteUntil)}. Look for them on the server.` : "";
  return new Set(open.map(({ path }) => recordAround(path)));
}

/** @param {string} path */
const recordAround = (path) => pathOf(labelsOf(path).slice(0, 2));

/** @type {(field: Replica, conflict: Conflict) => HTMLElement} */
function cardOf(field, conflict) {
  const { path, kind, record, isLost } = conflict;
  const subject = labelsOf(path).slice(2).join(".");
  const isWhole = subject === "" && (isLost || kind === "removed");
  const question = !isWhole ? `Teams disagree on the ${nameOf(subject) || "record"}.${kind === "concurrent" || isLost ? "" : " Settle it on the server."}`
    : kind === "removed" ? "One team removed this record while another edited it."
    : "Two teams saved this record separately. This version is not in the list.";
  const actions = actionsOf(field, conflict, subject);
  return element("article", { className: "card conflict" },
    element("h3", {}, placeOf(record)),
    element("p", {}, question),
    ...(isWhole ? [answersOf(field, conflict)] : conflict.versions.map((version) => choiceOf(field, conflict, version))),
    actions.length > 0 ? element("div", { className: "buttons writes" }, ...actions) : "");
}

/** @type {(field: Replica, conflict: Conflict, subject: string) => HTMLElement[]} */
function actionsOf(field, { path, kind, record, isLost, versions }, subject) {
  const dismissal = kind === "removed" ? "Keep it removed" : "Drop it";
  if (isLost) return [button("Restore it", () => field.restoreRecord(path)), button(dismissal, () => field.dismissRecords(path))];
  if (kind === "removed" && subject === "") return [button("Complete it", () => edit(path, record)), button("Remove it", () => field.remove(path))];
  const joined = versions.map(({ value }) => textOf(value)).join("\n");
  return kind === "concurrent" && subject === "notes" ? [button("Keep all", () => field.settle(path, joined))] : [];
}

/** @type {(field: Replica, conflict: Conflict) => HTMLElement} The whole record, field by field. */
function answersOf(field, { kind, record, versions }) {
  const answers = Object.entries(Object(record)).filter(([name]) => !["place", "team", "time"].includes(name));
  const lines = answers.map(([name, value]) => element("p", { className: "answer" }, `${nameOf(name)}: ${answerOf(value)}`));
  // A removal has the value null, and so can an edit.
  const isClear = kind === "removed" && versions.filter(({ value }) => value === null).length === 1;
  const bylines = versions.map(({ value, byline }) => `${!isClear ? "Changed" : value === null ? "Removed" : "Edited"} by ${byline}`);
  return element("div", { className: "choice" },
    record?.photo?.$file ? thumbnailOf(() => field.fetchFile(record.photo.$file), "Photo of this version") : "",
    element("div", {}, ...lines, ...bylines.map((byline) => element("small", {}, byline))));
}

/** @type {(field: Replica, conflict: Conflict, version: Version) => HTMLElement} */
function choiceOf(field, { path, kind }, { value, file, byline }) {
  const text = value === null ? "(removed)" : textOf(file ? file.name : value) || "(empty)";
  const keep = () => (!file ? field.settle(path, value) : file.hash ? field.settleFile(path, file) : field.remove(path));
  return element("div", { className: "choice" },
    file?.hash ? thumbnailOf(() => field.fetchFile(file), `Photo by ${byline}`) : "",
    element("div", {}, element("p", {}, text), element("small", {}, byline)),
    kind === "concurrent" ? button("Keep", keep, { className: "writes", ariaLabel: `Keep “${text}”` }) : "");
}
