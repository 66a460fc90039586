// The children of the selected bag as a table. The node filters, sorts and exports.

import { Tiles, isPicture } from "./attachment.js";
import { formatDocument, labelsOf, pathOf, typeOf } from "./client/index.js";
import { byId, field, h, onAction, render, save } from "./dom.js";
import { counted, isTransient, labelled, messageOf, numberOf, previewOfCell, previewOfFile, shorten } from "./format.js";
import { paced } from "./pace.js";
import { canonical, childOf, crumbsOf, currentPlace, linkTo, patternBelow } from "./places.js";

/** @import { Found } from "./client/index.js" */

const PAGE_ROWS_MAX = 100;
const COLUMNS_MAX = 40;
const CELL_CHARACTERS_MAX = 80;
const REFRESH_PAUSE_MS = 200;

export class Records {
  #path = "";
  #isShown = false;
  /** @type {{ where?: string, sort?: string, desc?: boolean }} It follows the URL. */
  #query = {};
  /** @type {string[]} The cursor behind each page before this one. */
  #cursors = [];
  /** @type {Found | undefined} */
  #found;
  /** @type {string[]} The paths of the store's open conflicts. */
  #conflicts = [];
  #scope;
  #tiles;

  /**
   * @param {import("./session.js").Scope} scope
   * @param {{ add: () => void, import: () => void }} actions
   */
  constructor(scope, actions) {
    const { signal } = (this.#scope = scope);
    this.#tiles = new Tiles(scope);
    this.invalidate = paced(() => this.#isShown && this.#read(), REFRESH_PAUSE_MS, signal);
    byId("records-form").addEventListener("submit", () => {
      location.hash = linkTo({ where: field("records-where").value.trim() });
    }, { signal });
    onAction(byId("records-pane"), signal, {
      ...actions,
      open: (path) => getSelection()?.isCollapsed && scope.select(path, { view: "details" }),
      sort: (sort) => {
        const now = currentPlace();
        location.hash = linkTo({ sort, desc: sort === now.sort && !now.desc ? "true" : "" });
      },
      previous: () => this.#turn(this.#cursors.slice(0, -1)),
      next: (cursor) => cursor !== this.#cursors.at(-1) && this.#turn([...this.#cursors, cursor]),
      export: (format) => void this.#export(format).catch((error) => this.#render(error)),
    });
  }

  /** @param {string | undefined} path `undefined`: the view is hidden. */
  show(path) {
    const [wasShown, { where, sort, desc }] = [this.#isShown, currentPlace()];
    const query = { where: where || undefined, sort: sort || undefined, desc: desc === "true" };
    const isSame = path === this.#path && JSON.stringify(query) === JSON.stringify(this.#query);
    this.#isShown = path !== undefined;
    if (path === undefined || (wasShown && isSame)) return;
    if (path !== this.#path) this.#found = undefined;
    if (path !== this.#path || query.where !== this.#query.where) field("records-where").value = where;
    [this.#path, this.#query] = [path, query];
    if (!isSame) this.#turn([]);
    this.#render();
    this.invalidate();
  }

  /** @param {string[]} paths Those of all open conflicts. */
  markConflicts(paths) {
    if (paths.length === this.#conflicts.length && paths.every((path, at) => path === this.#conflicts[at])) return;
    this.#conflicts = paths;
    if (this.#isShown) this.#renderTable();
  }

  /** @param {string[]} cursors */
  #turn(cursors) {
    [this.#cursors, byId("records").scrollTop] = [cursors, 0];
    this.invalidate();
  }

  async #read() {
    const cursors = this.#cursors;
    const query = { ...this.#query, after: cursors.at(-1), limit: PAGE_ROWS_MAX, count: true, signal: this.#scope.signal };
    const [found, error] = await this.#scope.store.query(patternBelow(this.#path, "*"), query).then((found) => [found], (error) => [undefined, error]);
    if (cursors !== this.#cursors || this.#scope.signal.aborted) return;
    if (isTransient(error)) this.invalidate();
    else this.#found = found;
    this.#render(error);
  }

  /** @param {string} format */
  async #export(format) {
    const name = `${labelsOf(this.#path).at(-1) ?? "records"}.${format}`;
    save(await this.#scope.requests.download(this.#path, { export: format, ...this.#query }), name);
  }

  /** @param {unknown} [error] */
  #render(error) {
    if (this.#scope.signal.aborted) return;
    const { rows = [], notes = [], after, count } = this.#found ?? {};
    const [columns, first] = [columnsOf(rows), this.#cursors.length * PAGE_ROWS_MAX];
    const mayWrite = this.#scope.mayWrite(this.#path);
    render(byId("records-head"), crumbsOf(this.#scope, this.#path), h(
      "div",
      { class: "actions" },
      // An import needs the right to read the whole store.
      mayWrite && this.#scope.root === "" && h("button", { "data-action": "import" }, "Import"),
      ["csv", "json"].map((format) => h("button", { "data-action": "export", "data-for": format, disabled: rows.length === 0 }, `Export ${format.toUpperCase()}`)),
      mayWrite && h("button", { class: "primary", "data-action": "add" }, "New record"),
    ));
    render(
      byId("records-notes"),
      error !== undefined && h("p", { class: "note bad" }, messageOf(error)),
      notes.map((note) => h("p", { class: "note warn" }, note)),
      columns.length > COLUMNS_MAX && h("p", { class: "note warn" }, `${COLUMNS_MAX} of ${numberOf(columns.length)} columns are shown.`),
    );
    this.#renderTable();
    render(
      byId("records-pages"),
      h("button", { "data-action": "previous", disabled: first === 0 }, "Previous"),
      h("button", { "data-action": "next", "data-for": after, disabled: !after }, "Next"),
      rows.length > 0 && `${numberOf(first + 1)}–${numberOf(first + rows.length)} of `,
      typeof count === "number" && counted(count, "record"),
    );
  }

  #renderTable() {
    const rows = this.#found?.rows ?? [];
    render(byId("records"), rows.length > 0 && this.#table(rows, photosFirst(rows).slice(0, COLUMNS_MAX)));
    this.#tiles.draw(byId("records"));
  }

  /** @type {(rows: Found["rows"], columns: (string | null)[]) => Element} */
  #table(rows, columns) {
    const order = this.#query.desc ? "descending" : "ascending";
    const heads = [["$label", "$label"], ...columns.map(headOf)].map(([title, sort]) =>
      h("th", { scope: "col", "aria-sort": sort === this.#query.sort && order }, h("button", { class: "quiet", "data-action": "sort", "data-for": sort }, title)));
    const depth = labelsOf(this.#path).length + 1;
    const conflictOfRow = new Map(this.#conflicts.map((path) => [pathOf(labelsOf(path).slice(0, depth)), canonical(path)]));
    const lines = rows.map(({ path, label, value }) => h(
      "tr",
      { "data-key": label, "data-action": "open", "data-for": canonical(path) },
      h("td", {}, labelled(label, linkTo({ path, view: "details" })), markOf(conflictOfRow.get(canonical(path)))),
      columns.map((column) => h("td", {}, shown(cellOf(value, column), column ? childOf(path, column) : path))),
    ));
    return h("table", {}, h("thead", {}, h("tr", {}, heads)), h("tbody", {}, lines));
  }
}

/** @param {unknown} value */
const isRecord = (value) => typeOf(value) === "bag" && !Array.isArray(value) && !Object(value).$file;

/** The fields of all rows. `null` is the column of the rows that are one value. @param {Found["rows"]} rows */
const columnsOf = (rows) => [...new Set(rows.flatMap(({ value }) => (isRecord(value) ? Object.keys(value) : [null])))];

/** @type {(value: any, column: string | null) => unknown} */
function cellOf(value, column) {
  if (!isRecord(value)) return column === null ? value : undefined;
  return column !== null && Object.hasOwn(value, column) ? value[column] : undefined;
}

/**
 * The title of a column, and the expression that sorts by it.
 *
 * @param {string | null} column
 */
const headOf = (column) => (column ? [column, `field(${JSON.stringify(pathOf([column]))})`] : [column ?? "$value", "$value"]);

/** The columns of the rows, beginning with those that contain a photo. @param {Found["rows"]} rows */
function photosFirst(rows) {
  const columns = columnsOf(rows);
  const photos = columns.filter((column) => rows.some(({ value }) => isPicture(Object(cellOf(value, column)).$file ?? {})));
  return [...new Set([...photos, ...columns])];
}

/** @param {string | undefined} path That of a conflict in the row. */
const markOf = (path) => path !== undefined && h("a", { class: "chip warn", title: path, href: linkTo({ path, view: "details" }) }, "conflict");

/** @type {(value: any, path: string) => Element | string} */
function shown(value, path) {
  if (value === undefined) return "";
  const file = value?.$file;
  if (file) return h("a", { href: linkTo({ path: canonical(path), view: "details" }) }, Tiles.blank(path, file), previewOfFile(file.name, file.size));
  return typeOf(value) === "bag" ? h("span", { class: "value null" }, shorten(formatDocument(value), CELL_CHARACTERS_MAX)) : previewOfCell(value);
}
