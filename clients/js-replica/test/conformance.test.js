// The conformance suite, by a copy in a browser.

import assert from "node:assert/strict";
import { test } from "node:test";

import { SERVER_TIME, revive } from "../../js/src/index.js";
import { execute, passes, setup } from "../../js/test/conformance.js";
import { Base, call } from "./field.js";

test("a copy passes the conformance suite, and its base has the same documents", async (t) => {
  const base = await Base.start(t);
  const page = await (await base.phone("anna")).tab();
  const store = setup.stores.find(({ name }) => name === "replicated");
  // The package does not export the marker, so the page gets a clone of it.
  const serverTime = `{ $type: ${SERVER_TIME.$type} }`;
  await passes(t, store, (_, step) => page.evaluate(`(${execute})(field, ${JSON.stringify(step)}, self.dhlrs.Decimal, ${serverTime})`));
  // Each key lands at its own label, also if the dotted text of its path has a second reading.
  const keys = {};
  for (const key of ["a.b", "a", "a/b", "#parent", "#0", "?b", "*", "..", "100%", "%2F", "a b", "a\\", "x@y"]) {
    await call(page, "set", ["suite", "keys", key, "b"], key);
    keys[key] = { b: key };
  }
  assert.deepEqual(await call(page, "get", "suite.keys"), keys);
  await base.meets(page);
  assert.deepEqual(await base.field.get("suite"), revive(await call(page, "get", "suite")));
});
