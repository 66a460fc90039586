// A node for tests, started from the program that `DHLRS` names.

import { execFile, spawn } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { createConnection } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

import { freePort } from "./ports.js";

const START_MS_MAX = 60_000;
const OUTPUT_BYTES_MAX = 64 << 20;

const program = process.env.DHLRS;
if (!program) throw new Error("set DHLRS to the path of the program dhlrs");
/** The directory of the logs that the runner prints after a failure. */
const logs = process.env.DHLRS_TEST_LOGS;

export class TestNode {
  /** The working directory of the node, which ends with it. */
  folder = mkdtempSync(join(tmpdir(), "dhlrs-js-"));
  url = "";
  wsUrl = "ws://127.0.0.1:0";
  listenUrl = "ws://127.0.0.1:0";
  #arguments;
  #process;
  #exit;
  #cleanUp = () => {
    this.#process?.kill("SIGKILL");
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  };

  constructor(...own) {
    this.#arguments = own;
    process.once("exit", this.#cleanUp);
  }

  /** A second start takes the HTTP port of the first one. */
  async start(...more) {
    this.url ||= `http://127.0.0.1:${await freePort()}`;
    const listeners = ["--listen", this.listenUrl, "--http", new URL(this.url).host];
    const all = ["serve", ...listeners, ...this.#arguments, ...more];
    if (!all.some((word) => /^--(data|cluster|config)\b/.test(word))) all.push("--memory");
    this.#process = spawn(program, all, { cwd: this.folder, stdio: ["ignore", "pipe", "pipe"] });
    this.#exit = once(this.#process, "close");
    let log = "";
    this.#process.stderr.on("data", (text) => (log = (log + text).slice(-4_000)));
    if (logs) this.#process.stderr.pipe(createWriteStream(join(logs, `${this.#process.pid}.log`)));
    const timer = setTimeout(() => this.#process.kill("SIGKILL"), START_MS_MAX);
    try {
      for await (const line of createInterface({ input: this.#process.stdout })) {
        const url = line.startsWith("ready ") ? line.split(" ").at(-1) : "";
        if (url.startsWith("ws")) this.wsUrl = url;
        if (!url.startsWith("http")) continue;
        this.url = new URL(url).origin;
        this.#process.stdout.resume();
        return this;
      }
    } finally {
      clearTimeout(timer);
    }
    await this.#exit;
    throw new Error(`the node has not started: ${log}`);
  }

  /** Later starts lack the option `name` whose value begins with `start`. */
  dropOption(name, start) {
    this.#arguments.splice(this.#arguments.findIndex((word, at, all) => word === name && all[at + 1].startsWith(start)), 2);
  }

  async kill() {
    this.#process?.kill("SIGKILL");
    await this.#exit;
  }

  async stop() {
    await this.kill();
    this.#cleanUp();
    process.off("exit", this.#cleanUp);
  }

  /** Runs a command of the program against this node, and returns its output. */
  async run(...own) {
    const options = { cwd: this.folder, env: { ...process.env, DHLRS_URL: this.wsUrl }, maxBuffer: OUTPUT_BYTES_MAX };
    return (await promisify(execFile)(program, own, options)).stdout;
  }
}

/** Serves `handle` on loopback until the test ends, and returns the URL. Without `upgrade`, it refuses sockets. */
export async function mockServer(t, handle, upgrade = (_, socket) => socket.end("HTTP/1.1 404 Not Found\r\n\r\n")) {
  const server = createServer(handle).listen(0, "127.0.0.1");
  server.on("upgrade", (request, socket) => {
    t.after(() => socket.destroy());
    upgrade(request, socket.on("error", () => {}));
  });
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/** Passes the handshake of a socket to a node, and returns the connection to it. `pipe` it to the client. */
export function passSocket(node, { rawHeaders }, socket) {
  const onward = createConnection(new URL(node.url).port, "127.0.0.1").on("error", () => {});
  const headers = rawHeaders.map((text, at) => text + (at % 2 ? "\r\n" : ": "));
  onward.write(`GET /v2/socket HTTP/1.1\r\n${headers.join("")}\r\n`);
  socket.on("close", () => onward.destroy()).pipe(onward);
  return onward.on("close", () => socket.destroy());
}

/** A list that collects the URLs of `fetch` until the test ends, without replacing it. */
export function fetchesOf(t) {
  const urls = [];
  const note = ({ request }) => urls.push(request.path);
  subscribe("undici:request:create", note);
  t.after(() => unsubscribe("undici:request:create", note));
  return urls;
}

/** A list that collects the warnings until the test ends. */
export function warningsOf(t) {
  const warnings = [];
  t.mock.method(console, "warn", (text) => warnings.push(text));
  return warnings;
}
