"""The requests of one holder of a lock, as plans."""

import contextlib
import logging
import math
import os
import random
import secrets
import socket
import time
from collections.abc import Iterator
from dataclasses import replace

from ._errors import Error
from ._local import process
from ._paths import Address, Path, names_attributes, text_of
from ._protocol import Pause, Plan, Request
from ._records import Lock
from ._writes import duration_of, write

TTL_S = 15.0
"""The default time for which a lock outlives a holder that has died."""
_HELD_SHARE = 0.8
_ATTEMPT_S_MAX = 10.0
_HOLD_S = 2.0
"""The further wait for the answer to a waiter. A node holds that back for up to 1 s."""
_ABANDON_S = 0.5
"""The wait for the answer to a release, after an outage has ended the wait for the lock."""
_WAIT_S_MAX = 365 * 86_400
_PAUSE_S_MIN = 0.02
_PAUSE_S_MAX = 0.5

_log = logging.getLogger("dhlrs")


class Claim:
    def __init__(self, store: Address, path: Path, ttl_s: float) -> None:
        if ttl_s < 1 or not text_of(path) or names_attributes(path):
            raise ValueError("a lock needs the path of a bag node, and a `ttl_s` of at least 1")
        self._store, self._path, self._ttl_s = store, text_of(path), ttl_s
        self._label = f"holder-{secrets.token_hex(16)}"
        self._holder = f"{self._path}.{self._label}"
        self._body = {self._label: f"{socket.gethostname()}/{os.getpid()}"}
        self._url = store.url(path)
        self._attempt_s = min(max(ttl_s / 8, min(ttl_s / 4, 1)), _ATTEMPT_S_MAX)
        """The wait for a silent member. It leaves time to try the others before the lock ends."""
        self._renewed_s = 0.0
        """A monotonic time before the store has set the deadline."""
        self._has_reached_store = False
        self._is_limited = False
        """Whether `wait_s` bounds an outage from the start, in place of the client's `retry_s`."""
        self._owner = process()

    @property
    def is_own(self) -> bool:
        """`False` in a child process, which must not release the lock of its parent."""
        return self._owner == process()

    @property
    def renewal_s(self) -> float:
        """The time until the next renewal is due."""
        return max(self._renewed_s + self._ttl_s / 4 - time.monotonic(), 0)

    def take(self, wait: bool, wait_s: float | None) -> Plan[Lock]:
        if wait_s is not None and not (wait and wait_s >= 0):
            raise ValueError("`wait_s` must be at least 0, and cannot be used with `wait=False`")
        if wait and not isinstance(wait, bool) and wait_s is None:
            raise TypeError("`wait` must be True or False: to limit the wait, use `wait_s`")
        self._is_limited = 0 < (wait_s or 0) < math.inf
        until_s = time.monotonic() + (math.inf if wait_s is None else wait_s) if wait else 0
        pauses = _pauses()
        while True:
            try:
                token = yield from self._ask(until_s)
                while not self.renewal_s:
                    yield from self._renew()
                return Lock(token, self._holder, self._renewed_s + _HELD_SHARE * self._ttl_s)
            except Error as error:
                # An outage from the start may be a wrong address, so it must have an end.
                self._has_reached_store |= error.status == 412 or error.kind == "overloaded"
                is_patient = self._has_reached_store or self._is_limited
                goes_on = is_patient and time.monotonic() < until_s
                if goes_on and error.status == 412:
                    continue
                if not _is_outage(error):
                    raise
                if not goes_on:
                    yield from self.abandon(_ABANDON_S)
                    raise
            yield next(pauses)

    def renew(self, lock: Lock) -> Plan[bool]:
        """Retries until it has renewed the lock, or that is lost. Returns whether it is held."""
        pauses = _pauses()
        while lock.is_held:
            try:
                yield from self._renew()
            except Error as error:
                if error.status != 412:
                    yield next(pauses)
                if lock.until_s and (error.status == 412 or not lock.is_held):
                    _log.warning("the lock %s could not be renewed: %s", self._path, error)
                    lock.until_s = 0
                continue
            if lock.is_held:
                lock.until_s = self._renewed_s + _HELD_SHARE * self._ttl_s
                return True
        return False

    def release(self, lock: Lock) -> Plan[None]:
        """Raises if another holder may have had the lock meanwhile."""
        was_held, lock.until_s = lock.is_held, 0
        try:
            yield self._as_holder("DELETE", is_retried=True)
        except Error as error:
            if error.status == 412 or not was_held:
                raise
            _log.warning("the lock %s was not released, and will expire: %s", self._path, error)

    def abandon(self, timeout_s: float | None = None) -> Plan[None]:
        """Leaves the queue, or releases the lock that an interrupted `take` may have got."""
        with contextlib.suppress(Error):
            request = self._as_holder("DELETE", is_retried=False)
            yield replace(request, timeout_s=timeout_s or request.timeout_s)

    def _ask(self, until_s: float) -> Plan[int]:
        """Returns the token."""
        self._renewed_s = time.monotonic()
        left_s = max(until_s - self._renewed_s, 0)
        wait = duration_of(min(left_s, _WAIT_S_MAX))
        request = write("PUT", self._url, "acquire", self._body, None, None, self._ttl_s)
        request.options["wait"] = wait
        if self._has_reached_store:
            request = replace(request, lane="waiter", is_retried=False)
        timeout_s = self._attempt_s + _HOLD_S
        if self._is_limited:
            request = replace(request, is_retried=False)
            timeout_s = min(timeout_s, left_s + _HOLD_S)
        answer = yield replace(request, timeout_s=timeout_s)
        self._has_reached_store = True
        return int(answer.json["revision"])

    def _renew(self) -> Plan[None]:
        began_s = time.monotonic()
        yield self._as_holder("POST", is_retried=False, expire=duration_of(self._ttl_s), held="")
        self._renewed_s = began_s

    def _as_holder(self, method: str, is_retried: bool, **options: str) -> Request:
        return Request(
            method,
            self._url,
            {**options, "lock": self._holder},
            timeout_s=self._attempt_s,
            lane="holder",
            is_retried=is_retried,
        )


def _is_outage(error: Error) -> bool:
    return error.status in (None, 502, 503, 504)


def _pauses() -> Iterator[Pause]:
    pause_s = _PAUSE_S_MIN
    while True:
        yield Pause(random.uniform(pause_s / 4, pause_s))
        pause_s = min(2 * pause_s, _PAUSE_S_MAX)
