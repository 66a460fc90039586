// Server-sent events from the body of an answer. `EventSource` cannot send a token.

import { DhlrsError } from "./errors.js";
import { tooLarge } from "./http.js";

/**
 * The events of a body. An event that the end of the body cuts off is dropped. One with over `bytesMax` has an `error` in place
 * of its data, and is the last. An event with only an id has the data `null`.
 *
 * @param {ReadableStream<Uint8Array>} body
 * @param {{ silenceMsMax: number, bytesMax: number, signal?: AbortSignal }} limits
 * @returns {AsyncGenerator<{ name: string, id?: string, data: string, error?: DhlrsError }, void>}
 */
export async function* eventsOf(body, { silenceMsMax, bytesMax, signal }) {
  const [reader, decoder] = [body.getReader(), new TextDecoder()];
  // A stream that has failed rejects `cancel` with the error that `read` has reported.
  const cancel = () => reader.cancel().catch(() => {});
  signal?.addEventListener("abort", cancel);
  let [unfinished, bytes] = ["", 0];
  /** @type {Map<string, string>} */
  const fields = new Map();
  try {
    while (!signal?.aborted) {
      const piece = await within(reader.read(), silenceMsMax);
      if (piece.done) return;
      bytes += piece.value.length;
      const lines = decoder.decode(piece.value, { stream: true }).split("\n");
      lines[0] = unfinished + lines[0];
      unfinished = lines.pop() ?? "";
      for (const line of lines) {
        const [, name, text = ""] = /^([^:\r]*)(?:: ?(.*?))?\r?$/s.exec(line) ?? [];
        if (name === "data" && fields.has(name)) fields.set(name, `${fields.get(name)}\n${text}`);
        else if (name) fields.set(name, text);
        if (line !== "" && line !== "\r") continue;
        if (fields.has("data") || fields.has("id")) yield { name: fields.get("event") ?? "message", id: fields.get("id"), data: fields.get("data") ?? "null" };
        fields.clear();
        bytes = 0;
      }
      if (bytes > bytesMax) return yield { name: fields.get("event") ?? "message", data: "", error: tooLarge(bytesMax) };
    }
  } finally {
    signal?.removeEventListener("abort", cancel);
    await cancel();
  }
}

/** @type {<T>(read: Promise<T>, ms: number) => Promise<T>} */
function within(read, ms) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new DhlrsError("timeout", `the stream has been silent for ${ms} ms`)), ms);
    read.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
