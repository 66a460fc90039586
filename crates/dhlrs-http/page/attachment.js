// The attachment of the selected bag node: its name, its thumbnail and its download.

import { h } from "./dom.js";
import { messageOf, sizeOf, textOf } from "./format.js";
import { save } from "./sheet.js";

/** @import { Row } from "./client/index.js" */

/** The attributes that describe an attachment. */
export const FILE_ATTRIBUTES = ["blob", "file", "mime", "size"];

/** A download with a token passes through the page's memory. */
const DOWNLOAD_BYTES_MAX = 512 << 20;
const THUMBNAIL_BYTES_MAX = 16 << 20;
const THUMBNAIL_PX = 480;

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
      if (mayBePicture(node)) void this.#loadThumbnail();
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
  async #content({ path }) {
    return (await this.#scope.store.fetch(path)).blob();
  }

  #notify() {
    if (!this.#scope.signal.aborted) this.#onChange();
  }
}

/** @param {Row} node */
function mayBePicture({ attrs: { file, mime, size } }) {
  return Number(size) <= THUMBNAIL_BYTES_MAX && [mime, file].some((text) => /(^image\/|\.)(avif|bmp|gif|jpe?g|png|webp)$/i.test(String(text)));
}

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
