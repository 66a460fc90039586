// Values as people read them. Other programs may have written any value.

import { formatDocument } from "./dhlrs/index.js";

const times = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });

/** @param {unknown} value */
export const textOf = (value = "") => (typeof value === "string" ? value : formatDocument(value));

/** @type {(count: number, noun: string) => string} */
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** @type {(value: any) => string} Empty if the value is no time. */
export function timeOf(value) {
  const time = new Date(typeof value?.toDate === "function" ? value.toDate() : textOf(value));
  return Number.isNaN(time.getTime()) ? "" : times.format(time);
}

/** @param {string} key */
export const shortKeyOf = (key) => key.slice(0, 8);

/** @param {any} record */
export const placeOf = (record) => textOf(record?.place) || "Unnamed place";

/** @type {(write: { author: string, node?: string | null, time: unknown }, teams: any) => string} */
export const bylineOf = ({ author, node, time }, teams) =>
  `${textOf(teams?.[shortKeyOf(author)] ?? node?.split("/")[0] ?? shortKeyOf(author))} · ${timeOf(time)}`;
