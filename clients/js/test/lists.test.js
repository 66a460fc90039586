import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "../src/index.js";
import { EDITED_BOARD, editBoard } from "./lists.js";
import { TestNode } from "./node.js";

test("items are inserted, moved and watched, and keep their files", { timeout: 60_000 }, async (t) => {
  const node = await new TestNode("--data", "data").start();
  t.after(() => node.stop());
  assert.deepEqual(await editBoard(connect(node.url).store("main")), EDITED_BOARD);
});
