"""The base classes of the tests."""

import contextlib
import http.server
import signal
import threading
import unittest

from serving import Node

import dhlrs

TEST_S_MAX = 120


def _time_out(*_):
    raise AssertionError(f"the test has run for {TEST_S_MAX} s")


class Case(unittest.TestCase):
    def setUp(self):
        # A watch that misses a change waits forever.
        signal.signal(signal.SIGALRM, _time_out)
        signal.alarm(TEST_S_MAX)
        self.addCleanup(signal.alarm, 0)

    def closing(self, thing):
        self.addCleanup(thing.close)
        return thing

    @contextlib.contextmanager
    def fails(self, kind, status):
        with self.assertRaises(dhlrs.Error) as caught:
            yield caught
        self.assertEqual((caught.exception.kind, caught.exception.status), (kind, status))

    def assert_same(self, first, second):
        """Unlike `assertEqual`, tells 1 from 1.0 and `True`, and 1.5 from 1.50."""
        self.assertEqual(repr(first), repr(second))

    def mock(self, *answers):
        """Serves each `(status, media type, body)` once. `None` closes the connection instead.

        Returns the URL, and a list that gets the requests.
        """
        requests = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def answer(self):
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                requests.append(self)
                if (answer := answers[len(requests) - 1]) is not None:
                    self.send_response_only(answer[0])
                    self.send_header("Content-Type", answer[1])
                    self.send_header("ETag", 'W/"a1/7"')
                    self.end_headers()
                    self.wfile.write(answer[2].encode())

            do_GET = do_PUT = do_POST = answer

        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        for cleanup in (thread.join, server.server_close, server.shutdown):
            self.addCleanup(cleanup)
        return f"http://127.0.0.1:{server.server_port}", requests


class NodeCase(Case):
    """The tests of a class share a node. Each begins with an empty `self.store`."""

    @classmethod
    def setUpClass(cls):
        cls.node = Node("--name", "shop/main", "--store", "main", "--store", "field=replicated")
        cls.addClassCleanup(cls.node.close)
        cls.connection = dhlrs.connect(cls.node.url)
        cls.addClassCleanup(cls.connection.close)
        cls.store = cls.connection.store("main")

    def setUp(self):
        super().setUp()
        self.store.set("", {})
