// The drawing of this node and its peers: this node on the left, and a row for each peer.

import { svg } from "./dom.js";
import { counted } from "./format.js";

/** @import { Json } from "./monitor.js" */

/** The table beside the drawing lists all peers. */
const DRAWN_PEERS_MAX = 12;
const ROW_PX = 56;
const HEIGHT_PX_MIN = 150;
/** The mean width of a character of a name. */
const CHARACTER_PX = 7.4;

/** @type {(status: Json, width: number) => Element} */
export function network(status, width) {
  /** @type {Json[]} */
  const peers = status.peers.slice(0, DRAWN_PEERS_MAX);
  const hidden = status.peers.length - peers.length;
  const height = Math.max(ROW_PX * (peers.length + Math.sign(hidden)), HEIGHT_PX_MIN);
  const [x, y, peerX] = [Math.round(width * (peers.length === 0 ? 0.5 : 0.16)), height / 2, Math.round(width * 0.56)];
  const top = y - (ROW_PX * (peers.length + Math.sign(hidden) - 1)) / 2;
  const leaders = status.stores.map((/** @type {Json} */ store) => store.cluster?.leader);
  const rows = peers.map(({ node, state, phase, transport }, at) => {
    const [peerY, bendX, straightX] = [top + ROW_PX * at, (x + peerX) / 2 - 12, peerX - 44];
    const behind = status.routes.filter((/** @type {Json} */ route) => route.via === node && route.node !== node).length;
    const remarks = [state, leaders.includes(node) && "leader", behind > 0 && `+${counted(behind, "node")}`];
    return svg(
      "g",
      { "data-key": node, class: phase === "running" ? "up" : "down" },
      svg("title", {}, node),
      svg("path", { d: `M${x},${y} C${bendX + 12},${y} ${bendX - 12},${peerY} ${straightX},${peerY} H${peerX}` }),
      svg("text", { class: "end", x: peerX - 19, y: peerY - 7 }, transport),
      disc(peerX, peerY, 12),
      svg("text", { class: "name", x: peerX + 21, y: peerY - 2 }, fitted(node, width - peerX - 21)),
      svg("text", { x: peerX + 21, y: peerY + 13 }, remarks.filter(Boolean).join(" · ")),
    );
  });
  const remarks = [leaders.includes(status.node) ? "leader" : "this node", peers.length === 0 && "no peers"];
  return svg(
    "svg",
    { class: "network", viewBox: `0 0 ${width} ${height}`, role: "img", "aria-label": "This node and its peers" },
    rows,
    svg(
      "g",
      { "data-key": "own", class: "own" },
      disc(x, y, 20),
      svg("text", { class: "name", x, y: y + 38 }, fitted(status.node, 2 * x)),
      svg("text", { x, y: y + 53 }, remarks.filter(Boolean).join(" · ")),
    ),
    hidden > 0 && svg("text", { x: peerX + 21, y: top + ROW_PX * peers.length }, `and ${hidden} more`),
  );
}

/** @type {(cx: number, cy: number, r: number) => Element[]} */
const disc = (cx, cy, r) => [svg("circle", { class: "halo", cx, cy, r }), svg("circle", { class: "core", cx, cy, r: r * 0.45 })];

/**
 * A long name loses its middle, because machines differ at the start of a name, and members of a cluster at its end.
 *
 * @type {(name: string, px: number) => string}
 */
function fitted(name, px) {
  const half = Math.max(Math.floor((px / CHARACTER_PX - 1) / 2), 1);
  return name.length <= 2 * half + 1 ? name : `${name.slice(0, half)}…${name.slice(-half)}`;
}
