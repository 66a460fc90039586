// The values of a store, and their typed JSON.

import { parseJson } from "./json.js";

/** @typedef {null | boolean | number | bigint | string | Uint8Array | Decimal | Float | Timestamp} Scalar */
/** @typedef {Scalar | Scalar[]} Value */

/** The decimal digits that every float keeps. */
const FLOAT_DIGITS = 15;
const WHOLE_DIGITS_MAX = 29;
const NS_PER_MS = 1_000_000n;
const NS_PER_S = 1_000_000_000n;
const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:\.(\d+))?(Z|[+-]\d\d:\d\d)$/i;
const FILE_REMEDY = "upload a file with `attach(path, file)`, or write a few bytes as a Uint8Array";
const NOT_FINITE = new Map([["nan", NaN], ["inf", Infinity], ["-inf", -Infinity]]);

/**
 * `structuredClone` keeps only own fields, so each value names its type in the field `$type`. The name is a RegExp, because a clone
 * keeps one and no document contains one: stored data cannot pose as a clone.
 */
const MARKS = { decimal: /decimal/, float: /float/, timestamp: /timestamp/, serverTime: /server time/ };

/** A decimal number. It keeps its digits, trailing zeros too. `<` and `>` compare it as a number, which has 15 exact digits. */
export class Decimal {
  /** @param {string} text Such as `"12.50"`. */
  constructor(text) {
    if (typeof text !== "string" || !/^-?\d+(\.\d+)?$/.test(text)) {
      throw new TypeError(`a decimal must be a string such as "12.50", not ${String(text)}`);
    }
    /** @readonly */
    this.text = text;
    seal(this, MARKS.decimal);
  }

  /**
   * The exact sum, with the decimal places of the operand that has more.
   *
   * @param {Decimal | string | bigint | number} other A number must be an integer.
   */
  plus(other) {
    const { left, right, places } = aligned(this, other);
    return decimalOf(left + right, places);
  }

  /**
   * The exact difference, with the decimal places of the operand that has more.
   *
   * @param {Decimal | string | bigint | number} other A number must be an integer.
   */
  minus(other) {
    const { left, right, places } = aligned(this, other);
    return decimalOf(left - right, places);
  }

  /**
   * -1, 0 or 1 if this decimal is less than, equal to or greater than `other`, by all digits. 1.5 equals 1.50.
   *
   * @param {Decimal | string | bigint | number} other A number must be an integer.
   */
  compare(other) {
    const { left, right } = aligned(this, other);
    return Math.sign(Number(left - right));
  }

  toString() {
    return this.text;
  }

  toJSON() {
    return this.text;
  }

  /** @param {string} hint */
  [Symbol.toPrimitive](hint) {
    // `total + 1` would give the text "12.501".
    if (hint === "default") throw new TypeError("a Decimal does not support `+` or `==`: use `plus`, `compare` or `text`");
    return hint === "number" ? numeric(this.text) : this.text;
  }
}

/**
 * The operand for `<`, `Intl.NumberFormat` and `BigInt`. A long decimal stays text, so that the last two keep its digits. Leading zeros
 * make two such texts compare as their numbers do, but only if they are positive.
 *
 * @param {string} text
 */
function numeric(text) {
  const [whole, fraction = ""] = text.split(".");
  const places = fraction.replace(/0+$/, "");
  if (text.startsWith("-") || (whole + places).replace(/^0+/, "").length <= FLOAT_DIGITS) return Number(text);
  return whole.padStart(WHOLE_DIGITS_MAX, "0") + (places && `.${places}`);
}

/** A float without a fraction, such as `3.0`. As a plain number, it would be written as an int. */
export class Float {
  /** @param {number} value */
  constructor(value) {
    if (typeof value !== "number") throw new TypeError(`a float must be a number, not ${String(value)}`);
    /** @readonly */
    this.value = value;
    seal(this, MARKS.float);
  }

  valueOf() {
    return this.value;
  }

  toString() {
    const digits = Object.is(this.value, -0) ? "-0" : String(this.value);
    return /^-?\d+$/.test(digits) ? `${digits}.0` : digits;
  }

  toJSON() {
    return this.value;
  }
}

/** A time in UTC, in nanoseconds. As with a `Date`, `<`, `>` and `-` use its milliseconds. Their fraction is exact to a microsecond. */
export class Timestamp {
  /** @param {string | bigint | Date} time An RFC 3339 string, or nanoseconds since 1970. */
  constructor(time) {
    /**
     * Nanoseconds since 1970.
     * @readonly
     */
    this.ns = nanoseconds(time);
    seal(this, MARKS.timestamp);
  }

