// Thumbnails, and the view of one photo. Both are canvases: a file gets no URL, so it cannot run as a document of this origin.

import { button, element, find } from "./dom.js";

const THUMBNAIL_PX = 320;
const VIEW_PX = 2048;

/** @type {WeakMap<Element, () => Promise<void>>} */
const loaders = new WeakMap();

// Photos of other teams come over the link, so only those in sight are loaded.
const sight = new IntersectionObserver((entries) => {
  for (const { target } of entries.filter(({ isIntersecting }) => isIntersecting)) {
    sight.unobserve(target);
    void loaders.get(target)?.();
  }
});

/** @type {(load: () => Promise<Blob>, description: string) => HTMLElement} A tap opens the photo. */
export function thumbnailOf(load, description) {
  const thumbnail = button("Photo", async () => {
    find("#viewer div").replaceChildren(await canvasOf(await load(), VIEW_PX));
    find("#viewer").showModal();
  }, { className: "photo", ariaLabel: description });
  loaders.set(thumbnail, async () => {
    const content = await load().catch(() => undefined);
    thumbnail.classList.toggle("absent", !content);
    thumbnail.replaceChildren(content ? await canvasOf(content, THUMBNAIL_PX).catch(() => "No preview") : "Photo not here yet");
  });
  sight.observe(thumbnail);
  return thumbnail;
}

/** Asks again for the photos that the base did not deliver. */
export function retryThumbnails() {
  for (const thumbnail of document.querySelectorAll(".photo.absent")) {
    thumbnail.classList.remove("absent");
    sight.observe(thumbnail);
  }
}

/** @type {(content: Blob, sidePxMax: number) => Promise<HTMLCanvasElement>} */
async function canvasOf(content, sidePxMax) {
  const picture = await createImageBitmap(content);
  const scale = Math.min(sidePxMax / Math.max(picture.width, picture.height), 1);
  const [width, height] = [picture.width, picture.height].map((side) => Math.ceil(side * scale));
  const canvas = /** @type {HTMLCanvasElement} */ (element("canvas", { width, height }));
  canvas.getContext("2d")?.drawImage(picture, 0, 0, width, height);
  picture.close();
  return canvas;
}
