// A browser replica of a dhlrs store.

export { formatDocument, parseDocument } from "./client/documents.js";
export { DhlrsError } from "./client/errors.js";
export { Followed } from "./client/followed.js";
export { labelsOf, pathOf } from "./client/paths.js";
export { Decimal, Float, Timestamp, revive } from "./client/values.js";
export { openReplica } from "./open.js";
export { Replica } from "./replica.js";

/** @typedef {import("./client/bearer.js").Token} Token */
/** @typedef {import("./client/warnings.js").Note} Note */
/** @typedef {import("./client/paths.js").Path} Path */
/**
 * @template [T=any]
 * @typedef {import("./client/queries.js").Found<T>} Found
 */
/** @typedef {import("./client/queries.js").Query} Query */
/** @typedef {import("./client/document-store.js").ReadOptions} ReadOptions */
/** @typedef {import("./client/writes.js").WriteOptions} WriteOptions */
/** @typedef {import("./client/writes.js").Written} Written */
/** @typedef {import("./replica.js").FileDescription} FileDescription */
/** @typedef {import("./replica.js").Status} Status */
/** @typedef {import("./replica.js").UnsentRecord} UnsentRecord */
