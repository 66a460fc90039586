// Requests through `node:http`, which take half the time of `fetch`.

/** A node closes an idle socket after 10 s, and many proxies do after 5 s. */
const IDLE_MS_MAX = 4_000;
const DISPATCHERS = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

/** @typedef {Pick<Response, "ok" | "status" | "body"> & { headers: Pick<Headers, "get">, wholeText?: string | null }} Reply */

/** @type {(name: string) => any} Unlike an import, this needs nothing from a bundler. */
export const builtIn = (name) => Object(globalThis).process?.getBuiltinModule?.(`node:${name}`);

/** @type {Record<string, unknown>} */
const agents = {};
/** @type {{ fetch?: unknown, dispatchers: unknown[], kind?: "node" | "native" }} */
let examined = { dispatchers: [] };

/** The origin of `fetch`. `undefined`: the program has replaced it or its dispatcher, and expects to see each call there. */
export function fetchKind() {
  const isKnown = examined.fetch === fetch && DISPATCHERS.every((name, at) => Object(globalThis)[name] === examined.dispatchers[at]);
  if (!isKnown) {
    const dispatchers = DISPATCHERS.map((name) => Object(globalThis)[name]);
    const source = Function.prototype.toString.call(fetch);
    examined = { fetch, dispatchers };
    if (/^function fetch\(\) \{\s*\[native code\]/.test(source)) examined.kind = "native";
    else if (/^function \w+\(input, init = undefined\).*undici/is.test(source) && dispatchers.every(isDefault)) examined.kind = builtIn("http") ? "node" : "native";
  }
  return examined.kind;
}

/** @type {unknown} */
let direct;

/** The options of `fetch` that keep a request from the proxy of the environment. Bun uses that by default, and Node on request. */
export function withoutProxy() {
  const ofEnvironment = DISPATCHERS.map((name) => Object(globalThis)[name]).find((it) => it?.constructor.name === "EnvHttpProxyAgent");
  if (!ofEnvironment) return { proxy: false };
  return { dispatcher: (direct ??= new ofEnvironment.constructor({ noProxy: "*" })) };
}

/** @param {any} dispatcher Any doubt counts as a replacement. */
function isDefault(dispatcher) {
  // The wrapper passes each call to the dispatcher of version 2.
  if (dispatcher === undefined || dispatcher.constructor.name === "Dispatcher1Wrapper") return true;
  /** @param {string} name */
  const field = (name) => dispatcher[Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === name) ?? ""];
  const hasNoOptions = Object.values(field("options") ?? [true]).every((option) => option === undefined || option === Infinity);
  return hasNoOptions && field("factory")?.name === "defaultFactory" && dispatcher.constructor.name === "Agent" &&
    dispatcher.dispatch === Object.getPrototypeOf(dispatcher).dispatch;
}

/**
 * Sends a request, and reads its whole answer. It fails as `fetch` does.
 *
 * @param {URL} base
 * @param {string} path
 * @param {{ method: string, headers: Record<string, string>, body?: unknown, signal: AbortSignal }} init
 * @param {(isOk: boolean) => number} bytesMaxOf The `wholeText` of a longer answer is `null`.
 * @param {() => void} onConnected Before this call, no byte of the request has left.
 * @returns {Promise<Reply>}
 */
export function exchange({ protocol, hostname, port }, path, { method, headers, body, signal }, bytesMaxOf, onConnected) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const http = builtIn(protocol.slice(0, -1));
    const agent = (agents[protocol] ??= new http.Agent({ keepAlive: true, timeout: IDLE_MS_MAX }));
    const all = { "User-Agent": "node", "Accept-Encoding": "gzip", ...(body !== undefined && { "Content-Type": "application/json" }), ...headers };
    const request = http.request({ agent, hostname: hostname.replace(/^\[|\]$/g, ""), port, path, method, headers: all });
    /** @param {unknown} cause */
    const fail = (cause) => {
      reject(signal.reason ?? new TypeError("the request has failed", { cause }));
      request.destroy();
    };
    signal.onabort = fail;
    request.on("socket", (/** @type {any} */ socket) => {
      // A socket that another request has just freed does not count as `reusedSocket`.
      if (socket.connecting || socket.secureConnecting) socket.prependOnceListener(socket.encrypted ? "secureConnect" : "connect", onConnected);
      else onConnected();
    });
    request.on("error", fail).on("response", (/** @type {any} */ response) => {
      const status = response.statusCode;
      /** @type {Reply} */
      const reply = { status, ok: status >= 200 && status < 300, body: null, headers: { get: (name) => response.headers[name.toLowerCase()] ?? null } };
      response.on("error", fail);
      const content = response.headers["content-encoding"] === "gzip" ? response.pipe(builtIn("zlib").createGunzip()).on("error", fail) : response;
      /** @type {Uint8Array[]} */
      const pieces = [];
      let room = bytesMaxOf(reply.ok);
      content.on("data", (/** @type {Uint8Array} */ piece) => {
        if ((room -= piece.length) >= 0) return void pieces.push(piece);
        resolve({ ...reply, wholeText: null });
        content.destroy();
        request.destroy();
      });
      content.on("end", () => resolve({ ...reply, wholeText: String(builtIn("buffer").Buffer.concat(pieces)) }));
    });
    request.end(body);
  });
}
