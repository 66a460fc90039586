// A survey that works offline. docs/guides/browser.md says how to run it.

import { showConflicts } from "./conflicts.js";
import { openReplica } from "./dhlrs/index.js";
import { attempt, find, showError } from "./dom.js";
import { setUpForm } from "./form.js";
import { shortKeyOf } from "./format.js";
import { installForOffline } from "./offline.js";
import { retryThumbnails } from "./photos.js";
import { RECORDS, showRecords } from "./records.js";
import { setUpActions, showStatus } from "./status.js";

/** @import { Replica } from "./dhlrs/index.js" */

const PAGE_RECORDS = 100;
/** A photo can reach the base long after its record. */
const PHOTO_RETRY_MS = 5_000;

let limit = PAGE_RECORDS;
let isIntroduced = false;

addEventListener("hashchange", () => location.reload());
find("#join").onsubmit = (/** @type {any} */ event) => {
  event.preventDefault();
  history.replaceState(null, "", `#${event.target.link.value.trim().split("#").pop()}`);
  location.reload();
};
find("#skip").onclick = () => location.replace(location.pathname);
find("#viewer").onclick = () => find("#viewer").close();
find("#disputes").onclick = () => Object.assign(find("#conflicts"), { open: true }).scrollIntoView();
await attempt(run);

async function run() {
  const field = await openReplica({ store: "field", join: location.hash }).catch((error) => {
    find("#status").textContent = "Not joined";
    find("#join").hidden = false;
    find("#skip").hidden = !location.hash;
    throw error;
  });
  history.replaceState(null, "", location.pathname);
  void attempt(installForOffline);
  const { name: user } = await field.status();
  const [team] = user.split("/");
  find("#team").textContent = team;
  await setUpForm(field, user, team);
  setUpActions(field);
  find("#more").onclick = () => {
    limit += PAGE_RECORDS;
    void attempt(() => show(field, team));
  };
  find("main").hidden = false;
  setInterval(() => document.body.dataset.link === "up" && retryThumbnails(), PHOTO_RETRY_MS);
  for await (const failure of field.live(() => show(field, team).catch((error) => error))) {
    // Another tab has deleted the replica, and the next user must not see this page.
    if (failure?.kind === "not_joined") location.reload();
    else if (failure) showError(failure);
  }
}

/** @type {(field: Replica, team: string) => Promise<void>} */
async function show(field, team) {
  await introduce(field, team).catch(showError);
  const [status, unsent, disputed] = await Promise.all([field.status(), field.unsentRecords(RECORDS), showConflicts(field)]);
  await Promise.all([showStatus(field, status, unsent), showRecords(field, unsent, disputed, limit)]);
}

/**
 * A conflict names its authors by key, and the base tells a phone no names of others. So each phone stores its own.
 *
 * @type {(field: Replica, team: string) => Promise<void>}
 */
async function introduce(field, team) {
  if (isIntroduced) return;
  const { key, inSync, writable } = await field.status();
  isIntroduced = inSync && writable;
  if (isIntroduced) await field.set(["teams", shortKeyOf(key)], team);
}
