// The node view: the document of `/status` as graphs and tables.

import { byId, h, render } from "./dom.js";
import { counted, durationOf, momentOf, numberOf, sizeOf, state } from "./format.js";
import { graph } from "./graph.js";
import { network } from "./network.js";
import { linkTo } from "./places.js";
import { passesFilter } from "./sidebar.js";

/** @import { Child } from "./dom.js" */
/** @import { Json, Monitor } from "./monitor.js" */

const TABLE_ROWS_MAX = 200;
/** The replicas and the rule stores that get a card each. */
const CARDS_MAX = 20;
const DRAWING_PX_MAX = 640;

/** @param {Monitor} monitor */
export function renderStatus({ status, samples, hasPlaces }) {
  const view = byId("node");
  if (!status) {
    return render(view, h("p", { class: "note" }, hasPlaces ? "The status of the node needs a token without scopes." : "Waiting for the node…"));
  }
  /** @type {Json[]} */
  const stores = status.stores.filter((/** @type {Json} */ { name }) => passesFilter(name));
  const having = (/** @type {string} */ part) => stores.filter((store) => store[part]);
  const width = Math.min(view.querySelector(".drawing")?.clientWidth || view.clientWidth, DRAWING_PX_MAX);
  render(
    view,
    status.problems.length > 0 && card("Problems", problems(status)),
    h(
      "div",
      { class: "graphs" },
      graph("Revisions", samples, "revisions", " / s"),
      graph("Bag nodes", samples, "nodes"),
      having("feeds").length > 0 && graph("Lag of replicas", samples, "lag", " events"),
      graph("Status answers in", samples, "answerMs", " ms"),
    ),
    h("div", { class: "pair" }, card("Peers", h("div", { class: "drawing" }, network(status, width))), card("This node", facts(status), peers(status))),
    card("Stores", storeTable(stores)),
    having("cluster").map(cluster),
    cards(having("feeds"), replica),
    having("mirror").length > 0 && card("Mirrors", mirrors(having("mirror"))),
    cards(having("rules"), rules),
    status.topics.length > 0 && card("Topics", topics(status.topics)),
    stores.some((store) => store.forwards.length > 0) && card("Forwards", forwards(stores)),
    stores.some((store) => store.backlogs?.length > 0) && card("Backlogs", backlogs(having("backlogs"))),
    stores.some((store) => store.sources) && card("Sources", sources(having("sources"))),
  );
}

/** @type {(title: string, ...children: (Child | Child[])[]) => Element} */
const card = (title, ...children) => h("section", { class: "card", "data-key": title }, h("h2", {}, title), ...children);

/** @type {(stores: Json[], draw: (store: Json) => Element) => Child[]} */
const cards = (stores, draw) => [
  ...stores.slice(0, CARDS_MAX).map(draw),
  stores.length > CARDS_MAX && h("p", { class: "note" }, `and ${numberOf(stores.length - CARDS_MAX)} more: filter the stores by name`),
];

/**
 * A heading that begins with `#` has a column of numbers. A table without rows is left out.
 *
 * @type {(headings: string[], rows: Child[][]) => Child[]}
 */
function table(headings, rows) {
  const align = (/** @type {number} */ column) => ({ class: headings[column].startsWith("#") && "number" });
  const head = h("tr", {}, headings.map((text, column) => h("th", align(column), text.replace("#", ""))));
  const body = rows.slice(0, TABLE_ROWS_MAX).map((cells) => h("tr", {}, cells.map((cell, column) => h("td", align(column), cell))));
  return [
    rows.length > 0 && h("div", { class: "table" }, h("table", {}, h("thead", {}, head), h("tbody", {}, body))),
    rows.length > body.length && h("p", { class: "note" }, `and ${numberOf(rows.length - body.length)} more`),
  ];
}

/** @type {(pairs: [string, Child][]) => Element} */
const list = (pairs) => h("dl", {}, pairs.filter(([, text]) => text).map(([name, text]) => h("div", {}, h("dt", {}, name), h("dd", {}, text))));

/** @type {(text: string, good: string) => Element} */
const judged = (text, good) => state(text, text === good ? "good" : text === "failed" ? "bad" : "warn");

/** @type {(part: Json) => Element} */
const phased = (part) => state(part.state, part.phase === "running" ? "good" : part.phase === "stopped" ? "bad" : "warn");

