"""The asyncio driver of plans."""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import IO, Any, cast

import httpx

from . import _protocol
from ._async_sockets import AsyncSockets
from ._batches import Batches
from ._bearer import Caller, PendingCaller
from ._direct import Direct
from ._errors import Error
from ._nodes import Nodes
from ._order import Order, Turn, let_tasks_start
from ._paths import Address
from ._pool import REQUESTS_MAX, Pool
from ._protocol import LANES, Answer, Pause, Plan, Request
from ._scopes import scope_of

LINGER_S_MAX = 0.5
"""The wait of a cancelled task for each request that takes or releases its lock."""


class AsyncDriver:
    """Runs the plans of one event loop."""

    def __init__(self, nodes: Nodes) -> None:
        settings = nodes.settings
        self._pool = Pool(httpx.AsyncClient, settings)
        self._direct = Direct(settings, self._pool)
        self._sockets = AsyncSockets()
        self._batches = Batches(self._send, settings["timeout"].read)
        self._nodes = nodes
        self._user = nodes.user
        self._slots = {lane: asyncio.Semaphore(REQUESTS_MAX) for lane in LANES}
        self._order = Order()
        self._write_ends: dict[asyncio.Event, object] = {}
        """The end of each write, and the holder of the lock that is its condition, or `None`."""

    async def caller(self) -> Caller | None:
        """Binds an operation to the present user. `None`: the token is fixed."""
        return await self._user.caller_soon()() if self._user else None

    async def run[T](self, plan: Plan[T], caller: Caller | None = None) -> T:
        caller = caller or await self.caller()
        return await _drive(plan, lambda request: self._request(request, caller))

    async def run_lingering[T](self, plan: Plan[T], caller: Caller | None) -> T:
        """Runs a plan whose request in flight gets some time to end after a cancellation."""
        return await _drive(plan, lambda request: self._lingering_request(request, caller))

    async def write[T](
        self, call: int, store: Address, plan: Plan[T], pending: PendingCaller | None
    ) -> T:
        """Runs a plan in its turn. Its value is encoded before the wait."""
        first = cast(Request, next(plan))
        turn = Turn(call, scope_of(store, first))
        end = asyncio.Event()
        self._write_ends[end] = first.options.get("lock")
        # The write must take its place in the order before it waits for its token.
        self._order.arrive(turn)
        try:
            caller = await pending() if pending else None
            await self._order.wait(turn)
            return await _drive(plan, lambda request: self._request(request, caller), first)
        finally:
            self._order.leave(turn)
            del self._write_ends[end]
            end.set()

    async def finish_writes(self, holder: str | None = None) -> None:
        """Waits for the writes that have begun under the lock of `holder`. `None`: for all."""
        await let_tasks_start()
        for end, condition in list(self._write_ends.items()):
            if holder in (None, condition):
                await end.wait()

    async def aclose(self, *, finishes_writes: bool) -> None:
        try:
            if finishes_writes:
                await self.finish_writes()
        finally:
            for http in self._pool.retire():
                await http.aclose()
            await self._sockets.aclose()

    async def _lingering_request(self, request: Request, caller: Caller | None) -> Answer:
        task = asyncio.create_task(self._request(request, caller))
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            with contextlib.suppress(Exception):
                await asyncio.wait_for(task, LINGER_S_MAX)
            raise

    async def _request(self, request: Request, caller: Caller | None) -> Answer:
        # A request keeps its slot between attempts: its key could expire in the queue.
        async with self._slots[request.lane]:
            return await _drive(self._nodes.repeat(request), lambda one: self.attempt(one, caller))

    async def attempt(self, request: Request, caller: Caller | None) -> Answer:
        """If the node refuses a token of the function, it sends a new one of the same user."""
        if not (caller and self._user):
            return await self._batches.execute(request)
        is_last = not request.is_repeatable
        while True:
            if caller.must_ask:
                caller.confirm(await self._user.ask_in_loop())
            request.token = caller.token
            try:
                answer = await self._batches.execute(request)
                break
            except Error as error:
                if error.status == httpx.codes.UNAUTHORIZED:
                    caller.note_refusal()
                if (
                    is_last
                    or error.status != httpx.codes.UNAUTHORIZED
                    or error.kind == "outcome_unknown"
                ):
                    raise
                is_last = True
        # The caller of a write must learn its outcome, but a read must not reach the next user.
        if not request.is_write and caller.must_ask:
            caller.confirm(await self._user.ask_in_loop())
        return answer

    async def _send(self, request: Request) -> Answer:
        if exchange := self._direct.prepare(request):
            return self._direct.answer(exchange, await self._sockets.send(exchange))
        with self._pool.lend() as http:
            return await _execute(http, request)


async def _drive[T](
    plan: Plan[T], execute: Callable[[Request], Awaitable[Answer]], first: Request | None = None
) -> T:
    try:
        step = first or next(plan)
        while True:
            if isinstance(step, Pause):
                await asyncio.sleep(step.seconds)
                step = plan.send(Answer())
                continue
            try:
                answer = await execute(step)
            except Error as error:
                step = plan.throw(error)
            else:
                step = plan.send(answer)
    except StopIteration as stop:
        result: T = stop.value
        return result


async def _execute(http: httpx.AsyncClient, step: Request) -> Answer:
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
    except ssl.SSLError as cause:
        # With asyncio, httpx does not translate an alert that arrives at a read.
        sent = httpx.Request(request.method, request.node + request.target())
        raise _protocol.failure(request, httpx.ReadError(str(cause), request=sent)) from cause


async def _pieces(file: IO[bytes]) -> AsyncIterator[bytes]:
    while piece := await asyncio.to_thread(file.read, _protocol.PIECE_BYTES_MAX):
        yield piece
