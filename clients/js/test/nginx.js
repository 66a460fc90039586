// nginx with the shipped configuration, in front of a node.

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { setDefaultCACertificates } from "node:tls";

import { freePort } from "./ports.js";

const CERTIFICATE = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=depot -addext subjectAltName=IP:127.0.0.1";
const FOLDERS = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ");

export const hasNginx = !spawnSync("nginx", ["-v"]).error;

/** Returns the URL, whose certificate this process then trusts. */
export async function startNginx(t, { folder, url }) {
  const port = await freePort();
  execFileSync("openssl", `${CERTIFICATE} -keyout dhlrs-key.pem -out dhlrs-cert.pem`.split(" "), { cwd: folder, stdio: "ignore" });
  setDefaultCACertificates([readFileSync(join(folder, "dhlrs-cert.pem"))]);
  const site = readFileSync(new URL("../../../packaging/nginx.conf", import.meta.url), "utf8")
    .replaceAll("127.0.0.1:7480", new URL(url).host).replace("listen 443", `listen 127.0.0.1:${port}`);
  const file = join(folder, "nginx.conf");
  writeFileSync(file, `daemon off; master_process off; pid pid; lock_file lock; error_log stderr; events {} http { access_log off; ${FOLDERS}\n${site} }`);
  const nginx = spawn("nginx", ["-p", folder, "-c", file], { stdio: ["ignore", "ignore", "inherit"] });
  t.after(() => nginx.kill("SIGKILL"));
  while (nginx.exitCode === null) {
    const probe = createConnection(port, "127.0.0.1");
    if (await once(probe, "connect").then(() => probe.destroy(), () => sleep(20))) return `https://127.0.0.1:${port}`;
  }
  throw new Error("nginx has not started");
}
