"""The asyncio driver of plans and watches."""

import asyncio
import contextlib
import functools
import ssl
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine
from typing import IO, Any, Concatenate, ParamSpec, TypeVar, final

import httpx
from httpx_sse import EventSource

from . import _plans, _protocol, _watch
from ._errors import Error
from ._paths import Address, Path
from ._protocol import Answer, Pause, Plan, Request
from ._records import Change

P = ParamSpec("P")
T = TypeVar("T")


@final
class AsyncClient:
    """A `Client` for asyncio. A write that is cancelled may have been applied."""

    def __init__(
        self,
        url: str,
        *,
        token: str | None = None,
        timeout_s: float = _protocol.TIMEOUT_S,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._http = httpx.AsyncClient(**_protocol.settings(url, token, timeout_s, tls))

    def store(self, address: str) -> "AsyncStore":
        """See `Client.store`."""
        return AsyncStore(self._http, Address(address))

    async def stores(self) -> dict[str, Any]:
        """See `Client.stores`."""
        return await run(self._http, _plans.document("/stores"))

    async def status(self) -> dict[str, Any]:
        """See `Client.status`."""
        return await run(self._http, _plans.document("/status"))

    async def aclose(self) -> None:
        """Closes the connections."""
        await self._http.aclose()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


def _method(
    plan: Callable[Concatenate[Address, P], Plan[T]],
) -> Callable[Concatenate["AsyncStore", P], Coroutine[Any, Any, T]]:
    @functools.wraps(plan)
    async def method(self: "AsyncStore", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await run(self._http, plan(self._address, *args, **kwargs))

    return method


class AsyncStore:
    """A `Store` for asyncio. `AsyncClient.store` makes it."""

    def __init__(self, http: httpx.AsyncClient, address: Address) -> None:
        self._http = http
        self._address = address

    get = _method(_plans.get)
    read = _method(_plans.read)
    children = _method(_plans.children)
    query = _method(_plans.query)
    history = _method(_plans.history)
    set = _method(_plans.replace)
    patch = _method(_plans.patch)
    remove = _method(_plans.remove)
    append = _method(_plans.append)
    add = _method(_plans.add)
    transaction = _method(_plans.transaction)
    update = _method(_plans.update)
    attach = _method(_plans.attach)
    fetch = _method(_plans.fetch)
    fetch_into = _method(_plans.fetch_into)

    async def watch(self, path: Path = "") -> AsyncGenerator[Change, None]:
        """See `Store.watch`."""
        watch = _watch.Watch(self._address, path)
        while True:
            request, began, error = watch.request(), time.monotonic(), None
            try:
                async with opened(self._http, request, timeout=_watch.TIMEOUT) as response:
                    if not _protocol.is_stream(response):
                        await response.aread()
                        raise _protocol.refusal(request, response)
                    async with contextlib.aclosing(EventSource(response).aiter_sse()) as events:
                        async for event in events:
                            for change in watch.take(event):
                                yield change
            except Error as own:
                error = own
            await asyncio.sleep(watch.pause_s(error, time.monotonic() - began))


async def run(http: httpx.AsyncClient, plan: Plan[T]) -> T:
    try:
        step = next(plan)
        while True:
            try:
                answer = await _execute(http, step)
            except Error as error:
                step = plan.throw(error)
            else:
                step = plan.send(answer)
    except StopIteration as stop:
        result: T = stop.value
        return result


async def _execute(http: httpx.AsyncClient, step: Request | Pause) -> Answer:
    if isinstance(step, Pause):
        await asyncio.sleep(step.seconds)
        return Answer()
    body = step.body if isinstance(step.body, bytes | None) else _pieces(step.body)
    async with opened(http, step, content=body) as response:
        if step.into is None or not response.is_success:
            await response.aread()
            return _protocol.answer_of(step, response)
        async for piece in response.aiter_bytes():
            await asyncio.to_thread(step.into.write, piece)
        return Answer()


@contextlib.asynccontextmanager
async def opened(
    http: httpx.AsyncClient, request: Request, **more: Any
) -> AsyncIterator[httpx.Response]:
    try:
        async with http.stream(**request.arguments(), **more) as response:
            yield response
    except httpx.RequestError as cause:
        raise _protocol.failure(request, cause) from cause


async def _pieces(file: IO[bytes]) -> AsyncIterator[bytes]:
    while piece := await asyncio.to_thread(file.read, _protocol.PIECE_BYTES_MAX):
        yield piece
