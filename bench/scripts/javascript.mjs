// One client of `javascript.py`. For each line `CALL AT_ONCE SECONDS` of its input, it makes such calls and prints their number.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";

// `folder` is the client of dhlrs, or the `node_modules` with those of the peers.
const [product, folder, port, store] = process.argv.slice(2);
const RECORDS = 64;
const address = `127.0.0.1:${port}`;
const load = createRequire(resolve(folder, "package.json"));

/** @typedef {{ get(key: string): Promise<any>, set(key: string, record: object): Promise<unknown> }} Client */

/** @type {(options?: object) => Client} */
const dhlrs = (options) => load("./src/index.js").connect(`http://${address}`, options).store(store);

/** @type {Record<string, () => Client | Promise<Client>>} */
const CLIENTS = {
  dhlrs,
  "dhlrs without retries": () => dhlrs({ retryMs: 0 }),
  async "node-redis"() {
    const redis = await load("redis").createClient({ url: `redis://${address}` }).connect();
    return { get: async (key) => JSON.parse(await redis.get(key)), set: (key, record) => redis.set(key, JSON.stringify(record)) };
  },
  async "NATS KV"() {
    const connection = await load("@nats-io/transport-node").connect({ servers: address, waitOnFirstConnect: true });
    const { Kvm } = load("@nats-io/kv");
    const bucket = await new Kvm(connection).create(store, { allow_direct: true });
    return { get: async (key) => (await bucket.get(key)).json(), set: (key, record) => bucket.put(key, JSON.stringify(record)) };
  },
  etcd() {
    const { Etcd3 } = load("etcd3");
    const etcd = new Etcd3({ hosts: `http://${address}` });
    return { get: (key) => etcd.get(key).json(), set: (key, record) => etcd.put(key).value(JSON.stringify(record)).exec() };
  },
};

const client = await CLIENTS[product]();
const key = (/** @type {number} */ number) => `users.u${number % RECORDS}`;
/** @type {Record<string, (number: number) => Promise<unknown>>} */
const CALLS = {
  set: (number) => client.set(key(number), { name: "Ana", city: "Lisbon", visits: number }),
  get: async (number) => assert.equal((await client.get(key(number))).city, "Lisbon"),
};

// It never restarts, so that each write changes its record.
let next = 0;
for await (const line of createInterface({ input: process.stdin })) {
  const [call, atOnce, seconds] = line.split(" ");
  const endMs = performance.now() + Number(seconds) * 1e3;
  const first = next;
  do {
    await Promise.all(Array.from({ length: Number(atOnce) }, () => CALLS[call](next++)));
  } while (performance.now() < endMs);
  console.log(next - first);
}
