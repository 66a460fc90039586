// A story of items and files, for a store of `connect` and for a copy in a browser.

/** It uses nothing of this module, so that a page can run it. */
export async function editBoard(store = globalThis.field) {
  await store.set("board", { todo: [{ id: "a" }, { id: "b" }], done: [] });
  const changes = store.watch("board.todo", { items: true });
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

  const followed = store.follow(path)[Symbol.asyncIterator]();
  await followed.next();
  await store.attach(`${path}.photo`, "abc", { name: "c.png", type: "image/png" });
  await take();
  const card = (await followed.next()).value;
  await Promise.all([changes.return(), followed.return()]);
  await store.set(path, card, { files: true });
  await store.update(path, (old) => ({ ...old, size: old.photo.$file.size }), { files: true });
  const { rows: found } = await store.query("board.todo.*", { where: "size == 3", files: true });
  const types = [card, found[0].value, await store.get(path)].map(({ photo }) => photo.$file.type);
  const kindOf = (write) => write.then(() => "written", (error) => error.kind);
  const thumbnail = await store.upload("small", { name: "c.jpg" });
  const attachTo = (record) => store.transaction([{ op: "check", path: record, if: "present" }, { op: "set", path: `${record}.thumbnail`, value: thumbnail }]);
  const outcomes = [await kindOf(attachTo("gone")), await kindOf(attachTo(path)), await kindOf(store.attach(`${path}.photo`, "other", { if: "missing" }))];
  await store.attach(`${path}.photo`, new File(["abc"], "d.gif"), { if: "present" });
  const { photo, thumbnail: small } = await store.get(path);
  const named = [photo, small].map(({ $file }) => `${$file.name} ${$file.type}`);
  await store.patch(path, { photo: null, thumbnail: null });
  await store.set("own", { $file: "a.txt" });
  const own = await store.get("own");
  await store.set("scans", [{}, {}, {}]);
  for (const at of "012") await store.attach(`scans.#${at}.file`, at, { name: at });
  await store.update("scans", (scans) => [{ ...scans[2] }, scans[1]]);
  const scans = (await store.get("scans")).map(({ file }) => file.$file.name);
  return { seen, types, outcomes, named, own, scans, board: await store.get("board") };
}

export const EDITED_BOARD = {
  seen: ["c a b", "b c a", "b c", "b a c", "b a c.png"],
  types: ["image/png", "image/png", "image/png"],
  outcomes: ["precondition_failed", "written", "precondition_failed"],
  named: ["d.gif image/gif", "c.jpg image/jpeg"],
  own: { $file: "a.txt" },
  scans: ["2", "1"],
  board: { todo: [{ id: "b" }, { id: "a" }, { id: "c", size: 3 }], done: [{ id: "d" }] },
};
