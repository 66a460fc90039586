// One board: its guests, the users who are present, and a live query for each column.

import { Card } from "./card.js";
import { $, colourOf, make, onSubmit, setChildren, show } from "./dom.js";

/** @import { DocumentStore, Found } from "../../../clients/js/src/index.js" */

const COLUMNS = { todo: "To do", doing: "Doing", done: "Done" };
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
  for (const [label, title] of Object.entries(COLUMNS)) showColumn(store, `${board}.${label}`, title);
}

/** @type {(store: DocumentStore, path: string) => Promise<void>} The store removes the entry when no visible page renews it. */
async function stayPresent(store, path) {
  for (;;) {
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
  const buttonOf = (/** @type {string} */ name) => make("guest", {
    textContent: name,
    title: `Remove ${name}`,
    onclick: () => store.update(path, (/** @type {string[]} */ guests) => guests.filter((guest) => guest !== name)),
  });
  show(store.view(path), (guests) => $("#guests").replaceChildren(...(guests ?? []).map(buttonOf)));
  onSubmit($("#invite"), (name) => store.update(path, (guests) => [...new Set([...guests, name.toLowerCase()])]));
}

/** @type {(store: DocumentStore, list: string, title: string) => void} */
function showColumn(store, list, title) {
  const column = $("#columns").appendChild(make("column", { ariaLabel: title }));
  column.dataset.list = list;
  $("h2", column).textContent = title;
  onSubmit($("form", column), (text) => store.append(list, { text }));

  /** @type {Map<string, Card>} */
  let cards = new Map();
  const draw = (/** @type {Found} */ { rows }) => {
    cards = new Map(rows.map((row) => [row.label, (cards.get(row.label) ?? new Card(store, row)).draw(row.value)]));
    setChildren($("ol", column), [...cards.values()].map((card) => card.element));
    $("h2", column).dataset.count = rows.length;
  };

  let stop = () => {};
  const search = () => {
    stop();
    const query = { where: "contains(lower(text), lower($words))", args: { words: $("#filter").value } };
    stop = show(store.view(`${list}.*`, query), draw);
  };
  $("#filter").addEventListener("input", search);
  search();
}
