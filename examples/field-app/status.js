// The state of the link, and the notices that ask the user to act.

import { formatDocument } from "./dhlrs/index.js";
import { button, element, find, showEach } from "./dom.js";
import { showDrafts } from "./drafts.js";
import { unfinishedForm } from "./form.js";
import { counted } from "./format.js";
import { RECORDS } from "./records.js";

/** @import { Replica, Status, UnsentRecord } from "./dhlrs/index.js" */

const DOWNLOAD_URL_MS = 60_000;

/** @type {Record<string, string>} */
const CAUSES = {
  denied: "The server has shut this phone out.",
  revoked: "The server has shut this phone out.",
  forked: "The server's history differs from this phone's, for example after a restore from a backup.",
  other_root: "The server has been set up from scratch.",
  other_base: "A different server answers at this address.",
  withdrawn: "The server no longer shares these records with this phone.",
};
/** The problems that the page shows in its own words. */
const EXPLAINED = ["link_down", "feed_awaited", "edits_overruled"];
const EXPLAINED_IF_CUT_OFF = ["control_forked", "key_revoked", "root_mismatch", "key_changed", "shut_out", "store_withdrawn", "join_incomplete", "not_granted"];

/** @type {(field: Replica, status: Status, unsent: UnsentRecord[]) => Promise<void>} */
export async function showStatus(field, status, unsent) {
  const { connected, cutOff, returning, writable, persistent, oldCopies, problems } = status;
  const awaitsFeed = !cutOff && problems.some(({ kind }) => kind === "feed_awaited");
  const needsDecision = status.drafts > 0 && !cutOff && !awaitsFeed && !returning;
  if (needsDecision) await showDrafts(field, unsent);
  find("#drafts").hidden = !needsDecision;
  document.body.dataset.link = cutOff ? "cut" : connected ? "up" : "down";
  document.body.classList.toggle("read-only", !writable);
  find("#status").textContent = `${cutOff ? "Cut off" : connected ? "Connected" : "Offline"} · ${progressOf(status, unsent)}`;
  find("#cut-off").hidden = find("#join").hidden = !cutOff;
  find("#cause").textContent = CAUSES[cutOff ?? ""] ?? "";
  find("#waiting").hidden = !awaitsFeed;
  find("#old").hidden = !oldCopies || returning;
  find("#volatile").hidden = persistent;
  const others = problems.filter(({ kind }) => !EXPLAINED.includes(kind) && !(cutOff && EXPLAINED_IF_CUT_OFF.includes(kind)));
  showEach(find("#problems"), others, ({ message, remedy }) =>
    element("div", { className: "card alarm" }, element("p", {}, message), element("small", {}, remedy ?? "")));
}

/** @param {Replica} field */
export function setUpActions(field) {
  /** @type {(question: string, action: () => unknown) => () => unknown} */
  const ifConfirmed = (question, action) => () => confirm(question) && action();
  const exportOld = async () => download(await field.oldCopy().exportUnsent(RECORDS), "old");
  const exportUnsent = async () => {
    // Until the old copy is compared with the base, both copies can have unsent records.
    if ((await field.status()).returning) await exportOld();
    const [file, form] = await Promise.all([field.exportUnsent(RECORDS), unfinishedForm()]);
    // The file is one JSON object, and may be too large to parse here.
    download(new Blob([`{"form":${formatDocument(form)},\n`, file.slice(1)], { type: file.type }), "unsent");
  };
  const freeSpace = ifConfirmed(
    "Delete the sent photos from this phone? If the server is restored, photos newer than its backup are lost for good.",
    () => field.freeSpace(),
  );
  const applyDrafts = async () => {
    const [{ drafts }, unsent] = await Promise.all([field.status(), field.unsentRecords(RECORDS)]);
    const records = counted(unsent.filter(({ draft }) => draft).length, "record");
    if (confirm(`Apply ${counted(drafts, "change")}, affecting ${records}? This can replace newer answers.`)) await field.applyDrafts();
  };
  find("#cut-off .buttons").append(button("Export unsent records", exportUnsent));
  find("#tools").append(button("Export unsent", exportUnsent, { id: "export" }), button("Free space", freeSpace));
  find("#drafts .buttons").append(
    button("Apply them", applyDrafts, { className: "main" }),
    button("Drop them", ifConfirmed("Drop these changes for good?", () => field.dropDrafts())),
  );
  find("#old .buttons").append(
    button("Export from it", exportOld),
    button("Delete it", ifConfirmed("Delete the old data permanently?", () => field.deleteOldCopies())),
  );
}

/** @type {(status: Status, unsent: UnsentRecord[]) => string} */
function progressOf({ returning, allSent, cutOff, drafts }, unsent) {
  if (returning) return "rejoining…";
  if (unsent.length > 0) return counted(unsent.length, "unsent record");
  if (cutOff) return "needs a new invitation";
  return allSent ? "all sent" : drafts > 0 ? "drafts wait" : "sync pending";
}

/** @type {(file: Blob, name: string) => void} */
function download(file, name) {
  const href = URL.createObjectURL(file);
  element("a", { href, download: `${name}-${find("#team").textContent}.json` }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_URL_MS);
}
