import { openReplica } from "dhlrs-replica";

let field;

export async function open(join) {
  field = await openReplica({ store: "field", join, module: "engine_bg.wasm" });
}

export const copy = async (join) => (await open(join), field.sync());
export const read = (label) => field.get(["records", label]);
export const write = (label, record) => field.set(["records", label], record);
