// The unfinished form on disk: a phone may unload the page for its camera, or end the browser.
//
// Each form belongs to one user, and to the tab that holds its lock. A new tab continues the form of a closed one.

import { formatDocument, parseDocument } from "./dhlrs/index.js";

/** The name of the photos' cache, and of this tab's key in `sessionStorage`. */
const NAME = "field-form";

/** The key of this tab's form in `localStorage`, of its photo in the cache, and of its lock. */
let key = "";

/** @type {(user: string) => Promise<any>} Returns the last argument of `keep`. */
export async function claimKept(user) {
  const prefix = `${NAME}/${encodeURIComponent(user)}/`;
  const earlier = [sessionStorage.getItem(NAME) ?? "", ...Object.keys(localStorage)].filter((name) => name.startsWith(prefix));
  do key = earlier.shift() ?? prefix + crypto.randomUUID();
  while (!(await tryLock(key)));
  sessionStorage.setItem(NAME, key);
  if (NAME in localStorage && !(key in localStorage) && (await tryLock(NAME))) await takeUnowned();
  return parseDocument(localStorage.getItem(key) ?? "null");
}

/** @param {object | null} input `null` deletes the form. */
export function keep(input) {
  if (input) localStorage.setItem(key, formatDocument(input));
  else localStorage.removeItem(key);
}

/** @param {File | null | undefined} file */
export async function keepPhoto(file) {
  const cache = await caches.open(NAME);
  await cache.delete(key);
  if (file) await cache.put(key, new Response(file));
}

/** @type {(name: string) => Promise<File | undefined>} A copy in memory, because the cache's file ends with its entry. */
export async function keptPhoto(name) {
  const content = await (await caches.match(key, { cacheName: NAME }))?.blob();
  return content && new File([await content.arrayBuffer()], name, { type: content.type });
}

/** Version 0.1 kept one form for the whole browser. */
async function takeUnowned() {
  const cache = await caches.open(NAME);
  const photo = await cache.match(NAME);
  if (photo) await cache.put(key, photo);
  localStorage.setItem(key, localStorage[NAME]);
  localStorage.removeItem(NAME);
  await cache.delete(NAME);
}

/** @type {(name: string) => Promise<boolean>} The page holds the lock until it ends. */
const tryLock = (name) => new Promise((resolve, reject) => {
  navigator.locks.request(name, { ifAvailable: true }, (lock) => {
    resolve(Boolean(lock));
    return lock && new Promise(() => {});
  }).catch(reject);
});