  /**
   * -1, 0 or 1 if this time is before, at or after `other`, to the nanosecond.
   *
   * @param {Timestamp | Date | string} other A string is in RFC 3339.
   */
  compare(other) {
    const time = restored(other);
    return Math.sign(Number(this.ns - (time instanceof Timestamp ? time.ns : nanoseconds(time))));
  }

  /** The time, rounded down to a millisecond. */
  toDate() {
    return new Date(Number((this.ns - remainder(this.ns, NS_PER_MS)) / NS_PER_MS));
  }

  /** The time in RFC 3339. */
  toString() {
    const fraction = `.${String(remainder(this.ns, NS_PER_S)).padStart(9, "0")}`.replace(/\.?(000)+$/, "");
    return `${this.toDate().toISOString().slice(0, -5)}${fraction}Z`;
  }

  toJSON() {
    return this.toString();
  }

  /** @param {string} hint */
  [Symbol.toPrimitive](hint) {
    if (hint !== "number") return this.toString();
    return this.toDate().getTime() + Number(remainder(this.ns, NS_PER_MS)) / Number(NS_PER_MS);
  }
}

class ServerTime {
  constructor() {
    seal(this, MARKS.serverTime);
  }

  toString() {
    return "now";
  }

  toJSON() {
    return { $dt: "now" };
  }
}

/** In a write, stands for the time at which an owned or a strong store accepts it. It is read back as a `Timestamp`. */
export const SERVER_TIME = new ServerTime();

