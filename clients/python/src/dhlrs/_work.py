"""A worker: it fetches the calls of a function, runs them, and reports their outcomes.

The node decides on retries. Each poll is also the heartbeat of the attempts that it lists.
"""

import asyncio
import contextlib
import inspect
import logging
import math
import secrets
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ._async_driver import AsyncDriver
from ._documents import decode, encode
from ._errors import Error, GiveUp
from ._protocol import Request, body_of

type Handler = Callable[[dict[str, Any]], object]
type Stop = threading.Event | asyncio.Event | None

_AT_ONCE_MAX = 256
_ANSWER_BYTES_MAX = 256 << 10
_ERROR_CHARACTERS_MAX = 1_000
_REQUEST_S_MAX = 10.0
"""A node answers a poll within 2 s."""
_PAUSE_S = 0.5
_QUIET_S = 5.0
"""The time without an answer from any node after which a warning is logged."""
_REPORTS_MAX = 60
"""The requests that try to deliver one outcome."""

_log = logging.getLogger("dhlrs")


class Worker:
    def __init__(self, url: str, handler: Handler, at_once: int, stop: Stop) -> None:
        if not callable(handler) or not 1 <= at_once <= _AT_ONCE_MAX:
            raise ValueError(f"`work` needs a function, and an `at_once` from 1 to {_AT_ONCE_MAX}")
        self._url, self._handler, self._at_once, self._stop = url, handler, at_once, stop
        self._id = secrets.token_hex(16)
        # After a change of leader, two members can each fill the worker.
        self._slots = asyncio.Semaphore(at_once)
        self._threads = ThreadPoolExecutor(at_once, "dhlrs-work")
        self._tasks = asyncio.TaskGroup()
        self._refusal: Error | None = None
        self._has_polled = False
        self._warn_at_s = time.monotonic() + _QUIET_S

    async def run(self, driver: AsyncDriver, nodes: Sequence[str]) -> None:
        """Polls each node, because only the leader of a cluster has calls."""
        try:
            async with self._tasks:
                for node in nodes:
                    self._tasks.create_task(self._poll(driver, node))
        finally:
            self._threads.shutdown(wait=False, cancel_futures=True)
        if self._refusal:
            raise self._refusal

    async def _poll(self, driver: AsyncDriver, node: str) -> None:
        running: set[str] = set()
        is_last = False
        while not is_last:
            is_stopping = bool(self._refusal or (self._stop and self._stop.is_set()))
            is_last = is_stopping and not running
            at_once = 0 if is_stopping else self._at_once
            poll = {"worker": self._id, "at_once": at_once, "running": list(running)}
            try:
                answer = await _post(driver, node, self._url, body_of(poll))
            except Error as error:
                # A 404 after a success may come from a proxy, or a member, during a deployment.
                if error.status in (400, 401, 403) or not (self._has_polled or _may_pass(error)):
                    self._refusal = error
                elif time.monotonic() >= self._warn_at_s:
                    self._warn_at_s = math.inf
                    _log.warning("a worker cannot fetch calls, and keeps trying: %s", error)
                await asyncio.sleep(_PAUSE_S)
                continue
            self._has_polled, self._warn_at_s = True, time.monotonic() + _QUIET_S
            for attempt in answer["attempts"]:
                running.add(attempt["id"])
                self._tasks.create_task(self._attempt(driver, node, attempt, running))

    async def _attempt(
        self, driver: AsyncDriver, node: str, attempt: dict[str, Any], running: set[str]
    ) -> None:
        try:
            async with self._slots:
                outcome = await self._outcome(attempt["call"])
            if not await _report(driver, node, f"{self._url}/{attempt['id']}", outcome):
                key = attempt["call"]["key"]
                _log.warning("the node has not taken the outcome of %s, and may repeat it", key)
        finally:
            running.discard(attempt["id"])

    async def _outcome(self, call: dict[str, Any]) -> bytes:
        key = call["key"]
        try:
            call = decode(call)
            if inspect.iscoroutinefunction(self._handler):
                result: object = self._handler(call)
            else:
                result = await asyncio.wrap_future(self._threads.submit(self._handler, call))
            if inspect.isawaitable(result):
                result = await result
        except (Exception, SystemExit) as error:  # noqa: BLE001
            _log.exception("the call %s has failed", key)
            why = f"{type(error).__name__}: {error}"[:_ERROR_CHARACTERS_MAX]
            why = why.encode(errors="replace").decode()
            return body_of({"give_up" if isinstance(error, GiveUp) else "retry": why})
        # The job is done, whatever it has returned.
        with contextlib.suppress(TypeError, ValueError, ArithmeticError, RecursionError):
            if len(done := body_of({"done": encode(result)})) <= _ANSWER_BYTES_MAX:
                return done
        _log.warning("the result of %s is no document of up to 256 KiB: the response is null", key)
        return b'{"done":null}'


async def _report(driver: AsyncDriver, node: str, url: str, outcome: bytes) -> bool:
    """Returns whether the node has accepted the outcome."""
    for _ in range(_REPORTS_MAX):
        try:
            return bool((await _post(driver, node, url, outcome))["accepted"])
        except Error as error:
            if not _may_pass(error):
                break
        await asyncio.sleep(_PAUSE_S)
    return False


async def _post(driver: AsyncDriver, node: str, url: str, body: bytes) -> Any:
    # Both requests can be repeated, so a lost answer is no unknown outcome.
    request = Request("POST", url, body=body, timeout_s=_REQUEST_S_MAX, node=node, only_reads=True)
    return (await driver.attempt(request, await driver.caller())).json


def _may_pass(error: Error) -> bool:
    return error.status is None or error.status in (408, 429) or error.status >= 500
