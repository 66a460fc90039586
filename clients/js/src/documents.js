// Documents as JSON, which comes back as it was written.

import { Float, decodeValue, formatValue, parseTyped, typeOf } from "./values.js";

/** The steps of the longest path. The limit also ends the walk of an object that contains itself. */
const DEPTH_STEPS_MAX = 64;
/** The node takes an object with one such key for a value or a file. So a key of the user gets one more `$`. */
const TAG = /^\$+(dec|dt|b64|f|file)$/;

/**
 * A document as JSON. As in `JSON.stringify`, an undefined member is left out.
 *
 * @param {unknown} document
 */
export const formatDocument = (document) => format(document, 0);

/**
 * The document of a JSON text, with a `Float` for each whole float.
 *
 * @param {string} text
 */
export const parseDocument = (text) => decode(parseTyped(text));

/** @type {(value: any, depth: number) => string} */
function format(value, depth) {
  if (depth - 1 > DEPTH_STEPS_MAX) throw new RangeError(`the value is nested more than ${DEPTH_STEPS_MAX} deep`);
  if (typeof value === "string") return JSON.stringify(value);
  if (Number.isSafeInteger(value) && value !== 0) return String(value);
  if (Array.isArray(value)) return `[${Array.from(value, (item) => format(item, depth + 1)).join(",")}]`;
  if (typeOf(value) !== "bag") return formatValue(Object.is(value, -0) ? new Float(value) : value);
  const entries = value instanceof Map ? Array.from(value, ([key, member]) => [String(key), member]) : Object.entries(value);
  let members = "";
  for (const [key, member] of entries) {
    const isEscaped = key[0] === "$" && TAG.test(key) && !(key === "$file" && typeof member?.hash === "string");
    if (member !== undefined) members += `${members && ","}${JSON.stringify(isEscaped ? `$${key}` : key)}:${format(member, depth + 1)}`;
  }
  return `{${members}}`;
}

/** @type {(json: any) => any} */
export function decode(json) {
  if (Array.isArray(json)) return json.map(decode);
  if (json === null || typeof json !== "object" || json instanceof Float) return json;
  const keys = Object.keys(json);
  if (keys.every((key) => key[0] !== "$")) {
    const copy = { ...json };
    for (const key of keys) if (typeof json[key] === "object") copy[key] = decode(json[key]);
    return copy;
  }
  const members = Object.entries(json);
  if (members.length === 1 && members[0][0] !== "$file" && TAG.test(members[0][0])) {
    try {
      return decodeValue(json);
    } catch {
      // It is an ordinary object with such a key.
    }
  }
  return Object.fromEntries(members.map(([key, member]) => [TAG.test(key) ? key.replace("$$", "$") : key, decode(member)]));
}
