"""Requests that are retried, at one node or at the members of a cluster. No IO."""

import random
import ssl
import time
from collections.abc import Sequence
from types import NoneType

import httpx

from ._bearer import AsyncToken, PresentUser
from ._errors import Error
from ._keys import Keys
from ._leaders import Leaders
from ._local import PerProcess
from ._protocol import READ_FIRST, WITH_DETAILS, Answer, Pause, Plan, Request, settings

RETRY_S = 15.0
"""The default time for which a request is retried."""
_RETRY_S_MAX = 45.0
"""A store keeps each key for a minute at least."""
_SLOW_OPTIONS = ("where", "parts", "attachment", "upload")
_ATTEMPT_S = 10.0
"""A node answers one transaction within 5 s. So after this time, the answer is lost."""
_PROBE_S = 2.0
"""A member that does not answer `/healthz` within this time counts as frozen."""
_SHORTCUT_S = 1.0
"""The wait for a member that may lead. After it, the write takes the usual way."""
_SHORTCUT_BYTES_MAX = 16 << 10
_PAUSE_S_MIN = 0.01
_PAUSE_S_MAX = 1.0


class Nodes:
    def __init__(
        self,
        urls: str | Sequence[str],
        token: AsyncToken,
        timeout_s: float,
        retry_s: float,
        tls: ssl.SSLContext | None,
    ) -> None:
        given = [urls] if isinstance(urls, str) else urls
        self.urls = list(dict.fromkeys(url.rstrip("/") for url in given))
        if not self.urls or retry_s > _RETRY_S_MAX:
            raise ValueError(f"`connect` needs a URL, and a `retry_s` of at most {_RETRY_S_MAX}")
        self.settings = settings(self.urls, token, timeout_s, tls)
        self.user = PresentUser(token) if callable(token) else None
        """`None`: the token is fixed."""
        self.present = self.urls[0]
        self._leaders = Leaders(self.urls)
        self._keys = PerProcess(Keys)
        self._retry_s = retry_s
        self._attempt_s = min(timeout_s, _ATTEMPT_S)
        self._probes = len(self.urls) > 1 and timeout_s > _ATTEMPT_S
        self._answered_s = 0.0
        """The wall time of the last answer that needed no repetition."""

    def leave(self, failed: str) -> None:
        if failed == self.present:
            self.present = self.urls[(self.urls.index(failed) + 1) % len(self.urls)]

    def repeat(self, request: Request) -> Plan[Answer]:
        """Retries a request while its error is temporary."""
        # A part of a file may be gone after one attempt.
        if request.into is not None or not isinstance(request.body, (bytes, NoneType)):
            return self._attempts(request, {}, 0)
        retry_s = self._retry_s if request.is_retried else 0
        return (
            self._write(request, retry_s)
            if request.is_write
            else self._attempts(request, {}, retry_s)
        )

    def _write(self, request: Request, retry_s: float) -> Plan[Answer]:
        keys = self._keys.get()
        prefix, number = series = keys.take()
        key = {"Idempotency-Key": f"{prefix}{number}", "Accept": WITH_DETAILS}
        try:
            answer = yield from self._attempts(request, key, retry_s)
        except Error as error:
            if error.kind != "outcome_unknown":
                keys.give_back(series)
            raise
        keys.give_back(series)
        return answer

    def _attempts(self, request: Request, key: dict[str, str], retry_s: float) -> Plan[Answer]:
        # A wait in the queue counts only during an outage, so that a backlog fails together.
        deadline = min(max(request.made_s, self._answered_s), time.time()) + retry_s
        is_quick = key and request.options.keys().isdisjoint(_SLOW_OPTIONS)
        is_in_doubt, pause_s = False, _PAUSE_S_MIN
        headers = {**request.headers, **key}
        candidate = self._leaders.candidate(request.url) if is_quick else None
        if candidate and _is_plain(request) and candidate != self.present and retry_s > _SHORTCUT_S:
            timeout_s = min(request.timeout_s or self._attempt_s, _SHORTCUT_S)
            hurried = request.attempt(candidate, headers, timeout_s)
            try:
                return (yield from self._send(hurried))
            except Error as error:
                # Each member would refuse the write alike.
                if error.kind == "missing" or error.status in (400, 409, 412, 413):
                    raise
                self._leaders.rule_out(request.url, candidate)
                is_in_doubt = error.kind == "outcome_unknown"
                if is_in_doubt and time.time() >= deadline:
                    raise
        while True:
            node = self.present
            keyed = request.attempt(node, headers, request.timeout_s)
            if is_quick and time.time() + _ATTEMPT_S + _PAUSE_S_MAX < deadline:
                keyed.timeout_s = request.timeout_s or self._attempt_s
            try:
                is_read = not request.is_write and request.timeout_s is None
                if is_read and self._probes and time.time() + _ATTEMPT_S + _PROBE_S < deadline:
                    return (yield from self._read(keyed))
                return (yield from self._send(keyed))
            except Error as error:
                is_in_doubt |= error.kind == "outcome_unknown"
                if may_pass(error):
                    self.leave(node)
                    yield Pause(random.uniform(pause_s / 4, pause_s))
                    pause_s = min(2 * pause_s, _PAUSE_S_MAX)
                    # The monotonic clock stands still while a laptop sleeps, and keys expire.
                    if time.time() < deadline:
                        continue
                # The store judges a condition only if it does not know the key.
                if is_in_doubt and error.status != 412:
                    raise Error(
                        "outcome_unknown", error.message, READ_FIRST, error.status
                    ) from error
                raise

    def _read(self, request: Request) -> Plan[Answer]:
        """Fails early at a frozen member. A living one gets a slow read again, with more time."""
        try:
            return (
                yield from self._send(request.attempt(request.node, request.headers, _ATTEMPT_S))
            )
        except Error as error:
            is_late = isinstance(error.__cause__, httpx.ReadTimeout)
            if not is_late or not (yield from _is_alive(request.node)):
                raise
        return (yield from self._send(request))

    def _send(self, request: Request) -> Plan[Answer]:
        try:
            answer = yield request
        except Error as error:
            if not may_pass(error):
                self._answered_s = time.time()
            raise
        self._answered_s = time.time()
        if answer.leader and "Idempotency-Key" in request.headers:
            self._leaders.rule_out(request.url, request.node, answer.leader)
        return answer


def may_pass(error: Error) -> bool:
    """Whether a later attempt, or another member, may succeed."""
    return error.status in (None, 502, 503, 504) and error.kind not in ("resolver", "no_blob")


def _is_alive(node: str) -> Plan[bool]:
    try:
        yield Request("GET", "/healthz", timeout_s=_PROBE_S, node=node)
    except Error as error:
        return error.status is not None
    return True


def _is_plain(request: Request) -> bool:
    """Whether a write is small, and has no condition.

    A refusal leaves no key. So an attempt that was given up could act after its retry was
    refused.
    """
    is_large = isinstance(request.body, bytes) and len(request.body) > _SHORTCUT_BYTES_MAX
    return not is_large and not request.is_conditional
