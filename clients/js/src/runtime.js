// What the client must know about the runtime and its `fetch`.

const GLOBALS = Object(globalThis);
const DISPATCHERS = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`));

export const isBrowser = () => "document" in globalThis || "importScripts" in globalThis;

/** @type {(name: string) => any} Unlike an import, this needs nothing from a bundler. */
export const builtIn = (name) => GLOBALS.process?.getBuiltinModule?.(`node:${name}`);

/** @type {{ fetch?: unknown, dispatchers: unknown[], kind?: "node" | "native" }} */
let examined = { dispatchers: [] };

/** The origin of `fetch`. `undefined`: the program has replaced it or its dispatcher, and expects to see each call there. */
export function fetchKind() {
  const isKnown = examined.fetch === fetch && GLOBALS[DISPATCHERS[0]] === examined.dispatchers[0] && GLOBALS[DISPATCHERS[1]] === examined.dispatchers[1];
  if (!isKnown) {
    const dispatchers = DISPATCHERS.map((name) => GLOBALS[name]);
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
  const ofEnvironment = DISPATCHERS.map((name) => GLOBALS[name]).find((it) => it?.constructor.name === "EnvHttpProxyAgent");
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
