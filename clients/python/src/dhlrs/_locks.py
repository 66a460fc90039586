"""The requests of one holder of a lock, as plans."""

import logging
import os
import random
import secrets
import socket
import time

from ._document_plans import time_to_live
from ._errors import Error
from ._local import process
from ._paths import Address, Path, names_attributes, text_of
from ._plans import duration_of, write
from ._protocol import Pause, Plan, Request
from ._records import Lock

TTL_S = 15.0
"""The default time for which a lock outlives a holder that has died."""
_HELD_SHARE = 0.8
_PAUSE_S_MIN = 0.02
_PAUSE_S_MAX = 0.5

_log = logging.getLogger("dhlrs")


class Claim:
    def __init__(self, store: Address, path: Path, ttl_s: float) -> None:
        if ttl_s < 1 or not text_of(path) or names_attributes(path):
            raise ValueError("a lock needs the path of a bag node, and a `ttl_s` of at least 1")
        self._store, self._path, self._ttl_s = store, text_of(path), ttl_s
        self._label = f"holder-{secrets.token_hex(16)}"
        self.renewal_s = ttl_s / 4
        self._owner = process()

    @property
    def is_own(self) -> bool:
        """`False` in a child process, which must not release the lock of its parent."""
        return self._owner == process()

    def take(self, wait: bool) -> Plan[Lock]:
        body = {self._label: f"{socket.gethostname()}/{os.getpid()}"}
        url = self._store.url(self._path)
        while True:
            began = time.monotonic()
            try:
                answer = yield write("PUT", url, "held", body, "missing", None, self._ttl_s)
                lock = Lock(answer.json["revision"], f"{self._path}.{self._label}", 0)
                while time.monotonic() > began + self.renewal_s:
                    began = time.monotonic()
                    yield self._renewal(lock)
                lock.until_s = began + _HELD_SHARE * self._ttl_s
                return lock
            except Error as error:
                if error.status != 412:
                    raise
            yield from self._until_free(wait)

    def renew(self, lock: Lock) -> Plan[bool]:
        """Returns whether the lock is still held."""
        began = time.monotonic()
        try:
            yield self._renewal(lock)
            if lock.is_held:
                lock.until_s = began + _HELD_SHARE * self._ttl_s
        except Error as error:
            if lock.until_s:
                _log.warning("the lock %s is not renewed: %s", self._path, error)
            if error.status == 412:
                lock.until_s = 0
        return lock.is_held

    def release(self, lock: Lock) -> Plan[None]:
        """Raises if another holder may have had the lock meanwhile."""
        was_held, lock.until_s = lock.is_held, 0
        try:
            url = self._store.url(self._path)
            yield Request("DELETE", url, {"lock": lock.holder}, is_urgent=True)
        except Error as error:
            if error.status == 412 or not was_held:
                raise
            _log.warning("the lock %s is not released, and expires: %s", self._path, error)

    def abandon(self) -> Plan[None]:
        """Releases the lock that an interrupted `take` may have got."""
        return self.release(Lock(0, f"{self._path}.{self._label}", 0))

    def _renewal(self, lock: Lock) -> Request:
        return Request(
            "POST",
            self._store.url(self._path),
            {"expire": duration_of(self._ttl_s), "held": "", "lock": lock.holder},
            timeout_s=self.renewal_s,
            is_urgent=True,
        )

    def _until_free(self, wait: bool) -> Plan[None]:
        pause_s = _PAUSE_S_MIN
        while True:
            try:
                left_s = yield from time_to_live(self._store, self._path)
            except Error as error:
                if error.kind == "missing":
                    return
                raise
            if left_s is None:
                hint = "a lock needs a path of its own"
                raise Error("exists", f"{self._path} is data that never expires", hint, 409)
            if not wait:
                message = f"another holder has the lock {self._path}"
                raise Error("precondition_failed", message, None, 412)
            yield Pause(random.uniform(pause_s / 4, pause_s))
            pause_s = min(2 * pause_s, _PAUSE_S_MAX)
