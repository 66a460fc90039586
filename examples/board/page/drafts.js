// Input that survives a reload. It belongs to one user and one tab: `sessionStorage` is the tab's, and each key names the user.

let prefix = "";

/** @type {(user: string, page: string) => Promise<void>} */
export async function openDrafts(user, page) {
  prefix = `${user}/${page}/`;
  // A duplicated tab starts with a copy of the storage. The original still holds the lock.
  while (!sessionStorage.tab || !(await tryLock(sessionStorage.tab))) {
    sessionStorage.clear();
    sessionStorage.tab = crypto.randomUUID();
  }
}

/** @type {(name: string) => any} */
export const draftOf = (name) => JSON.parse(sessionStorage.getItem(prefix + name) ?? "null");

/** @type {(name: string, value: unknown) => void} An empty value deletes the draft. */
export function keepDraft(name, value) {
  if (value) sessionStorage.setItem(prefix + name, JSON.stringify(value));
  else sessionStorage.removeItem(prefix + name);
}

/** @type {(name: string) => Promise<boolean>} The page holds the lock until the user leaves it. */
const tryLock = (name) => new Promise((resolve) => {
  void navigator.locks.request(name, { ifAvailable: true }, (lock) => {
    resolve(Boolean(lock));
    return lock && new Promise((release) => addEventListener("pagehide", release));
  });
});
