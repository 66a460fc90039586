"""The blocking driver of plans."""

import threading
import time
from collections.abc import Callable, Iterator
from typing import IO, TypeVar

import httpx

from . import _protocol
from ._direct import Direct
from ._errors import Error
from ._nodes import Nodes
from ._pool import REQUESTS_MAX, Pool
from ._present_user import PresentUser
from ._protocol import LANES, Answer, Pause, Plan, Request
from ._sockets import Sockets

T = TypeVar("T")


class Driver:
    """Runs the plans of the threads of one process."""

    def __init__(self, nodes: Nodes) -> None:
        settings = nodes.settings
        self._pool = Pool(httpx.Client, settings)
        self._direct = Direct(settings, self._pool)
        self._sockets = Sockets()
        self._nodes = nodes
        self._user = PresentUser.of(settings)
        self._slots = {lane: threading.Semaphore(REQUESTS_MAX) for lane in LANES}

    def callers(self) -> tuple[str, ...]:
        """The present user. Empty: the client lacks the option `present_user`."""
        return (self._user.caller(),) if self._user else ()

    def run(self, plan: Plan[T], callers: tuple[str, ...] = ()) -> T:
        callers = callers or self.callers()
        return _drive(plan, lambda request: self._request(request, callers))

    def close(self) -> None:
        for http in self._pool.retire():
            http.close()
        self._sockets.close()

    def _request(self, request: Request, callers: tuple[str, ...]) -> Answer:
        request.callers = callers
        # A request keeps its slot between attempts: its key could expire in the queue.
        with self._slots[request.lane]:
            return _drive(self._nodes.repeat(request), self._send)

    def _send(self, request: Request) -> Answer:
        exchange = self._direct.prepare(request)
        if exchange and (answer := self._direct.answer(exchange, self._sockets.send(exchange))):
            return answer
        with self._pool.lend() as http:
            return _execute(http, request, was_refused=exchange is not None)


def _drive(plan: Plan[T], execute: Callable[[Request], Answer]) -> T:
    try:
        step = next(plan)
        while True:
            if isinstance(step, Pause):
                time.sleep(step.seconds)
                step = plan.send(Answer())
                continue
            try:
                answer = execute(step)
            except Error as error:
                step = plan.throw(error)
            else:
                step = plan.send(answer)
    except StopIteration as stop:
        result: T = stop.value
        return result


def _execute(http: httpx.Client, step: Request, *, was_refused: bool) -> Answer:
    body = step.body if isinstance(step.body, bytes | None) else _pieces(step.body)
    extensions = step.extensions(was_refused)
    try:
        with http.stream(**step.arguments(), content=body, extensions=extensions) as response:
            if step.into is None or not response.is_success:
                response.read()
                return _protocol.answer_of(step, response)
            for piece in response.iter_bytes():
                step.into.write(piece)
            return Answer()
    except httpx.RequestError as cause:
        raise _protocol.failure(step, cause) from cause


def _pieces(file: IO[bytes]) -> Iterator[bytes]:
    # Given the file, httpx would announce its whole size, even if a part has been read.
    while piece := file.read(_protocol.PIECE_BYTES_MAX):
        yield piece
