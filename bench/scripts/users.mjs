// `users.mjs URL PID SECRET USERS CONNECTED`, for `fleet.py`: the processor time of a node that has a store for each user.
// `DHLRS_WEB` names the result of `cargo xtask web`.

import { createHmac } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const IDLE_MS = 20_000;
const SIGN_INS = 300;
const FIRST_SIGN_INS = 100;
const WRITES = 1_000;
const AT_ONCE = 16;

const { openReplica } = await import(join(String(process.env.DHLRS_WEB), "dhlrs-replica/src/index.js"));
const [url, pid, secret] = process.argv.slice(2);
const [users, connected] = process.argv.slice(5).map(Number);

await forEach(users, AT_ONCE, async (user) => {
  const request = { method: "PUT", headers: { Authorization: `Bearer ${tokenOf(user)}` }, body: '{"site":"Dam"}' };
  const response = await fetch(`${url}/v2/stores/tech-${user}/orders/o1`, request);
  if (!response.ok) throw new Error(await response.text());
  await response.arrayBuffer();
});
/** @type {any[]} */
const replicas = [];
await forEach(connected, AT_ONCE, async (user) => (replicas[user] = await open(user)));
await sleep(IDLE_MS / 2);

const before = processorMs();
await sleep(IDLE_MS);
const idleShare = (processorMs() - before) / IDLE_MS;
const write = await msOfEach(WRITES, async (turn) => {
  await replicas[turn % connected].set("orders.o1.hours", turn);
  await replicas[turn % connected].sync();
});
const signIn = await msOfEach(SIGN_INS, async (turn) => {
  const user = turn % connected;
  await replicas[user].close();
  await (replicas[user] = await open(user)).sync();
});
const firstSignIn = await msOfEach(FIRST_SIGN_INS, async (turn) => (await open(users + turn)).close());
const megabytes = Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1e3;
console.log(
  `${users} users, ${connected} connected: ${megabytes.toFixed(0)} MB, ${readdirSync(`/proc/${pid}/fd`).length} open files, ` +
    `${(idleShare * 1e3).toFixed(1)} ms for an idle second, ${write} ms for a write, ${signIn} ms for a sign-in, ${firstSignIn} ms for a first one`,
);
await Promise.all(replicas.map((replica) => replica.close()));

/** @param {number} user */
function open(user) {
  return openReplica({ store: "tech-{sub}", url, token: tokenOf(user), database: String(user) });
}

/** @param {number} user */
function tokenOf(user) {
  const parts = [{ alg: "HS256" }, { iss: "bench", aud: "bench", sub: String(user), exp: Math.ceil(Date.now() / 1e3) + 3_600 }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

/** @type {(count: number, atOnce: number, job: (turn: number) => Promise<unknown>) => Promise<unknown>} */
function forEach(count, atOnce, job) {
  let next = 0;
  return Promise.all(Array.from({ length: atOnce }, async () => {
    while (next < count) await job(next++);
  }));
}

/** @type {(count: number, job: (turn: number) => Promise<unknown>) => Promise<string>} Without the time that an idle node takes. */
async function msOfEach(count, job) {
  const [beganMs, before] = [performance.now(), processorMs()];
  await forEach(count, 1, job);
  return ((processorMs() - before - idleShare * (performance.now() - beganMs)) / count).toFixed(2);
}

/** The kernel counts in steps of 10 ms. */
function processorMs() {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  return 10 * (Number(fields[11]) + Number(fields[12]));
}
