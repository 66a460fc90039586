/** A bound on concurrent work. Further work waits in the order of its arrival. */
export class Slots {
  /** @type {Set<() => void>} */
  #waiting = new Set();
  #taken = 0;
  #hasRoom;

  /** @param {(taken: number) => boolean} hasRoom */
  constructor(hasRoom) {
    this.#hasRoom = hasRoom;
  }

  /** @type {<T>(signal: AbortSignal | undefined, work: () => Promise<T>) => Promise<T>} `signal` ends the wait. */
  async run(signal, work) {
    signal?.throwIfAborted();
    const slot = this.#waiting.size === 0 && this.#take() ? undefined : new Promise((resolve) => this.#waiting.add(() => resolve(null)));
    try {
      if (slot) await unlessAborted(slot, signal);
      return await work();
    } finally {
      if (slot) void slot.then(() => this.#pass());
      else this.#pass();
    }
  }

  #take() {
    const isFree = this.#hasRoom(this.#taken);
    if (isFree) this.#taken++;
    return isFree;
  }

  #pass() {
    this.#taken--;
    for (const next of this.#waiting) {
      if (!this.#take()) break;
      this.#waiting.delete(next);
      next();
    }
  }
}

/** @type {(wait: Promise<unknown>, signal?: AbortSignal) => Promise<unknown>} */
export function unlessAborted(wait, signal) {
  if (!signal) return wait;
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort);
    void wait.then(resolve).then(() => signal.removeEventListener("abort", abort));
  });
}
