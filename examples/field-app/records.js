// The list of all teams' records. The unsent ones come first.

import { button, element, find, showEach } from "./dom.js";
import { edit } from "./form.js";
import { counted, msOf, placeOf, textOf, timeOf } from "./format.js";
import { thumbnailOf } from "./photos.js";

/** @import { Replica, UnsentRecord } from "./dhlrs/index.js" */

export const RECORDS = "surveys.*";

/** @type {(field: Replica, unsent: UnsentRecord[], disputed: Set<string>, limit: number) => Promise<void>} */
export async function showRecords(field, unsent, disputed, limit) {
  const query = { sort: "time", desc: true, count: true, limit };
  const [{ rows, count, more }, visits] = await Promise.all([field.query(RECORDS, query), field.get("visits")]);
  const own = unsent.filter(({ record }) => record !== null).sort((a, b) => msOf(b.record.time) - msOf(a.record.time));
  const paths = new Set(own.map(({ path }) => path));
  const items = [
    ...own.map(({ path, record, draft }) => ({ path, record, mark: draft ? "draft" : "unsent" })),
    ...rows.filter(({ path }) => !paths.has(path)).map(({ path, value }) => ({ path, record: value, mark: disputed.has(path) ? "disputed" : "" })),
  ];
  showEach(find("#records"), items.slice(0, limit), ({ path, record, mark }) => itemOf(field, path, Object(record), mark));
  find("#totals").textContent = `${counted(count ?? 0, "record")}, ${counted(Number(textOf(visits)), "visit")}`;
  find("#more").hidden = !more && items.length <= limit;
}

/** @type {(field: Replica, path: string, record: any, mark: string) => HTMLElement} */
function itemOf(field, path, record, mark) {
  const { water, people, notes, team, time, photo } = record;
  const answers = [water !== undefined && `Water ${textOf(water)}`, people !== undefined && `${textOf(people)} people`];
  return element("li", { className: "card" },
    photo?.$file ? thumbnailOf(() => field.fetchFile(photo.$file), `Photo of ${placeOf(record)}`) : "",
    element("div", {},
      element("h3", {}, placeOf(record), " ", mark && element("mark", { className: mark }, mark)),
      element("div", {}, answers.filter(Boolean).join(" · ")),
      element("p", {}, textOf(notes)),
      element("small", {}, [textOf(team), timeOf(time)].filter(Boolean).join(" · "))),
    mark === "draft" ? "" : button("Edit", () => edit(path, record), { className: "writes" }));
}
