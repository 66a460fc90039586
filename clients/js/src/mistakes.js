// Refuses common mistakes before a call is sent, and names their remedies.

import { DhlrsError } from "./errors.js";
import { syntaxOf } from "./paths.js";
import { typeOf } from "./values.js";

const QUERY_OPTIONS = ["where", "args", "sort", "desc", "limit", "fields", "count", "after"];
const RETURN_REMEDY = "return the whole new value, as in `(list) => [...list, item]`";

/**
 * The function of an update, with checks of its result.
 *
 * @type {<T>(change: (value: any) => T | Promise<T>) => (value: any) => Promise<T>}
 */
export function checkedChange(change) {
  if (typeof change !== "function") {
    throw new TypeError("`update` takes a function from the old value to the new one: to change some fields, use `patch(path, fields)`");
  }
  return async (before) => {
    const value = await change(before);
    if (value === undefined) throw new TypeError(`the function of \`update\` has returned undefined: ${RETURN_REMEDY}`);
    if (typeof value !== "object" && before && (Array.isArray(before) || typeOf(before) === "bag")) {
      throw new TypeError(`the function of \`update\` has returned a ${typeof value} for a list or an object (\`push\` returns a length): ${RETURN_REMEDY}, or use \`set\``);
    }
    return value;
  };
}

/** @type {(method: string, options: unknown) => void} */
export function refuseCallback(method, options) {
  if (typeof options === "function") throw new TypeError(`\`${method}\` takes no callback: write \`for await (const next of store.${method}(path))\``);
}

/** @param {object} options Those that a read does not know. */
export function refuseQuery(options) {
  const name = QUERY_OPTIONS.find((name) => Object(options)[name] !== undefined);
  if (name) throw new TypeError(`\`get\` and \`read\` take no \`${name}\`: use \`query("PATH.*", { ${name} })\``);
}

/**
 * Refuses a path such as `cards/c1`, with the kind and the status that a node gives it.
 *
 * @type {(path: string, kind: string) => void}
 */
export function checkSlashes(path, kind) {
  if (!path.includes("/") || !/^[^?=]*\//.test(syntaxOf(path).replace(/\.\.\/|\/parent/g, ""))) return;
  const dotted = path.match(/(?:\\.|[^/\\])+/gs)?.join(".") ?? "";
  const hint = 'if the slash belongs to a label, give a list of labels, such as ["types", "text/plain"]';
  throw new DhlrsError(kind, `dots separate the steps of a path: write "${dotted}", not "${path}"`, { hint, status: 400 });
}
