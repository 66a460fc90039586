// A working day of 50 technicians, whose replicas run in Node.

import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "../../js/src/index.js";
import { eventually } from "./field.js";
import { startOffice, textOf, tokenOf } from "./office.js";

const NAMES = Array.from({ length: 50 }, (_, at) => `t${at}`);
const [REASSIGNED, RECEIVER, EXPIRED, LEAVER, EARLY_SHIFT, LATE_SHIFT] = NAMES;
const NOTE = "Pump leaks.\nAsk at the gate.\n";

const forEach = (job) => Promise.all(NAMES.map(job));

test("50 technicians work offline, and nobody's edit is lost unseen or reaches another's store", async (t) => {
  const office = await startOffice(t);
  const [all, storeOf] = [office.dispatcher.store("tech-*"), (name) => office.dispatcher.store(`tech-${name}`)];
  const [devices, replicas] = [{}, {}];
  const open = async (name) => (replicas[name] = await devices[name].open("tech-{sub}", { attachments: "all" }));
  const work = async (name) => {
    assert.deepEqual(Object.keys(await replicas[name].get("orders")), [name]);
    assert.equal(await textOf(replicas[name], `orders.${name}.plan`), `plan for ${name}`);
    await replicas[name].attach(`orders.${name}.photo`, `photo of ${name}`);
    await replicas[name].set(`orders.${name}.note`, NOTE.replace("leaks.", `leaks. ${name} mended it.`), { base: NOTE });
  };
  const takeTablet = async (name) => {
    devices[name].token = tokenOf(name);
    await open(name);
  };

  await forEach(async (name) => {
    await storeOf(name).set(`orders.${name}`, { site: name, note: NOTE, plan: await storeOf(name).upload(`plan for ${name}`) });
    if (name === LATE_SHIFT) return;
    devices[name] = await office.device(tokenOf(name));
    await (await open(name)).sync();
  });
  devices[LATE_SHIFT] = devices[EARLY_SHIFT];
  for (const name of [LATE_SHIFT, EARLY_SHIFT]) {
    await takeTablet(name);
    await replicas[name].sync();
  }
  await replicas[EXPIRED].close();
  devices[EXPIRED].token = tokenOf(EXPIRED, { seconds: 3 });
  await open(EXPIRED);
  await eventually(async () => assert.partialDeepStrictEqual((await replicas[EXPIRED].status()).problems, [{ kind: "token_refused" }]));

  await forEach((name) => devices[name].goOffline());
  await replicas[EXPIRED].close();
  await open(EXPIRED);
  await forEach((name) => name === LATE_SHIFT || work(name));
  assert.deepEqual(await replicas[EARLY_SHIFT].signOut(), { kept: true });
  await takeTablet(LATE_SHIFT);
  await work(LATE_SHIFT);
  await forEach((name) => storeOf(name).set(`orders.${name}.note`, `${NOTE}Dog.\n`, { base: NOTE }));
  await storeOf(REASSIGNED).move(`orders.${REASSIGNED}`, { store: `tech-${RECEIVER}` });
  await office.run("store", "rm", `tech-${LEAVER}`);

  await forEach((name) => devices[name].goOnline());
  await forEach((name) => [EXPIRED, LEAVER, EARLY_SHIFT].includes(name) || replicas[name].sync());
  for (const name of [EXPIRED, EARLY_SHIFT]) {
    assert.equal(await storeOf(name).get(`orders.${name}.photo`), undefined);
    await takeTablet(name);
    await replicas[name].sync();
  }

  const merged = (name) => `Pump leaks. ${name} mended it.\nAsk at the gate.\nDog.\n`;
  const { rows } = await all.query("orders.*");
  const expected = NAMES.filter((name) => name !== LEAVER).map((name) =>
    name === REASSIGNED ? [name, `tech-${RECEIVER}`, `${NOTE}Dog.\n`] : [name, `tech-${name}`, merged(name)],
  );
  assert.deepEqual(rows.map(({ label, store, value }) => [label, store, value.note]).sort(), expected.sort());
  await forEach(async (name) => [REASSIGNED, LEAVER].includes(name) || assert.equal(await textOf(storeOf(name), `orders.${name}.photo`), `photo of ${name}`));
  assert.equal(await textOf(replicas[RECEIVER], `orders.${REASSIGNED}.plan`), `plan for ${REASSIGNED}`);

  const [late, ...others] = await all.conflicts("orders");
  assert.deepEqual([late.store, late.kind, late.record.note, others], [`tech-${REASSIGNED}`, "removed", merged(REASSIGNED), []]);
  const latePhoto = await storeOf(REASSIGNED).fetch(late.path, { hash: late.record.photo.$file.hash });
  assert.equal(await latePhoto.text(), `photo of ${REASSIGNED}`);

  await assert.rejects(replicas[LEAVER].sync(), { kind: "denied" });
  assert.match(await (await replicas[LEAVER].exportUnsent("orders.*")).text(), new RegExp(`${LEAVER} mended it`));

  await forEach(async (name, at) => {
    const [other, client] = [`tech-${NAMES.at(at - 1)}`, connect(office.url, { token: tokenOf(name) })];
    const calls = [client.store(other).get("orders"), client.store(other).set("x", 1), client.store("tech-*").query("orders.*")];
    if (name !== LEAVER) calls.push(client.store(`tech-${name}`).move(`orders.${name}`, { store: other }));
    await Promise.all(calls.map((call) => assert.rejects(call, { kind: "denied" })));
    await assert.rejects((await office.device(tokenOf(name))).open(other), { kind: "denied" });
  });
});
