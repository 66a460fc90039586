// Makes the call of each line with the client for JavaScript, and prints its result.

import { createInterface } from "node:readline";

import { connect, formatDocument, parseDocument } from "../../../../../clients/js/src/index.js";

const [url, token] = process.argv.slice(2);
const store = connect(url, { token }).store("main");

for await (const line of createInterface({ input: process.stdin })) {
  const { op, path, value, base, at } = parseDocument(line);
  const verbs = {
    get: () => store.get(path),
    set: () => store.set(path, value),
    update: () => store.update(path, () => value),
    save: () => store.set(path, value, { base }),
    patch: () => store.patch(path, value),
    remove: () => store.remove(path),
    append: () => store.append(path, value),
    insert: () => store.insert(path, value, { at }),
    move: () => store.move(path, { at }),
    attach: () => store.attach(path, value),
    expire: () => store.expire(path, value),
  };
  const result = await verbs[op]();
  console.log(formatDocument(op === "get" ? result : null));
}
