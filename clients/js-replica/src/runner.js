// One run of the engine, with its timer, its WebSocket and its calls.

import { DhlrsError } from "./client/errors.js";
import { errorOf, outcomeUnknown } from "./client/http.js";
import { Driver } from "./engine.js";

/** @import { Change, Database } from "./database.js" */
/** @import { Instruction } from "./engine.js" */

/** @typedef {{ op: string, content?: Uint8Array, [option: string]: any }} Call */
/** @typedef {{ text: string, revision?: string, bytes?: Uint8Array<ArrayBuffer> }} Answer */
/** @typedef {{ seed: number[], name: string, base: string, stores: import("./copies.js").StoreSettings[] }} Settings */
/** @typedef {{ isDenied: boolean, isOtherBase?: boolean, message: string }} Ending */

const CONNECT_MS_MAX = 20_000;
/** A longer time overflows a timer. */
const TIMER_MS_MAX = 2 ** 30;

export class Runner {
  /** @type {Driver | undefined} */
  #driver;
  #database;
  #report;
  /** @type {Map<number, { resolve: (answer?: Answer) => void, reject: (error: unknown) => void }>} */
  #calls = new Map();
  /** @type {{ id: number, socket: WebSocket, end: (ending: Ending) => void } | undefined} */
  #link;
  /** @type {Change[]} */
  #changes = [];
  #lastId = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {Settings} settings
   * @param {Pick<Database, "read" | "commit">} database
   * @param {(kind: string, key: string) => void} report Gets the instructions `up`, `changed` and `stopped`.
   */
  constructor(settings, database, report) {
    this.#driver = Driver.start(JSON.stringify(settings), crypto.getRandomValues(new Uint8Array(32)));
    this.#database = database;
    this.#report = report;
    this.#step(() => {});
  }

  /** @type {(call: Call) => Promise<Answer | undefined>} `undefined`: the run has ended first. */
  call({ content = new Uint8Array(), ...call }) {
    return new Promise((resolve, reject) => {
      if (!this.#driver) return resolve(undefined);
      const [id, json] = [++this.#lastId, JSON.stringify(call)];
      this.#calls.set(id, { resolve, reject });
      this.#step((driver) => driver.call(id, json, content));
    });
  }

  /** @type {(url: string) => Promise<Ending>} Links to the server, until the link ends. */
  async link(url) {
    const [id, socket] = [++this.#lastId, new WebSocket(url)];
    // A browser does not tell a page why a handshake has failed.
    const ending = { isDenied: false, message: `${url} does not answer, has neither --access nor --http-jwt, or refuses this origin (--http-origin)` };
    const late = setTimeout(() => socket.close(), CONNECT_MS_MAX);
    socket.binaryType = "arraybuffer";
    socket.onopen = () => {
      clearTimeout(late);
      this.#step((driver) => driver.connected(id));
    };
    socket.onmessage = ({ data }) => data instanceof ArrayBuffer && this.#step((driver) => driver.received(id, new Uint8Array(data)));
    try {
      return await new Promise((end) => {
        this.#link = { id, socket, end };
        socket.onclose = () => {
          this.#step((driver) => driver.disconnected(id));
          end(ending);
        };
      });
    } finally {
      clearTimeout(late);
      socket.close();
    }
  }

  close() {
    this.#step((driver) => driver.shut_down());
    this.#driver?.free();
    this.#end();
  }

  #end() {
    this.#driver = undefined;
    clearTimeout(this.#timer);
    this.#link?.end({ isDenied: false, message: "the replica was closed" });
    for (const { resolve } of this.#calls.values()) resolve(undefined);
  }

  /** @param {(driver: Driver) => void} event */
  #step(event) {
    const driver = this.#driver;
    if (!driver) return;
    try {
      driver.set_time(Date.now(), performance.now());
      event(driver);
      const wakeMs = driver.run() ?? Infinity;
      for (let next; (next = driver.next_instruction()); next.free()) this.#execute(next);
      clearTimeout(this.#timer);
      this.#timer = setTimeout(() => this.#step(() => {}), Math.min(Math.max(Math.ceil(wakeMs - performance.now()), 0), TIMER_MS_MAX));
    } catch (cause) {
      // The module traps when the memory is exhausted.
      console.error("dhlrs: the engine has failed", cause);
      for (const { reject } of this.#calls.values()) reject(outcomeUnknown(`the engine has failed: ${cause}`, { cause }));
      this.#end();
      this.#report("stopped", "");
    }
  }

  /** @param {Instruction} instruction */
  #execute({ kind, id, key, text, bytes }) {
    const link = this.#link?.id === id ? this.#link : undefined;
    switch (kind) {
      case "send":
        return link?.socket.readyState === WebSocket.OPEN && link.socket.send(bytes);
      case "close":
        return link?.socket.close();
      case "down":
        return link?.end({ isDenied: key === "denied", isOtherBase: key === "other_base", message: text });
      case "put":
        return this.#changes.push({ key, value: bytes });
      case "delete":
        return this.#changes.push({ key });
      case "commit":
        return this.#finish(id, this.#database.commit(this.#changes.splice(0)));
      case "read":
        return this.#finish(id, this.#database.read(key));
      case "answer":
        this.#calls.get(id)?.resolve({ text, revision: key, bytes });
        return this.#calls.delete(id);
      case "error":
        this.#calls.get(id)?.reject(errorOf(text) ?? new DhlrsError("unexpected", text));
        return this.#calls.delete(id);
      case "warning":
        return console.warn(`dhlrs: ${text}`);
      default:
        return queueMicrotask(() => this.#report(kind, key));
    }
  }

  /** @type {(job: number, result: Promise<Uint8Array[] | void>) => void} */
  #finish(job, result) {
    result.then(
      (values) =>
        this.#step((driver) => {
          for (const value of values ?? []) driver.found(value);
          driver.done(job);
        }),
      (error) => this.#step((driver) => driver.failed(job, error.kind === "store_full", error.message)),
    );
  }
}
