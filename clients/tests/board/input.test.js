// The board loses no input.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { connect } from "../../js/src/index.js";
import {
  PHONE, add, card, column, enter, eventually, exceptions, fillSignIn, guestOf, has, hasPhoto, kill, photo, picture, ports, press, shows, start, withBoard,
} from "./rig.js";

afterEach(() => assert.deepEqual(exceptions, []));

const newCardOf = (page) => column(page, "Doing").getByLabel("Add a card");
const isSettled = (page) => eventually(async () => assert.equal(await page.locator("footer").textContent().then((text) => text.trim()), ""));

/** While `line.isDeaf`, the node's answers are lost. While `line.isMute`, the page's calls are. */
async function faultyLine(page) {
  const line = {};
  await page.routeWebSocket(/socket/, (socket) => {
    const node = socket.connectToServer();
    node.onMessage((message) => line.isDeaf || socket.send(message));
    socket.onMessage((message) => line.isMute || node.send(message));
  });
  await page.reload();
  await page.locator(".card").first().waitFor();
  return line;
}

test("typed text survives a reload, Back and a click elsewhere", async () => {
  const page = await withBoard("ana", ["Rent a tent"]);
  await newCardOf(page).fill("Half a thou");
  await page.getByLabel("Name of a guest").fill("be");
  await card(page, 0).locator("textarea").fill("Rent two tents");
  await page.reload();
  await has(page, ["Rent two tents"], [], []);
  await isSettled(page);

  await page.goBack();
  await page.getByLabel("New board").fill("Holi");
  await page.reload();
  await eventually(async () => assert.equal(await page.getByLabel("New board").inputValue(), "Holi"));
  await page.locator(".tile").click();
  await has(page, ["Rent two tents"], [], []);
  assert.deepEqual([await newCardOf(page).inputValue(), await page.getByLabel("Name of a guest").inputValue()], ["Half a thou", "be"]);
});

test("a draft is shown to no other tab and no other user, and waits for its user", async () => {
  const page = await withBoard("ben", ["Paint"]);
  const url = page.url();
  await enter(page.getByLabel("Name of a guest"), "bea");
  await shows(page, "#guests", /bea/);
  await newCardOf(page).fill("A secret of ben");
  // Like a duplicated tab, it gets a copy of `sessionStorage`.
  const [second] = await Promise.all([page.waitForEvent("popup"), page.evaluate(() => void open(location.href))]);
  await has(second, ["Paint"], [], []);
  assert.equal(await newCardOf(second).inputValue(), "");

  for (const [name, draft] of [["bea", ""], ["ben", "A secret of ben"]]) {
    await press(second, "Sign out");
    await page.getByLabel("Password").waitFor();
    await fillSignIn(second, name);
    await shows(page, "#account span", new RegExp(name));
    await has(page, ["Paint"], [], []);
    assert.deepEqual([page.url(), await newCardOf(page).inputValue()], [url, draft]);
  }
});

test("an unsent card is not sent with the token of the next user", async () => {
  const page = await withBoard("cleo", ["Paint"]);
  const guest = await guestOf(page, "carl");
  await page.clock.install();
  const line = await faultyLine(page);
  line.isMute = true;
  await add(page, "Doing", "Written by cleo");
  // No other tab announces this change of the user.
  await page.context().addCookies(await guest.context().cookies());
  await Promise.all([page.waitForEvent("load"), page.clock.fastForward(46_000)]);
  line.isMute = false;
  await page.reload();
  await shows(page, "#account span", /carl/);
  await add(page, "Doing", "Written by carl");
  await has(guest, ["Paint"], ["Written by carl"], []);

  await press(page, "Sign out");
  await fillSignIn(page, "cleo");
  await page.locator(".tile").click();
  await has(guest, ["Paint"], ["Written by carl", "Written by cleo"], []);
});

