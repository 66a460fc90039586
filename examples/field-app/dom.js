// Elements. Their children are nodes or texts, so a record never becomes markup.

import { formatDocument } from "./dhlrs/index.js";

/** @type {(selector: string) => any} */
export const find = (selector) => document.querySelector(selector);

/** @type {(tag: string, properties: object, ...children: (Node | string)[]) => HTMLElement} */
export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

/** @type {(text: string, action: () => unknown, properties?: object) => HTMLElement} */
export const button = (text, action, properties) => element("button", { type: "button", onclick: () => attempt(action), ...properties }, text);

/** @type {WeakMap<Element, string>} The data from which each child of `showEach` was made. */
const sources = new WeakMap();

/**
 * Gives an element one child for each item. The child of an unchanged item stays, so it loses no tap and no thumbnail.
 *
 * @type {<T>(parent: Element, items: T[], make: (item: T) => Element) => void}
 */
export function showEach(parent, items, make) {
  const wanted = new Map(items.map((item) => [formatDocument(item), item]));
  const present = new Map([...parent.children].map((child) => [sources.get(child) ?? "", child]));
  for (const [source, child] of present) if (!wanted.has(source)) child.remove();
  for (const [at, [source, item]] of [...wanted].entries()) {
    const child = present.get(source) ?? make(item);
    sources.set(child, source);
    if (parent.children[at] !== child) parent.insertBefore(child, parent.children[at] ?? null);
  }
}

/** Runs an action of the user, and shows its failure. @param {() => unknown} action */
export async function attempt(action) {
  find("#error").textContent = "";
  try {
    await action();
  } catch (error) {
    showError(error);
  }
}

/** @param {unknown} error */
export function showError(error) {
  find("#error").textContent = Object(error).message;
}
