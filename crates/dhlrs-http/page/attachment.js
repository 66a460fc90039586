// The attachment of the selected bag node, with its thumbnail and its download, and the thumbnails of the other views.

import { h, save } from "./dom.js";
import { messageOf, sizeOf, textOf } from "./format.js";

/** @import { Row } from "./client/index.js" */

/** @typedef {{ name?: unknown, type?: unknown, size?: unknown }} FileDescription */

/** The attributes that describe an attachment. */
export const FILE_ATTRIBUTES = ["blob", "file", "mime", "size"];

/** A download with a token passes through the page's memory. */
const DOWNLOAD_BYTES_MAX = 512 << 20;
/** A larger image has no thumbnail, and can still be downloaded. */
const THUMBNAIL_BYTES_MAX = 16 << 20;
const THUMBNAIL_PX = 480;
/** The side of a thumbnail in a table. It has twice the pixels of its place, for dense screens. */
const TILE_PX = 72;
/** The side of a thumbnail by which two files are compared. */
const LARGE_TILE_PX = 320;
/** The pause before a failed download of a tile is repeated. A photo can arrive later than its record. */
const TILE_RETRY_MS = 10_000;

export class Attachment {
  /** @type {{ node: Row, note: string, thumbnail?: HTMLCanvasElement } | undefined} */
  #shown;
  #scope;
  #onChange;

  /**
   * @param {import("./session.js").Scope} scope
   * @param {() => void} onChange
   */
  constructor(scope, onChange) {
    this.#scope = scope;
    this.#onChange = onChange;
  }

