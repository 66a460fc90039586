// The login: it checks passwords, signs tokens, and serves the files of the page. No card passes through it.

import { createHmac, randomUUID, scrypt, timingSafeEqual } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";

/** @import { IncomingMessage } from "node:http" */
/** @import { DocumentStore } from "../../clients/js/src/index.js" */
/** @typedef {{ store: DocumentStore, secret: string, nodeUrl: string }} Settings */
/** @typedef {{ status?: number, headers?: Record<string, string>, body?: string | Buffer, events?: AsyncIterable<string> }} Answer */

/** The node accepts a removed guest for this time at most. */
const TOKEN_S = 60;
const SESSION_S = 7 * 24 * 3_600;
const FORM_BYTES_MAX = 1_024;
/** The names of users and the labels of boards have this form. */
const LABEL = /^[\w-]{1,64}$/;
/** @type {Record<string, string>} */
const MEDIA_TYPES = { html: "text/html", css: "text/css", js: "text/javascript" };

/** @param {Settings} settings */
export const loginServer = (settings) => createServer(async (request, response) => {
  const closed = new AbortController();
  response.on("close", () => closed.abort());
  try {
    const { status = 200, headers, body, events } = await answer(settings, request, closed.signal);
    response.writeHead(status, { "Cache-Control": "no-store", ...headers });
    if (events) await pipeline(events, response);
    else response.end(body);
  } catch (error) {
    if (closed.signal.aborted) return;
    console.error(error);
    if (response.headersSent) response.destroy();
    else response.writeHead(500).end();
  }
});

/** @type {(settings: Settings, request: IncomingMessage, closed: AbortSignal) => Promise<Answer>} */
async function answer({ store, secret, nodeUrl }, request, closed) {
  const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
  const session = ["sessions", /\bboard-session=([\w-]{36})/.exec(request.headers.cookie ?? "")?.[1] ?? "none"];
  // A page names its user, because the cookie may be that of the next one.
  const userOf = () => store.get(session).then((name) => ((searchParams.get("user") ?? name) === name ? name : undefined));
  const [owner, board] = [searchParams.get("owner") ?? "", searchParams.get("board") ?? ""];
  const isBoard = LABEL.test(owner) && LABEL.test(board);
  switch (`${request.method} ${pathname}`) {
    case "POST /sign-in":
      return signIn(store, request, new URLSearchParams(isBoard ? { owner, board } : {}));
    case "POST /sign-out":
      if (await store.get(session)) await store.remove(session);
      return { status: 303, headers: { Location: "/" } };
    case "GET /me": {
      const name = await userOf();
      return json(name && { name, nodeUrl });
    }
    case "GET /invitations": {
      const name = await userOf();
      return name ? { headers: { "Content-Type": "text/event-stream" }, events: invitationsOf(store, name, closed) } : { status: 403 };
    }
    case "GET /token": {
      const name = await userOf();
      if (!name) return json(null);
      const isGuest = isBoard && (await store.get(["boards", owner, board, "guests"]))?.includes(name);
      return json(sign(secret, { sub: name, guest: isGuest ? { owner, board } : undefined }));
    }
    default:
      return file(pathname === "/" ? "/index.html" : pathname);
  }
}

/** @type {(secret: string, claims: object) => string} Any library for JWTs does the same. */
function sign(secret, claims) {
  const payload = { iss: "board-login", aud: "board", exp: Math.floor(Date.now() / 1_000) + TOKEN_S, ...claims };
  const signed = [{ alg: "HS256" }, payload].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

/**
 * The first use of a name makes its account. `place` is the query of the page to return to. It is no URL, which could lead to another site.
 *
 * @type {(store: DocumentStore, request: IncomingMessage, place: URLSearchParams) => Promise<Answer>}
 */
async function signIn(store, request, place) {
  if (!(Number(request.headers["content-length"]) <= FORM_BYTES_MAX)) return { status: 413 };
  const form = new URLSearchParams(await text(request));
  const name = form.get("name")?.toLowerCase() ?? "";
  const password = form.get("password");
  if (!/^[a-z][a-z0-9]{0,19}$/.test(name) || !password) return { status: 400 };

  const account = await store.get(["accounts", name]);
  const salt = account?.salt ?? randomUUID();
  const hash = /** @type {Buffer} */ (await promisify(scrypt)(password, salt, 32));
  if (!account) await store.set(["accounts", name], { salt, hash }, { if: "missing" });
  else if (!timingSafeEqual(hash, account.hash)) return { status: 303, headers: { Location: `/?${place}&wrong` } };

  const session = randomUUID();
  await store.set(["sessions", session], name, { ttlMs: SESSION_S * 1_000 });
  const cookie = `board-session=${session}; Max-Age=${SESSION_S}; HttpOnly; SameSite=Lax`;
  return { status: 303, headers: { Location: place.size > 0 ? `/?${place}` : "/", "Set-Cookie": cookie } };
}

/**
 * The boards of others for which a user gets a token, as server-sent events. No user may run this query, which reads all boards.
 *
 * @type {(store: DocumentStore, name: string, signal: AbortSignal) => AsyncGenerator<string>}
 */
async function* invitationsOf(store, name, signal) {
  for await (const { rows } of store.follow("boards.*.*", { where: "$name in guests", args: { name }, fields: ["title"], signal })) {
    yield `data: ${JSON.stringify(rows)}\n\n`;
  }
}

/** @type {(value: unknown) => Answer} */
const json = (value) => ({ headers: { "Content-Type": "application/json" }, body: JSON.stringify(value ?? null) });

/** @type {(path: string) => Promise<Answer>} */
async function file(path) {
  const type = /^(?:\/[\w-]+)+\.(html|css|js)$/.exec(path)?.[1];
  const folder = path.startsWith("/clients/js/src/") ? "../.." : "page";
  const body = type && (await readFile(new URL(folder + path, import.meta.url)).catch(() => undefined));
  return body ? { headers: { "Content-Type": MEDIA_TYPES[type] }, body } : { status: 404 };
}