// The package `dhlrs-replica` has a copy of these classes. Each takes the values of the other.
for (const [name, type] of Object.entries({ Decimal, Float, Timestamp })) {
  const brand = Symbol.for(`dhlrs.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    /** @type {(this: object, value: any) => boolean} */
    value(value) {
      return this === type ? value?.[brand] === true : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}

/**
 * A copy of a document that has passed through `structuredClone`, in which decimals, floats and times have their classes again.
 * A write does not need it.
 *
 * @template T
 * @param {T} document
 * @returns {T}
 */
export function revive(document) {
  /** @type {Map<unknown, any>} The copy of each container. The loop also visits the entries that it adds. */
  const copies = new Map();
  const copyOf = (/** @type {any} */ value) => {
    const own = restored(value);
    const isRecord = typeof own === "object" && own !== null && Object.getPrototypeOf(own) === Object.prototype;
    if (!isRecord && !Array.isArray(own) && !(own instanceof Map)) return own;
    if (!copies.has(own)) copies.set(own, isRecord ? { ...own } : Array.isArray(own) ? [...own] : new Map(own));
    return copies.get(own);
  };
  const root = copyOf(document);
  for (const copy of copies.values()) {
    if (copy instanceof Map) copy.forEach((member, key) => copy.set(key, copyOf(member)));
    else for (const key of Object.keys(copy)) copy[key] = copyOf(copy[key]);
  }
  return root;
}

/** @type {(value: object, mark: RegExp) => void} */
function seal(value, mark) {
  Object.freeze(Object.assign(value, { $type: mark }));
}

/** @type {(value: any) => any} The decimal, float or time of a clone. Any other value is returned as it is. */
function restored(value) {
  const mark = value?.$type;
  if (mark === undefined || Object.prototype.toString.call(mark) !== "[object RegExp]") return value;
  if (mark.source === MARKS.decimal.source) return value instanceof Decimal ? value : new Decimal(value.text);
  if (mark.source === MARKS.float.source) return value instanceof Float ? value : new Float(value.value);
  if (mark.source === MARKS.timestamp.source) return value instanceof Timestamp ? value : new Timestamp(value.ns);
  if (mark.source === MARKS.serverTime.source) return SERVER_TIME;
  return value;
}

/**
 * Two decimals as integers, in units of their last decimal place.
 *
 * @type {(decimal: Decimal, other: unknown) => { left: bigint, right: bigint, places: number }}
 */
function aligned(decimal, other) {
  const operand = typeof other === "bigint" || Number.isSafeInteger(other) ? String(other) : restored(other);
  const parts = [decimal, operand instanceof Decimal ? operand : new Decimal(operand)].map(({ text }) => text.split("."));
  const places = Math.max(...parts.map(([, fraction = ""]) => fraction.length));
  const [left, right] = parts.map(([whole, fraction = ""]) => BigInt(whole + fraction.padEnd(places, "0")));
  return { left, right, places };
}

/** @type {(units: bigint, places: number) => Decimal} */
function decimalOf(units, places) {
  const sign = units < 0n ? "-" : "";
  const digits = String(units < 0n ? -units : units).padStart(places + 1, "0");
  return new Decimal(sign + (places === 0 ? digits : `${digits.slice(0, -places)}.${digits.slice(-places)}`));
}

/** @type {(number: bigint, unit: bigint) => bigint} */
const remainder = (number, unit) => ((number % unit) + unit) % unit;

/** @param {string | bigint | Date} time */
function nanoseconds(time) {
  if (typeof time === "bigint") return time;
  if (time instanceof Date) return BigInt(time.getTime()) * NS_PER_MS;
  const [, day, clock, fraction = "", zone] = TIME.exec(time) ?? [];
  const ms = Date.parse(`${day}T${clock}${zone}`.toUpperCase());
  // `Date.parse` takes the 30th of February for a day in March.
  if (Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day)) {
    throw new TypeError(`a time must be a string such as "2026-01-31T12:00:00Z", not ${time}`);
  }
  return BigInt(ms) * NS_PER_MS + BigInt(fraction.padEnd(9, "0").slice(0, 9));
}

/**
 * The type that a store gives to a value: `null`, `bool`, `int`, `float`, `text`, `bytes`, `timestamp`, `decimal`, `list` or `bag`.
 *
 * @param {unknown} value
 * @returns {string}
 * @throws {TypeError} No store can hold the value.
 */
export function typeOf(value) {
  value = restored(value);
  if (value === null) return "null";
  if (typeof value === "boolean") return "bool";
  if (typeof value === "string") return "text";
  if (typeof value === "bigint" || Number.isSafeInteger(value)) return "int";
  if (typeof value === "number" || value instanceof Float) return "float";
  if (value instanceof Uint8Array) return "bytes";
  if (value instanceof Timestamp || value instanceof Date || value === SERVER_TIME) return "timestamp";
  if (value instanceof Decimal) return "decimal";
  if (Array.isArray(value)) return value.some((item) => Array.isArray(item) || typeOf(item) === "bag") ? "bag" : "list";
  const tag = Object.prototype.toString.call(value);
  // The streams and file handles of Node look like plain objects.
  if (typeof Object(value).read === "function" && ("pipe" in Object(value) || "fd" in Object(value))) {
    throw new TypeError(`a store cannot hold a stream or an open file: ${FILE_REMEDY}`);
  }
  if (value instanceof Map || tag === "[object Object]") return "bag";
  if (/Blob|File|ReadableStream|ArrayBuffer/.test(tag)) throw new TypeError(`a store cannot hold ${tag}: ${FILE_REMEDY}`);
  throw new TypeError(`a store cannot hold ${value === undefined ? "undefined" : tag}`);
}

/**
 * A value as typed JSON, such as `3.0` or `{"$dec":"12.50"}`.
 *
 * @param {any} value
 * @returns {string}
 */
export function formatValue(value) {
  value = restored(value);
  switch (typeOf(value)) {
    case "int":
      // The server would read a larger one as a float.
      if (BigInt.asIntN(64, BigInt(value)) !== BigInt(value)) throw new RangeError(`${value} is not a 64-bit integer`);
      return String(value);
    case "float": {
      const [name] = [...NOT_FINITE].find(([, number]) => Object.is(number, Number(value))) ?? [];
      return name ? `{"$f":"${name}"}` : String(new Float(Number(value)));
    }
    case "bytes":
      return `{"$b64":"${btoa(Array.from(value, (byte) => String.fromCharCode(byte)).join(""))}"}`;
    case "timestamp":
      return `{"$dt":"${value instanceof Date ? new Timestamp(value) : value}"}`;
    case "decimal":
      return `{"$dec":"${value}"}`;
    case "list":
      return `[${Array.from(value, formatValue).join(",")}]`;
    case "bag":
      throw new TypeError("expected a scalar or a flat list, not a bag");
    default:
      return JSON.stringify(value);
  }
}

/**
 * Parses typed JSON.
 *
 * @param {string} text
 * @returns {Value}
 */
export function parseValue(text) {
  return decodeValue(parseTyped(text));
}

/** @param {string} text */
export function parseTyped(text) {
  return parseJson(text, (number) => (Number.isSafeInteger(number) ? new Float(number) : number));
}

/**
 * @param {any} json A part of the result of `parseTyped`.
 * @returns {any}
 */
export function decodeValue(json) {
  if (Array.isArray(json)) return json.map(decodeValue);
  if (json === null || typeof json !== "object" || json instanceof Float) return json;
  const [[tag, text] = [], ...others] = Object.entries(json);
  if (typeof text === "string" && others.length === 0) {
    if (tag === "$dec") return new Decimal(text);
    if (tag === "$dt") return new Timestamp(text);
    if (tag === "$b64") return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
    if (tag === "$f" && NOT_FINITE.has(text)) return NOT_FINITE.get(text);
  }
  throw new SyntaxError("an object in a value must have exactly one string, under `$dec`, `$dt`, `$b64` or `$f`");
}

/**
 * @param {object} json
 * @returns {Record<string, Value>}
 */
export function decodeAttributes(json) {
  return Object.fromEntries(Object.entries(json).map(([name, value]) => [name, decodeValue(value)]));
}
