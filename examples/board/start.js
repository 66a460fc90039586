// Starts a node and the login. README.md describes the settings.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { loginServer } from "./login.js";
import { connect } from "../../clients/js/src/index.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const { DHLRS, BOARD_DATA = join(ROOT, "examples/board/data"), BOARD_PORT = "7490", BOARD_NODE_PORT = "7491" } = process.env;
const pageUrl = `http://127.0.0.1:${BOARD_PORT}`;
const nodeUrl = `http://127.0.0.1:${BOARD_NODE_PORT}`;

// Each start has new secrets. Open pages then ask the login for a new token by themselves.
const secret = randomBytes(32).toString("hex");
const loginToken = randomBytes(16).toString("hex");
const jwt = `
issuer board-login
audience board
secret ${secret}
write main/boards.{sub}
write main/boards.{guest.owner}.{guest.board}
`;
mkdirSync(BOARD_DATA, { recursive: true });
writeFileSync(join(BOARD_DATA, "jwt"), jwt, { mode: 0o600 });
writeFileSync(join(BOARD_DATA, "tokens"), `${loginToken} write main\n`, { mode: 0o600 });

const manifest = join(ROOT, "Cargo.toml");
const isBuilt = DHLRS || !existsSync(manifest);
const [program, ...prefix] = isBuilt ? [DHLRS ?? "dhlrs"] : ["cargo", "run", "--manifest-path", manifest, "--features", "shared", "--"];
const node = spawn(program, [
  ...prefix, "serve", "--data", resolve(BOARD_DATA, "node"), "--listen", "ws://127.0.0.1:0",
  "--access", resolve(BOARD_DATA, "keys"),
  "--http", nodeUrl, "--http-origin", pageUrl, "--http-origin", `http://localhost:${BOARD_PORT}`,
  "--http-jwt", resolve(BOARD_DATA, "jwt"), "--http-tokens", resolve(BOARD_DATA, "tokens"),
], { stdio: ["ignore", "pipe", "inherit"] });
node.on("error", (error) => console.error(`${error.message}: set DHLRS to the program dhlrs, or install Rust`));
node.on("close", (code) => process.exit(code ?? 1));
for (const event of ["exit", "SIGINT", "SIGTERM"]) process.on(event, () => node.kill());

createInterface({ input: node.stdout }).once("line", () => {
  const store = connect(nodeUrl, { token: loginToken }).store("main");
  loginServer({ store, secret, nodeUrl }).listen(Number(BOARD_PORT), "127.0.0.1", () => console.log(`The board is at ${pageUrl}`));
});
