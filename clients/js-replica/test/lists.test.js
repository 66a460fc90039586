import assert from "node:assert/strict";
import { test } from "node:test";

import { EDITED_BOARD, editBoard } from "../../js/test/lists.js";
import { Base } from "./field.js";

test("items are inserted, moved and watched, and keep their files", async (t) => {
  const base = await Base.start(t);
  const page = await (await base.phone("anna")).tab();
  assert.deepEqual(await page.evaluate(editBoard), EDITED_BOARD);
  await base.meets(page);
  assert.deepEqual(await base.field.get("board"), EDITED_BOARD.board);
});
