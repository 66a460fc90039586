// A holder for `cluster/holders.rs` of dhlrs-cli. Usage: holder.mjs MODULE NAME TTL_S URL…

import { appendFileSync, existsSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [module, name, ttlS, ...urls] = process.argv.slice(2);
const shop = (await import(module)).connect(urls).store("shop");

async function takeTurn(lock) {
  const count = (await shop.get("count")) + 1;
  while (existsSync(`${name}.stay`)) {
    writeFileSync(`${name}.stays`, "");
    await sleep(100);
  }
  await shop.set("count", count, { if: lock });
  appendFileSync("turns", `${name} ${count} ${lock.token}\n`);
}

while (!existsSync("stop")) {
  await shop.lock("locks.till", takeTurn, { ttlMs: ttlS * 1000 });
}
