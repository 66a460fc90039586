// A client for the HTTP API of dhlrs, for browsers and Node.

export { Connection, connect } from "./connection.js";
export { DocumentStore } from "./document-store.js";
export { formatDocument, parseDocument } from "./documents.js";
export { Followed } from "./followed.js";
export { DhlrsError, GiveUp } from "./errors.js";
export { labelsOf, pathOf } from "./paths.js";
export { Decimal, Float, SERVER_TIME, Timestamp, formatValue, parseValue, revive, typeOf } from "./values.js";

/** @typedef {import("./document-store.js").Attachment} Attachment */
/** @typedef {import("./lock.js").Lock} Lock */
/** @typedef {import("./warnings.js").Note} Note */
/** @typedef {import("./paths.js").Path} Path */
/**
 * @template [T=any]
 * @typedef {import("./queries.js").Found<T>} Found
 */
/** @typedef {import("./queries.js").Query} Query */
/** @typedef {import("./rows.js").Row} Row */
/** @typedef {import("./rows.js").HistoryRow} HistoryRow */
/** @typedef {import("./writes.js").Position} Position */
/** @typedef {import("./document-store.js").ReadOptions} ReadOptions */
/** @typedef {import("./writes.js").Step} Step */
/** @typedef {import("./writes.js").WriteOptions} WriteOptions */
/** @typedef {import("./writes.js").Written} Written */
/** @typedef {import("./values.js").Value} Value */
/**
 * @template [T=any]
 * @typedef {import("./view.js").View<T>} View
 */
/** @typedef {import("./watch.js").Change} Change */
