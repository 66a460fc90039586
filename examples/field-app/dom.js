// Elements. Their children are nodes or texts, so a record never becomes markup.

/** @type {(selector: string) => any} */
export const find = (selector) => document.querySelector(selector);

/** @type {(tag: string, properties: object, ...children: (Node | string)[]) => HTMLElement} */
export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

/** @type {(text: string, action: () => unknown) => HTMLElement} */
export const button = (text, action) => element("button", { onclick: () => attempt(action) }, text);

/** Runs an action, and shows its failure. @param {() => unknown} action */
export async function attempt(action) {
  find("#error").textContent = "";
  try {
    await action();
  } catch (error) {
    find("#error").textContent = Object(error).message;
    scrollTo(0, 0);
  }
}
