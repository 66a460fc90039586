// Installs the service worker, without which the page does not open offline.

import { find } from "./dom.js";

const RETRY_MS = 3_000;

/** A browser does not retry an installation that the link has interrupted. */
export async function installForOffline() {
  // Some browsers have no service workers in a private window.
  const workers = navigator.serviceWorker;
  while (!(await workers?.getRegistration())?.active) {
    find("#online-only").hidden = false;
    if (!workers) return;
    await workers.register("worker.js").catch(() => {});
    await Promise.race([workers.ready, new Promise((resolve) => setTimeout(resolve, RETRY_MS))]);
  }
  find("#online-only").hidden = true;
}
