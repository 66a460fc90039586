"""The blocking driver of plans."""

import threading
import time
from collections.abc import Callable, Iterator
from typing import IO

import httpx

from . import _protocol
from ._bearer import Caller
from ._direct import Direct
from ._errors import Error
from ._nodes import Nodes
from ._pool import REQUESTS_MAX, Pool
from ._protocol import LANES, Answer, Pause, Plan, Request
from ._sockets import Sockets


class Driver:
    """Runs the plans of the threads of one process."""

    def __init__(self, nodes: Nodes) -> None:
        settings = nodes.settings
        self._pool = Pool(httpx.Client, settings)
        self._direct = Direct(settings, self._pool)
        self._sockets = Sockets()
        self._nodes = nodes
        self._user = nodes.user
        self._slots = {lane: threading.Semaphore(REQUESTS_MAX) for lane in LANES}

    def caller(self) -> Caller | None:
        """Binds an operation to the present user. `None`: the token is fixed."""
        return self._user.caller() if self._user else None

    def run[T](self, plan: Plan[T], caller: Caller | None = None) -> T:
        caller = caller or self.caller()
        return _drive(plan, lambda request: self._request(request, caller))

    def close(self) -> None:
        for http in self._pool.retire():
            http.close()
        self._sockets.close()

    def _request(self, request: Request, caller: Caller | None) -> Answer:
        # A request keeps its slot between attempts: its key could expire in the queue.
        with self._slots[request.lane]:
            return _drive(self._nodes.repeat(request), lambda one: self._attempt(one, caller))

    def _attempt(self, request: Request, caller: Caller | None) -> Answer:
        """If the node refuses a token of the function, it sends a new one of the same user."""
        if not (caller and self._user):
            return self._send(request)
        is_last = not request.is_repeatable
        while True:
            if caller.must_ask:
                caller.confirm(self._user.ask())
            request.token = caller.token
            try:
                answer = self._send(request)
                break
            except Error as error:
                if error.status == httpx.codes.UNAUTHORIZED:
                    caller.note_refusal()
                if is_last or error.status != httpx.codes.UNAUTHORIZED:
                    raise
                is_last = True
        # The caller of a write must learn its outcome, but a read must not reach the next user.
        if not request.is_write and caller.must_ask:
            caller.confirm(self._user.ask())
        return answer

    def _send(self, request: Request) -> Answer:
        if exchange := self._direct.prepare(request):
            return self._direct.answer(exchange, self._sockets.send(exchange))
        with self._pool.lend() as http:
            return _execute(http, request)


def _drive[T](plan: Plan[T], execute: Callable[[Request], Answer]) -> T:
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


def _execute(http: httpx.Client, step: Request) -> Answer:
    body = step.body if isinstance(step.body, bytes | None) else _pieces(step.body)
    try:
        with http.stream(**step.arguments(), content=body) as response:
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
