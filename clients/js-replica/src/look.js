// Runs a job a moment after it was asked for, once for many requests.

export class Look {
  #job;
  #delayMs;
  #retryMs;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #isAsked = false;
  #isRunning = false;
  #isClosed = false;

  /**
   * @param {() => Promise<boolean>} job Returns whether it must be retried. It never fails.
   * @param {number} delayMs
   * @param {number} retryMs
   */
  constructor(job, delayMs, retryMs) {
    this.#job = job;
    this.#delayMs = delayMs;
    this.#retryMs = retryMs;
  }

  ask() {
    if (!this.#isAsked && !this.#isRunning) this.#runIn(this.#delayMs);
    this.#isAsked = true;
  }

  close() {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  /** @param {number} ms */
  #runIn(ms) {
    clearTimeout(this.#timer);
    if (this.#isClosed) return;
    this.#timer = setTimeout(async () => {
      this.#isAsked = false;
      this.#isRunning = true;
      const needsRetry = await this.#job();
      this.#isRunning = false;
      if (this.#isAsked || needsRetry) this.#runIn(this.#isAsked ? this.#delayMs : this.#retryMs);
    }, ms);
  }
}
