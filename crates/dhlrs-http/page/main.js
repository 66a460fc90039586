// Connects the URL, the token and the node's status with the views.

import { connect } from "./client/index.js";
import { byId, field, h, render } from "./dom.js";
import { isKind, messageOf } from "./format.js";
import { Monitor } from "./monitor.js";
import { VIEWS, currentPlace, isAtOrBelow, linkTo } from "./places.js";
import { Session } from "./session.js";
import { entriesOf, renderSidebar } from "./sidebar.js";
import { renderStatus } from "./status.js";
import { askForToken, currentToken, watchToken } from "./token.js";

/** @import { Entry } from "./sidebar.js" */

/** A page of 200 values of the largest size fits. */
const ANSWER_BYTES_MAX = 56 << 20;
const ANSWER_MS_MAX = 20_000;

/** As in the style sheet: below this width, the page shows one view at a time. */
const narrow = matchMedia("(max-width: 899px)");

/** @type {{ client: import("./client/index.js").Connection, monitor: Monitor, stop: AbortController }} */
let connection = begin();
/** @type {{ entry: Entry, session: Session, stop: AbortController } | undefined} */
let open;

watchToken(() => {
  connection.stop.abort();
  open?.stop.abort();
  [connection, open] = [begin(), undefined];
});
addEventListener("hashchange", show);
addEventListener("resize", show);
addEventListener("submit", (event) => event.preventDefault());
addEventListener("keydown", (event) => {
  if (event.key !== "/" || (event.target instanceof Element && event.target.matches("input, textarea, select"))) return;
  event.preventDefault();
  go({ view: "tree" }, true);
  field("find-text").focus();
});
show();

function begin() {
  const options = { token: currentToken(), timeoutMs: ANSWER_MS_MAX, answerBytesMax: ANSWER_BYTES_MAX, retryMs: 0, exactFloats: true };
  const [client, stop] = [connect(new URL(".", location.origin + location.pathname), options), new AbortController()];
  return { client, stop, monitor: new Monitor(client, stop.signal, show) };
}

/** @type {(parts: Parameters<typeof linkTo>[0], replaces?: boolean) => void} */
function go(parts, replaces = false) {
  const link = linkTo(parts);
  if (link !== location.hash) history[replaces ? "replaceState" : "pushState"](null, "", link);
  show();
}

function show() {
  const { monitor } = connection;
  const problem = openStore();
  const { view, path } = currentPlace();
  const node = monitor.list?.node ?? monitor.status?.node;
  const shown = narrow.matches || !["details", "changes"].includes(view) ? view : "tree";
  document.body.dataset.view = shown;
  document.body.classList.toggle("storeless", !open);
  document.title = [view !== "node" && (path || open?.entry.name), node, "dhlrs"].filter(Boolean).join(" · ");
  byId("forget").hidden = currentToken() === undefined;
  render(byId("node-name"), node);
  render(byId("views"), [...VIEWS].map(([name, title]) =>
    h("a", { href: linkTo({ view: name }), "data-for": name, "aria-current": String(name === shown) }, title)));
  renderSidebar(monitor, open?.entry);
  if (view === "node") renderStatus(monitor);
  renderLink(problem);
}

/** Opens the store and selects the bag node that the URL names. Returns why the store cannot be followed, or `""`. */
function openStore() {
  const { client, monitor } = connection;
  const { store, path } = currentPlace();
  // A store stays open while its node is away, though the list lacks it.
  const known = [...entriesOf(monitor), ...(open ? [open.entry] : [])];
  const named = known.filter(({ address, node, name }) => store === "" || store === address || store === `${node}/${name}`);
  const entry = named.find(({ root }) => isAtOrBelow(path, root)) ?? named[0];
  if (open && (entry?.address !== open.entry.address || entry.root !== open.entry.root)) {
    open.stop.abort();
    open = undefined;
  }
  const isListed = entry && entriesOf(monitor).some(({ address }) => address === entry.address);
  const problem = monitor.list && store !== "" && !isListed ? `The store ${store} is not in reach. The page keeps trying.` : "";
  if (!entry) return problem;
  const selected = isAtOrBelow(path, entry.root) ? path : entry.root;
  if (store !== entry.address || path !== selected) history.replaceState(null, "", linkTo({ store: entry.address, path: selected }));
  if (!open) {
    const { address, root, authority } = entry;
    const stop = new AbortController();
    const session = new Session({
      store: client.store(address), name: address, root, signal: stop.signal,
      isReplicated: authority === "replicated", isReadOnly: authority === "mirror", hasRules: authority === "rules",
      select: (path, { view, replaces } = {}) => go(view && narrow.matches ? { path, view } : { path }, replaces),
    }, show);
    open = { entry, session, stop };
  }
  open.session.select(selected, currentPlace().view);
  return problem;
}

/** @param {string} problem */
function renderLink(problem) {
  const { error, list, status } = connection.monitor;
  const own = status?.stores.find((/** @type {{ name: string }} */ store) => store.name === open?.entry.address);
  const trouble = open?.session.trouble;
  const needsToken = isKind(error, "no_token");
  if (needsToken) {
    connection.stop.abort();
    open?.stop.abort();
    askForToken();
  }
  const [word, tone, text] = needsToken ? ["locked", "warn", ""]
    : error ? ["offline", "bad", `The node is unreachable. The page shows its last state, and keeps trying. ${reasonOf(error)}`]
    : trouble ? ["stale", "warn", `The store's changes do not arrive. The page keeps trying. ${reasonOf(trouble)}`]
    : problem ? ["stale", "warn", problem]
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
