// Warnings of calls that succeed, but hardly as their caller means them.

/** With more remembered warnings, all are forgotten, and can appear again. */
const WARNINGS_MAX = 256;

/** @type {Set<string>} */
const given = new Set();

/**
 * Prints a warning once.
 *
 * @param {string} message
 * @param {string} [key] Of the warnings with one key, only the first is printed.
 */
export function warn(message, key = message) {
  if (given.has(key)) return;
  if (given.size >= WARNINGS_MAX) given.clear();
  given.add(key);
  console.warn(`dhlrs: ${message}`);
}

/**
 * A node's note on a likely mistake.
 *
 * @typedef {object} Note
 * @property {string} kind A stable name, such as `unknown_field`.
 * @property {string} path The bag node that the note is about.
 * @property {string} message
 * @property {string} hint What to do instead.
 */

/**
 * Warns of the first note of each kind.
 *
 * @param {Note[]} [notes]
 */
export function warnOfNotes(notes = []) {
  for (const { kind, message, hint } of notes) warn(`${message}; ${hint}`, kind);
}

/**
 * Warns once of each note of a query, so that one misspelt field does not hide another.
 *
 * @type {(pattern: string, answer: { notes?: string[], note_details?: Note[] }) => void}
 */
export function warnOfQueryNotes(pattern, { notes = [], note_details: details }) {
  for (const [at, note] of notes.entries()) warn(`the query of \`${pattern}\`: ${note}${details ? `; ${details[at].hint}` : ""}`, note);
}
