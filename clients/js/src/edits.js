// The effect of a write on a document, as far as a client can predict it. Nothing here changes its arguments.

import { labelsOf, stepsOf, syntaxOf } from "./paths.js";

/** @typedef {{ op: "set" | "patch" | "remove", path: string, value: () => any }} Edit */
/** @typedef {{ op?: string, path: string, value?: undefined }} UnknownEdit A write whose effect only the store knows. */

const POSITION = /^#?(\d+)$/;

/**
 * Whether a path has a position in a list whose items an earlier write may have shifted unseen.
 *
 * @type {(path: string, earlier: Edit | UnknownEdit) => boolean}
 */
export function isShifted(path, earlier) {
  const leavesList = earlier.op === "remove" || earlier.op === "move";
  if (earlier.value && !leavesList) return false;
  const steps = stepsOf(path);
  const around = stepsOf(earlier.path).slice(0, leavesList ? -1 : undefined);
  const below = steps.slice(around.length, leavesList ? around.length + 1 : undefined);
  return below.some((step) => POSITION.test(step)) && around.every((step, at) => [steps[at], "*"].includes(step) || POSITION.test(step) || POSITION.test(steps[at]));
}

/**
 * The document at `path` after an edit. `undefined`: the edit removes it.
 *
 * @type {(document: any, path: string, edit: Edit) => any}
 */
export function edited(document, path, edit) {
  if (!path.startsWith(edit.path) && !edit.path.startsWith(path)) return document;
  const own = stepsOf(path);
  const steps = stepsOf(edit.path);
  if (own.some((step, at) => at < steps.length && step !== steps[at])) return document;
  const between = steps.length < own.length ? own.slice(steps.length) : steps.slice(own.length);
  if (between.some((step) => /[#?*~/]/.test(syntaxOf(step)) && !/^#\d+$/.test(step))) return document;
  return steps.length < own.length ? editedAbove(document, between, edit) : editedBelow(document, between, edit);
}

/** @type {(document: any, steps: string[], edit: Edit) => any} The steps lead from the edit to the document. */
function editedAbove(document, steps, edit) {
  let value = edit.value();
  let isPatch = edit.op === "patch";
  for (const step of steps) {
    if (!isRecord(value) && !Array.isArray(value)) return undefined;
    const key = keyOf(value, step);
    isPatch &&= isRecord(value);
    if (key === undefined || (isPatch && !Object.hasOwn(value, key))) return document;
    value = childOf(value, key);
  }
  return isPatch ? merged(document, value) : value;
}

/** @type {(document: any, steps: string[], edit: Edit) => any} The steps lead from the document to the edit. */
function editedBelow(document, [step, ...rest], edit) {
  if (step === undefined) return edit.op === "remove" ? undefined : edit.op === "set" ? edit.value() : merged(document, edit.value());
  const key = keyOf(document, step);
  if (key === undefined) return document;
  const before = childOf(document, key);
  const child = editedBelow(before, rest, edit);
  if (child === before) return document;
  if (!Array.isArray(document)) return withMembers(document, [[key, child]]);
  // A state can contain a write before its answer arrives. A removal would then take a second item.
  return child === undefined ? document : document.map((item, at) => (String(at) === key ? child : item));
}

/** @type {(document: any, patch: any) => any} */
function merged(document, patch) {
  if (!isRecord(patch)) return patch ?? undefined;
  return withMembers(document, Object.entries(patch).map(([key, member]) => [key, merged(childOf(document, key), member)]));
}

/** @type {(document: any, members: [string, any][]) => object} An undefined member is removed. */
function withMembers(document, members) {
  const all = new Map([...Object.entries(isRecord(document) ? document : {}), ...members]);
  return Object.fromEntries([...all].filter(([, member]) => member !== undefined));
}

/** @type {(parent: any, step: string) => string | undefined} `undefined`: only the store knows the child. */
function keyOf(parent, step) {
  if (Array.isArray(parent)) return POSITION.exec(step)?.[1];
  return step.startsWith("#") ? undefined : labelsOf(step)[0];
}

/** @type {(parent: any, key: string) => any} */
const childOf = (parent, key) => ((isRecord(parent) || Array.isArray(parent)) && Object.hasOwn(parent, key) ? parent[key] : undefined);

/** @param {unknown} value */
const isRecord = (value) => value instanceof Object && Object.getPrototypeOf(value) === Object.prototype;
