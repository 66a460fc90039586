// The unsent work of a replica as one JSON file. It needs neither the server nor a right to write.

import { formatDocument } from "./client/documents.js";
import { DhlrsError } from "./client/errors.js";

/** @import { Replica, UnsentRecord } from "./replica.js" */

/** @type {(replica: Replica, records: UnsentRecord[]) => Promise<Blob>} */
export async function exportOf(replica, records) {
  const [drafts, unsent] = await Promise.all([replica.drafts(), replica.unsent()]);
  // The entry of a record replaces that of `unsent`, which has no path for a draft.
  const files = new Map([...unsent.attachments, ...records.flatMap(({ attachments }) => attachments)].map((file) => [file.blob, file]));
  const parts = [];
  for (const file of files.values()) {
    const content = await replica.unsentContent(file.blob).catch(nullIfAbsent);
    // The browser can keep a Blob on disk, so only one attachment at a time has to fit into memory.
    parts.push(new Blob([parts.length > 0 ? ",\n" : "", formatDocument({ ...file, content })]));
  }
  const rows = records.map(({ path, record, draft }) => ({ path, record, draft }));
  const head = `{"records":[\n${linesOf(rows)}\n],"drafts":[\n${linesOf(drafts)}\n],"attachments":[\n`;
  return new Blob([head, ...parts, "\n]}\n"], { type: "application/json" });
}

/** @param {unknown[]} rows */
const linesOf = (rows) => rows.map(formatDocument).join(",\n");

/** @param {unknown} error */
function nullIfAbsent(error) {
  if (error instanceof DhlrsError && error.kind === "no_blob") return null;
  throw error;
}
