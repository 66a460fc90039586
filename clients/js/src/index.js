// A client for the HTTP API of dhlrs, for browsers and Node.

export { Client } from "./client.js";
export { Connection, connect } from "./connection.js";
export { DocumentStore } from "./document-store.js";
export { formatDocument, parseDocument } from "./documents.js";
export { Followed } from "./followed.js";
export { DhlrsError } from "./errors.js";
export { labelsOf, pathOf } from "./paths.js";
export { Store } from "./store.js";
export { entries } from "./trees.js";
export { Decimal, Float, Timestamp, formatValue, parseValue, typeOf } from "./values.js";

/** @typedef {import("./lock.js").Lock} Lock */
/** @typedef {import("./warnings.js").Note} Note */
/** @typedef {import("./paths.js").Path} Path */
/** @typedef {import("./queries.js").Found} Found */
/** @typedef {import("./queries.js").Query} Query */
/** @typedef {import("./rows.js").Row} Row */
/** @typedef {import("./rows.js").HistoryRow} HistoryRow */
/** @typedef {import("./store.js").Position} Position */
/** @typedef {import("./store.js").Step} Step */
/** @typedef {import("./values.js").Value} Value */
/** @typedef {import("./view.js").View} View */
/** @typedef {import("./watch.js").Change} Change */
