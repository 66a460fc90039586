// Connects to the node with the tokens of the login, and shows the list of boards or one of them.

import { emptyBoard, showBoard } from "./board.js";
import { connect, labelsOf, pathOf } from "../../../clients/js/src/index.js";
import { $, colourOf, ended, make, onSubmit, restart, show } from "./dom.js";
import { draftOf, keepDraft, openDrafts } from "./drafts.js";

/** @import { DocumentStore } from "../../../clients/js/src/index.js" */
/** @typedef {{ path: string, value: { title: string } }} Tile */

/** The time for which the page reuses a token. The login's tokens are valid for a minute. */
const TOKEN_CACHE_MS = 30_000;
const PRIVATE = "This board is private.";

const ask = async (/** @type {string} */ url) => (await fetch(url)).json();
const urlOf = (/** @type {string} */ owner, /** @type {string} */ board) => `/?${new URLSearchParams({ owner, board })}`;

addEventListener("unhandledrejection", (event) => {
  const { kind, message } = event.reason;
  const refusal = { no_token: "You are signed out.", denied: PRIVATE }[String(kind)];
  if (!refusal) return void ($("#problem").textContent = message);
  end(refusal);
  event.preventDefault();
});
$("main").oninput = () => $("#problem").replaceChildren();
// A closed tab loses its drafts.
onbeforeunload = (event) => void ((draftOf("outbox") || $("#notices .waiting")) && event.preventDefault());
// The user may have changed since the browser has cached this page.
onpageshow = ({ persisted }) => void (persisted && restart());

const { owner, board, wrong } = Object.fromEntries(new URLSearchParams(location.search));
const me = await ask("/me");

// All tabs share the session cookie. So a sign-in or a sign-out in one tab reloads the others.
const tabs = new BroadcastChannel("board-user");
tabs.onmessage = (/** @type {{ data: unknown }} */ { data }) => data !== (me?.name ?? null) && restart();
tabs.postMessage(me?.name ?? null);

if (me) {
  const store = connect(me.nodeUrl, { token: cachedToken(), retryMs: 45_000 }).store("main");
  const path = owner && board ? pathOf(["boards", owner, board]) : "";
  await openDrafts(me.name, path);
  $("#account").hidden = false;
  $("#account span").textContent = me.name;
  if (!path) showHome(store);
  else if (owner === me.name) showBoard(store, path, me.name);
  else showAsGuest(store, path);
} else {
  $("#sign-in").action = `/sign-in${location.search}`;
  $("#sign-in").hidden = false;
  if (wrong !== undefined) $("#problem").textContent = "This name has another password.";
}

/** The client asks for the token at each operation, so the page keeps it for a while, as a sign-in library does. */
function cachedToken() {
  /** @type {Promise<string | null>} */
  let token;
  let renewAtMs = 0;
  return (/** @type {string | undefined} */ refused) => {
    if (!refused && Date.now() < renewAtMs) return token;
    renewAtMs = Date.now() + TOKEN_CACHE_MS;
    // With `user`, the page gets no token of another user, who may have signed in meanwhile.
    token = ask(`/token?${new URLSearchParams({ user: me.name, owner: owner ?? "", board: board ?? "" })}`);
    token.catch(() => (renewAtMs = 0));
    return token;
  };
}

/** @param {(rows: Tile[]) => void} take Gets the boards of others to which the user is invited, and each change. */
function followInvitations(take) {
  /** @type {EventSource | undefined} */
  let source;
  // All tabs share six connections to the login, so a hidden tab gives up its stream.
  const follow = () => {
    source?.close();
    if (document.hidden) return;
    source = new EventSource(`/invitations?user=${me.name}`);
    source.onmessage = ({ data }) => take(JSON.parse(data));
  };
  document.addEventListener("visibilitychange", follow);
  follow();
}

/** @type {(store: DocumentStore, path: string) => void} */
function showAsGuest(store, path) {
  /** @type {boolean | undefined} */
  let wasInvited;
  followInvitations((rows) => {
    const isInvited = rows.some((row) => row.path === path);
    if (!isInvited) end(PRIVATE);
    else if (wasInvited === undefined) showBoard(store, path, me.name);
    else if (!wasInvited) restart();
    wasInvited = isInvited;
  });
}

/** @param {string} cause Takes the data off the page, and stops its requests to the node. */
function end(cause) {
  ended.abort(new Error(cause));
  $("main").replaceChildren();
  $("#offline").hidden = true;
  $("#problem").textContent = cause;
  document.title = "Boards";
}

/** @param {DocumentStore} store */
function showHome(store) {
  /** @type {Record<string, Tile[]>} */
  const tiles = { own: [], shared: [] };
  const draw = (/** @type {object} */ change) => $("#home nav")?.replaceChildren(...Object.values(Object.assign(tiles, change)).flat().map(tileOf));
  $("#home").hidden = false;
  show(store.view(`boards.${me.name}.*`, { fields: ["title"] }), ({ rows }) => draw({ own: rows }));
  followInvitations((rows) => draw({ shared: rows }));
  onSubmit($("#create"), "title", async (title) => {
    // A second attempt uses the label of the first, which may have arrived unanswered.
    const label = draftOf("label") ?? crypto.randomUUID();
    keepDraft("label", label);
    await store.update(["boards", me.name, label], (stored) => ({ ...(stored ?? emptyBoard(title)), title }));
    keepDraft("label", null);
    location.href = urlOf(me.name, label);
  });
}

/** @param {Tile} row */
function tileOf({ path, value }) {
  const [, owner, board] = labelsOf(path);
  const tile = make("tile", { href: urlOf(owner, board) });
  tile.style.background = colourOf(board);
  $("strong", tile).textContent = value.title;
  $("small", tile).textContent = owner === me.name ? "Your board" : `Shared by ${owner}`;
  return tile;
}
