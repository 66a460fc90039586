// `examples/board` in Chromium.

import assert from "node:assert/strict";
import { test } from "node:test";

import {
  DESKTOP, PHONE, add, browser, card, column, enter, eventually, exceptions, has, hasPhoto, kill, photo, picture, shows, signIn, start, statuses, swipe,
} from "./rig.js";

test("two users edit a board through a restart, and a third sees none of it", async () => {
  const ana = await signIn("ana", DESKTOP);
  await enter(ana.getByLabel("New board"), "Garden party");
  await shows(ana, "#board h1", /Garden party/);
  for (const text of ["Borrow ten chairs", "Bake a lemon cake", "Hang the lanterns"]) await add(ana, "To do", text);
  await enter(ana.getByLabel("Name of a guest"), "Ben");
  await shows(ana, "#guests", /ben/);
  const ben = await signIn("ben", PHONE);
  await shows(ben, "nav", /Shared by ana/);
  await picture(ben, "home");
  await ben.getByText("Garden party").click();
  const bothHave = (...columns) => Promise.all([ana, ben].map((page) => has(page, ...columns)));
  await bothHave(["Borrow ten chairs", "Bake a lemon cake", "Hang the lanterns"], [], []);
  for (const page of [ana, ben]) await eventually(async () => assert.equal(await page.locator(".avatar").count(), 2));

  await card(ana, 2).locator(".grip").dragTo(card(ana, 0), { targetPosition: { x: 40, y: 4 } });
  await bothHave(["Hang the lanterns", "Borrow ten chairs", "Bake a lemon cake"], [], []);
  await card(ben, 0).locator("input").setInputFiles({ name: "lanterns.png", mimeType: "image/png", buffer: await photo(ben) });
  await Promise.all([ana, ben].map(hasPhoto));
  await swipe(ben, card(ben, 0).locator(".grip"), column(ben, "Doing"));
  await bothHave(["Borrow ten chairs", "Bake a lemon cake"], ["Hang the lanterns"], []);
  await Promise.all([ana, ben].map(hasPhoto));

  await kill();
  await shows(ana, "header", /Reconnecting/);
  await add(ana, "Done", "Send the invitations");
  await add(ben, "Doing", "Make a playlist");
  await start();
  await bothHave(["Borrow ten chairs", "Bake a lemon cake"], ["Hang the lanterns", "Make a playlist"], ["Send the invitations"]);
  await picture(ana, "board");
  await picture(ben, "phone");

  await ben.getByLabel("Filter cards").fill("LEMON");
  await has(ben, ["Bake a lemon cake"], [], []);
  await card(ana, 0).locator("textarea").fill("Buy lemonade");
  await card(ana, 0).locator(".grip").press("ArrowRight");
  await has(ben, ["Bake a lemon cake"], ["Buy lemonade"], []);
  await has(ana, ["Bake a lemon cake"], ["Hang the lanterns", "Make a playlist", "Buy lemonade"], ["Send the invitations"]);
  await card(ana, 0).getByTitle("Remove").click();
  await has(ben, [], ["Buy lemonade"], []);
  for (const page of [ana, ben]) assert.equal(await page.locator("#problem").textContent(), "");

  const cleo = await signIn("cleo", DESKTOP);
  await shows(cleo, "#home", /Your boards/);
  const invitations = () => new Promise((resolve) => (new EventSource("/invitations").onmessage = ({ data, target }) => resolve(data, target.close())));
  assert.equal(await cleo.evaluate(invitations), "[]");
  await cleo.goto(ana.url());
  await shows(cleo, "#problem", /private/);
  assert.doesNotMatch(await cleo.content(), /Garden/);
  await has(cleo);
  const board = `boards.ana.${new URL(ana.url()).searchParams.get("board")}`;
  const paths = [board, `${board}.doing.*`, "boards.ana", "boards.*", "accounts", "sessions"];
  assert.deepEqual(await statuses(cleo, paths), [403, 403, 403, 403, 403, 403]);
  assert.deepEqual(await statuses(ben, paths), [200, 200, 403, 403, 403, 403]);

  await ana.getByTitle("Remove ben").click();
  await eventually(async () => assert.deepEqual(await statuses(ben, [board]), [403]));
  await ben.getByText("Sign out").click();
  await ben.getByLabel("Name", { exact: true }).fill("ana");
  await enter(ben.getByLabel("Password"), "a guess");
  await shows(ben, "#problem", /another password/);
  await picture(ben, "sign-in");
  await shows(ana, "#present", /^AN$/);
  assert.deepEqual(exceptions, []);
});

test("typed text follows a card that another page moves", async () => {
  const eva = await signIn("eva", DESKTOP);
  await enter(eva.getByLabel("New board"), "Fair");
  await shows(eva, "#board h1", /Fair/);
  await add(eva, "To do", "Rent a tent");
  const other = await signIn("eva", DESKTOP);
  await other.getByText("Fair").click();
  await card(eva, 0).locator("textarea").fill("Rent two tents");
  await card(other, 0).locator(".grip").press("ArrowRight");
  await has(eva, [], ["Rent two tents"], []);
  await eva.getByLabel("Filter cards").focus();
  await has(other, [], ["Rent two tents"], []);
});

test("a second tab follows a sign-out and the next sign-in", async () => {
  const context = await browser.newContext(DESKTOP);
  const first = await signIn("finn", DESKTOP, context);
  await enter(first.getByLabel("New board"), "Diary");
  await shows(first, "#board h1", /Diary/);
  const second = await context.newPage();
  await second.goto(first.url());
  await shows(second, "#board h1", /Diary/);
  await first.getByText("Sign out").click();
  await second.getByLabel("Password").waitFor();
  await signIn("gus", DESKTOP, context);
  await shows(second, "#problem", /private/);
  assert.doesNotMatch(await second.content(), /Diary/);
});

test("a board with an impossible label is private like any other", async () => {
  const dora = await signIn("dora", DESKTOP);
  await shows(dora, "#home", /Your boards/);
  for (const query of ["owner=%0A&board=b", `owner=ana&board=${"b".repeat(2_000)}`, "owner=ana&board=%00"]) {
    const token = await dora.evaluate(async (url) => (await fetch(url)).json(), `/token?${query}`);
    assert.equal(JSON.parse(Buffer.from(token.split(".")[1], "base64url")).guest, undefined);
  }
});
