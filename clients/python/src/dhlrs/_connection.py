"""The blocking connection."""

import contextlib
import functools
import ssl
import threading
from collections.abc import AsyncGenerator, Callable, Generator, Sequence
from typing import Any, Concatenate, final

from . import _following, _reads, _writes
from ._async_driver import AsyncDriver
from ._background import Background
from ._bearer import Token
from ._driver import Driver
from ._local import PerLoop, PerProcess
from ._locks import TTL_S, Claim
from ._nodes import RETRY_S, Nodes
from ._paths import Address, Path
from ._protocol import TIMEOUT_S, Plan
from ._records import Event, Lock, Record
from ._streams import Streams
from ._work import Handler, Worker


def connect(
    urls: str | Sequence[str],
    *,
    token: Token = None,
    present_user: bool = False,
    timeout_s: float = TIMEOUT_S,
    retry_s: float = RETRY_S,
    tls: ssl.SSLContext | None = None,
) -> Connection:
    """A connection to one node, or to the members of one cluster. Sends no request.

    `timeout_s` limits each wait for the network. A request is retried for `retry_s`, at most 45,
    but a write is applied only once. `tls` replaces the default trust in certificates.
    `token` can be a function that returns the token of the user who is signed in. Each operation
    calls it, so it must answer from a cache. `present_user` has no effect.
    """
    return Connection(Nodes(urls, token, timeout_s, retry_s, tls))


@final
class Connection:
    """Returned by `connect`. Threads can share it, and a forked process opens its own sockets."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._driver = PerProcess(lambda: Driver(nodes))
        self._streams = streams = PerLoop(lambda: Streams(nodes))
        self._background = PerProcess(lambda: Background(streams))

    def store(self, address: str) -> DocumentStore:
        """The store `STORE` of this node, or `MACHINE/PROCESS/STORE`.

        A name such as `tech-*` stands for all stores with that prefix, and supports only queries
        and `conflicts`.
        """
        return DocumentStore(self, Address(address))

    def stores(self) -> dict[str, Any]:
        """The stores that the node reaches: `node`, `stores`, and the `unanswered` nodes."""
        return self._run(_reads.document("/v2/stores"))

    def status(self) -> dict[str, Any]:
        """The status of the node, with its stores and peers."""
        return self._run(_reads.document("/v2/status"))

    def close(self) -> None:
        """Closes this process's watches and sockets."""
        self._background.get().close()
        self._driver.get().close()

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run[T](self, plan: Plan[T]) -> T:
        return self._driver.get().run(plan)

    def _iterate[T](self, items: AsyncGenerator[T]) -> Generator[T]:
        yield from self._background.get().iterate(items)


def _method[**P, T](
    plan: Callable[Concatenate[Address, P], Plan[T]],
) -> Callable[Concatenate[DocumentStore, P], T]:
    @functools.wraps(plan)
    def method(self: DocumentStore, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._connection._run(plan(self._address, *args, **kwargs))

    return method


class DocumentStore:
    """One store. `Connection.store` returns it."""

    def __init__(self, connection: Connection, address: Address) -> None:
        self._connection = connection
        self._address = address

    get = _method(_reads.get)
    read = _method(_reads.read)
    query = _method(_reads.query)
    conflicts = _method(_reads.conflicts)
    why = _method(_reads.why)
    token = _method(_reads.token)
    patch = _method(_writes.patch)
    append = _method(_writes.append)
    insert = _method(_writes.insert)
    move = _method(_writes.move)
    restore_record = _method(_writes.restore_record)
    dismiss_records = _method(_writes.dismiss_records)
    add = _method(_writes.add)
    update = _method(_writes.update)
    transaction = _method(_writes.transaction)
    remove_where = _method(_writes.remove_where)
    expire = _method(_writes.expire)
    time_to_live = _method(_reads.time_to_live)
    set = _method(_writes.replace)
    matches = _method(_reads.matches)
    children = _method(_reads.children)
    history = _method(_reads.history)
    remove = _method(_writes.remove)
    attach = _method(_writes.attach)
    upload = _method(_writes.upload)
    fetch = _method(_reads.fetch)
    fetch_into = _method(_reads.fetch_into)

    def query_all(self, pattern: str, **query: Any) -> Generator[Record]:
        """Yields all records of a query. It takes the options of `query`; `limit` is the page size.

        Each page is read at its own revision, so a record whose sort value changes meanwhile can
        be missed.
        """
        pages = _reads.Pages(query)
        driver = self._connection._driver
        caller = driver.get().caller()
        while pages.options:
            found = driver.get().run(_reads.query(self._address, pattern, **pages.options), caller)
            yield from pages.take(found)

    @contextlib.contextmanager
    def lock(
        self, path: Path, *, ttl_s: float = TTL_S, wait: bool = True, wait_s: float | None = None
    ) -> Generator[Lock]:
        """Holds a lock within a `with` block. A thread renews it.

        Waiters get it in the order of their arrival, and wait out an outage. It raises
        `precondition_failed` if another holder has the lock after `wait_s`, or at once with
        `wait=False`. It also does so at the end of the block if the lock was lost. Writes with
        `only_if=lock` fail from then on.
        """
        claim, has_ended = Claim(self._address, path, ttl_s), threading.Event()
        driver = self._connection._driver.get()
        caller = driver.caller()
        try:
            lock = driver.run(claim.take(wait, wait_s), caller)
        except KeyboardInterrupt, SystemExit:
            driver.run(claim.abandon(), caller)
            raise

        def renew() -> None:
            while not has_ended.wait(claim.renewal_s) and driver.run(claim.renew(lock), caller):
                pass

        threading.Thread(target=renew, name="dhlrs-lock", daemon=True).start()
        try:
            yield lock
        finally:
            if claim.is_own:
                has_ended.set()
                driver.run(claim.release(lock), caller)

    def work(
        self,
        function: str,
        handler: Handler,
        *,
        at_once: int = 1,
        stop: threading.Event | None = None,
    ) -> None:
        """Passes each call that this rule store makes to `function` to `handler`, in a thread.

        A call is a dict of `key` and the arguments. A return acknowledges it, an exception retries
        it, and `GiveUp` abandons it. `work` waits out an outage, and raises if a node refuses it.
        After `stop` is set, it finishes its jobs and returns.
        """
        worker = Worker(self._address.work_url(function), handler, at_once, stop)
        nodes = self._connection._nodes

        async def run() -> AsyncGenerator[None]:
            driver = AsyncDriver(nodes)
            try:
                await worker.run(driver, nodes.urls)
            finally:
                await driver.aclose(finishes_writes=False)
            yield

        for _ in self._connection._iterate(run()):
            pass

    def follow(self, path: Path = "", **query: Any) -> Generator[Any]:
        """Yields the whole document, `None` while it is missing, now and after each change.

        For a pattern, it takes the options of `query`, and yields its results. It may skip values,
        but never the newest. It reconnects after an outage, and raises if the node refuses it.
        """
        streams = self._connection._streams
        return self._connection._iterate(_following.follow(streams, self._address, path, query))

    def watch(
        self, path: Path = "", *, items: bool = False, files: bool = False
    ) -> Generator[Event]:
        """Yields the state, then each change. A change within a list contains the whole list.

        With `items`, the path must be a list. Its state is a list of `Item`, and each change has
        one whole item, with its `label` and `rank`.
        """
        streams = self._connection._streams
        return self._connection._iterate(_following.watch(streams, self._address, path, items))
