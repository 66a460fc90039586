import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { promisify } from "node:util";

import { connect } from "dhlrs";

import { TestNode, mockServer } from "./node.js";

const FAILURES = {
  "a lost connection": (answer) => answer.destroy(),
  "a cut answer": (answer) => answer.writeHead(200).write('{"revision"', () => answer.destroy()),
  "no answer in time": () => {},
  "the error of a proxy": (answer) => answer.writeHead(502).end("<h1>Bad Gateway</h1>"),
};

for (const [name, fail] of Object.entries(FAILURES)) {
  test(`after ${name}, the outcome of an update is unknown, and it is not repeated`, async (t) => {
    let writes = 0;
    const url = await mockServer(t, (request, answer) => {
      if (request.method === "GET") return answer.writeHead(200, { ETag: '"a/1"' }).end("1");
      writes++;
      fail(answer);
    });
    await assert.rejects(connect(url, { timeoutMs: 2_000, retryMs: 0 }).store("main").update("n", (n) => n + 1), { kind: "outcome_unknown" });
    assert.equal(writes, 1);
  });
}

test("a write to a node that has stopped is known not to be applied", async (t) => {
  const node = await new TestNode().start();
  t.after(() => node.stop());
  await node.kill();
  await assert.rejects(connect(node.url, { retryMs: 0 }).store("main").set("n", 1), { kind: "unavailable", status: null });
});

test("a write whose TLS handshake fails is known not to be applied", async (t) => {
  const make = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=depot -keyout - -out -";
  const { stdout: pem } = await promisify(execFile)("openssl", make.split(" "));
  const servers = {
    untrusted: createTlsServer({ key: pem, cert: pem }),
    plain: createServer((socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n").resume()),
    closing: createServer((socket) => socket.end().resume()),
    silent: createServer((socket) => socket.resume()),
  };
  for (const [name, server] of Object.entries(servers)) {
    await once(server.on("connection", (socket) => socket.on("error", () => {})).listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const isSilent = name === "silent";
    const store = connect(`https://127.0.0.1:${server.address().port}`, { retryMs: 0, timeoutMs: isSilent ? 200 : undefined }).store("main");
    await assert.rejects(store.add("crates", 1), { kind: isSilent ? "timeout" : "unavailable" }, name);
    // An upload goes through `fetch`.
    if (!isSilent) await assert.rejects(store.attach("label", "fragile"), { kind: "unavailable" }, name);
  }
});

test("an answer that is not from a node is an error, not a missing value", async (t) => {
  const answers = { html: [200, "<html>"], lost: [404, "Not Found"], moved: [307, ""], deep: [200, "[".repeat(900)], long: [200, " ".repeat(2_000)] };
  const url = await mockServer(t, (request, answer) => {
    const [status, body] = answers[/^\/prefix\/v2\/stores\/main\/(\w+)/.exec(request.url)[1]];
    answer.writeHead(status, { Location: "/" }).end(body);
  });
  const store = connect(`${url}/prefix/`, { answerBytesMax: 1_000 }).store("main");
  for (const path of ["html", "lost", "moved", "deep"]) await assert.rejects(store.get(path), { kind: "bad_answer" }, path);
  await assert.rejects(store.get("long"), { kind: "too_large" });
});