/** @param {Json} status */
function problems({ problems: listed, problem_counts: counts }) {
  const unlisted = Object.values(counts).reduce((sum, count) => sum + count, 0) - listed.length;
  const prose = (/** @type {string} */ text) => h("span", { class: "prose" }, text);
  return [
    ...table(["Kind", "Store", "Problem", "Remedy"], listed.map((/** @type {Json} */ problem) =>
      [state(problem.kind, "warn"), problem.store ?? "–", prose(problem.message), prose(problem.remedy)])),
    unlisted > 0 && h("p", { class: "note" }, `and ${numberOf(unlisted)} more of these kinds`),
  ];
}

/** @param {Json} status */
function facts({ node, version, key, listen, transports, refused_frames: refused }) {
  return list([
    ["Name", node],
    ["Version", version],
    ["Key", h("span", { title: key }, `${key.slice(0, 12)}…`)],
    ["Listens at", listen.join(", ")],
    ["Transports", transports.join(", ")],
    ["Refused frames", refused > 0 && numberOf(refused)],
  ]);
}

/** @param {Json} status */
function peers({ node, peers, routes }) {
  const far = routes.filter((/** @type {Json} */ route) => route.node !== route.via && route.node !== node);
  return table(["Node", "State", "Link", "#In flight"], [
    ...peers.map((/** @type {Json} */ peer) => [peer.node, phased(peer), peer.transport ?? "–", numberOf(peer.in_flight)]),
    ...far.map((/** @type {Json} */ route) => [route.node, counted(route.hops, "hop"), `via ${route.via}`, "–"]),
  ]);
}

/** @param {Json[]} stores */
function storeTable(stores) {
  return table(["Store", "Kind", "State", "Kept", "#Revision", "#Bag nodes", "#Watches"], stores.map((store) => [
    h("a", { href: linkTo({ store: store.name, path: "", view: "tree" }) }, store.name),
    store.authority,
    state(store.error ? `${store.state}; no details: ${store.error}` : store.state, !store.ready ? "bad" : store.error ? "warn" : "good"),
    store.durable ? "on disk" : "in memory",
    ...[store.revision, store.nodes, store.watches].map(numberOf),
  ]));
}

/** @param {Json} store */
function cluster({ name, ready, cluster: { leader, roster = [], running, size } }) {
  const tone = !ready ? "bad" : running < size ? "warn" : "good";
  return card(
    `Cluster ${name}`,
    list([["Voters that run", state(`${numberOf(running)} of ${numberOf(size)}`, tone)], ["Leader", leader ?? "none"]]),
    table(["Member", "Address", "Role", "State", "Version", "#Lag"], roster.map((/** @type {Json} */ member) => [
      member.name ?? member.id, member.address ?? "–", member.role, judged(member.state, "ready"), member.version ?? "–", numberOf(member.lag),
    ])),
  );
}

/** @param {Json} store */
function replica({ name, feeds }) {
  return card(
    `Replica ${name}`,
    list([
      ["Events", numberOf(feeds.events)],
      ["Feeds", `${numberOf(feeds.feeds.length)}${feeds.full ? ", full" : ""}`],
      ["Drafts", numberOf(feeds.drafts)],
      ["Waiting", feeds.pending_bytes > 0 && sizeOf(feeds.pending_bytes)],
      ["Refused", feeds.refused > 0 && numberOf(feeds.refused)],
      ["Clock ahead", feeds.clock_ahead_ms > 0 && durationOf(feeds.clock_ahead_ms)],
    ]),
    roster(feeds),
  );
}

/** All known copies, also the absent ones, and the neighbours that have none. @param {Json} feeds */
function roster({ copies = [], peers }) {
  /** @type {(rows: Json[]) => Map<string, Json>} */
  const byKey = (rows) => new Map(rows.map((row) => [row.key, row]));
  const [known, linked] = [byKey(copies), byKey(peers)];
  const rows = [...new Set([...known.keys(), ...linked.keys()])].map((key) => {
    const [copy = {}, peer] = [known.get(key), linked.get(key)];
    const contact = peer ? "connected" : copy.last_contact ? momentOf(new Date(copy.last_contact)) : "never";
    const name = h("span", { title: key }, copy.node ?? peer?.node ?? `unnamed replica ${key.slice(0, 4)}`);
    return [name, standing(copy, peer), contact, copy.version ?? "–", numberOf(peer?.ahead), numberOf(peer?.behind)];
  });
  return table(["Replica", "State", "Last contact", "Version", "#Events to receive", "#Events to send"], rows);
}

