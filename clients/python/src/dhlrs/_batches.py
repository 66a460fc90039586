"""The calls of one round of the event loop, as one request to a node.

This is one attempt of each call: retries and the order of writes are decided above it. Reads and
writes travel apart, so that no read waits for a disk.
"""

import asyncio
import enum
import json
import re
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

import httpx

from ._bearer import REPEATED_BYTES_MAX
from ._direct import is_httpx_hooked
from ._errors import Error
from ._notes import notes_of
from ._protocol import (
    READ_FIRST,
    WITH_DETAILS,
    Answer,
    Reply,
    Request,
    body_of,
    error_of,
    foreign,
    with_path_hint,
)

_CALLS_MAX = 64
_CALL_BYTES_MAX = 4 << 10
_PAUSE_S_MIN = 0.1
"""After a failed batch, calls go alone for a time, which doubles with each further failure."""
_PAUSE_S_MAX = 60.0
_PROBE_S_MAX = 2.0
"""The wait for the answer to an empty batch."""
_RESEND_S_MAX = 5.0
"""A batch without an answer after this time has used up the attempt of its writes."""
_QUICK_URL = re.compile(
    r"/v2/stores/([^/?]+)/((?=[^?])[^%?]*(?:%(?!2A|23|3F)[^%?]*)*"
    r"(?:[?&](?:add|base|expire|keyed|list|lock|reason|ttl|update)=[^&]*)*)"
)
"""A node would not execute other calls: patterns, positions, attributes, options that may wait."""
_CONDITIONS = {"If-Match": "if_match", "If-None-Match": "if_none_match"}


class _Alone(enum.Enum):
    UNSENT = enum.auto()
    IN_DOUBT = enum.auto()


type _Call = tuple[Request, bytes, asyncio.Future[Answer | Exception | _Alone]]
type _Kind = tuple[str, str, bool, float | None, str | None]
"""The node, the store, whether the calls write, their timeout, and their token."""


@dataclass
class _Batch:
    calls: list[_Call] = field(default_factory=list)
    size_bytes: int = 0


@dataclass
class _Route:
    """The batch route of one node."""

    is_proven: bool = False
    pause_s: float = 0.0
    paused_until_s: float = 0.0

    def pause(self, s_min: float = 0.0) -> None:
        self.is_proven = False
        # Batches that fail together count once.
        if time.monotonic() >= self.paused_until_s:
            self.pause_s = min(max(2 * self.pause_s, _PAUSE_S_MIN, s_min), _PAUSE_S_MAX)
            self.paused_until_s = time.monotonic() + self.pause_s


