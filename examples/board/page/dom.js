// The few helpers that stand in for a framework.

import { draftOf, keepDraft } from "./drafts.js";

/** @type {(selector: string, within?: ParentNode) => any} */
export const $ = (selector, within = document) => within.querySelector(selector);

/** @type {(template: string, properties?: object) => HTMLElement} */
export const make = (template, properties) => Object.assign($(`template#${template}`).content.firstElementChild.cloneNode(true), properties);

/** Aborts when the user has no access to this page. All its views then stop. */
export const ended = new AbortController();

/** @type {(view: import("../../../clients/js/src/index.js").View, draw: (value: any) => void) => () => void} Draws each value, until the result is called. */
export function show(view, draw) {
  const unsubscribe = view.subscribe(() => {
    const value = view.getSnapshot();
    // A view drops its value when the user has changed, and the whole page belongs to the former user.
    if (value === undefined) restart();
    else draw(value);
  });
  ended.signal.addEventListener("abort", unsubscribe);
  return () => (ended.signal.removeEventListener("abort", unsubscribe), unsubscribe());
}

/** Reloads without a question. The drafts wait for their user. */
export function restart() {
  onbeforeunload = null;
  document.body.hidden = true;
  location.reload();
}

/** @type {(form: HTMLFormElement, draft: string, take: (text: string) => unknown) => void} The text stays until `take` has succeeded. */
export function onSubmit(form, draft, take) {
  const input = $("input", form);
  input.value = draftOf(draft) ?? "";
  input.oninput = () => keepDraft(draft, input.value);
  form.onsubmit = async (event) => {
    event.preventDefault();
    if (input.readOnly || !input.value.trim()) return;
    input.readOnly = true;
    try {
      await take(input.value.trim());
      keepDraft(draft, (input.value = ""));
    } finally {
      input.readOnly = false;
    }
  };
}

/** @type {Element | null} The element that had the focus when it left the page. */
let absent = null;

/** @type {(change: () => void) => Element | null} Returns the element that has the focus, or gets it back when it returns. */
export function keepingFocus(change) {
  const focused = document.activeElement === document.body ? absent : document.activeElement;
  change();
  absent = focused?.isConnected ? null : focused;
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus();
  return focused;
}

/** @type {(parent: Element, children: Element[]) => void} Unlike `replaceChildren`, it never moves the child that has the focus. */
export function setChildren(parent, children) {
  for (const child of [...parent.children]) if (!children.includes(child)) child.remove();
  const at = children.findIndex((child) => child.parentNode === parent && child.contains(document.activeElement));
  parent.prepend(...children.slice(0, Math.max(at, 0)));
  parent.append(...children.slice(at + 1));
}

/** @param {string} name */
export const colourOf = (name) => `hsl(${[...name].reduce((hue, letter) => (hue * 31 + letter.charCodeAt(0)) % 360, 0)} 50% 38%)`;
