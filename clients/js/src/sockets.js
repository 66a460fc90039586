// The socket to one node: when it is opened, and when calls use `fetch` instead.

import { openInNode } from "./node-socket.js";
import { fetchKind, isBrowser } from "./runtime.js";
import { Socket } from "./socket.js";

/** @import { Attempt, Open, Reply } from "./socket.js" */

/** After a socket that has answered no call, calls use `fetch` for a time, which doubles with each further failure. */
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 30_000;

export class Sockets {
  #url;
  /** @type {Socket | undefined} */
  #present;
  #hasWorked = false;
  #pauseMs = 0;
  #failedAtMs = 0;

  /** @param {string} url */
  constructor(url) {
    this.#url = url;
  }

  get isOpen() {
    return Boolean(this.#present?.isOpen);
  }

  /**
   * Sends a call. `undefined`: it needs `fetch`.
   *
   * @type {(call: string, token: string, attempt: Attempt) => Promise<Reply | undefined> | undefined}
   */
  send(call, token, attempt) {
    const kind = fetchKind();
    // Other runtimes may end a socket with their request, or would never exit while it is open.
    const open = kind === "node" ? openInNode : kind && isBrowser() && "WebSocket" in globalThis ? openInBrowser : undefined;
    if (!open) return undefined;
    if (!this.#present?.takesCalls()) {
      if (performance.now() < this.#failedAtMs + this.#pauseMs && !(attempt.isStream && this.#hasWorked)) return undefined;
      this.#present = new Socket((listener) => open(this.#url, listener), (hasWorked) => this.#note(hasWorked));
    }
    return this.#present.send(call, token, attempt);
  }

  /** @param {boolean} hasWorked */
  #note(hasWorked) {
    this.#hasWorked ||= hasWorked;
    this.#pauseMs = hasWorked ? 0 : Math.min(Math.max(2 * this.#pauseMs, PAUSE_MS_MIN), PAUSE_MS_MAX);
    this.#failedAtMs = performance.now();
  }
}

/** @type {(url: string, ...open: Parameters<Open>) => ReturnType<Open>} */
function openInBrowser(url, { onReach, onMessage, onClose }) {
  const socket = new WebSocket(url.replace("http", "ws"));
  socket.binaryType = "arraybuffer";
  socket.onmessage = ({ data }) => onMessage(typeof data === "string" ? data : new Uint8Array(data));
  socket.onclose = socket.onerror = () => onClose(new Error("the socket has closed"));
  // A browser does not tell whether it has reached the host.
  onReach();
  return { send: (text) => socket.send(text), close: () => socket.close(), keepAlive() {} };
}
