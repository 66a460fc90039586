// The list of stores, by node.

import { byId, field, h, render } from "./dom.js";
import { numberOf } from "./format.js";
import { graph } from "./graph.js";
import { canonical, isAtOrBelow, linkTo } from "./places.js";

/** @import { Monitor } from "./monitor.js" */

/** The filter finds further stores. */
const LISTED_STORES_MAX = 100;
/** With more stores, the list has a filter. */
const UNFILTERED_STORES_MAX = 12;

/**
 * A store, or a place of the token in a store.
 *
 * @typedef {object} Entry
 * @property {string} address `STORE` at this node, else `MACHINE/PROCESS/STORE`.
 * @property {string} node
 * @property {string} name
 * @property {string} authority
 * @property {string} root
 * @property {string[]} writable The paths that the token may write.
 * @property {string} [health] That of a mirror.
 */

/** @type {WeakMap<object, Entry[]>} */
const entriesOfList = new WeakMap();

/** @type {(monitor: Monitor) => Entry[]} */
export function entriesOf({ list }) {
  if (!list) return [];
  const entries = entriesOfList.get(list) ?? list.stores.flatMap(({ address, name, authority, health, writable = [], places = [""] }) => {
    const node = address.slice(0, -name.length - 1);
    /** @type {string[]} */
    const roots = [...new Set(places.map(canonical))];
    return roots.filter((root) => !roots.some((other) => other !== root && isAtOrBelow(root, other))).map((root) =>
      ({ address: node === list.node ? name : address, node, name, authority, health, root, writable: writable.map(canonical) }));
  });
  entriesOfList.set(list, entries);
  return entries;
}

/** @param {string} name */
export const passesFilter = (name) => name.toLowerCase().includes(field("stores-filter").value.trim().toLowerCase());

/** @type {(monitor: Monitor, open: Entry | undefined) => void} */
export function renderSidebar(monitor, open) {
  const filter = field("stores-filter");
  filter.hidden = entriesOf(monitor).length <= UNFILTERED_STORES_MAX;
  if (filter.hidden) filter.value = "";
  const all = filter.value === "" ? entriesOf(monitor) : entriesOf(monitor).filter(({ address }) => passesFilter(address));
  const entries = all.slice(0, LISTED_STORES_MAX);
  const later = all.slice(LISTED_STORES_MAX).find(({ address, root }) => address === open?.address && root === open.root);
  if (later) entries.unshift(later);
  const groups = [...new Set(entries.map((entry) => entry.node))].map((node) => h(
    "div",
    { class: "group", "data-key": node },
    h("h2", { title: node }, node),
    entries.filter((entry) => entry.node === node).map(({ address, name, authority, root }) => h(
      "a",
      {
        "data-key": `${address}/${root}`, href: linkTo({ store: address, path: root, view: "tree" }),
        "aria-current": String(address === open?.address && root === open.root),
      },
      h("span", { class: "name" }, root === "" ? name : `${name}/${root}`),
      h("span", { class: `kind ${authority}` }, authority),
    )),
  ));
  const unanswered = monitor.list?.unanswered ?? [];
  render(
    byId("stores"),
    groups,
    all.length > entries.length && h("p", { class: "note" }, `and ${numberOf(all.length - entries.length)} more`),
    monitor.list && all.length === 0 && h("p", { class: "note" }, filter.value === "" ? "No store is in reach." : "No store matches."),
    unanswered.length > 0 && h("p", { class: "note warn" }, `No answer from ${unanswered.join(", ")}`),
  );
  render(byId("revisions"), monitor.status && graph("Revisions", monitor.samples, "revisions", " / s"));
}
