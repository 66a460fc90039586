// Values as people read them. Other programs may have written any value.

import { formatDocument } from "./dhlrs/index.js";

const NAMES = new Map([["water", "water supply"], ["people", "number of people"]]);

const times = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });

/** @param {unknown} value */
export const textOf = (value = "") => (typeof value === "string" ? value : formatDocument(value));

/** @param {any} value A file shows as its name. */
export const answerOf = (value) => textOf(value?.$file ? value.$file.name : value) || "(empty)";

/** @param {string} field */
export const nameOf = (field) => NAMES.get(field) ?? field;

/** @type {(count: number, noun: string) => string} */
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** @type {(value: any) => number} The time in ms since 1970. 0: the value is no time. */
export const msOf = (value) => new Date(typeof value?.toDate === "function" ? value.toDate() : textOf(value)).getTime() || 0;

/** @type {(value: any) => string} Empty if the value is no time. */
export const timeOf = (value) => (msOf(value) ? times.format(msOf(value)) : "");

/** @param {string} key */
export const shortKeyOf = (key) => key.slice(0, 8);

/** @param {any} record */
export const placeOf = (record) => textOf(record?.place) || "Unnamed place";

/** @type {(write: { author: string, node?: string | null, time: unknown }, teams: any) => string} */
export const bylineOf = ({ author, node, time }, teams) =>
  `${textOf(teams?.[shortKeyOf(author)] ?? node?.split("/")[0] ?? shortKeyOf(author))} · ${timeOf(time)}`;