/** @type {(copy: Json, peer?: Json) => Element} `peer` is the present link to the copy. */
function standing(copy, peer) {
  if (peer?.mismatch) return state("has another root key", "bad");
  if (copy.state === "revoked") return state("revoked", "bad");
  if (copy.state === "cut_off") return state("cut off", "bad");
  if (peer?.known) return peer.ahead + peer.behind > 0 ? state("catching up", "warn") : state("in sync", "good");
  if (peer) return h("span", { class: "dim" }, "no replica known");
  if (copy.state === "not_in_sync") return state("was not in sync", "warn");
  return h("span", { class: "state" }, copy.state === "in_sync" ? "was in sync" : "unknown");
}

/** @param {Json[]} stores */
function mirrors(stores) {
  return table(["Store", "Source", "Health", "Link", "#Age", "#Lag", "#Outages", "Last error"], stores.map(({ name, mirror }) => [
    name, [mirror.address, mirror.path].filter(Boolean).join("/"), judged(mirror.health, "healthy"), mirror.link,
    durationOf(mirror.age_ms), durationOf(mirror.lag_ms), numberOf(mirror.outages), mirror.last_error ?? "–",
  ]));
}

/** @param {Json} store */
function rules({ name, rules: own }) {
  /** @type {(part: string) => [string, Json][]} */
  const named = (part) => Object.entries(own[part] ?? {});
  const reacts = own.reacts ? "here" : own.reacts_at && own.reacts_at !== "none" ? `at ${own.reacts_at}` : "no";
  return card(
    `Rules ${name}`,
    list([["Health", judged(own.health, "healthy")], ["Reacts", reacts], ["Sources", named("sources").map(([store]) => store).join(", ")]]),
    [...own.problems ?? [], ...own.warnings ?? []].map((/** @type {string} */ problem) => h("p", { class: "note warn" }, problem)),
    named("misfits").map(([, { place, count, example }]) => h("p", { class: "note warn" }, `${place}, ${counted(count, "value")}: ${example}`)),
    table(["Rule", "State", "#Matches", "#Due", "#Pending", "#Failed", "#Loops cut", "Last error"], named("rules").map(([rule, row]) => [
      rule, judged(row.state, "runs"), ...[row.matches, row.due, row.pending, row.failed, row.loops_cut].map(numberOf), row.reason ?? row.last_error ?? "–",
    ])),
    table(["Function", "#Calls", "#Failures", "#Last", "#Longest"], named("functions").map(([called, row]) =>
      [called, numberOf(row.calls), numberOf(row.failures), durationOf(row.last_ms), durationOf(row.max_ms)])),
  );
}

/** @param {Json[]} rows */
function topics(rows) {
  return table(["Store", "Pattern", "Topic", "Use", "State", "#Revisions to send", "#Refused"], rows.map((topic) =>
    [topic.store, topic.pattern, topic.url, topic.used_for, phased(topic), numberOf(topic.waiting), numberOf(topic.refused)]));
}

/** @param {Json[]} stores */
function forwards(stores) {
  return table(["Store", "Pattern", "To", "State", "#At revision", "#Refused"], stores.flatMap((store) =>
    store.forwards.map((/** @type {Json} */ forward) =>
      [store.name, forward.pattern, forward.to, phased(forward), numberOf(forward.revision), numberOf(forward.refused)])));
}

/** @param {Json[]} stores */
function backlogs(stores) {
  return table(["Store", "Pattern", "Target", "#Changes", "#Size", "#Bound", "#Age", "#Given up", "Gap"], stores.flatMap((store) =>
    store.backlogs.map((/** @type {Json} */ backlog) => [
      store.name, backlog.pattern, backlog.target, numberOf(backlog.changes), sizeOf(backlog.bytes), sizeOf(backlog.bytes_max),
      durationOf(backlog.age_ms), numberOf(backlog.given_up), backlog.repairing ? "repairing" : backlog.gap ? "yes" : "no",
    ])));
}

/** @param {Json[]} stores */
function sources(stores) {
  return table(["Store", "Source", "Target", "#Last heard", "Silent", "Problems"], stores.flatMap((store) =>
    store.sources.map((/** @type {Json} */ source) => [
      store.name, source.source, source.target, durationOf(source.heard_age_ms), source.silent ? "yes" : "no", source.problems.join(", "),
    ])));
}
