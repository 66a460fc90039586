// The finder, the names of writers, and the states of nodes, mirrors, clusters and brokers.

import assert from "node:assert/strict";
import { test } from "node:test";

import { TestNode } from "../../../../clients/js/test/node.js";
import { freePort } from "../../../../clients/js/test/ports.js";
import { button, eventually, rowOf, shows } from "./browser.js";
import { ANNA, holds, labelled, open, proxyOf, signIn, started, view } from "./desk.js";

test("the finder finds labels with dots and slashes", async (t) => {
  const { node, store } = await started(t);
  await store.set("", { orders: { "user.7@example.com": { total: 5 } }, types: { "text/plain": 1 } });
  const page = await open(t, node.url, "store=main");
  await rowOf(page, "orders").waitFor();
  for (const [text, selector, shown] of [
    ["orders/user.7@example.com", "#details-head h2", /^main\s*orders\s*user\.7@example\.com$/],
    ["orders.user.7@example.com.total", "#details-head h2", /example\.com\s*total$/],
    ["types/text/plain", "#details-head h2", /types\s*text\/plain$/],
    ["orders/user.8@example.com", "#find-note", /^Nothing is at orders\/user\.8/],
    ["orders/user.7@example.com/*", "#matches", /total\s+5/],
  ]) {
    await labelled(page, "Path or pattern").fill(text);
    await page.keyboard.press("Enter");
    await shows(page, selector, shown);
  }
});

test("a mirror whose source is down is not live, also for a token with a scope", async (t) => {
  const source = await started(t, "--name test/source");
  await source.store.set("n", 1);
  const { node } = await started(t, `--store copy=mirror:test/source/main --connect ${source.node.wsUrl}`, [`${ANNA} read copy`]);
  const page = await open(t, node.url, "store=copy");
  await signIn(page, ANNA);
  await rowOf(page, "n").waitFor();
  await shows(page, "#link", /^live$/);
  await source.node.kill();
  await shows(page, "#away", /mirror is not keeping up/);
  await shows(page, "#link", /^stale$/);
});

test("writers have names: a local user, and a replica behind another one", async (t) => {
  const options = "--store field=replicated --store main";
  const middle = await started(t, `--name test/middle ${options}`);
  const [far, near] = await Promise.all(["far", "near"].map((name) => started(t, `--name test/${name} --data data ${options} --connect ${middle.node.wsUrl}`)));
  await far.client.store("field").set("n", 1);
  await near.node.run("set", "//main/n", "2");
  await holds(near.client.store("field"), "n", 1);
  const page = await open(t, near.node.url, "store=field&path=n");
  await shows(page, ".write strong", /^test\/far$/);
  await page.goto(`${near.node.url}/#store=main&path=n`);
  await button(page, "Show").click();
  await shows(page, ".write strong", /^local user/);
  assert.doesNotMatch(await page.innerText("#details"), /[0-9a-f]{8}/);
});

test("while the node hangs, Details does not show the previous selection", async (t) => {
  const { node, store } = await started(t);
  await store.set("", { first: { name: "old" }, second: 2, third: 3 });
  const page = await open(t, await proxyOf(t, node, ({ url }) => url.includes("/second") && "hang"), "store=main&path=first");
  await labelled(page, "name").waitFor();
  await rowOf(page, "second").click();
  await shows(page, "#details-pane", /^main\s*second\s+Reading…$/);
  await rowOf(page, "third").click();
  await eventually(async () => assert.equal(await page.innerText("#shown-value"), "3"), 10_000);
});

test("the card of a cluster shows its members, and the loss of one", async (t) => {
  const peers = await Promise.all([1, 2, 3].map(async () => `ws://127.0.0.1:${await freePort()}`));
  const members = peers.map((listenUrl) => Object.assign(new TestNode("--cluster=shop", "--data=data", ...peers.map((url) => `--peer=${url}`)), { listenUrl }));
  t.after(() => Promise.all(members.map((member) => member.stop())));
  await Promise.all(members.map((member) => member.start()));
  const page = await open(t, members[0].url, "view=node");
  const card = '[data-key="Cluster shop"]';
  await shows(page, card, /3 of 3\s+Leader\s+\S+\/shop-.*leader\s+ready/s);
  assert.equal(await page.locator(`${card} tbody tr`).count(), 3);
  await members[2].kill();
  await shows(page, `${card} dd .warn`, /^2 of 3$/);
});

test("the cards of a broker show its topic, and the changes that wait while it is down", async (t) => {
  const topic = `redis://127.0.0.1:${await freePort()}/shop`;
  const { node, store } = await started(t, `--data data --publish main/said.**=${topic}`);
  for (const word of ["a", "b"]) await store.set(["said", word], 1);
  const page = await open(t, node.url, "view=node");
  await shows(page, '[data-key="Topics"] tbody', new RegExp(`^main\\s+said\\.\\*\\*\\s+${topic}\\s+publish`));
  await page.locator('[data-key="Topics"] .state.warn').waitFor();
  await shows(page, '[data-key="Backlogs"] tbody', new RegExp(`${topic}\\s+[1-9]`));
});

test("among 10,000 stores, a filter finds one", async (t) => {
  const { node, client } = await started(t, "--store s9876 --store s9999");
  const copies = ([row]) => Array.from({ length: 10_000 }, (_, at) => ({ ...row, name: `s${at}`, address: row.address?.replace(/\d+$/, at) }));
  const url = await proxyOf(t, node, ({ url }) => /^\/v2\/(stores|status)$/.test(url) && ((json) => ({ ...json, stores: copies(json.stores) })));
  await client.store("s9876").set("n", 1);
  const page = await open(t, url, "store=s9999");
  await shows(page, "#stores", /s9999.*and 9,899 more/s);
  await labelled(page, "Filter the stores").fill("9876");
  await page.locator("#stores a").click();
  await rowOf(page, "n").waitFor();
  await view(page, "Node");
  await shows(page, '[data-key="Stores"] tbody', /^s9876[^\n]+$/);
  await shows(page, "#link", /^live$/);
});
