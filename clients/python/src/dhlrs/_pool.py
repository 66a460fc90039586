"""HTTP clients that each serve one request at a time.

A shared httpx client scans all its requests and sockets for each request, and one thread can close
a socket that another thread has just taken.
"""

import contextlib
import threading
from collections.abc import Iterator
from http.cookiejar import CookieJar
from typing import Any

import httpx

from ._proxies import client_of

REQUESTS_MAX = 64
"""The most requests in flight in one lane. Watches are not counted."""


class Pool[Http: (httpx.Client, httpx.AsyncClient)]:
    def __init__(self, kind: type[Http], settings: dict[str, Any]) -> None:
        self._kind: type[Http] = kind
        # A load balancer may keep a connection at one node by a cookie.
        self.cookies = CookieJar()
        self._settings = {**settings, "cookies": self.cookies}
        self._mutex = threading.RLock()
        self._all: list[Http] = []
        self._idle: list[Http] = []
        self.is_closed = False

    @contextlib.contextmanager
    def lend(self) -> Iterator[Http]:
        with self._mutex:
            if self.is_closed:
                raise RuntimeError("the connection has been closed")
            if self._idle:
                http = self._idle.pop()
            else:
                http = client_of(self._kind, self._settings)
                self._all.append(http)
        try:
            yield http
        finally:
            # Without the mutex: a child process gets here when it drops an inherited watch.
            self._idle.append(http)

    def retire(self) -> list[Http]:
        """Lends no more, and returns the clients for the caller to close."""
        with self._mutex:
            self.is_closed = True
            return self._all