class Batches:
    def __init__(self, send: Callable[[Request], Awaitable[Answer]], timeout_s: float) -> None:
        self._probe_s = min(timeout_s, _PROBE_S_MAX)
        self._send = send
        self._loop = asyncio.get_running_loop()
        self._open: dict[_Kind, _Batch] = {}
        self._routes: dict[str, _Route] = defaultdict(_Route)
        self._tasks: dict[asyncio.Task[None], list[_Call]] = {}

    async def execute(self, request: Request) -> Answer:
        joined = self._join(request)
        try:
            outcome = _Alone.UNSENT if joined is None else await joined
        except asyncio.CancelledError:
            for task, calls in self._tasks.items():
                if all(future.done() for _, _, future in calls):
                    task.cancel()
            raise
        if isinstance(outcome, Answer):
            return outcome
        if isinstance(outcome, Exception):
            raise outcome
        try:
            return await self._send(request)
        except Error as error:
            # The store judges a condition only if it does not know the key.
            if outcome is _Alone.UNSENT or error.status == 412:
                raise
            raise Error("outcome_unknown", error.message, READ_FIRST, error.status) from error

    def _join(self, request: Request) -> asyncio.Future[Answer | Exception | _Alone] | None:
        url = _QUICK_URL.fullmatch(request.target()) if request.lane == "plain" else None
        if (
            url is None
            or (text := _text_of(url[2], request)) is None
            or len(text) > _CALL_BYTES_MAX
        ):
            return None
        kind = (request.node, url[1], request.method != "GET", request.timeout_s, request.token)
        batch = self._open.get(kind)
        if (
            not batch
            or len(batch.calls) == _CALLS_MAX
            or batch.size_bytes + len(text) + 2 > REPEATED_BYTES_MAX
        ):
            if time.monotonic() < self._routes[request.node].paused_until_s or is_httpx_hooked():
                return None
            batch = self._open[kind] = _Batch()
            self._loop.call_soon(self._flush, kind, batch)
        future = self._loop.create_future()
        batch.calls.append((request, text, future))
        batch.size_bytes += len(text) + 1
        return future

    def _flush(self, kind: _Kind, batch: _Batch) -> None:
        if self._open.get(kind) is batch:
            del self._open[kind]
        if len(batch.calls) == 1:
            _settle(batch.calls, _Alone.UNSENT)
            return
        task = self._loop.create_task(self._exchange(kind, batch.calls))
        self._tasks[task] = batch.calls
        task.add_done_callback(self._end)

    def _end(self, task: asyncio.Task[None]) -> None:
        error = None if task.cancelled() else task.exception()
        calls = self._tasks.pop(task)
        if isinstance(error, Exception):
            _settle(calls, error)
        for _, _, future in calls:
            future.cancel()

    async def _exchange(self, kind: _Kind, calls: list[_Call]) -> None:
        route = self._routes[kind[0]]
        if not route.is_proven and not await self._probe(kind):
            _settle(calls, _Alone.UNSENT)
            return
        calls = [call for call in calls if not call[2].done()]
        began_s = time.time()
        try:
            outcomes = await self._post(kind, calls)
        except Error as error:
            route.pause()
            is_in_doubt = error.kind == "outcome_unknown"
            is_late = is_in_doubt and time.time() - began_s > _RESEND_S_MAX
            if is_late or isinstance(error.__cause__, httpx.TimeoutException):
                raise
            _settle(calls, _Alone.IN_DOUBT if is_in_doubt else _Alone.UNSENT)
            return
        route.pause_s = 0.0
        for (_, _, future), outcome in zip(calls, outcomes, strict=True):
            if not future.done():
                future.set_result(outcome)

    async def _probe(self, kind: _Kind) -> bool:
        """Some refusals of a proxy look like a lost answer, so an empty batch goes first."""
        node, store, _, timeout_s, token = kind
        route = self._routes[node]
        began_s = time.monotonic()
        try:
            await self._post(
                (node, store, False, min(timeout_s or self._probe_s, self._probe_s), token), []
            )
            route.is_proven = True
        except Error:
            # Probes may take a tenth of the time.
            route.pause(10 * (time.monotonic() - began_s))
        return route.is_proven

    async def _post(self, kind: _Kind, calls: list[_Call]) -> list[Answer | Error | _Alone]:
        node, store, is_write, timeout_s, token = kind
        request = Request(
            "POST",
            f"/v2/batches/{store}",
            headers={"Content-Type": "application/json", "Accept": WITH_DETAILS},
            body=b"[%b]" % b",".join([text for _, text, _ in calls]),
            timeout_s=timeout_s,
            node=node,
            only_reads=not is_write,
            token=token,
        )
        answer = await self._send(request)
        try:
            pairs = zip(calls, answer.json, strict=True)
            return [_outcome_of(call[0], own, answer.leader) for call, own in pairs]
        except ValueError, KeyError, TypeError:
            raise foreign(request, Reply(200, {}, body_of(answer.json))) from None


def _text_of(url: str, request: Request) -> bytes | None:
    """The JSON of a call. `None`: it must go alone."""
    if request.method == "GET":
        return None if "?" in url else b'{"url":"%b"}' % url.encode()
    headers = request.headers
    if "Idempotency-Key" not in headers:
        return None
    text = f'{{"method":"{request.method}","url":"{url}","key":"{headers["Idempotency-Key"]}"'
    for header, name in _CONDITIONS.items():
        if header in headers:
            text += f',"{name}":{json.dumps(headers[header])}'
    if isinstance(request.body, bytes) and request.body:
        return b'%b,"body":%b}' % (text.encode(), request.body)
    return text.encode() + b"}"


def _outcome_of(request: Request, answer: Any, leader: str) -> Answer | Error | _Alone:
    if answer is None:
        return _Alone.UNSENT
    notes_of(answer.get("notes", ()))
    if answer["status"] < 300:
        return Answer(answer["body"], answer.get("revision", ""), leader)
    return with_path_hint(error_of(answer["body"], answer["status"]), request.url)


def _settle(calls: list[_Call], outcome: Exception | _Alone) -> None:
    for _, _, future in calls:
        if not future.done():
            future.set_result(outcome)
