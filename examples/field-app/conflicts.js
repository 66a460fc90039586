// The open conflicts of the records, each with the choices that end it.

import { labelsOf, pathOf } from "./dhlrs/index.js";
import { button, element, find, showEach } from "./dom.js";
import { edit } from "./form.js";
import { bylineOf, counted, placeOf, textOf, timeOf } from "./format.js";
import { thumbnailOf } from "./photos.js";

/** @import { FileDescription, Replica } from "./dhlrs/index.js" */
/** @typedef {{ value: unknown, file?: FileDescription, byline: string }} Version */
/** @typedef {{ path: string, kind: string, record: any, isGone: boolean, versions: Version[] }} Conflict */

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
    ({ path, kind, record: record ?? (await field.get(recordAround(path))), isGone: record !== undefined, versions: values.map(versionOf).reverse() })));
  showEach(find("#conflicts > div"), shown, (conflict) => cardOf(field, conflict));
  find("#conflicts").hidden = open.length === 0;
  find("#conflicts h2").textContent = `${counted(open.length, "conflict")} to settle`;
  find("#incomplete").textContent = all.incompleteUntil ? `This phone may lack conflicts up to ${timeOf(all.incompleteUntil)}. Look for them on the server.` : "";
  return new Set(open.map(({ path }) => recordAround(path)));
}

/** @param {string} path */
const recordAround = (path) => pathOf(labelsOf(path).slice(0, 2));

/** @type {(field: Replica, conflict: Conflict) => HTMLElement} */
function cardOf(field, conflict) {
  const { path, kind, record, isGone, versions } = conflict;
  const subject = labelsOf(path).slice(2).join(".");
  const isHalfRecord = kind === "removed" && subject === "";
  const question = isGone || isHalfRecord ? "One team removed this record while another edited it."
    : `Teams disagree on the ${subject || "record"}.${kind === "concurrent" ? "" : " Settle it on the server."}`;
  const joined = versions.map(({ value }) => textOf(value)).join("\n");
  const actions = isGone ? [button("Restore it", () => field.restoreRecord(path)), button("Keep it removed", () => field.dismissRecords(path))]
    : isHalfRecord ? [button("Complete it", () => edit(path, record)), button("Remove it", () => field.remove(path))]
    : kind === "concurrent" && subject === "notes" && [button("Keep all", () => field.settle(path, joined))];
  return element("article", { className: "card conflict" },
    element("h3", {}, placeOf(record)),
    element("p", {}, question),
    ...versions.map((version) => choiceOf(field, conflict, version)),
    actions ? element("div", { className: "buttons writes" }, ...actions) : "");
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
