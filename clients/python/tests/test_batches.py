"""Concurrent calls travel together, and small requests bypass httpx."""

import asyncio
import gzip
import http.client
import http.server
import os
import threading
from decimal import Decimal

from cases import NodeCase

import dhlrs


class Batches(NodeCase):
    def proxy(self, refusal=None, cookie=None):
        """Compresses answers, and gives batches the status `refusal`. Returns URL and requests."""
        requests = []
        host = self.node.url.removeprefix("http://")

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def answer(self):
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                requests.append(self.path)
                self.server.heads.append(self.headers)
                status, tag, body = refusal, "", b"<html>"
                if not refusal or "/batches/" not in self.path:
                    node = http.client.HTTPConnection(host)
                    node.request(
                        self.command, self.path.removeprefix("/api"), self.body, self.headers
                    )
                    answer = node.getresponse()
                    status, tag, body = answer.status, answer.getheader("etag", ""), answer.read()
                    node.close()
                self.send_response_only(status)
                self.send_header("ETag", tag)
                self.send_header("Content-Encoding", "gzip")
                self.send_header("Transfer-Encoding", "chunked")
                if cookie:
                    self.send_header("Set-Cookie", f"{cookie}; Path=/")
                self.end_headers()
                body = gzip.compress(body)
                self.wfile.write(b"%x\r\n%b\r\n0\r\n\r\n" % (len(body), body))

            do_GET = do_PUT = do_POST = answer

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.heads = self.heads = []
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/api", requests

    async def mixed_calls(self, url):
        self.store.set("", {"scalar": 1, "long": "x" * 40_000})
        async with dhlrs.connect_async(url, retry_s=0) as node:
            store = node.store("main")
            written, total, *errors = await asyncio.gather(
                store.set("a", {"price": Decimal("1.50")}),
                store.add("n", 2),
                store.set("scalar.b", 1),
                store.set("c", 1, only_if="present"),
                return_exceptions=True,
            )
            self.assertEqual((written.changed, total), (True, 2))
            self.assertEqual(
                [one.kind for one in errors], ["through_scalar", "precondition_failed"]
            )
            a, absent, long = await asyncio.gather(*map(store.read, ["a", "absent", "long"]))
            self.assert_same(
                [a.value, absent, len(long.value)], [{"price": Decimal("1.50")}, None, 40_000]
            )
            await store.set("a", 1, only_if=a.revision)

    def test_each_call_keeps_its_outcome_and_a_lone_one_goes_alone(self):
        url, requests = self.proxy()
        asyncio.run(self.mixed_calls(url))
        alone = ["/api/v2/stores/main/long", "/api/v2/stores/main/a"]
        self.assertEqual(requests, ["/api/v2/batches/main"] * 3 + alone)
        self.assertEqual({head["User-Agent"] for head in self.heads}, {"dhlrs"})

    def test_any_refusal_of_the_route_causes_single_requests(self):
        for status in (200, 302, 401, 403, 404, 413, 502):
            with self.subTest(status):
                asyncio.run(self.mixed_calls(self.proxy(status)[0]))

    def test_a_cancelled_call_leaves_its_batch_alone(self):
        async def main():
            async with dhlrs.connect_async(self.node.url) as node:
                for rounds in range(8):
                    store = node.store("main")
                    first, *others = [asyncio.create_task(store.add(path, 1)) for path in "abc"]
                    for _ in range(rounds):
                        await asyncio.sleep(0)
                    first.cancel()
                    self.assertEqual(await asyncio.gather(*others), [rounds + 1] * 2)

        asyncio.run(main())

    def test_a_write_in_doubt_is_not_retried_with_another_access_token(self):
        async def add(url, paths):
            token = "old"
            async with dhlrs.connect_async(url, token=lambda: token) as node:
                adds = [node.store("main").add(path, 1) for path in paths]
                token = "new"
                return await asyncio.gather(*adds, return_exceptions=True)

        for paths, probes in [("a", []), ("ab", [(200, "application/json", "[]")])]:
            url, requests = self.mock(*probes, None, *[(401, "text/plain", "")] * 4)
            self.assertEqual(
                {one.kind for one in asyncio.run(add(url, paths))}, {"outcome_unknown"}
            )
            self.assertEqual({one.headers["Authorization"] for one in requests}, {"Bearer old"})

    def test_an_early_call_that_starts_late_keeps_its_place(self):
        async def main():
            async with dhlrs.connect_async(self.node.url) as node:
                store = node.store("main")
                older = store.set("x", "older")
                await store.set("y", 1)
                task = asyncio.create_task(older)
                await store.set("x", "newer")
                await task

        asyncio.run(main())
        self.assertEqual(self.store.get("x"), "newer")

    def test_a_cookie_is_sent_back(self):
        store = self.closing(dhlrs.connect(self.proxy(cookie="member=2")[0])).store("main")
        store.set("a", 1)
        self.assertEqual(store.get("a"), 1)
        self.assertEqual([head["Cookie"] for head in self.heads], [None, "member=2"])

    def test_a_child_process_has_its_own_series_of_keys(self):
        store = self.closing(dhlrs.connect(self.node.url)).store("main")
        store.add("n", 1)
        if (child := os.fork()) == 0:
            try:
                store.add("n", 1)
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(store.add("n", 1), 3)
