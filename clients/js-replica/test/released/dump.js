// The database of a copy as JSON. Both functions run in a page, and use no code of the package.

export async function dumpDatabase() {
  const resultOf = (request) => new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
  const database = await resultOf(indexedDB.open("dhlrs"));
  const stores = {};
  for (const name of database.objectStoreNames) {
    const store = database.transaction(name).objectStore(name);
    const [keys, values] = await Promise.all([store.getAllKeys(), store.getAll()].map(resultOf));
    stores[name] = Object.fromEntries(keys.map((key, at) => [key, values[at]]));
  }
  database.close();
  return JSON.stringify({ version: database.version, stores }, (key, value) => {
    if (value instanceof Uint8Array) return { $bytes: [...value] };
    if (value instanceof Object && ![Object, Array].includes(value.constructor)) throw new TypeError(`JSON would lose ${key}: ${value}`);
    return value;
  });
}

/** The copy remembers the URL of its base. The loaded one has the page's host there. */
export function loadDatabase(dump) {
  const { version, stores } = JSON.parse(dump, (_, value) => (value?.$bytes ? Uint8Array.from(value.$bytes) : value));
  const membership = stores.values["/membership"];
  membership.url = membership.url.replace(new URL(membership.url).host, location.host);
  const request = indexedDB.open("dhlrs", version);
  request.onupgradeneeded = () => {
    for (const [name, values] of Object.entries(stores)) {
      const store = request.result.createObjectStore(name);
      for (const [key, value] of Object.entries(values)) store.put(value, key);
    }
  };
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result.close());
    request.onerror = () => reject(request.error);
  });
}
