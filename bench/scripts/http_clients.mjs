// The JavaScript part of `http_clients.py`. For each job, it prints the rates of both clients in each round as a line of JSON.
// With 0 rounds, it only writes for the time of one round, without retries.

import { createRequire } from "node:module";
import { resolve } from "node:path";

import { connect } from "../../clients/js/src/index.js";

const [modules, url, redisUrl, ...sizes] = process.argv.slice(2);
const [ROUNDS, ROUND_S, RECORDS] = sizes.map(Number);

/** @typedef {(number: number) => Promise<unknown>} Call */

const key = (/** @type {number} */ number) => `users.u${number % RECORDS}`;
const record = (/** @type {number} */ number) => ({ name: "Ana", city: "Lisbon", visits: number });

/** @type {(call: Call, atOnce: number) => Promise<number>} */
async function rate(call, atOnce) {
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1e3;
  let calls = 0;
  while (seconds() < ROUND_S) await Promise.all(Array.from({ length: atOnce }, () => call(calls++)));
  return calls / seconds();
}

if (ROUNDS === 0) {
  const impatient = connect(url, { retryMs: 0 }).store("main");
  console.log(`JavaScript, for ${ROUND_S} s: ${Math.round(await rate((n) => impatient.set(key(n), record(n)), RECORDS))}/s`);
  process.exit();
}
const store = connect(url).store("main");
const peer = await createRequire(import.meta.url)(resolve(modules, "redis")).createClient({ url: redisUrl }).connect();
/** @type {Record<string, Call[]>} */
const jobs = {
  set: [(n) => store.set(key(n), record(n)), (n) => peer.set(key(n), JSON.stringify(record(n)))],
  get: [(n) => store.get(key(n)), async (n) => JSON.parse(await peer.get(key(n)))],
};
for (const atOnce of [1, RECORDS]) {
  for (const [job, [own, other]] of Object.entries(jobs)) {
    const rounds = [];
    while (rounds.length < ROUNDS) rounds.push([await rate(own, atOnce), await rate(other, atOnce)]);
    console.log(JSON.stringify([`${job}, ${atOnce} at a time`, rounds]));
  }
}
await peer.close();
