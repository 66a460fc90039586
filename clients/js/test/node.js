// A node for tests, started from the program that `DHLRS` names.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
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

/** Serves `handle` on loopback until the test ends, and returns the URL. */
export async function mockServer(t, handle) {
  const server = createServer(handle).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/** A list that collects the warnings until the test ends. */
export function warningsOf(t) {
  const warnings = [];
  t.mock.method(console, "warn", (text) => warnings.push(text));
  return warnings;
}
