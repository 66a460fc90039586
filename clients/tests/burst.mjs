// The JavaScript side of `ordering.py`. Usage: burst.mjs WRITES.json URL…

import { readFileSync } from "node:fs";

import { connect } from "../js/src/index.js";

const [file, ...urls] = process.argv.slice(2);
const store = connect(urls, { retryMs: 45_000 }).store("main");
const writes = JSON.parse(readFileSync(file, "utf8"));
await Promise.all(writes.map(([reason, method, ...rest]) => store[method](...rest, { reason })));
