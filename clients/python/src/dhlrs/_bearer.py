"""The token that a client sends: a fixed one, or the last result of a function."""

import asyncio
import contextlib
import inspect
import re
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from dataclasses import dataclass
from typing import TypeAlias

import httpx

from ._errors import Error
from ._local import PerLoop, PerProcess

Token: TypeAlias = str | Callable[[], str | None] | None
AsyncToken: TypeAlias = Token | Callable[[], Awaitable[str | None]]

_REPEATED_BYTES_MAX = 16 << 10
"""A node refuses a token before it reads the body, so the sender of a large one sees no answer."""


def headers_of(token: object) -> dict[str, str]:
    if token is None:
        return {}
    # httpx would refuse such a token too, but print it.
    if not isinstance(token, str) or not re.fullmatch(r"[!-~]+", token):
        raise ValueError("a token has only visible ASCII characters, and no line end")
    return {"Authorization": f"Bearer {token}"}


@dataclass
class _Supplied:
    headers: dict[str, str]
    is_stale: bool = False

    def sign(self, request: httpx.Request) -> httpx.Request:
        request.headers.pop("Authorization", None)
        request.headers.update(self.headers)
        return request


class Renewal(httpx.Auth):
    """Retries a request with a new token if the node has refused the last one."""

    def __init__(self, supply: Callable[[], object]) -> None:
        self._supply = supply
        self._last = _Supplied({}, is_stale=True)
        # Concurrent requests share one call.
        self._thread_lock = PerProcess(threading.Lock)
        self._task_lock = PerLoop(asyncio.Lock)

    def sync_auth_flow(
        self, request: httpx.Request
    ) -> Generator[httpx.Request, httpx.Response, None]:
        for _ in self._attempts(request):
            token = self._renewed()
            if (yield token.sign(request)).status_code != httpx.codes.UNAUTHORIZED:
                return
            token.is_stale = True

    async def async_auth_flow(
        self, request: httpx.Request
    ) -> AsyncGenerator[httpx.Request, httpx.Response]:
        for _ in self._attempts(request):
            async with self._task_lock.get():
                if self._last.is_stale:
                    await self._renew_in_loop()
                token = self._last
            if (yield token.sign(request)).status_code != httpx.codes.UNAUTHORIZED:
                return
            token.is_stale = True

    def _attempts(self, request: httpx.Request) -> range:
        """A request that cannot be repeated begins with a new token."""
        is_whole = isinstance(request.stream, httpx.ByteStream)
        if is_whole and len(request.content) <= _REPEATED_BYTES_MAX:
            return range(2)
        self._last.is_stale = True
        return range(1)

    def _renewed(self) -> _Supplied:
        with self._thread_lock.get():
            if self._last.is_stale:
                with _as_outage():
                    token = self._supply()
                if inspect.iscoroutine(token):
                    token.close()
                    raise TypeError("an async function as `token` needs `connect_async`")
                self._last = _Supplied(headers_of(token))
            return self._last

    async def _renew_in_loop(self) -> None:
        def supply() -> object:
            # The watches of a blocking connection run in a loop, beside its threads.
            with self._thread_lock.get():
                return self._supply()

        with _as_outage():
            token = await asyncio.to_thread(supply)
            if inspect.isawaitable(token):
                token = await token
        self._last = _Supplied(headers_of(token))


@contextlib.contextmanager
def _as_outage() -> Iterator[None]:
    try:
        yield
    except Exception as cause:
        raise Error("unreachable", f"the function `token` has failed: {cause!r}") from cause
