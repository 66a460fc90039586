// The turn of an update, which later writes can overtake while its function runs.

import { DhlrsError } from "./errors.js";

/** @import { Leave, Target } from "./order.js" */

/** The time for which the function of an update holds later writes back. It may be waiting for one of them. */
const CHANGE_MS_MAX = 1_000;
/** The calls of one update's function that may write its own path. */
const SELF_WRITING_CALLS_MAX = 3;

/** @type {WeakSet<readonly Target[]> | undefined} The writes of the function that is running, until its first `await`. */
let issuedByRunning;

/** @type {(targets: readonly Target[]) => readonly Target[]} Attributes a new write to the function that issues it, if any. */
export function attributed(targets) {
  issuedByRunning?.add(targets);
  return targets;
}

export class UpdateTurn {
  #path;
  #leave;
  /** @type {WeakSet<readonly Target[]>} */
  #issued = new WeakSet();
  #calls = 0;
  /** @type {Set<number>} */
  #selfWritingCalls = new Set();
  #isSuperseded = false;
  #hasWarned = false;

  /**
   * @param {string} path
   * @param {Leave} leave
   */
  constructor(path, leave) {
    this.#path = path;
    this.#leave = leave;
  }

  /** @type {<T>(change: () => Promise<T>) => Promise<T>} Calls the function, and throws if its result must not be written. */
  async run(change) {
    this.#check();
    this.#calls++;
    const timer = setTimeout(() => this.#leave((targets) => this.#onOvertaken(targets)), CHANGE_MS_MAX);
    issuedByRunning = this.#issued;
    const changing = change();
    issuedByRunning = undefined;
    const result = await changing.finally(() => clearTimeout(timer));
    this.#check();
    return result;
  }

  /** @param {readonly Target[]} targets */
  #onOvertaken(targets) {
    if (targets.every(({ op }) => op === "check")) return;
    if (this.#issued.has(targets)) this.#selfWritingCalls.add(this.#calls);
    // Concurrent updates build on each other's results, so that slow increments all count.
    else if (targets[0].op !== "update") this.#isSuperseded = true;
    if (this.#isSuperseded || this.#hasWarned) return;
    this.#hasWarned = true;
    console.warn(`dhlrs: the update function for \`${this.#path}\` has taken over ${CHANGE_MS_MAX} ms, so later writes of its path go first`);
  }

  #check() {
    if (!this.#isSuperseded && this.#selfWritingCalls.size < SELF_WRITING_CALLS_MAX) return;
    const cause = this.#isSuperseded
      ? `has taken over ${CHANGE_MS_MAX} ms, and a later write of this connection has overtaken it`
      : "keeps writing that path itself";
    const hint = "do slow work before `update`; its function returns the new value, and must not write the path";
    throw new DhlrsError("precondition_failed", `the update of \`${this.#path}\` is not written: its function ${cause}`, { hint, status: 412 });
  }
}
