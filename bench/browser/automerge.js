import * as Automerge from "@automerge/automerge/slim";
import { Repo } from "@automerge/automerge-repo/slim";
import { IndexedDBStorageAdapter } from "@automerge/automerge-repo-storage-indexeddb";

let repo, handle;

/** A plain string would be a text with a history for each character. */
const plain = (record) =>
  Object.fromEntries(Object.entries(record).map(([name, value]) => [name, typeof value === "string" ? new Automerge.ImmutableString(value) : value]));

async function start() {
  await Automerge.initializeWasm("automerge.wasm");
  repo = new Repo({ storage: new IndexedDBStorageAdapter(), network: [] });
}

export async function encode(batches) {
  await Automerge.initializeWasm("automerge.wasm");
  const add = (document, batch) => Automerge.change(document, ({ records }) => batch.forEach(([label, record]) => (records[label] = plain(record))));
  return Automerge.save(batches.reduce(add, Automerge.from({ records: {} })));
}

export async function copy() {
  await start();
  handle = repo.import(new Uint8Array(await (await fetch("automerge.bin")).arrayBuffer()));
  localStorage.document = handle.url;
  await repo.flush();
}

export async function open() {
  await start();
  handle = await repo.find(localStorage.document);
}

export const read = (label) => handle.doc().records[label];

export async function write(label, record) {
  handle.change(({ records }) => (records[label] = plain(record)));
  await repo.flush();
}
