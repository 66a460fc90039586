// The drafts that wait for the user's decision, each beside the present state of its record.

import { element, find, showEach } from "./dom.js";
import { answerOf, bylineOf, placeOf, textOf } from "./format.js";

/** @import { Replica, UnsentRecord } from "./dhlrs/index.js" */

const SHOWN_DRAFTS_MAX = 20;

/** @type {(field: Replica, unsent: UnsentRecord[]) => Promise<void>} */
export async function showDrafts(field, unsent) {
  const drafts = unsent.filter(({ draft }) => draft);
  const [events, teams] = await Promise.all([field.drafts(), field.get("teams")]);
  const rows = await Promise.all(drafts.slice(0, SHOWN_DRAFTS_MAX).map(async ({ path, record }) => {
    const present = await field.get(path);
    // After a new invitation, a draft can come from any team, also from a lost phone.
    const bylines = new Set(events.filter((event) => `${event.path}.`.startsWith(`${path}.`)).map((event) => bylineOf(event, teams)));
    return { path, title: placeOf(present ?? record), text: [differenceOf(present, record), ...bylines].join("\n") };
  }));
  if (drafts.length > rows.length) rows.push({ path: "", title: `and ${drafts.length - rows.length} more`, text: "" });
  if (drafts.length === 0) rows.push({ path: "", title: "No record changes", text: "The export lists these drafts." });
  showEach(find("#drafts > div"), rows, ({ title, text }) =>
    element("div", { className: "choice" }, element("div", {}, element("h3", {}, title), element("p", {}, text))));
}

/** @type {(present: any, drafted: any) => string} */
function differenceOf(present, drafted) {
  if (drafted === null) return "Removes the record";
  if (!present) return "Adds the record";
  const changed = Object.keys({ ...present, ...drafted }).filter((name) => textOf(present[name]) !== textOf(drafted[name]));
  return changed.map((name) => `${name}: ${answerOf(present[name])} → ${answerOf(drafted[name])}`).join("\n");
}
