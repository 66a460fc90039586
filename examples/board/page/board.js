// One board: its title, its guests, and the users who are present.

import { showColumns } from "./columns.js";
import { $, colourOf, ended, make, onSubmit, show } from "./dom.js";
import { attempt, singleClick } from "./notices.js";

/** @import { DocumentStore } from "../../../clients/js/src/index.js" */

const PRESENCE_MS = 9_000;

/** @param {string} title */
export const emptyBoard = (title) => ({ title, guests: [], todo: [], doing: [], done: [] });

/** @type {(store: DocumentStore, board: string, me: string) => void} */
export function showBoard(store, board, me) {
  const onConnection = (/** @type {unknown} */ error) => ($("#offline").hidden = !error);
  show(store.view(`${board}.title`, { onConnection }), (title) => {
    if (title === null) throw new Error("There is no such board.");
    document.title = $("#board h1").textContent = title;
    if ($("#board").hidden) void stayPresent(store, `${board}.present.${me}`);
    $("#board").hidden = false;
  });
  show(store.view(`${board}.present`), (present) => $("#present").replaceChildren(...Object.keys(present ?? {}).map(avatarOf)));
  showGuests(store, `${board}.guests`);
  showColumns(store, board);
}

/** @type {(store: DocumentStore, path: string) => Promise<void>} The store removes the entry when no visible page renews it. */
async function stayPresent(store, path) {
  while (!ended.signal.aborted) {
    // The views report outages and refusals.
    if (!document.hidden) await store.set(path, true, { ttlMs: PRESENCE_MS }).catch(() => {});
    await new Promise((resolve) => setTimeout(resolve, PRESENCE_MS / 3));
  }
}

/** @param {string} name */
function avatarOf(name) {
  const avatar = make("avatar", { textContent: name.slice(0, 2), title: name });
  avatar.style.background = colourOf(name);
  return avatar;
}

/** @type {(store: DocumentStore, path: string) => void} */
function showGuests(store, path) {
  const remove = (/** @type {string} */ name) => store.update(path, (/** @type {string[]} */ guests) => guests.filter((guest) => guest !== name));
  const buttonOf = (/** @type {string} */ name) => make("guest", {
    textContent: name,
    title: `Remove ${name}`,
    onclick: singleClick(() => attempt(`remove ${name}`, () => remove(name))),
  });
  show(store.view(path), (guests) => $("#guests").replaceChildren(...(guests ?? []).map(buttonOf)));
  onSubmit($("#invite"), "guest", (name) => store.update(path, (guests) => [...new Set([...guests, name.toLowerCase()])]));
}
