// The client side of a WebSocket (RFC 6455), over `node:http`.
//
// The `WebSocket` of Node would keep an idle process alive, and its work for one message exceeds that of the rest of a call.

import { builtIn } from "./runtime.js";

/** @import { Listener, Wire } from "./socket.js" */

const ACCEPT_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
const [CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG] = [0, 1, 2, 8, 9, 10];
const FINAL = 0x80;
const MASKED = 0x80;
/** A node's messages are smaller. */
const MESSAGE_BYTES_MAX = 1 << 20;

const Buffer = builtIn("buffer")?.Buffer;
const masks = new Uint8Array(4_096);
let nextMask = masks.length;

/** @type {(url: string, listener: Listener) => Wire} */
export function openInNode(url, { onReach, onMessage, onClose }) {
  const key = Buffer.from(crypto.getRandomValues(new Uint8Array(16))).toString("base64");
  const headers = { "User-Agent": "node", Connection: "Upgrade", Upgrade: "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key };
  const request = builtIn(url.slice(0, url.indexOf(":"))).get(url, { agent: false, headers });
  /** @type {any} */
  let socket;
  let isKept = true;
  request.on("socket", (/** @type {any} */ own) => {
    socket = own.setNoDelay().once(own.encrypted ? "secureConnect" : "connect", onReach);
    if (!isKept) socket.unref();
  });
  request.on("error", onClose).on("response", () => onClose(new Error("the handshake of the socket was refused")));
  request.on("upgrade", (/** @type {any} */ response, /** @type {unknown} */ _, /** @type {Uint8Array} */ start) => {
    socket.on("error", onClose).on("close", () => onClose(new Error("the socket has closed")));
    const accepted = builtIn("crypto").hash("sha1", key + ACCEPT_SUFFIX, "base64");
    if (response.headers["sec-websocket-accept"] !== accepted) return onClose(new Error("the handshake of the socket is invalid"));
    const take = readerOf((opcode, payload) => {
      if (opcode === TEXT || opcode === BINARY) onMessage(opcode === TEXT ? payload.toString() : payload);
      else if (opcode === PING) socket.write(frameOf(PONG, payload));
      else if (opcode !== PONG) socket.destroy();
    });
    socket.on("data", take);
    take(start);
  });
  return {
    send: (text) => socket.write(frameOf(TEXT, text)),
    close() {
      if (socket?.writable && request.res?.upgrade) socket.write(frameOf(CLOSE, ""));
      socket?.destroy();
      request.destroy();
    },
    keepAlive(wanted) {
      if (wanted !== isKept) socket?.[wanted ? "ref" : "unref"]();
      isKept = wanted;
    },
  };
}

/** @type {(opcode: number, payload: string | Uint8Array) => Uint8Array} */
function frameOf(opcode, payload) {
  const bytes = Buffer.byteLength(payload);
  const mask = bytes < 126 ? 2 : bytes < 2 ** 16 ? 4 : 10;
  const start = mask + 4;
  const frame = Buffer.allocUnsafe(start + bytes);
  frame[0] = FINAL | opcode;
  frame[1] = MASKED | (mask === 2 ? bytes : mask === 4 ? 126 : 127);
  if (mask === 4) frame.writeUInt16BE(bytes, 2);
  if (mask === 10) frame.writeBigUInt64BE(BigInt(bytes), 2);
  if (typeof payload === "string") frame.write(payload, start);
  else frame.set(payload, start);
  if (nextMask === masks.length) crypto.getRandomValues(masks);
  nextMask %= masks.length;
  for (let at = mask; at < start; at++) frame[at] = masks[nextMask++];
  for (let at = 0; at < bytes; at++) frame[start + at] ^= frame[mask + (at & 3)];
  return frame;
}

/**
 * Returns the function that takes the received bytes. An invalid or oversized frame counts as `CLOSE`.
 *
 * @type {(onFrame: (opcode: number, payload: any) => void) => (bytes: any) => void} The payload is a `Buffer`, with a whole message.
 */
function readerOf(onFrame) {
  /** @type {any} The start of an incomplete frame. */
  let rest;
  /** @type {{ opcode: number, payload: any } | undefined} A proxy may split a message into several frames. */
  let unfinished;
  return (received) => {
    let bytes = rest ? Buffer.concat([rest, received]) : received;
    while (bytes && bytes.length >= 2) {
      const start = bytes[1] < 126 ? 2 : bytes[1] === 126 ? 4 : 10;
      if (bytes.length < start) break;
      const end = start + (start === 2 ? bytes[1] : start === 4 ? bytes.readUInt16BE(2) : Number(bytes.readBigUInt64BE(2)));
      if (bytes[1] & MASKED || end + (unfinished?.payload.length ?? 0) > MESSAGE_BYTES_MAX) return onFrame(CLOSE, bytes);
      if (bytes.length < end) break;
      const isFinal = bytes[0] & FINAL;
      let [opcode, payload] = [bytes[0] & ~FINAL, bytes.subarray(start, end)];
      bytes = end < bytes.length ? bytes.subarray(end) : undefined;
      if (opcode === CONTINUATION && unfinished) {
        [opcode, payload] = [unfinished.opcode, Buffer.concat([unfinished.payload, payload])];
        unfinished = undefined;
      }
      if (isFinal) onFrame(opcode, payload);
      else unfinished = { opcode, payload };
    }
    rest = bytes;
  };
}
