// Executes the steps of `bench/scripts/sweep.py` through the JavaScript client, or a replica in Chromium. That script describes
// the protocol. The arguments are `javascript` and the node's URL, or `browser`, the URL at which its base listens, and an index.

import { createInterface } from "node:readline";

import { connect } from "../../clients/js/src/index.js";

/** @typedef {{ op: string, path: string, value: any, options: object }} Step */

const [name, url, index] = process.argv.slice(2);
/** @type {(() => Promise<void>) | undefined} */
let end;
try {
  const run = name === "browser" ? await inBrowser() : inNode();
  console.log('""');
  for await (const line of createInterface({ input: process.stdin })) console.log(JSON.stringify(await run(line)));
} finally {
  await end?.();
}
process.exit();

/** @returns {(line: string) => Promise<string>} */
function inNode() {
  const connection = connect(url);
  const store = Object.assign(connection.store("shop"), { status: () => connection.status() });
  return (line) => execute(store, JSON.parse(line));
}

/** @returns {Promise<(line: string) => Promise<string>>} */
async function inBrowser() {
  const { Base } = await import("../../clients/js-replica/test/field.js");
  const base = await Base.start({ after: (own) => (end = own) }, { options: ["--listen", url, "--index", `field/${index}`], testMsMax: 2 ** 31 - 1 });
  const phone = await base.phone("sweep");
  const page = await phone.emptyTab();
  await page.evaluate(`self.execute = ${execute}`);
  return async (line) => {
    if (line.includes('"op": "offline"')) phone.goOffline({ onlyLinks: true });
    return page.evaluate(async ([line, join]) => {
      const reopen = async () => {
        await self.field?.close();
        self.field = await (await import("/app/dhlrs/index.js")).openReplica({ store: "field", join });
      };
      for (const step of JSON.parse(line)) {
        if (step.op === "watch") step.options.items = true;
        if (step.op === "reopen") await reopen();
        else if (step.op !== "offline") {
          const error = await self.execute(self.field, [step]);
          if (error) return error;
        }
      }
      return "";
    }, [line, phone.link]);
  };
}

/**
 * Returns the first error, or an empty string. A page gets this function as text, so it uses nothing else of this module.
 *
 * @param {any} store
 * @param {Step[]} steps
 * @returns {Promise<string>}
 */
async function execute(store, steps) {
  try {
    for (const { op, path, value, options } of steps) {
      const method = op.replace(/_(.)/g, (_, letter) => letter.toUpperCase());
      if (op === "follow" || op === "watch") await (globalThis.events = store[op](path, options)[Symbol.asyncIterator]()).next();
      else if (op === "next") await globalThis.events.next();
      else if (op === "close") await globalThis.events?.return();
      else if (!store[method]) return "unsupported";
      else if (op === "status" || op === "sync") await store[op]();
      else if (op === "query_all") await Array.fromAsync(store.queryAll(path));
      else if (op === "update") await store.update(path, (record) => ({ ...record, total: value }));
      else if (op === "transaction") await store.transaction(value);
      else if (op === "lock") await store.lock(path, () => {});
      else await (value === null ? store[method](path, options) : store[method](path, value, options));
    }
    return "";
  } catch (error) {
    return String(error);
  }
}
