// Warnings of calls that succeed, but hardly as their caller means them.

/** With more remembered warnings, all are forgotten, and can appear again. */
const WARNINGS_MAX = 256;

/** @type {Set<string>} */
const given = new Set();

/**
 * Prints a warning once.
 *
 * @param {string} message
 */
export function warn(message) {
  if (given.has(message)) return;
  if (given.size >= WARNINGS_MAX) given.clear();
  given.add(message);
  console.warn(`dhlrs: ${message}`);
}
