// Moves a card by mouse, finger or keyboard.

import { $ } from "./dom.js";

/** @typedef {{ column?: Element | null, before?: Element | null }} Target Without `before`, it is the end of the column. */

const SCROLL_EDGE_PX = 48;

/** @type {(card: HTMLElement, move: (list: string, before?: string) => unknown) => void} */
export function makeMovable(card, move) {
  const drop = (/** @type {Target} */ { column, before }) => column && move(column.getAttribute("data-list") ?? "", before?.id);
  /** @type {HTMLElement} */
  const grip = $(".grip", card);
  grip.onkeydown = (event) => {
    if (!event.key.startsWith("Arrow")) return;
    event.preventDefault();
    if (!event.repeat) drop(targetOfKey(card, event.key));
  };
  grip.onpointerdown = (start) => {
    const { pageX, pageY } = start;
    const dragging = new AbortController();
    /** @type {Target} */
    let target = {};
    const finish = () => {
      dragging.abort();
      card.classList.remove("dragged");
      card.style.translate = "";
      mark({});
    };
    addEventListener("pointermove", (event) => {
      card.classList.add("dragged");
      card.style.translate = `${event.pageX - pageX}px ${event.pageY - pageY}px`;
      mark((target = targetAt(event)));
      scrollBy(0, Math.min(event.y - SCROLL_EDGE_PX, 0) + Math.max(event.y + SCROLL_EDGE_PX - innerHeight, 0));
    }, dragging);
    addEventListener("pointerup", () => (finish(), drop(target)), dragging);
    addEventListener("pointercancel", finish, dragging);
  };
}

/** @type {(pointer: PointerEvent) => Target} */
function targetAt({ x, y }) {
  const column = document.elementFromPoint(x, y)?.closest(".column");
  const cards = [...(column?.querySelectorAll(".card:not(.dragged)") ?? [])];
  return { column, before: cards.find((card) => y < card.getBoundingClientRect().top + card.clientHeight / 2) };
}

/** @type {(card: Element, key: string) => Target} */
function targetOfKey(card, key) {
  const column = card.closest(".column");
  return {
    ArrowLeft: { column: column?.previousElementSibling },
    ArrowRight: { column: column?.nextElementSibling },
    ArrowUp: card.previousElementSibling && { column, before: card.previousElementSibling },
    ArrowDown: { column, before: card.nextElementSibling?.nextElementSibling },
  }[key] ?? {};
}

/** @param {Target} target */
function mark({ column, before }) {
  $(".target")?.classList.remove("target");
  if (column) (before ?? $("form", column)).classList.add("target");
}
