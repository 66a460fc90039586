// Connects the URL, the token and the node's status with the views.

import { Connection } from "./client/index.js";
import { Nodes } from "./client/nodes.js";
import { byId, field, h, render } from "./dom.js";
import { Drafts } from "./drafts.js";
import { isKind, messageOf } from "./format.js";
import { Monitor } from "./monitor.js";
import { VIEWS, currentPlace, isAtOrBelow, linkTo } from "./places.js";
import { Requests } from "./requests.js";
import { Session } from "./session.js";
import { entriesOf, renderSidebar } from "./sidebar.js";
import { renderStatus } from "./status.js";
import { askForToken, currentToken, keepToken, watchToken } from "./token.js";

/** @import { Entry } from "./sidebar.js" */

/** A page of 200 values of the largest size fits. */
const ANSWER_BYTES_MAX = 56 << 20;
const ANSWER_MS_MAX = 20_000;

/** As in the style sheet: below this width, the page shows one view at a time. */
const narrow = matchMedia("(max-width: 899px)");

/** The parts of the page that show the data of a store, as they are without any. */
const BLANKS = [...document.querySelectorAll(".pane, #importer")].map((part) => /** @type {Element} */ (part.cloneNode(true)));

let connection = begin();
/** @type {{ entry: Entry, session: Session, stop: AbortController } | undefined} */
let open;
let drafts = new Drafts("", renderUnsaved);

watchToken(reconnect);
byId("forget").addEventListener("click", () => {
  if (drafts.places.length > 0 && !confirm("Forget the token, and discard your unsaved text?")) return;
  drafts = new Drafts("", renderUnsaved);
  keepToken(undefined);
  reconnect();
});
byId("stores-filter").addEventListener("input", show);
addEventListener("beforeunload", (event) => drafts.places.length > 0 && event.preventDefault());
addEventListener("hashchange", show);
addEventListener("resize", show);
addEventListener("submit", (event) => event.preventDefault());
// The second click of a double click would answer a warning, or settle the next conflict, before the user has read it.
addEventListener("click", (event) => {
  if (event.detail < 2 || !(event.target instanceof Element) || !event.target.closest(":is(form, article) button, [data-action=save]")) return;
  event.preventDefault();
  event.stopPropagation();
}, { capture: true });
addEventListener("keydown", (event) => {
  if (event.key !== "/" || (event.target instanceof Element && event.target.matches("input, textarea, select"))) return;
  event.preventDefault();
  go({ view: "tree" }, true);
  field("find-text").focus();
});
show();

function begin() {
  const options = { token: currentToken(), timeoutMs: ANSWER_MS_MAX, answerBytesMax: ANSWER_BYTES_MAX, retryMs: 0, exactFloats: true };
  const nodes = new Nodes([new URL(".", location.origin + location.pathname)], options);
  const [client, stop] = [new Connection(nodes), new AbortController()];
  return { nodes, client, stop, monitor: new Monitor(client, stop.signal, show) };
}

function reconnect() {
  connection.stop.abort();
  closeStore();
  connection = begin();
  show();
}

/** @type {(parts: Parameters<typeof linkTo>[0], replaces?: boolean) => void} */
function go(parts, replaces = false) {
  const link = linkTo(parts);
  if (link !== location.hash) history[replaces ? "replaceState" : "pushState"](null, "", link);
  show();
}

function show() {
  const { monitor } = connection;
  checkUser();
  const problem = openStore();
  const { view, path } = currentPlace();
  const node = monitor.list?.node ?? monitor.status?.node;
  const shown = narrow.matches || !["details", "changes"].includes(view) ? view : "tree";
  document.body.dataset.view = shown;
  document.body.classList.toggle("storeless", !open);
  document.title = [view !== "node" && open && (path || open.entry.name), node, "dhlrs"].filter(Boolean).join(" · ");
  byId("forget").hidden = currentToken() === undefined;
  render(byId("node-name"), node);
  render(byId("views"), [...VIEWS].map(([name, title]) =>
    h("a", { href: linkTo({ view: name }), "data-for": name, "aria-current": String(name === shown) }, title)));
  renderSidebar(monitor, open?.entry);
  if (view === "node") renderStatus(monitor);
  else render(byId("node"));
  renderLink(problem);
  renderUnsaved();
  if (monitor.isLocked) askForToken(drafts.places.length > 0);
}

/** No store opens before the drafts are those of the token's user. Tokens without a name count as different users. */
function checkUser() {
  const { monitor } = connection;
  const user = monitor.list && (monitor.list.caller ?? `unnamed ${currentToken()}`);
  if (user === undefined || user === drafts.user) return;
  closeStore();
  if (drafts.places.length === 0 || confirm("This token is of another user. Discard the unsaved text of the previous one?")) {
    drafts = new Drafts(user, renderUnsaved);
  } else {
    keepToken(undefined);
    monitor.lock();
  }
}

