// `JSON.parse` rounds integers beyond 2^53 and reads `1.0` as `1`. This parser keeps both.

/** The typed form takes three levels for each of the 64 steps of a path. */
const DEPTH_LEVELS_MAX = 256;
const NUMBER = /-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?/y;
/** Matches each integer beyond 2^53, and some strings. */
const LONG_NUMBER = /(?:^|[\s:,[-])\d{16}/;
const WORDS = /** @type {const} */ ([["null", null], ["true", true], ["false", false]]);

/**
 * Parses JSON. An integer beyond 2^53 becomes a `bigint`.
 *
 * @param {string} text
 * @param {(number: number) => unknown} [float] Converts each number that has a point or an exponent.
 * @returns {any}
 */
export function parseJson(text, float) {
  return float || LONG_NUMBER.test(text) ? parseExactly(text, float) : JSON.parse(text);
}

/**
 * @param {string} text
 * @param {(number: number) => unknown} float
 */
function parseExactly(text, float = (number) => number) {
  let at = 0;
  const result = value(0);
  if (peek() !== undefined) fail();
  return result;

  /** @type {(depth: number) => unknown} */
  function value(depth) {
    if (depth > DEPTH_LEVELS_MAX) throw new SyntaxError(`the JSON is nested more than ${DEPTH_LEVELS_MAX} deep`);
    if (peek() === '"') return string();
    if (take("[")) return members("]", () => value(depth + 1));
    if (take("{")) return Object.fromEntries(members("}", () => [key(), value(depth + 1)]));
    for (const [word, meaning] of WORDS) {
      if (take(word)) return meaning;
    }
    NUMBER.lastIndex = at;
    const [digits, fraction, exponent] = NUMBER.exec(text) ?? fail();
    at += digits.length;
    const number = Number(digits);
    if (fraction || exponent) return float(number);
    return Number.isSafeInteger(number) ? number : BigInt(digits);
  }

  /** @type {<T>(end: string, member: () => T) => T[]} */
  function members(end, member) {
    if (take(end)) return [];
    const all = [member()];
    while (take(",")) all.push(member());
    return take(end) ? all : fail();
  }

  function key() {
    const name = peek() === '"' ? string() : fail();
    return take(":") ? name : fail();
  }

  /** @returns {string} */
  function string() {
    const start = at++;
    while (text[at] !== '"') {
      if (at >= text.length) fail();
      at += text[at] === "\\" ? 2 : 1;
    }
    return JSON.parse(text.slice(start, ++at));
  }

  function peek() {
    while (text[at] === " " || text[at] === "\n" || text[at] === "\r" || text[at] === "\t") at++;
    return text[at];
  }

  /** @param {string} token */
  function take(token) {
    const isThere = peek() === token[0] && text.startsWith(token, at);
    if (isThere) at += token.length;
    return isThere;
  }

  /** @returns {never} */
  function fail() {
    throw new SyntaxError(`invalid JSON at character ${at + 1}`);
  }
}
