// The text of the editor as a value.

import { Decimal, Float, Timestamp, formatDocument, parseDocument, parseValue, typeOf } from "./client/index.js";

/** @type {Record<string, { example: string, parse: (text: string) => unknown }>} */
export const TYPES = {
  automatic: { example: "JSON, or any text", parse: automatic },
  text: { example: "any text", parse: (text) => text },
  int: { example: "-5", parse: (text) => exactly("int", text) },
  float: { example: "1.5", parse: float },
  decimal: { example: "12.50", parse: (text) => new Decimal(text.trim()) },
  bool: { example: "true or false", parse: (text) => exactly("bool", text) },
  timestamp: { example: "2026-01-31T12:00:00Z", parse: (text) => new Timestamp(text.trim()) },
  bytes: { example: "aGk= (base64)", parse: (text) => parseValue(JSON.stringify({ $b64: text })) },
  list: { example: '[1, "a", true]', parse: (text) => exactly("list", text) },
  null: { example: "", parse: () => null },
  file: { example: "", parse: () => fail("Choose a file.") },
  bag: { example: "", parse: () => ({}) },
};

/**
 * @type {(type: string, text: string) => unknown}
 * @throws {Error} The text is no value of the type.
 */
export function valueOf(type, text) {
  try {
    const value = TYPES[type].parse(text);
    formatDocument(value);
    return value;
  } catch (cause) {
    const why = cause instanceof RangeError ? cause.message : `This is no ${type}. An example: ${TYPES[type].example}`;
    throw new Error(why, { cause });
  }
}

/** Says which type `automatic` gives a text. @param {string} text */
export function guessOf(text) {
  try {
    const value = valueOf("automatic", text);
    return `Is saved as: ${Array.isArray(value) ? "list" : text === "" ? "empty text" : typeOf(value)}`;
  } catch {
    return "This is not valid JSON yet.";
  }
}

/** As `parseDocument`, which would keep only the last of two equal keys. @param {string} text */
export function parseWhole(text) {
  const value = parseDocument(text);
  const keysOf = (/** @type {string} */ json) => json.replace(/"(?:[^"\\]|\\.)*"|[^:"]+/g, "").length;
  return keysOf(text) > keysOf(formatDocument(value)) ? fail("An object must not have a key twice") : value;
}

/** @type {(message: string) => never} */
function fail(message) {
  throw new RangeError(message);
}

/**
 * JSON is what it says. Anything else is text, unless it begins like an object or a list.
 *
 * @param {string} text
 */
function automatic(text) {
  try {
    return parseWhole(text);
  } catch (error) {
    return /^\s*[{[]/.test(text) ? fail(`Invalid JSON: ${Object(error).message}. To save it as it is, choose the type text.`) : text;
  }
}

/** @type {(type: string, text: string) => unknown} */
function exactly(type, text) {
  const value = parseValue(text);
  if (typeOf(value) !== type) throw new TypeError(`no ${type}`);
  return value;
}

/** @param {string} text */
function float(text) {
  const number = Number(text);
  if (text.trim() === "" || (Number.isNaN(number) && text.trim() !== "NaN")) throw new TypeError("no float");
  return new Float(number);
}
