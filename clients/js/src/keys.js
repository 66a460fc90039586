// Idempotency keys in series. A store keeps only the end of each series, so these keys do not limit the rate of writes.

/** After this time without a write, all series end. Two copies of a process, resumed from a snapshot, must not share one. */
const IDLE_MS_MAX = 5_000;

/** @typedef {{ prefix: string, number: number }} Series */

export class Keys {
  /** @type {Series[]} */
  #free = [];
  #usedAtMs = 0;

  /** @type {(nowMs: number) => Series} A series for one write, with its next number. */
  take(nowMs) {
    if (Math.abs(nowMs - this.#usedAtMs) > IDLE_MS_MAX) this.#free = [];
    this.#usedAtMs = nowMs;
    const series = this.#free.pop() ?? { prefix: `dhlrs-series:${newKey()}:`, number: 0 };
    series.number++;
    return series;
  }

  /** @param {Series} series Its write must have a known outcome. */
  giveBack(series) {
    this.#free.push(series);
  }
}

/** `randomUUID` is missing in a page without TLS. */
export const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
