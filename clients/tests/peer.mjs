// The JavaScript side of `together.py`. Usage: peer.mjs URL write|copy|update ARGUMENT…

import assert from "node:assert/strict";
import { text } from "node:stream/consumers";

import { Decimal, Float, Timestamp, connect } from "dhlrs";

const SAMPLES = {
  price: new Decimal("12.50"),
  wide: new Decimal("-7.9228162514264337593543950335"),
  time: new Timestamp("2026-01-31T12:00:00.123456789Z"),
  bytes: Uint8Array.of(0, 127, 128, 255),
  largest: 2n ** 63n - 1n,
  smallest: -(2n ** 63n),
  whole: new Float(3),
  infinite: -Infinity,
  list: [new Decimal("0.10"), 2n ** 53n + 1n],
  $dec: "a label",
};

const [url, job, ...rest] = process.argv.slice(2);
const store = connect(url, { exactFloats: true }).store("main");

const jobs = {
  async write(path) {
    await store.set(path, SAMPLES);
  },

  async copy(source, target) {
    const values = await store.get(source);
    assert.deepEqual({ ...values }, SAMPLES);
    await store.set(target, values);
  },

  async update(path, name, times) {
    const count = (record) => ({ ...record, count: (record.count ?? 0) + 1, [name]: (record[name] ?? 0) + 1 });
    console.log("loaded");
    await text(process.stdin);
    for (let done = 0; done < Number(times); done++) await store.update(path, count);
  },
};

await jobs[job](...rest);
