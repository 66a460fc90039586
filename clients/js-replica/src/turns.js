// The order of calls around `update` and `removeWhere`, which read before they write.
//
// The engine keeps the order of single writes, and stores many in one commit. So their turn ends as soon as they are sent.

import { WriteOrder } from "./client/order.js";

// The generated declaration of `inTurn` names these.
/** @typedef {import("./client/order.js").Target} Target */
/** @typedef {import("./client/order.js").Leave} Leave */

export class Turns {
  #order = new WriteOrder();
  /** @type {Set<Promise<unknown>>} The ends of the waiting and running turns. */
  #open = new Set();
  /** The number of running functions of updates. */
  #changing = 0;

  /** @type {WriteOrder["inTurn"]} */
  inTurn(store, targets, signal, work) {
    let end = () => {};
    const ended = new Promise((resolve) => (end = () => resolve(this.#open.delete(ended))));
    this.#open.add(ended);
    return this.#order.inTurn(store, targets, signal, (leave) => {
      /** @type {typeof leave} */
      const leaveEarly = (onOvertaken) => (end(), leave(onOvertaken));
      const result = work(leaveEarly);
      if (!targets.some(({ readsFirst }) => readsFirst)) leaveEarly();
      return result;
    }).finally(end);
  }

  /** @type {WriteOrder["inSlot"]} A replica needs no connections, so it has no bound. */
  inSlot(_signal, send) {
    return send();
  }

  /** Ends when the turns of all earlier writes have. */
  ended() {
    return Promise.all(this.#open);
  }

  /** Whether a read waits for `ended`. A read by the function of an update must not, or it would wait for itself. */
  get holdsReads() {
    return this.#open.size > 0 && this.#changing === 0;
  }

  /** @type {<T>(change: () => T | Promise<T>) => Promise<T>} Runs the function of an update. */
  async runChange(change) {
    this.#changing++;
    try {
      return await change();
    } finally {
      this.#changing--;
    }
  }
}
