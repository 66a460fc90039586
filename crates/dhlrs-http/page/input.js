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

/**
 * JSON is what it says, and anything else is text.
 *
 * @param {string} text
 */
function automatic(text) {
  try {
    return parseDocument(text);
  } catch {
    return text;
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
