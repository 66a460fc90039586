// A survey that works offline. docs/guides/browser.md says how to run it.

import { formatDocument, openReplica } from "./dhlrs/index.js";
import { attempt, button, element, find } from "./dom.js";
import { setUpForm } from "./form.js";
import { showRecords, textOf, unsentRecords } from "./records.js";

/** @import { Replica } from "./dhlrs/index.js" */

const PAGE_RECORDS = 100;

addEventListener("hashchange", () => location.reload());
find("#join").onsubmit = (/** @type {any} */ event) => {
  event.preventDefault();
  history.replaceState(null, "", `#${event.target.link.value.trim().split("#").pop()}`);
  location.reload();
};
await attempt(run);

async function run() {
  const field = await openReplica({ store: "field", join: location.hash }).catch((error) => {
    find("#status").textContent = "Not joined";
    find("#join").hidden = false;
    throw error;
  });
  history.replaceState(null, "", location.pathname);
  void attempt(async () => (await navigator.serviceWorker.getRegistration()) ?? navigator.serviceWorker.register("worker.js"));
  const [team] = (await field.status()).name.split("/");
  let limit = PAGE_RECORDS;
  setUpForm(field, team);
  find("#team").textContent = team;
  find("#more").onclick = () => attempt(() => showRecords(field, (limit += PAGE_RECORDS)));
  find("#export").onclick = () => attempt(() => exportUnsent(field, team));
  find("#free").onclick = () => attempt(() => field.freeSpace());
  find("main").hidden = false;
  const page = field.live(() => Promise.all([showRecords(field, limit), showStatus(field)]).catch((error) => error));
  for await (const shown of page) if (shown instanceof Error) find("#error").textContent = shown.message;
}

/** @param {Replica} field */
async function showStatus(field) {
  const { connected, shutOut, writable, persistent, unsent, drafts, problems } = await field.status();
  const sent = unsent.changes + unsent.attachments > 0 ? `unsent changes: ${unsent.changes}, photos: ${unsent.attachments}` : "all sent";
  find("#status").textContent = `${shutOut ? "Shut out" : connected ? "Connected" : "Offline"} · ${drafts > 0 ? `drafts: ${drafts}` : sent}`;
  find("#join").hidden = !shutOut;
  find("#volatile").hidden = persistent;
  find("#survey").hidden = !writable;
  /** @type {(Node | string)[][]} */
  const notices = problems.filter(({ kind }) => kind !== "link_down").map(({ message }) => [message]);
  if (shutOut) notices.push(["The base has shut this phone out. Export the unsent records, or ask for a new invitation."]);
  else if (drafts > 0) notices.push(await draftsOf(field));
  const shown = element("div", { id: "notices" }, ...notices.map((parts) => element("div", { className: "alarm" }, ...parts)));
  // A button that is replaced under a finger loses the tap.
  if (!shown.isEqualNode(find("#notices"))) find("#notices").replaceWith(shown);
}

/** @param {Replica} field */
async function draftsOf(field) {
  const values = (await field.drafts()).filter(({ kind }) => kind === "set").map(({ path, value }) => `${path.split(".").at(-1)}: ${textOf(value)}`);
  const text = element("p", {}, ["These changes were not applied, because the records had changed meanwhile.", ...values].join("\n"));
  return [text, button("Apply them", () => field.applyDrafts()), button("Drop them", () => field.dropDrafts())];
}

/** @type {(field: Replica, team: string) => Promise<void>} One JSON file, with the photos in base64. */
async function exportUnsent(field, team) {
  const records = await Promise.all([...(await unsentRecords(field))].map(async (path) => ({ path, record: await field.get(path) })));
  const photos = [];
  for (const photo of (await field.unsent()).attachments) {
    photos.push(photos.length > 0 ? "," : "", new Blob([formatDocument({ ...photo, content: await field.unsentContent(photo.blob) })]));
  }
  const head = `{"records":${formatDocument(records)},"drafts":${formatDocument(await field.drafts())},"photos":[`;
  const href = URL.createObjectURL(new Blob([head, ...photos, "]}"], { type: "application/json" }));
  element("a", { href, download: `unsent-${team}.json` }).click();
}
