// Paths as strings, as lists of labels, and in URLs.

import { DhlrsError } from "./errors.js";

/** @typedef {string | readonly (string | number)[]} Path A string in command-line syntax, or labels without escapes. */

/** The usual path, which needs neither escapes nor percent-encoding. */
const PLAIN = /^[\w-]+(?:\.[\w-]+)*$/;

/**
 * A path as a string, with its labels escaped.
 *
 * @param {Path} path
 * @returns {string}
 */
export function pathOf(path) {
  if (typeof path === "string") return path;
  if (!Array.isArray(path)) throw new TypeError(`a path must be a string or a list of labels, not ${path}`);
  const steps = Array.from(path, (label) => {
    // A label that is empty or undefined must not turn into the path of another bag node.
    if (label === "" || (typeof label !== "string" && typeof label !== "number")) {
      throw new DhlrsError("bad_address", `a label must be a non-empty string, not ${JSON.stringify(label)}`);
    }
    return String(label).replace(/[./#?*~\\]/g, "\\$&");
  });
  return steps.join(".");
}

/**
 * The labels of a path that consists of labels, such as the path of a change.
 *
 * @param {string} path
 * @returns {string[]}
 */
export function labelsOf(path) {
  return stepsOf(path).map((step) => step.replace(/\\(.)/gs, "$1"));
}

/** @type {(path: string) => string[]} The steps of a path, with their escapes. */
export const stepsOf = (path) => path.match(/(?:\\.|[^.\\])+/gs) ?? [];

/** @type {(path: string) => string} A text of the same length, in which each special character is syntax. */
export const syntaxOf = (path) => path.replace(/\\./gs, "__");

/**
 * The deepest bag node that contains all that a path or a pattern can name. `isExact`: the path names that bag node, or its
 * attributes.
 *
 * @param {Path} path
 * @returns {{ labels: string[], isExact: boolean }}
 */
export function scopeOf(path) {
  const text = pathOf(path);
  if (PLAIN.test(text)) return { labels: text.split("."), isExact: true };
  const [syntax] = syntaxOf(text).split("?");
  if (/#parent|\//.test(syntax)) return { labels: [], isExact: false };
  const special = syntax.search(/[#*~]/);
  const end = special < 0 ? syntax.length : syntax.lastIndexOf(".", special) + 1;
  return { labels: labelsOf(text.slice(0, end)), isExact: special < 0 };
}

/** @param {Path} path */
export const namesAttributes = (path) => syntaxOf(pathOf(path)).includes("?");

/** @param {string} text */
export function segmentOf(text) {
  // `fetch` would resolve these, and send the request to the root of the store or above it.
  if (text === "." || text === "..") throw new DhlrsError("bad_address", `\`${text}\` cannot be a part of a URL`);
  return PLAIN.test(text) ? text : encodeURIComponent(text);
}

/**
 * A path below the URL of its store. A list has one segment for each label, so that it has only one reading.
 *
 * @type {(path: Path) => string}
 */
export const segmentsOf = (path) => (Array.isArray(path) ? Array.from(path, (label) => segmentOf(pathOf([label]))).join("/") : segmentOf(pathOf(path)));

/** @type {(segments: string) => string} The inverse of `segmentsOf`, as a string. */
export const pathOfSegments = (segments) => decodeURIComponent(segments.replaceAll("/", "."));

/** @type {(path: Path) => string | string[]} A path in a step of a transaction. */
export const jsonOf = (path) => (pathOf(path) && typeof path !== "string" ? path.map(String) : pathOf(path));

/** @type {(path: Path) => string} A path in an option of a URL. */
export const optionOf = (path) => (typeof path !== "string" && path.length > 1 ? JSON.stringify(jsonOf(path)) : pathOf(path));

/** @param {Path} path */
export const isPattern = (path) => pathOf(path).includes("*") && pathOf(path).replace(/\\./gs, "").includes("*");

/**
 * The part of a URL that names another node, and the encoded name of a store.
 *
 * @param {string} address
 * @returns {[string, string]}
 */
export function storeOf(address) {
  const parts = address.split("/").map(segmentOf);
  if (![1, 3].includes(parts.length) || parts.includes("")) {
    throw new DhlrsError("bad_address", `a store address must be STORE or MACHINE/PROCESS/STORE, not \`${address}\``);
  }
  const name = parts.pop() ?? "";
  return [parts.length > 0 ? `/nodes/${parts.join("/")}` : "", name];
}
