"""The blocking driver of plans and watches."""

import contextlib
import functools
import ssl
import time
from collections.abc import Callable, Generator, Iterator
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
class Client:
    """The connections to one node. Threads can share a client.

    `timeout_s` limits each wait for the network. `tls` replaces the default trust in certificates.
    """

    def __init__(
        self,
        url: str,
        *,
        token: str | None = None,
        timeout_s: float = _protocol.TIMEOUT_S,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._http = httpx.Client(**_protocol.settings(url, token, timeout_s, tls))

    def store(self, address: str) -> "Store":
        """The store `STORE` of this node, or `MACHINE/PROCESS/STORE`. Sends no request."""
        return Store(self._http, Address(address))

    def stores(self) -> dict[str, Any]:
        """The stores that the node reaches: `node`, `stores`, and the `unanswered` nodes."""
        return run(self._http, _plans.document("/stores"))

    def status(self) -> dict[str, Any]:
        """The status of the node, with its stores and peers."""
        return run(self._http, _plans.document("/status"))

    def close(self) -> None:
        """Closes the connections."""
        self._http.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _method(
    plan: Callable[Concatenate[Address, P], Plan[T]],
) -> Callable[Concatenate["Store", P], T]:
    @functools.wraps(plan)
    def method(self: "Store", /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run(self._http, plan(self._address, *args, **kwargs))

    return method


class Store:
    """One tree of values. `Client.store` makes it."""

    def __init__(self, http: httpx.Client, address: Address) -> None:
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

    def watch(self, path: Path = "") -> Generator[Change, None, None]:
        """Yields the present matches of a pattern, or the bag nodes of a branch, then each change.

        It resumes a broken stream. It raises an error if the first stream fails, or if the node
        answers with 4xx.
        """
        watch = _watch.Watch(self._address, path)
        while True:
            request, began, error = watch.request(), time.monotonic(), None
            try:
                with _open(self._http, request, timeout=_watch.TIMEOUT) as response:
                    if not _protocol.is_stream(response):
                        response.read()
                        raise _protocol.refusal(request, response)
                    for event in EventSource(response).iter_sse():
                        yield from watch.take(event)
            except Error as own:
                error = own
            time.sleep(watch.pause_s(error, time.monotonic() - began))


def run(http: httpx.Client, plan: Plan[T]) -> T:
    try:
        step = next(plan)
        while True:
            try:
                answer = _execute(http, step)
            except Error as error:
                step = plan.throw(error)
            else:
                step = plan.send(answer)
    except StopIteration as stop:
        result: T = stop.value
        return result


def _execute(http: httpx.Client, step: Request | Pause) -> Answer:
    if isinstance(step, Pause):
        time.sleep(step.seconds)
        return Answer()
    body = step.body if isinstance(step.body, bytes | None) else _pieces(step.body)
    with _open(http, step, content=body) as response:
        if step.into is None or not response.is_success:
            response.read()
            return _protocol.answer_of(step, response)
        for piece in response.iter_bytes():
            step.into.write(piece)
        return Answer()


@contextlib.contextmanager
def _open(http: httpx.Client, request: Request, **more: Any) -> Iterator[httpx.Response]:
    try:
        with http.stream(**request.arguments(), **more) as response:
            yield response
    except httpx.RequestError as cause:
        raise _protocol.failure(request, cause) from cause


def _pieces(file: IO[bytes]) -> Iterator[bytes]:
    # Given the file, httpx would announce its whole size, even if a part has been read.
    while piece := file.read(_protocol.PIECE_BYTES_MAX):
        yield piece
