// The token of this tab, and the dialog that asks for it.

import { byId, field } from "./dom.js";

/** Routers that are nested under different prefixes of one host have different tokens. */
const KEY = `dhlrs token ${location.pathname}`;

/** @type {string | undefined} */
let token = withStorage((storage) => storage.getItem(KEY)) ?? undefined;
let isAsking = false;

export const currentToken = () => token;

/** @param {string | undefined} own */
export function keepToken(own) {
  token = own;
  withStorage((storage) => (own === undefined ? storage.removeItem(KEY) : storage.setItem(KEY, own)));
}

/** @param {() => void} onEnter */
export function watchToken(onEnter) {
  byId("token-form").addEventListener("submit", () => {
    keepToken(field("token").value.trim());
    field("token").value = "";
    isAsking = false;
    dialog().close();
    onEnter();
  });
  dialog().addEventListener("cancel", (event) => event.preventDefault());
  // A browser closes a dialog at the second Esc, whatever the page says.
  dialog().addEventListener("close", () => isAsking && !dialog().open && dialog().showModal());
}

/** @param {boolean} hasDrafts */
export function askForToken(hasDrafts) {
  isAsking = true;
  byId("token-note").hidden = token === undefined;
  byId("token-drafts").hidden = !hasDrafts;
  if (!dialog().open) dialog().showModal();
}

const dialog = () => /** @type {HTMLDialogElement} */ (byId("token-dialog"));

/**
 * A browser that blocks storage throws. Then the token lasts until the page is loaded again.
 *
 * @type {<T>(use: (storage: Storage) => T) => T | undefined}
 */
function withStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}
