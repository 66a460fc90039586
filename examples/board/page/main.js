// Connects to the node with the tokens of the login, and shows the list of boards or one of them.

import { emptyBoard, showBoard } from "./board.js";
import { connect, labelsOf, pathOf } from "../../../clients/js/src/index.js";
import { $, colourOf, make, onSubmit, show } from "./dom.js";

/** The time for which the page reuses a token. The login's tokens are valid for a minute. */
const TOKEN_CACHE_MS = 30_000;

const ask = async (/** @type {string} */ url) => (await fetch(url)).json();
const urlOf = (/** @type {string} */ owner, /** @type {string} */ board) => `/?${new URLSearchParams({ owner, board })}`;

addEventListener("unhandledrejection", (event) => {
  const { kind, message } = event.reason;
  const refusal = { no_token: "You are signed out.", denied: "This board is private." }[String(kind)];
  $("#problem").textContent = refusal ?? message;
  if (!refusal) return;
  $("#board").hidden = true;
  event.preventDefault();
});
$("main").oninput = () => $("#problem").replaceChildren();

const { owner, board, wrong } = Object.fromEntries(new URLSearchParams(location.search));
const me = await ask("/me");

// All tabs share the session cookie. So a sign-in or a sign-out in one tab reloads the others.
const tabs = new BroadcastChannel("board-user");
tabs.onmessage = (/** @type {{ data: unknown }} */ { data }) => data !== (me?.name ?? null) && location.reload();
tabs.postMessage(me?.name ?? null);

if (me) {
  const store = connect(me.nodeUrl, { token: cachedToken(), retryMs: 45_000 }).store("main");
  $("#account").hidden = false;
  $("#account span").textContent = me.name;
  if (owner && board) showBoard(store, pathOf(["boards", owner, board]), me.name);
  else showHome(store);
} else {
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
    token = ask(`/token${location.search}`);
    token.catch(() => (renewAtMs = 0));
    return token;
  };
}

/** @param {import("../../../clients/js/src/index.js").DocumentStore} store */
function showHome(store) {
  $("#home").hidden = false;
  show(store.view(`boards.${me.name}.*`, { fields: ["title"] }), ({ rows }) => {
    $("#home nav").replaceChildren(...[...rows, ...me.invitations].map(tileOf));
  });
  onSubmit($("#create"), async (title) => {
    const { label } = await store.append(["boards", me.name], emptyBoard(title), { keyed: true });
    location.href = urlOf(me.name, label);
  });
}

/** @param {{ path: string, value: { title: string } }} row */
function tileOf({ path, value }) {
  const [, owner, board] = labelsOf(path);
  const tile = make("tile", { href: urlOf(owner, board) });
  tile.style.background = colourOf(board);
  $("strong", tile).textContent = value.title;
  $("small", tile).textContent = owner === me.name ? "Your board" : `Shared by ${owner}`;
  return tile;
}
