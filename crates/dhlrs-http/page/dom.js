// Builds and updates elements. Texts become text nodes, so no text of a user is ever parsed as markup.

/** @typedef {Node | string | number | false | null | undefined} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Attributes `false` and nullish leave one out. */

/** @type {(tag: string, attributes?: Attributes, ...children: (Child | Child[])[]) => Element} */
export const h = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children.flat());

/** @type {typeof h} */
export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children.flat());

/** @type {(element: Element, attributes: Attributes, children: Child[]) => Element} */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (isShown(value)) element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...nodesOf(children));
  return element;
}

/** @param {unknown} value */
const isShown = (value) => value !== false && value !== null && value !== undefined;

/** @param {Child[]} children */
const nodesOf = (children) => children.filter(isShown).map((child) => (child instanceof Node ? child : new Text(String(child))));

/** @type {(id: string) => HTMLElement} */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @type {(id: string) => HTMLInputElement} */
export const field = (id) => /** @type {HTMLInputElement} */ (byId(id));

/**
 * Gives an element these children. Present nodes are reused, by `data-key` or else by position, so that an update ends no focus,
 * selection, click or animation.
 *
 * @param {Element} parent
 * @param {...(Child | Child[])} children
 */
export function render(parent, ...children) {
  const wanted = nodesOf(children.flat());
  const keys = new Set(wanted.map(keyOf));
  const present = new Map([...parent.childNodes].map((node, at) => [keyOf(node, at), node]));
  for (const [key, node] of present) {
    if (!keys.has(key)) node.remove();
  }
  let next = parent.firstChild;
  for (const [at, node] of wanted.entries()) {
    const old = present.get(keyOf(node, at));
    if (old && !old.isEqualNode(node)) update(old, node);
    if (old && old === next) next = old.nextSibling;
    else parent.insertBefore(old ?? node, next);
  }
}

/** @type {(node: Node, at: number) => string} */
const keyOf = (node, at) => `${node.nodeName} ${(node instanceof Element ? node.getAttribute("data-key") : null) ?? `#${at}`}`;

/** @type {(old: Node, node: Node) => void} */
function update(old, node) {
  if (!(old instanceof Element && node instanceof Element)) {
    old.nodeValue = node.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (!node.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of node.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  render(old, [...node.childNodes]);
}

/**
 * Calls the handler that the `data-action` of a clicked element names. A link within that element only leads to its target.
 *
 * @param {HTMLElement} parent
 * @param {AbortSignal} signal
 * @param {Record<string, (argument: string) => void>} handlers Each gets the element's `data-for`.
 */
export function onAction(parent, signal, handlers) {
  parent.addEventListener("click", ({ target }) => {
    const element = target instanceof Element ? target.closest("a, [data-action]") : null;
    handlers[element?.getAttribute("data-action") ?? ""]?.(element?.getAttribute("data-for") ?? "");
  }, { signal });
}

/** @type {WeakMap<Element, Animation>} `getAnimations` would compute the styles again for each row. */
const flashes = new WeakMap();

/**
 * Lets a row light up. A fading layer costs no repaint, unlike a fading colour.
 *
 * @param {Element | null | undefined} row
 */
export function flash(row, isFaint = false) {
  if (!row) return;
  flashes.get(row)?.cancel();
  flashes.set(row, row.animate({ opacity: [isFaint ? 0.4 : 1, 0] }, { duration: 1_400, easing: "ease-out", pseudoElement: "::after" }));
}

const DOWNLOAD_URL_MS = 60_000;

/** @type {(content: Blob, name: string) => void} Saves a file. */
export function save(content, name) {
  // With its own media type, an attached page could run with the origin of the inspector.
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  /** @type {HTMLElement} */ (h("a", { href, download: name })).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_URL_MS);
}
