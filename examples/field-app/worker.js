// The service worker. It answers from its cache, so the page opens offline. A new version shows at the second load.

const CACHE = "field-app";
const LOAD_MS = 3_000;

/** `addAll` stores all files or none, so versions do not mix. */
async function refresh() {
  const files = await (await fetch("files.json")).json();
  await (await caches.open(CACHE)).addAll(files);
}

addEventListener("install", (/** @type {any} */ event) => event.waitUntil(refresh()));
addEventListener("fetch", (/** @type {any} */ event) => {
  // The page takes its files first. Offline, the cache stays as it is.
  if (event.request.mode === "navigate") event.waitUntil(new Promise((go) => setTimeout(go, LOAD_MS)).then(refresh).catch(() => {}));
  const cached = caches.match(event.request, { cacheName: CACHE, ignoreSearch: true, ignoreVary: true });
  event.respondWith(cached.then((answer) => answer ?? fetch(event.request)));
});
