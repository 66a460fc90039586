"""The requests of a lock during outages. The test answers in place of two members."""

import threading
import unittest
from unittest import mock

import httpx

import dhlrs

STATUS = {"precondition_failed": 412, "unavailable": 503}


class LockRequests(unittest.TestCase):
    def scripted(self, *kinds, retry_s=0):
        """The members answer in turn: a kind of error, an exception, or `ok`, as at the end."""
        answers = list(kinds)
        self.calls = []
        self.has_ended = threading.Event()

        def answer(_, request):
            kind = answers.pop(0) if answers else "ok"
            asks = "acquire" in request.url.params
            self.calls.append(f"{request.url.port} {'ask' if asks else request.method}")
            if not answers:
                self.has_ended.set()
            if isinstance(kind, BaseException):
                raise kind
            error = {"kind": kind, "message": kind, "hint": None}
            body = {"revision": 7, "error": error}
            return httpx.Response(STATUS.get(kind, 200), json=body)

        self.enterContext(mock.patch.object(httpx.HTTPTransport, "handle_request", answer))
        urls = ["http://127.0.0.1:1", "http://127.0.0.1:2"]
        return self.enterContext(dhlrs.connect(urls, retry_s=retry_s)).store("main")

    def test_a_waiter_outlasts_an_outage_once_it_has_reached_the_store(self):
        store = self.scripted("unavailable", "ok", "precondition_failed", *["unavailable"] * 2)
        with self.assertRaisesRegex(dhlrs.Error, "unavailable"), store.lock("pier"):
            pass
        with store.lock("pier") as lock:
            self.assertEqual(lock.token, 7)

    def test_an_interrupted_waiter_releases_the_lock_that_it_may_have_got(self):
        store = self.scripted("precondition_failed", KeyboardInterrupt())
        with self.assertRaises(KeyboardInterrupt), store.lock("pier"):
            pass
        self.assertEqual(self.calls, ["1 ask", "1 ask", "1 DELETE"])

    def test_a_renewal_tries_the_members_in_turn(self):
        store = self.scripted("ok", httpx.ReadTimeout(""), *["unavailable"] * 2, "ok")
        with store.lock("pier", ttl_s=16):
            self.assertTrue(self.has_ended.wait(60))
        self.assertEqual(self.calls[1:5], ["1 POST", "2 POST"] * 2)

    def test_a_limit_replaces_the_time_for_retries(self):
        with self.scripted(*["unavailable"] * 3).lock("pier", wait_s=60):
            pass
        store = self.scripted("unavailable", retry_s=45)
        with self.assertRaisesRegex(dhlrs.Error, "unavailable"), store.lock("pier", wait_s=1e-6):
            pass

    def test_a_number_as_wait_is_refused(self):
        with self.assertRaisesRegex(TypeError, "wait_s"), self.scripted().lock("pier", wait=4):
            pass
