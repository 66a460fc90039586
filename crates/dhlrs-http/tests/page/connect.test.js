// The client in a page: many watches, lost answers, and a cluster that loses its leader.

import assert from "node:assert/strict";
import { request } from "node:http";
import { test } from "node:test";

import { connect } from "../../../../clients/js/src/index.js";
import { TestNode, mockServer, passSocket } from "../../../../clients/js/test/node.js";
import { freePort } from "../../../../clients/js/test/ports.js";
import { eventually, launch } from "./browser.js";

const [ADDS, PATHS, DROP_EVERY] = [1_000, 200, 7];

test("a page follows 200 paths, and its 1,000 adds give 1,000", { timeout: 600_000 }, async (t) => {
  const peers = await Promise.all([1, 2, 3].map(async () => `ws://127.0.0.1:${await freePort()}`));
  const members = peers.map((listenUrl) =>
    Object.assign(new TestNode("--cluster=main", "--data=data", ...peers.map((url) => `--peer=${url}`)), { listenUrl }));
  const browser = await launch();
  t.after(() => Promise.all([browser.close(), ...members.map((member) => member.stop())]));
  await Promise.all(members.map((member) => member.start()));
  let answers = 0;
  // Member N is below /N/.
  const proxy = await mockServer(t, (from, to) => {
    const member = members[from.url[1]];
    if (!member) return to.writeHead(200, { "Content-Type": "text/html" }).end();
    const onward = request(member.url + from.url.slice(2), { method: from.method, headers: from.headers, agent: false }, (answer) => {
      answer.on("error", () => to.destroy());
      if (from.url.includes("?add") && ++answers % DROP_EVERY === 0) to.destroy();
      else answer.pipe(to.writeHead(answer.statusCode, answer.headers));
    });
    to.on("close", () => onward.destroy());
    from.pipe(onward).on("error", () => to.destroy());
  }, (from, socket) => {
    // The last member gets separate requests.
    if (from.url[1] === "2") return socket.destroy();
    passSocket(members[from.url[1]], from, socket).on("data", (piece) => {
      const lost = [...String(piece).matchAll(/"value":\d+/g)].filter(() => ++answers % DROP_EVERY === 0);
      if (lost.length > 0) socket.destroy();
      else socket.write(piece);
    });
  });
  const page = await browser.newPage();
  await page.goto(proxy);
  await page.exposeFunction("killLeader", () => eventually(async () => {
    const all = await Promise.all(members.map((member) => connect(member.url).status()));
    const leader = members[all.findIndex(({ node, stores }) => node === stores[0].cluster.leader)];
    await leader.kill();
    await leader.start();
  }));
  const sums = await page.evaluate(async ([adds, paths]) => {
    const { connect } = await import("/0/page/client/index.js");
    const store = connect([0, 1, 2].map((at) => `${location.origin}/${at}`), { retryMs: 45_000 }).store("main");
    const names = Array.from({ length: paths }, (_, at) => `v${at}`);
    const seen = names.map(async (name) => {
      for await (const value of store.follow(`all.${name}`)) if (value === name) return;
    });
    const sums = [];
    let [begun, killed] = [0, Promise.resolve()];
    await Promise.all([1, 2, 3, 4].map(async () => {
      while (begun++ < adds) {
        if (begun % 300 === 0) await (killed = killed.then(globalThis.killLeader));
        sums.push((await store.add("n", 1)).value);
      }
    }));
    await store.set("all", new Map(names.map((name) => [name, name])));
    await Promise.all(seen);
    return [...sums.sort((a, b) => a - b), await store.get("n")];
  }, [ADDS, PATHS]);
  assert.deepEqual(sums, [...Array.from({ length: ADDS }, (_, at) => at + 1), ADDS]);
  assert.ok(answers > ADDS * (1 + 1 / DROP_EVERY));
});
