// The notices at the lower edge of the window, where they are in sight at any scroll position.

import { $, make } from "./dom.js";

/** @type {(text: string, actions: Record<string, () => unknown>, kind?: string) => HTMLElement} Each button ends the notice. */
export function notify(text, actions, kind = "refused") {
  const notice = $("#notices").appendChild(make("notice", { className: kind }));
  $("p", notice).textContent = text;
  for (const [name, action] of Object.entries(actions)) {
    notice.append(make("action", { textContent: name, onclick: singleClick(() => (notice.remove(), action())) }));
  }
  return notice;
}

/** @type {(what: string, action: () => Promise<unknown>) => Promise<void>} After a failure, the user can repeat the action. */
export async function attempt(what, action) {
  const waiting = notify(`Waiting to ${what}…`, {}, "waiting");
  try {
    await action();
  } catch (/** @type {any} */ error) {
    notify(`Could not ${what}: ${error.message}`, { "Try again": () => attempt(what, action), Dismiss() {} });
  } finally {
    waiting.remove();
  }
}

/** @type {(action: () => unknown) => (event: MouseEvent) => unknown} A double click would also hit the next button, which has moved up. */
export const singleClick = (action) => (event) => event.detail < 2 && action();
