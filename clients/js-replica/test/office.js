// A node with a store for each technician, and technicians whose replicas run in this process.

import { createHmac } from "node:crypto";
import { join } from "node:path";

import { connect } from "../../js/src/index.js";
import { Base, WEB } from "./field.js";

export const { openReplica } = await import(join(WEB, "dhlrs-replica/src/index.js"));

export const SECRET = "example-secret-of-at-least-32-bytes";
export const jwtFile = (lines) => `issuer my-login\naudience orders\nsecret ${SECRET}\n${lines}\n`;
export const RIGHTS = 'write tech-{sub}\nread parts\nif "dispatcher" in roles: write tech-* parts';

export function tokenOf(sub, { seconds = 3_600, ...claims } = {}) {
  const parts = [{ alg: "HS256" }, { iss: "my-login", aud: "orders", sub, exp: Math.ceil(Date.now() / 1_000) + seconds, ...claims }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${createHmac("sha256", SECRET).update(signed).digest("base64url")}`;
}

/** `office.dispatcher` is a connection with the rights of all stores. */
export async function startOffice(t, { rights = RIGHTS, template = "" } = {}) {
  const replicas = [];
  t.after(() => Promise.all(replicas.map((replica) => replica.close())));
  const options = ["--http-jwt", "jwt", "--store", "payroll", "--store", `tech-*=replicated,policy=orders.*.note:text${template}`];
  const office = await Base.start(t, { hasRoot: true, store: "parts=replicated", options, texts: { jwt: jwtFile(rights) } });
  office.dispatcher = connect(office.url, { token: tokenOf("dora", { roles: ["dispatcher"] }) });

  /** A device, whose `token` a test can replace by another one, by `null`, or by an error for its function to throw. */
  office.device = async (token) => {
    const device = await office.line(crypto.randomUUID());
    device.token = token;
    device.open = async (store = "tech-{sub}", options = {}) => {
      const token = () => (device.token instanceof Error ? Promise.reject(device.token) : device.token);
      const replica = await openReplica({ store, url: device.origin, database: device.name, token, ...options });
      replicas.push(replica);
      return replica;
    };
    return device;
  };
  return office;
}

export const textOf = async (store, path) => (await store.fetch(path)).text();
