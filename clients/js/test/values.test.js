import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { Decimal, Float, Timestamp, connect, revive, typeOf } from "../src/index.js";
import { TestNode } from "./node.js";

const node = new TestNode();
let store;
before(async () => (store = connect((await node.start()).url).store("main")));
after(() => node.stop());

const decimal = (text) => new Decimal(text);
const time = (seconds) => new Timestamp(`2026-03-01T08:00:${seconds}Z`);

function assertAscending(values) {
  for (const [i, a] of values.entries()) {
    for (const [j, b] of values.entries()) {
      assert.deepEqual([a < b, a <= b, a > b, a >= b, a.compare(b)], [i < j, i <= j, i > j, i >= j, Math.sign(i - j)], `${a} and ${b}`);
    }
  }
}

test("a long decimal keeps its digits in Intl and BigInt, and still compares", () => {
  const [long, longer] = ["92345678901234567.89", "112345678901234567"].map((text) => new Decimal(text));
  assert.equal(new Intl.NumberFormat("en", { useGrouping: false }).format(long), long.text);
  assert.equal(BigInt(longer), 112345678901234567n);
  assert.deepEqual([long < longer, long > new Decimal("99.5"), long > new Decimal("-1"), long < 1e17], [true, true, true, true]);
});

test("decimals compare by their values", () => {
  assertAscending(["-100", "-20.5", "-3", "0.00", "0.07", "8.25", "10", "100.0"].map(decimal));
  assert.ok(decimal("8.25") < 10 && decimal("8.25") < "10" && decimal("1.5") >= decimal("1.50"));
  assert.equal(decimal("1.5").compare("1.50"), 0);
  assert.equal(decimal("1.0000000000000000000000000001").compare(1), 1);
  assert.deepEqual([`${decimal("2.50")}`, Number(decimal("2.50")), decimal("2.50") * 2], ["2.50", 2.5, 5]);
});

test("times compare by their instants, also with a Date", () => {
  assertAscending([new Timestamp(-1_500_000n), new Timestamp(-1n), ...["00", "00.000001", "00.25", "00.250001", "01"].map(time)]);
  assert.ok(time("00") < new Date("2026-03-01T08:00:01Z") && time("00") > Date.parse("2026-03-01"));
  assert.equal(time("01") - time("00.25"), 750);
  assert.equal(time("00.000000001").compare(time("00").toDate()), 1);
  assert.equal(time("00").compare("2026-03-01T09:00:00+01:00"), 0);
  assert.deepEqual([`at ${time("00")}`, "at " + time("00")], Array(2).fill("at 2026-03-01T08:00:00Z"));
  assert.deepEqual(new Date(time("00.25")), time("00.25").toDate());
});

test("plus and minus are exact, and agree with the node", async () => {
  const texts = ["0", "0.1", "0.20", "-0.05", "-7", "19.999", "123456789012345678.0000000001"];
  for (const a of texts) {
    for (const b of texts) {
      await store.set("sum", decimal(a));
      const sum = decimal(a).plus(decimal(b));
      assert.equal(sum.compare((await store.add("sum", decimal(b))).value), 0, `${a} + ${b}`);
      assert.equal(sum.minus(b).compare(a), 0, `${sum} - ${b}`);
    }
  }
  const results = [decimal("0.1").plus("0.20"), decimal("0.95").minus(1), decimal("-2.50").plus("2.5"), decimal("7").minus(10n)];
  assert.deepEqual(results.map(String), ["0.30", "-0.05", "0.00", "-3"]);
  for (const inexact of [0.1, 2 ** 53, new Float(1), "1e3", undefined]) assert.throws(() => decimal("1").plus(inexact), TypeError);
  assert.throws(() => decimal("1") + decimal("2"), /plus/);
});

test("a clone is written with the types of its source", async () => {
  const bill = { tip: decimal("2.50"), paid: time("00.123456789"), rates: [decimal("0.190")], lines: [{ kg: new Float(2) }] };
  await store.set("source", bill);
  await store.set("clone", structuredClone(bill));
  await store.update("clone", (old) => structuredClone(old));
  const typed = connect(node.url, { exactFloats: true }).store("main");
  for (const path of ["source", "clone"]) assert.deepEqual(await typed.get(path), bill, path);
  assert.equal(typeOf(structuredClone(bill.tip)), "decimal");
  assert.equal(bill.tip.plus(structuredClone(bill.tip)).text, "5.00");
});

test("revive gives a clone its classes, and keeps its shape", () => {
  const bill = { tip: decimal("2.50"), lines: [{ kg: new Float(2) }], times: new Map([["paid", time("00.000000001")]]), raw: Uint8Array.of(1) };
  bill.lines[0].bill = bill;
  const clone = structuredClone(bill);
  assert.deepEqual(revive(clone), bill);
  assert.deepEqual(clone, structuredClone(bill));
});

test("a document that looks like a clone stays a document", async () => {
  for (const $type of ["decimal", "/decimal/", { source: "decimal" }]) {
    await store.set("lookalike", { text: "1.5", $type });
    await store.update("lookalike", (old) => structuredClone(old));
    assert.deepEqual(revive(await store.get("lookalike")), { text: "1.5", $type });
  }
});