  /** @param {Row} node */
  view(node) {
    const { blob, file, mime, size } = node.attrs;
    if (this.#shown?.node.path !== node.path || this.#shown.node.attrs.blob !== blob) {
      this.#shown = { node, note: "" };
      if (fitsThumbnail(fileOf(node))) void this.#loadThumbnail();
    }
    const { note, thumbnail } = Object.assign(this.#shown, { node });
    return [
      h(
        "div",
        { class: "file" },
        h("strong", {}, textOf(file || "without a name")),
        h("span", { class: "dim" }, [sizeOf(Number(size ?? 0)), mime].filter(Boolean).join(" · ")),
        Number(size) <= DOWNLOAD_BYTES_MAX
          ? h("button", { "data-action": "download" }, "Download")
          : h("span", { class: "dim" }, "Too large for the page: use dhlrs fetch."),
      ),
      thumbnail,
      note !== "" && h("p", { class: "note", role: "status" }, note),
    ];
  }

  async download() {
    const shown = this.#shown;
    if (!shown) return;
    shown.note = "Downloading…";
    this.#notify();
    try {
      save(await this.#content(shown.node), textOf(shown.node.attrs.file ?? "attachment"));
      shown.note = "";
    } catch (error) {
      shown.note = `The download has failed: ${messageOf(error)}`;
    }
    this.#notify();
  }

  async #loadThumbnail() {
    const shown = this.#shown;
    if (!shown) return;
    try {
      shown.thumbnail = await thumbnailOf(await this.#content(shown.node), String(shown.node.attrs.blob));
    } catch (error) {
      shown.note = `No thumbnail: ${messageOf(error)}`;
    }
    this.#notify();
  }

  /** @param {Row} node */
  #content({ path }) {
    return this.#scope.requests.download(path, { attachment: true });
  }

  #notify() {
    if (!this.#scope.signal.aborted) this.#onChange();
  }
}

/** The thumbnails of a view. It downloads one at a time, and only those that come into view. */
export class Tiles {
  /** @type {Set<Element>} The canvases of the last `draw`. */
  #canvases = new Set();
  /** Ends with the last download in the queue. */
  #queue = Promise.resolve();
  #scope;
  #observer = new IntersectionObserver((entries) => {
    for (const { target } of entries.filter(({ isIntersecting }) => isIntersecting)) {
      this.#observer.unobserve(target);
      this.#queue = this.#queue.then(() => this.#load(/** @type {HTMLCanvasElement} */ (target)));
    }
  });

  /** @param {import("./session.js").Scope} scope */
  constructor(scope) {
    this.#scope = scope;
    scope.signal.addEventListener("abort", () => this.#observer.disconnect());
  }

  /**
   * A blank tile, if the file may be a picture. A large one shows the whole picture, and a small one its middle.
   *
   * @type {(path: string, file: FileDescription & { hash: string }, how?: { isLarge?: boolean }) => Element | false}
   */
  static blank(path, file, { isLarge } = {}) {
    const [side, { hash }] = [isLarge ? LARGE_TILE_PX : TILE_PX, file];
    const names = { "data-key": `${hash} ${path}`, "data-path": path, "data-hash": hash };
    return fitsThumbnail(file) && h("canvas", { class: isLarge ? "tile large" : "tile", "aria-hidden": "true", ...names, width: side, height: isLarge ? side * 0.75 : side });
  }

  /** Fills the new tiles of an element. `render` keeps the others, with their pixels. @param {Element} parent */
  draw(parent) {
    const canvases = new Set(parent.querySelectorAll(".tile"));
    for (const canvas of this.#canvases) if (!canvases.has(canvas)) this.#observer.unobserve(canvas);
    for (const canvas of canvases) if (!this.#canvases.has(canvas)) this.#observer.observe(canvas);
    this.#canvases = canvases;
  }

  /** @param {HTMLCanvasElement} canvas */
  async #load(canvas) {
    const { requests, signal } = this.#scope;
    const isWanted = () => this.#canvases.has(canvas) && !signal.aborted;
    if (!isWanted()) return;
    const content = await requests.download(String(canvas.dataset.path), { attachment: true, hash: canvas.dataset.hash }).catch(() => undefined);
    if (!content) return void setTimeout(() => isWanted() && this.#observer.observe(canvas), TILE_RETRY_MS);
    // A damaged picture leaves its tile blank. The view of its bag node gives the reason.
    const picture = await createImageBitmap(content.slice()).catch(() => undefined);
    if (!picture) return;
    const scale = (canvas.matches(".large") ? Math.min : Math.max)(canvas.width / picture.width, canvas.height / picture.height);
    const [width, height] = [picture.width * scale, picture.height * scale];
    canvas.getContext("2d")?.drawImage(picture, (canvas.width - width) / 2, (canvas.height - height) / 2, width, height);
    picture.close();
  }
}

/** @param {Row} node */
export const fileOf = ({ attrs }) => ({ name: attrs.file, type: attrs.mime, size: attrs.size, hash: String(attrs.blob) });

/** @param {FileDescription} file */
export const isPicture = ({ name, type }) => [type, name].some((text) => /(^image\/|\.)(avif|bmp|gif|jpe?g|png|webp)$/i.test(String(text)));

/** @param {FileDescription} file */
const fitsThumbnail = (file) => Number(file.size) <= THUMBNAIL_BYTES_MAX && isPicture(file);

/**
 * The page gets only pixels. The content has no URL, so it cannot be opened as a document of this origin.
 *
 * @type {(content: Blob, hash: string) => Promise<HTMLCanvasElement>}
 */
async function thumbnailOf(content, hash) {
  const picture = await createImageBitmap(content.slice());
  const scale = Math.min(THUMBNAIL_PX / Math.max(picture.width, picture.height), 1);
  const [width, height] = [picture.width, picture.height].map((side) => Math.ceil(side * scale));
  const attributes = { class: "thumbnail", role: "img", "aria-label": "Thumbnail", "data-key": hash, width, height };
  const canvas = /** @type {HTMLCanvasElement} */ (h("canvas", attributes));
  canvas.getContext("2d")?.drawImage(picture, 0, 0, width, height);
  picture.close();
  return canvas;
}
