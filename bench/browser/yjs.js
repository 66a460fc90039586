import { IndexeddbPersistence } from "y-indexeddb";
import * as Y from "yjs";

const document = new Y.Doc();
let storage;

const set = (label, record) => document.getMap("records").set(label, new Y.Map(Object.entries(record)));
/** The storage reports no write. A later transaction waits for it. */
const stored = () => new Promise((resolve) => (storage.db.transaction("updates").objectStore("updates").get(0).onsuccess = resolve));

export function encode(batches) {
  for (const batch of batches) document.transact(() => batch.forEach((entry) => set(...entry)));
  return Y.encodeStateAsUpdate(document);
}

export async function copy() {
  await open();
  Y.applyUpdate(document, new Uint8Array(await (await fetch("yjs.bin")).arrayBuffer()));
  await stored();
}

export const open = () => (storage = new IndexeddbPersistence("yjs", document)).whenSynced;
export const read = (label) => document.getMap("records").get(label).toJSON();
export const write = (label, record) => (set(label, record), stored());
