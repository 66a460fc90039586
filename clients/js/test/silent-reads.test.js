import assert from "node:assert/strict";
import { test } from "node:test";

import { DhlrsError } from "../src/errors.js";
import { Http } from "../src/http.js";
import { connect } from "../src/index.js";

/** The member and the limit of each request of a read, whose first requests time out. */
async function attempts(t, silences) {
  const { mock } = t.mock.method(Http.prototype, "json", async () => {
    if (silences-- > 0) throw new DhlrsError("timeout", "no answer");
    return { json: 4, revision: "" };
  });
  assert.equal(await connect(["http://127.0.0.1:1", "http://127.0.0.1:2"], { retryMs: 45_000 }).store("main").get("depth"), 4);
  return mock.calls.map((call) => [call.this === mock.calls[0].this ? "a" : "b", call.arguments[1].msMax]);
}

test("a read leaves a frozen member", async (t) => {
  assert.deepEqual(await attempts(t, 2), [["a", 10_000], ["a", 2_000], ["b", 10_000]]);
});

test("a slow read gets the whole timeout", async (t) => {
  assert.deepEqual(await attempts(t, 1), [["a", 10_000], ["a", 2_000], ["a", undefined]]);
});
