// Places in a tree, and the part of the URL that names one.

import { labelsOf, pathOf } from "./client/index.js";
import { h } from "./dom.js";
import { isKind, withShortIds } from "./format.js";

/** @typedef {{ store: string, path: string, view: string, where: string, sort: string, desc: string }} Place The last three are those of the table. */

export const VIEWS = new Map([["tree", "Tree"], ["details", "Bag node"], ["records", "Table"], ["document", "JSON"], ["changes", "Changes"], ["node", "Node"]]);

/** @returns {Place} */
export function currentPlace() {
  const parts = new URLSearchParams(location.hash.slice(1));
  const [store, path, view, where, sort, desc] = ["store", "path", "view", "where", "sort", "desc"].map((name) => parts.get(name) ?? "");
  return { store, path: canonical(path), view: VIEWS.has(view) ? view : "tree", where, sort, desc };
}

/**
 * The link to the current place with some parts replaced. A filter and a sort stay with their bag.
 *
 * @param {Partial<Place>} parts
 */
export function linkTo(parts) {
  const now = currentPlace();
  const { store = now.store, path = now.path, view = now.view } = parts;
  const all = { ...(store === now.store && path === now.path && now), store, path, ...parts, view: view === "tree" ? "" : view };
  return `#${new URLSearchParams(Object.entries(all).filter(([, text]) => text !== ""))}`.replaceAll("%2F", "/");
}

/**
 * One spelling for each path of labels, so that paths can be compared as texts.
 *
 * @param {string} path
 */
export const canonical = (path) => pathOf(labelsOf(path));

/** @param {string} path */
export const parentOf = (path) => pathOf(labelsOf(path).slice(0, -1));

/** @type {(path: string, label: string) => string} */
export const childOf = (path, label) => pathOf([...labelsOf(path), label]);

/** @type {(path: string, name: string) => string} */
export const attributeOf = (path, name) => `${path}?${name.replace(/[./#?*~&=\\]/g, "\\$&")}`;

/** @type {(path: string, wildcard: "*" | "**") => string} */
export const patternBelow = (path, wildcard) => (path === "" ? wildcard : `${path}.${wildcard}`);

/** @type {(store: import("./client/index.js").DocumentStore, path: string) => Promise<import("./client/index.js").Row | undefined>} */
export const presentRow = (store, path) => store.children(labelsOf(path), { limit: 0 }).then(({ node }) => node, (error) => {
  if (isKind(error, "missing")) return undefined;
  throw error;
});

/** @type {(path: string, top: string) => boolean} */
export const isAtOrBelow = (path, top) => top === "" || path === top || path.startsWith(`${top}.`);

/**
 * Below 0, 0 or above 0 if a revision is before, at or after another one. Revisions of different histories count as after.
 * The incarnations of one history share their first 8 digits.
 *
 * @type {(revision: string, other: string | undefined) => number}
 */
export function compareRevisions(revision, other = "") {
  const [[incarnation, number], [otherIncarnation, otherNumber]] = [revision.split("/"), other.split("/")];
  return incarnation.slice(0, 8) === otherIncarnation.slice(0, 8) ? Number(number) - Number(otherNumber) : 1;
}

/**
 * A heading with a link to each bag above a path.
 *
 * @type {(scope: { name: string, root: string }, selected: string) => Element}
 */
export function crumbsOf({ name, root }, selected) {
  const labels = labelsOf(selected);
  const crumbs = [name, ...labels].map((label, depth) => {
    const path = pathOf(labels.slice(0, depth));
    const href = depth < labels.length && isAtOrBelow(path, root) && linkTo({ path });
    return h(href ? "a" : "span", { href, title: label }, withShortIds(label));
  });
  return h("h2", { class: "crumbs" }, crumbs);
}
