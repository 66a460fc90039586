// A story of items and files, for a store of `connect` and for a copy in a browser.

/** It uses nothing of this module, so that a page can run it. */
export async function editBoard(store = globalThis.field) {
  await store.set("board", { todo: [{ id: "a" }, { id: "b" }], done: [] });
  const changes = store.watch("board.todo", { items: true, files: true });
  const rows = new Map((await changes.next()).value.value.map((row) => [row.label, row]));
  const seen = [];
  const take = async () => {
    const change = (await changes.next()).value;
    if (change.kind === "remove") rows.delete(change.label);
    else rows.set(change.label, change);
    const list = [...rows.values()].sort((a, b) => (a.rank < b.rank ? -1 : 1));
    seen.push(list.map(({ value }) => value.photo?.$file.name ?? value.id).join(" "));
  };
  const { label, path } = await store.insert("board.todo", { id: "c", photo: null }, { at: 0 });
  await take();
  await store.move("board.todo.#2", { before: label });
  await take();
  await store.move("board.todo.#2", { to: ["board", "done"] });
  await take();
  await store.transaction([
    { op: "move", path: "board.done.#0", to: ["board", "todo"], at: 1 },
    { op: "insert", path: "board.done", value: { id: "d" }, at: 0 },
  ]);
  await take();

  const followed = store.follow(path, { files: true })[Symbol.asyncIterator]();
  await followed.next();
  await store.attach(`${path}.photo`, "abc", { name: "c.png", type: "image/png" });
  await take();
  const card = (await followed.next()).value;
  await Promise.all([changes.return(), followed.return()]);
  await store.set(path, card, { files: true });
  await store.update(path, (old) => ({ ...old, size: old.photo.$file.size }), { files: true });
  const { rows: found } = await store.query("board.todo.*", { where: "size == 3", files: true });
  const types = [card, found[0].value, await store.get(path, { files: true })].map(({ photo }) => photo.$file.type);
  const removed = (await store.patch(path, { photo: null })).removed_files.map((file) => file.replace(label, "C"));
  await store.set("scans", [{}, {}, {}]);
  for (const at of "012") await store.attach(`scans.#${at}.file`, at, { name: at });
  const { value } = await store.update("scans", (scans) => [{ ...scans[2], shown: scans[2].file }, scans[1]]);
  const scans = [value, (await store.get("scans", { files: true })).map(({ file }) => file.$file.name)];
  return { seen, types, removed, scans, board: await store.get("board") };
}

export const EDITED_BOARD = {
  seen: ["c a b", "b c a", "b c", "b a c", "b a c.png"],
  types: ["image/png", "image/png", "image/png"],
  removed: ["board.todo.C.photo"],
  scans: [[{ file: null, shown: null }, { file: null }], ["2", "1"]],
  board: { todo: [{ id: "b" }, { id: "a" }, { id: "c", size: 3 }], done: [{ id: "d" }] },
};