function closeStore() {
  if (!open) return;
  open.stop.abort();
  open = undefined;
  for (const blank of BLANKS) byId(blank.id).replaceWith(blank.cloneNode(true));
}

/** Opens the store and selects the bag node that the URL names. Returns why the store cannot be followed, or `""`. */
function openStore() {
  const { client, nodes, monitor } = connection;
  const place = currentPlace();
  const { store, path } = place;
  const known = open && isAway(open) ? [...entriesOf(monitor), open.entry] : entriesOf(monitor);
  const named = known.filter(({ address, node, name }) => store === "" || store === address || store === `${node}/${name}`);
  const entry = named.find(({ root }) => isAtOrBelow(path, root)) ?? named[0];
  const rightsOf = (/** @type {Entry | undefined} */ own) => JSON.stringify([own?.address, own?.root, own?.writable]);
  if (rightsOf(entry) !== rightsOf(open?.entry)) closeStore();
  const isListed = entry && entriesOf(monitor).includes(entry);
  const problem = monitor.list && store !== "" && !isListed ? `The store ${store} is not in reach, or the token may not read it. The page keeps trying.` : "";
  if (!entry) return problem;
  const selected = isAtOrBelow(path, entry.root) ? path : entry.root;
  if (store !== entry.address || path !== selected) history.replaceState(null, "", linkTo({ ...(path === selected && place), store: entry.address, path: selected }));
  if (!open) {
    const [{ address, root, authority, writable }, stop, own] = [entry, new AbortController(), drafts];
    const session = new Session({
      store: client.store(address), requests: new Requests(nodes, address, stop.signal), name: address, root, signal: stop.signal,
      isReplicated: authority === "replicated", hasRules: authority === "rules",
      mayWrite: (path) => writable.some((top) => isAtOrBelow(path, top)),
      draftsOf: (form) => own.of(address, form),
      select: (path, { view, replaces } = {}) => {
        const isBeside = !narrow.matches && document.body.dataset.view === "tree";
        if (!stop.signal.aborted) go(view && !isBeside ? { path, view } : { path }, replaces);
      },
    }, () => {
      // The node ends a stream when the rights of its token change.
      if (session.trouble) monitor.checkRights();
      show();
    });
    open = { entry, session, stop };
    byId("tree-pane").classList.toggle("read-only", writable.length === 0);
  }
  open.entry = entry;
  open.session.select(selected, currentPlace().view);
  return problem;
}

/** Whether the list lacks the open store only because its node is away. Such a store stays open. @param {NonNullable<typeof open>} open */
function isAway({ entry, session }) {
  const { monitor } = connection;
  const isOfOtherNode = monitor.list !== undefined && entry.node !== monitor.list.node;
  return isOfOtherNode && !isKind(session.trouble, "denied") && !entriesOf(monitor).some(({ node }) => node === entry.node);
}

/** Leads to the drafts that the token may read, one after the other. */
function renderUnsaved() {
  const { store, path, view } = currentPlace();
  const places = drafts.places.filter((own) => entriesOf(connection.monitor).some(({ address, root }) => address === own.store && isAtOrBelow(own.path, root)));
  const shown = places.map((own) => own.store === store && own.path === path && (own.view === "document") === (view === "document")).lastIndexOf(true);
  const next = places[(shown + 1) % places.length];
  render(byId("unsaved"), next && h("a", { class: "state warn", href: linkTo(next) }, `${places.length} unsaved`));
}

/** @param {string} problem */
function renderLink(problem) {
  const { error, list, status, isLocked } = connection.monitor;
  const own = status?.stores.find((/** @type {{ name: string }} */ store) => store.name === open?.entry.address);
  const trouble = open?.session.trouble;
  const health = own?.mirror?.health ?? open?.entry.health ?? "healthy";
  const [word, tone, text] = isLocked ? ["locked", "warn", ""]
    : error ? ["offline", "bad", `The node is unreachable. The page shows its last state, and keeps trying. ${reasonOf(error)}`]
    : trouble ? ["stale", "warn", `The store's changes do not arrive. The page keeps trying. ${reasonOf(trouble)}`]
    : problem ? ["stale", "warn", problem]
    : health !== "healthy" ? ["stale", "warn", "This mirror is not keeping up with its source. The page shows the mirror's last copy."]
    : own?.ready === false ? ["not ready", "warn", `The store accepts no writes. Its state: ${own.state}`]
    : list ? ["live", "good", ""]
    : ["connecting", "", ""];
  byId("link").className = `state ${tone}`;
  render(byId("link"), word);
  byId("away").hidden = text === "";
  render(byId("away"), text);
  document.body.classList.toggle("stale", Boolean(error || trouble || (problem && open)));
}

/** @param {unknown} error */
const reasonOf = (error) => `Cause: ${messageOf(error)}`;
