"""Tokens, proxies, and answers that are lost or not those of a node."""

import asyncio
import os
from unittest import mock

from cases import Case
from serving import Node

import dhlrs

TOKEN = "a-token-for-the-tests"


class Failures(Case):
    def store(self, url, **options):
        return self.closing(dhlrs.connect(url, retry_s=0, **options)).store("main")

    def test_a_lost_answer_to_a_write_is_an_unknown_outcome_and_is_not_repeated(self):
        url, requests = self.mock((200, "application/json", "1"), None)
        with self.fails("outcome_unknown", None):
            self.store(url).update("n", lambda n: n + 1)
        sent = [(request.command, request.headers["If-Match"]) for request in requests]
        self.assertEqual(sent, [("GET", None), ("PUT", '"a1/7"')])

    def test_a_lost_answer_to_an_async_write_is_an_unknown_outcome(self):
        url, requests = self.mock(None)

        async def add():
            async with dhlrs.connect_async(url, retry_s=0) as client:
                await client.store("main").add("n", 1)

        with self.fails("outcome_unknown", None):
            asyncio.run(add())
        self.assertEqual(len(requests), 1)

    def test_a_write_that_is_refused_as_unsupported_is_not_sent_again(self):
        refusal = '{"error":{"kind":"unsupported","message":"no","hint":null}}'
        url, requests = self.mock((409, "application/json", refusal))
        with self.fails("unsupported", 409):
            self.closing(dhlrs.connect(url)).store("main").add("n", 1)
        self.assertEqual(["Idempotency-Key" in request.headers for request in requests], [True])

    def test_a_lost_answer_to_a_read_has_changed_nothing(self):
        with self.fails("unreachable", None):
            self.store(self.mock(None)[0]).get("n")

    def test_a_write_without_a_connection_has_changed_nothing(self):
        node = self.closing(Node())
        node.kill()
        with self.fails("unreachable", None):
            self.store(node.url).set("n", 1)

    def test_the_page_of_a_gateway_leaves_a_write_unknown_and_is_no_missing_value(self):
        pages = [(status, "text/html", "<p>no</p>") for status in (502, 404, 200)]
        store = self.store(self.mock(*pages)[0])
        with self.fails("outcome_unknown", 502):
            store.set("n", 1)
        with self.fails("bad_answer", 404):
            store.get("n")
        with self.fails("bad_answer", 200):
            next(store.watch())

    def test_loopback_bypasses_the_proxy_of_the_environment(self):
        node = self.closing(Node())
        proxy, requests = self.mock((502, "text/html", ""))
        with mock.patch.dict(os.environ, {"http_proxy": proxy, "no_proxy": ""}):
            for url in (node.url, node.url.replace("127.0.0.1", "localhost")):
                self.assertEqual(self.store(url).get(), {})
        self.assertEqual(requests, [])

    def test_a_token_is_sent_with_requests_and_streams(self):
        files = {"tokens": f"{TOKEN} write main/orders\n"}
        node = self.closing(Node("--http-tokens", "tokens", files=files))
        store = self.store(node.url, token=TOKEN)
        store.set("orders", 1)
        self.assertEqual(next(self.closing(store.watch("orders"))).value, 1)
        with self.fails("denied", None):
            next(store.watch("prices"))
        with self.assertRaises(dhlrs.Error) as caught:
            self.store(node.url).get("orders")
        self.assertEqual(caught.exception.status, 401)

    def test_a_token_with_a_line_end_is_refused_and_not_printed(self):
        with self.assertRaises(ValueError) as caught:
            dhlrs.connect("http://127.0.0.1:1", token=f"{TOKEN}\n")
        self.assertNotIn(TOKEN, str(caught.exception))