test("cards and an edit outlast an outage of 50 s, and a closing tab asks", async () => {
  const page = await withBoard("dora", ["Paint"], PHONE);
  await kill();
  for (const text of ["First", "Second"]) await add(page, "Doing", text);
  await card(page, 0).locator("textarea").fill("Paint twice");
  await page.getByLabel("Filter cards").focus();
  await shows(page, "#notices", /Waiting to save “First”.*“Second”.*“Paint twice”/s);
  await picture(page, "outage");
  const [question] = await Promise.all([page.waitForEvent("dialog"), page.close({ runBeforeUnload: true })]);
  await question.dismiss();
  await sleep(50_000);
  await start();
  await isSettled(page);
  await page.reload();
  await has(page, ["Paint twice"], ["First", "Second"], []);
});

test("a card whose answer is lost is added once, also after a reload", async () => {
  const page = await withBoard("eva", ["Paint"]);
  const guest = await guestOf(page, "emil");
  const line = await faultyLine(page);
  line.isDeaf = true;
  await add(page, "Doing", "Once");
  await has(guest, ["Paint"], ["Once"], []);
  await shows(page, "#notices", /Waiting to save “Once”/);
  line.isDeaf = false;
  await page.reload();
  await add(page, "Doing", "Next");
  await has(guest, ["Paint"], ["Once", "Next"], []);
  await isSettled(page);
});

test("a refused edit is marked and in sight, and its text can still be saved", async () => {
  const texts = Array.from({ length: 20 }, (_, at) => `Task ${at}`);
  const page = await withBoard("finn", texts, PHONE);
  const guest = await guestOf(page, "fay");
  const textOf = (own) => card(own, 12).locator("textarea");
  const leave = (own) => textOf(own).blur();
  await textOf(page).fill("Mine");
  await textOf(guest).fill("Theirs");
  await leave(guest);
  await isSettled(guest);
  await leave(page);
  await shows(page, "#notices", /“Mine” is not saved. Another user has written “Theirs”/);
  const { y, height } = await page.locator("#notices .refused").boundingBox();
  assert.ok((await page.evaluate(() => scrollY)) > 0 && y >= 0 && y + height <= PHONE.viewport.height + 1);
  assert.match(await card(page, 12).evaluate((own) => getComputedStyle(own, "::after").content), /Not saved/);
  await textOf(page).evaluate((own) => own.scrollIntoView({ block: "center" }));
  await picture(page, "refused");

  await page.reload();
  await shows(page, "#notices", /“Mine” is not saved/);
  assert.deepEqual([await textOf(page).inputValue(), await textOf(guest).inputValue()], ["Mine", "Theirs"]);
  await press(page, "Save mine");
  await has(guest, texts.with(12, "Mine"), [], []);

  await textOf(page).fill("Rescued");
  await card(guest, 12).getByTitle("Remove").click();
  await shows(page, "#notices", /“Rescued” is not saved. Its card was removed/);
  await press(page, "Add as a new card");
  await has(guest, [...texts.toSpliced(12, 1), "Rescued"], [], []);
  await isSettled(page);
});

test("a double click on Remove removes one card, and Undo brings it back with its photo", async () => {
  const page = await withBoard("gus", ["One", "Two", "Three", "Four"]);
  const { x, y } = await card(page, 1).getByTitle("Remove").boundingBox();
  await page.mouse.click(x + 16, y + 16);
  await has(page, ["One", "Three", "Four"], [], []);
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await press(page, "Undo");
  await has(page, ["One", "Two", "Three", "Four"], [], []);

  await card(page, 2).locator("input").setInputFiles({ name: "lanterns.png", mimeType: "image/png", buffer: await photo(page) });
  await hasPhoto(page);
  await card(page, 2).getByTitle("Remove").click();
  await has(page, ["One", "Two", "Four"], [], []);
  await picture(page, "undo");
  await press(page, "Undo");
  await isSettled(page);
  await page.reload();
  await has(page, ["One", "Two", "Three", "Four"], [], []);
  await hasPhoto(page);

  const token = await page.evaluate(async () => (await fetch("/token")).json());
  const store = connect(`http://127.0.0.1:${ports[1]}`, { token }).store("main");
  const expiries = async (bag) => Promise.all((await store.matches(`boards.gus.*.${bag}.*`)).map(async ({ path }) => (await store.timeToLive(path)) > 0));
  assert.deepEqual(await Promise.all(["todo", "receipts", "removed"].map(expiries)), [Array(4).fill(false), Array(4).fill(true), [true, true]]);
});
