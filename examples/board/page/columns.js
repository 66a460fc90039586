// The columns of a board, each with a live query.

import { Card } from "./card.js";
import { $, keepingFocus, make, onSubmit, setChildren, show } from "./dom.js";
import { Outbox } from "./outbox.js";

/** @import { DocumentStore, Found } from "../../../clients/js/src/index.js" */
/** @typedef {{ list: string, element: HTMLElement, rows: Found["rows"] }} Column */

const TITLES = { todo: "To do", doing: "Doing", done: "Done" };

/** @type {(store: DocumentStore, board: string) => void} */
export function showColumns(store, board) {
  /** @type {Map<string, Card>} By label. A card keeps its element when it changes its column. */
  const cards = new Map();
  const outbox = new Outbox(store, board, (label) => cards.get(label)?.drawText());
  const columns = Object.entries(TITLES).map(([label, title]) => columnOf(`${board}.${label}`, title, outbox));

  /** @type {(list: string, row: Found["rows"][number]) => HTMLElement} */
  const elementOf = (list, { label, value }) => {
    const card = cards.get(label) ?? new Card({ store, board, outbox }, label);
    cards.set(label, card);
    card.draw(list, value);
    return card.element;
  };
  const draw = () => {
    const focused = keepingFocus(() => {
      for (const { list, element, rows } of columns) {
        setChildren($("ol", element), rows.map((row) => elementOf(list, row)));
        $("h2", element).dataset.count = rows.length;
      }
    });
    // The two queries of a move report one after the other, so a card can be in no column for a moment.
    for (const [label, { element }] of cards) if (!element.isConnected && !element.contains(focused)) cards.delete(label);
    outbox.submit((label) => !cards.get(label)?.element.isConnected);
  };

  /** @type {(() => void)[]} */
  let stops = [];
  const search = () => {
    for (const stop of stops) stop();
    const query = { where: "contains(lower(text), lower($words))", args: { words: $("#filter").value } };
    stops = columns.map((column) => show(store.view(`${column.list}.*`, query), ({ rows }) => {
      column.rows = rows;
      draw();
    }));
  };
  $("#filter").oninput = search;
  search();
}

/** @type {(list: string, title: string, outbox: Outbox) => Column} */
function columnOf(list, title, outbox) {
  const element = $("#columns").appendChild(make("column", { ariaLabel: title }));
  element.dataset.list = list;
  $("h2", element).textContent = title;
  onSubmit($("form", element), list, (text) => outbox.add(list, text));
  return { list, element, rows: [] };
}
