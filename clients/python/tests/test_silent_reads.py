"""Reads at a member that is frozen, or only slow."""

import unittest
from unittest import mock

import httpx

import dhlrs


class SilentReads(unittest.TestCase):
    def attempts(self, silences):
        """The port and the timeout of each request of a read, whose first requests time out."""
        calls = []

        def answer(_, request):
            calls.append((request.url.port, request.extensions["timeout"]["read"]))
            if len(calls) <= silences:
                raise httpx.ReadTimeout("")
            return httpx.Response(200, json=4)

        self.enterContext(mock.patch.object(httpx.HTTPTransport, "handle_request", answer))
        with dhlrs.connect(["http://127.0.0.1:1", "http://127.0.0.1:2"], retry_s=45) as nodes:
            self.assertEqual(nodes.store("main").get("depth"), 4)
        return calls

    def test_a_read_leaves_a_frozen_member(self):
        self.assertEqual(self.attempts(2), [(1, 10), (1, 2), (2, 10)])

    def test_a_slow_read_gets_the_whole_timeout(self):
        self.assertEqual(self.attempts(1), [(1, 10), (1, 2), (1, 60)])
