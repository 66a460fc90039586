// Invitations, links and the focus on the board.

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import {
  DESKTOP, browser, card, enter, eventually, exceptions, fillSignIn, guestOf, has, picture, ports, shows, signIn, withBoard,
} from "./rig.js";

afterEach(() => assert.deepEqual(exceptions, []));

test("an invited user sees the board without a reload, in the list and at its link", async () => {
  const owner = await withBoard("ana", ["Paint"]);
  const [home, link] = [await signIn("ben", DESKTOP), await signIn("ben", DESKTOP)];
  await shows(home, "#home", /Your boards/);
  await link.goto(owner.url());
  await shows(link, "#problem", /private/);
  await enter(owner.getByLabel("Name of a guest"), "ben");
  await shows(home, "nav", /Plans of ana\s+Shared by ana/);
  await has(link, ["Paint"], [], []);
  await owner.getByTitle("Remove ben").click();
  await home.locator(".tile").waitFor({ state: "detached" });
});

test("a sign-in returns to the board's link, also after a wrong password, and to no other site", async () => {
  const owner = await withBoard("cleo", ["Paint"]);
  const page = await browser.newPage(DESKTOP);
  await page.goto(owner.url());
  await fillSignIn(page, "cleo", "a guess");
  await shows(page, "#problem", /another password/);
  await fillSignIn(page, "cleo");
  await has(page, ["Paint"], [], []);
  assert.equal(page.url(), owner.url());

  const body = new URLSearchParams({ name: "cleo", password: "the password of cleo" });
  const answer = await fetch(`http://127.0.0.1:${ports[0]}/sign-in?owner=//elsewhere.invalid&board=b`, { method: "POST", body, redirect: "manual" });
  assert.equal(answer.headers.get("Location"), "/");
});

test("the focus follows a moved card, and so does the caret", async () => {
  const page = await withBoard("dora", ["One", "Two"]);
  await card(page, 0).locator(".grip").focus();
  const moves = [
    ["ArrowDown", ["Two", "One"], [], []],
    ["ArrowRight", ["Two"], ["One"], []],
    ["ArrowRight", ["Two"], [], ["One"]],
    ["ArrowLeft", ["Two"], ["One"], []],
  ];
  for (const [key, ...columns] of moves) {
    await page.keyboard.press(key);
    await has(page, ...columns);
  }

  const guest = await guestOf(page, "dan");
  await card(page, 0).locator("textarea").press("Home");
  await page.keyboard.type("Twenty");
  await card(guest, 0).locator(".grip").press("ArrowRight");
  await has(page, [], ["One", "TwentyTwo"], []);
  await page.keyboard.type("-");
  await page.keyboard.press("Tab");
  await has(guest, [], ["One", "Twenty-Two"], []);
});

test("a removed guest's page drops the board, keeps the typed text, and stops reconnecting", async () => {
  const owner = await withBoard("eva", ["Paint"]);
  const guest = await guestOf(owner, "emil");
  const calls = [];
  guest.on("request", (request) => calls.push(request.url()));
  guest.on("websocket", (socket) => calls.push(socket.url()) && socket.on("framesent", ({ payload }) => /"url"/.test(payload) && calls.push(payload)));
  await guest.clock.install();
  await guest.reload();
  await card(guest, 0).locator("textarea").fill("Half a thou");
  await owner.getByTitle("Remove emil").click();
  await shows(guest, "footer", /private.*“Half a thou” is not saved/s);
  assert.doesNotMatch(await guest.content(), /Plans|Paint/);
  await picture(guest, "removed");

  await eventually(async () => assert.equal(await owner.locator(".avatar").count(), 1));
  calls.length = 0;
  await guest.clock.runFor(120_000);
  await sleep(1_000);
  assert.deepEqual(calls, []);
  assert.doesNotMatch(await guest.innerText("header"), /Reconnecting/);
  await has(owner, ["Paint"], [], []);
});
