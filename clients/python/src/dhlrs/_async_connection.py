"""The connection for asyncio."""

import asyncio
import contextlib
import functools
import ssl
from collections.abc import AsyncGenerator, Callable, Coroutine, Sequence
from typing import Any, Concatenate, ParamSpec, TypeVar, final

import httpx

from . import _document_plans, _following, _plans
from ._async import run
from ._errors import Error
from ._locks import TTL_S, Claim
from ._nodes import RETRY_S, Nodes
from ._paths import Address, Path
from ._protocol import TIMEOUT_S, Plan
from ._records import Event, Lock
from ._streams import Streams

_ABANDON_S_MAX = 0.5

P = ParamSpec("P")
T = TypeVar("T")


def connect_async(
    urls: str | Sequence[str],
    *,
    token: str | None = None,
    timeout_s: float = TIMEOUT_S,
    retry_s: float = RETRY_S,
    tls: ssl.SSLContext | None = None,
) -> "AsyncConnection":
    """`connect` for asyncio. A write that is cancelled may have been applied."""
    return AsyncConnection(Nodes(urls, token, timeout_s, retry_s, tls))


@final
class AsyncConnection:
    """A `Connection` for asyncio, with the same methods."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._http = httpx.AsyncClient(**nodes.settings)
        self._streams = Streams(nodes)

    def store(self, address: str) -> "AsyncDocumentStore":
        return AsyncDocumentStore(self, Address(address, "/v2"))

    async def stores(self) -> dict[str, Any]:
        return await self._run(_plans.document("/v2/stores"))

    async def status(self) -> dict[str, Any]:
        return await self._run(_plans.document("/v2/status"))

    async def aclose(self) -> None:
        await self._streams.aclose()
        await self._http.aclose()

    async def __aenter__(self) -> "AsyncConnection":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _run(self, plan: Plan[T]) -> T:
        return await run(self._http, self._nodes.repeating(plan))


def _method(
    plan: Callable[Concatenate[Address, P], Plan[T]],
) -> Callable[Concatenate["AsyncDocumentStore", P], Coroutine[Any, Any, T]]:
    @functools.wraps(plan)
    async def method(self: "AsyncDocumentStore", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._connection._run(plan(self._address, *args, **kwargs))

    return method


class AsyncDocumentStore:
    """A `DocumentStore` for asyncio, with the same methods."""

    def __init__(self, connection: AsyncConnection, address: Address) -> None:
        self._connection = connection
        self._address = address

    get = _method(_document_plans.get)
    read = _method(_document_plans.read)
    query = _method(_document_plans.query)
    conflicts = _method(_document_plans.conflicts)
    why = _method(_document_plans.why)
    token = _method(_document_plans.token)
    patch = _method(_document_plans.patch)
    append = _method(_document_plans.append)
    insert = _method(_document_plans.insert)
    move = _method(_document_plans.move)
    add = _method(_document_plans.add)
    update = _method(_document_plans.update)
    transaction = _method(_document_plans.transaction)
    remove_where = _method(_document_plans.remove_where)
    expire = _method(_document_plans.expire)
    time_to_live = _method(_document_plans.time_to_live)
    set = _method(_document_plans.replace)
    matches = _method(_plans.query)
    children = _method(_plans.children)
    history = _method(_plans.history)
    remove = _method(_plans.remove)
    attach = _method(_plans.attach)
    fetch = _method(_plans.fetch)
    fetch_into = _method(_plans.fetch_into)

    @contextlib.asynccontextmanager
    async def lock(
        self, path: Path, *, ttl_s: float = TTL_S, wait: bool = True
    ) -> AsyncGenerator[Lock, None]:
        claim = Claim(self._address, path, ttl_s)
        try:
            lock = await self._connection._run(claim.take(wait))
        except asyncio.CancelledError:
            with contextlib.suppress(Error, asyncio.TimeoutError):
                await asyncio.wait_for(self._connection._run(claim.abandon()), _ABANDON_S_MAX)
            raise

        async def renew() -> None:
            while lock.is_held:
                await asyncio.sleep(claim.renewal_s)
                await self._connection._run(claim.renew(lock))

        renewing = asyncio.create_task(renew())
        try:
            yield lock
        finally:
            renewing.cancel()
            await self._connection._run(claim.release(lock))

    def follow(self, path: Path = "", **query: Any) -> AsyncGenerator[Any, None]:
        return _following.follow(self._connection._streams, self._address, path, query)

    def watch(
        self, path: Path = "", *, items: bool = False, files: bool = False
    ) -> AsyncGenerator[Event, None]:
        return _following.watch(self._connection._streams, self._address, path, items, files)
