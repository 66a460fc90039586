"""The connection for asyncio."""

import asyncio
import contextlib
import functools
import inspect
import itertools
import ssl
from collections.abc import AsyncGenerator, Callable, Coroutine, Sequence
from typing import Any, Concatenate, final

from . import _following, _reads, _writes
from ._async_driver import LINGER_S_MAX, AsyncDriver
from ._bearer import AsyncToken, PendingCaller
from ._errors import Error
from ._local import PerLoop
from ._locks import TTL_S, Claim
from ._nodes import RETRY_S, Nodes
from ._paths import Address, Path
from ._protocol import TIMEOUT_S, Plan
from ._records import Event, Lock, Record
from ._streams import Streams
from ._work import Handler, Worker

_calls = itertools.count()


def connect_async(
    urls: str | Sequence[str],
    *,
    token: AsyncToken = None,
    present_user: bool = False,
    timeout_s: float = TIMEOUT_S,
    retry_s: float = RETRY_S,
    tls: ssl.SSLContext | None = None,
) -> AsyncConnection:
    """`connect` for asyncio.

    A write waits for the earlier writes whose paths overlap its own. A write that is cancelled may
    have been applied.
    """
    return AsyncConnection(Nodes(urls, token, timeout_s, retry_s, tls))


@final
class AsyncConnection:
    """A `Connection` for asyncio, with the same methods."""

    def __init__(self, nodes: Nodes) -> None:
        self._driver = PerLoop(lambda: AsyncDriver(nodes))
        self._streams = PerLoop(lambda: Streams(nodes))
        self._user = nodes.user
        self._urls = nodes.urls

    def store(self, address: str) -> AsyncDocumentStore:
        return AsyncDocumentStore(self, Address(address))

    async def stores(self) -> dict[str, Any]:
        return await self._driver.get().run(_reads.document("/v2/stores"))

    async def status(self) -> dict[str, Any]:
        return await self._driver.get().run(_reads.document("/v2/status"))

    async def aclose(self) -> None:
        """Stops the watches, waits for the writes that have begun, and closes the sockets."""
        await self.__aexit__()

    async def __aenter__(self) -> AsyncConnection:
        return self

    async def __aexit__(self, raised: object = None, *_: object) -> None:
        await self._streams.get().aclose()
        await self._driver.get().aclose(finishes_writes=raised is None)


def _reading[**P, T](
    plan: Callable[Concatenate[Address, P], Plan[T]],
) -> Callable[Concatenate[AsyncDocumentStore, P], Coroutine[Any, Any, T]]:
    @functools.wraps(plan)
    async def method(self: AsyncDocumentStore, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await self._driver.get().run(plan(self._address, *args, **kwargs))

    return method


def _writing[**P, T](
    plan: Callable[Concatenate[Address, P], Plan[T]],
) -> Callable[Concatenate[AsyncDocumentStore, P], Coroutine[Any, Any, T]]:
    """The method numbers its calls and notes their user. An `async def` would do so too late."""

    @functools.wraps(plan)
    async def write(
        self: AsyncDocumentStore,
        call: int,
        caller: PendingCaller | None,
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        steps = plan(self._address, *args, **kwargs)
        return await self._driver.get().write(call, self._address, steps, caller)

    @functools.wraps(plan)
    def method(
        self: AsyncDocumentStore, /, *args: P.args, **kwargs: P.kwargs
    ) -> Coroutine[Any, Any, T]:
        caller = self._user.caller_soon() if self._user else None
        return write(self, next(_calls), caller, *args, **kwargs)

    # Mocks and frameworks ask whether they must await a method.
    inspect.markcoroutinefunction(method)
    return method


class AsyncDocumentStore:
    """A `DocumentStore` for asyncio, with the same methods."""

    def __init__(self, connection: AsyncConnection, address: Address) -> None:
        self._address = address
        self._driver = connection._driver
        self._user = connection._user
        self._urls = connection._urls
        self._streams = connection._streams

    get = _reading(_reads.get)
    read = _reading(_reads.read)
    query = _reading(_reads.query)
    conflicts = _reading(_reads.conflicts)
    why = _reading(_reads.why)
    token = _reading(_reads.token)
    patch = _writing(_writes.patch)
    append = _writing(_writes.append)
    insert = _writing(_writes.insert)
    move = _writing(_writes.move)
    restore_record = _writing(_writes.restore_record)
    dismiss_records = _writing(_writes.dismiss_records)
    add = _writing(_writes.add)
    update = _writing(_writes.update)
    transaction = _writing(_writes.transaction)
    remove_where = _writing(_writes.remove_where)
    expire = _writing(_writes.expire)
    time_to_live = _reading(_reads.time_to_live)
    set = _writing(_writes.replace)
    matches = _reading(_reads.matches)
    children = _reading(_reads.children)
    history = _reading(_reads.history)
    remove = _writing(_writes.remove)
    attach = _writing(_writes.attach)
    upload = _writing(_writes.upload)
    fetch = _reading(_reads.fetch)
    fetch_into = _reading(_reads.fetch_into)

    async def query_all(self, pattern: str, **query: Any) -> AsyncGenerator[Record]:
        pages = _reads.Pages(query)
        driver = self._driver.get()
        caller = await driver.caller()
        while pages.options:
            found = await driver.run(_reads.query(self._address, pattern, **pages.options), caller)
            for row in pages.take(found):
                yield row

    @contextlib.asynccontextmanager
    async def lock(
        self, path: Path, *, ttl_s: float = TTL_S, wait: bool = True, wait_s: float | None = None
    ) -> AsyncGenerator[Lock]:
        driver = self._driver.get()
        claim = Claim(self._address, path, ttl_s)
        caller = await driver.caller()
        try:
            lock = await driver.run_lingering(claim.take(wait, wait_s), caller)
        except asyncio.CancelledError:
            with contextlib.suppress(Error, asyncio.TimeoutError):
                await asyncio.wait_for(driver.run(claim.abandon(), caller), LINGER_S_MAX)
            raise

        async def renew() -> None:
            while lock.is_held:
                await asyncio.sleep(claim.renewal_s)
                await driver.run(claim.renew(lock), caller)

        async def finish_writes() -> None:
            if claim.is_own:
                await driver.finish_writes(lock.holder)

        renewing = asyncio.create_task(renew())
        is_cancelled = False
        try:
            try:
                yield lock
            except Exception:
                await finish_writes()
                raise
            await finish_writes()
        except asyncio.CancelledError:
            is_cancelled = True
            raise
        finally:
            if claim.is_own:
                renewing.cancel()
                # A worker that catches `Error` would outlive its cancellation.
                with contextlib.suppress(Error) if is_cancelled else contextlib.nullcontext():
                    await driver.run_lingering(claim.release(lock), caller)

    async def work(
        self,
        function: str,
        handler: Handler,
        *,
        at_once: int = 1,
        stop: asyncio.Event | None = None,
    ) -> None:
        """An `async` handler runs in the event loop, and must not block it. Others get threads."""
        worker = Worker(self._address.work_url(function), handler, at_once, stop)
        await worker.run(self._driver.get(), self._urls)

    def follow(self, path: Path = "", **query: Any) -> AsyncGenerator[Any]:
        return _following.follow(self._streams, self._address, path, query)

    def watch(
        self, path: Path = "", *, items: bool = False, files: bool = False
    ) -> AsyncGenerator[Event]:
        return _following.watch(self._streams, self._address, path, items)
