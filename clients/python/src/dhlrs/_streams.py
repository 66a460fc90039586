"""All watches of a connection on one stream."""

import asyncio
import contextlib
import logging
import random
import time
from collections import deque
from collections.abc import AsyncGenerator, Callable

import httpx
from httpx_sse import EventSource, ServerSentEvent

from . import _protocol
from ._async_driver import opened
from ._bearer import POLL_S, Supplied
from ._errors import Error
from ._local import check_watcher, process
from ._nodes import Nodes, may_pass
from ._proxies import client_of

_SUBSCRIPTIONS_MAX = 1_024
"""The most URLs that a node follows on one stream."""
_WAITING_EVENTS_MAX = 256
"""A reader with so many waiting events leaves the stream, and resumes when it has taken them."""
_SILENCE_S_MAX = 40.0
"""A node sends a comment every 15 s, so a stream that is silent for this long is broken."""
_TIMEOUT = httpx.Timeout(_SILENCE_S_MAX, connect=_protocol.CONNECT_S_MAX)
_PAUSE_S_MIN = 0.1
_PAUSE_S_MAX = 2.0
_SWITCHES_MAX = 8
"""If so many checks in a row find another user, the function mints a token for each call."""

_log = logging.getLogger("dhlrs")

type Conversion = Callable[[ServerSentEvent], ServerSentEvent]


class _Subscription:
    def __init__(self, url: str, convert: Conversion | None = None) -> None:
        self.url = url
        self.convert = convert
        self.after: str | None = None
        self.waiting: deque[ServerSentEvent | Exception | None] = deque()
        """`None`: the connection is closed."""
        self.arrival = asyncio.Event()
        self.user: str | None = None
        """The user of the waiting events. `None`: unknown, or the token is fixed."""

    def switch_to(self, user: str) -> bool:
        """Drops the events and the position of another user. Returns whether it has."""
        has_changed = self.user not in (None, user)
        self.user = user
        if has_changed:
            self.waiting.clear()
            self.after = None
        return has_changed


class Streams:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._user = nodes.user
        self._all: list[_Subscription] = []
        self._task: asyncio.Task[None] | None = None
        self._is_stale = asyncio.Event()
        self._is_closed = False

    async def events(
        self, url: str, convert: Conversion | None = None
    ) -> AsyncGenerator[ServerSentEvent]:
        """The states and changes of one URL. A state replaces the events that still wait.

        `convert` gets each event when it arrives, and may turn a change into a state.
        """
        subscription = _Subscription(url, convert)
        owner = process()
        switches = 0
        try:
            while not self._is_closed:
                if not subscription.waiting:
                    self._add(subscription)
                    subscription.arrival.clear()
                    await self._arrival(subscription)
                if self._user and subscription.user is not None:
                    answer = await self._user.ask_in_loop()
                    has_switched = isinstance(answer, Supplied) and subscription.switch_to(
                        answer.user
                    )
                    switches = switches + 1 if has_switched else 0
                    if switches >= _SWITCHES_MAX:
                        message = "a watch needs a function `token` that caches its token"
                        raise Error("user_changed", message)
                    if has_switched:
                        self._is_stale.set()
                event = subscription.waiting.popleft() if subscription.waiting else None
                if isinstance(event, Exception):
                    raise event
                if event is not None:
                    yield event
                    check_watcher(owner)
        finally:
            if process() == owner:
                self._remove(subscription)

    async def aclose(self) -> None:
        self._is_closed = True
        self._end_all(None)
        if self._task is not None:
            await self._task

    async def _arrival(self, subscription: _Subscription) -> None:
        """Waits for an event, or for the next check of the user."""
        loop = asyncio.get_running_loop()
        poll = loop.call_later(POLL_S, subscription.arrival.set) if self._user else None
        await subscription.arrival.wait()
        if poll:
            poll.cancel()

    def _add(self, subscription: _Subscription) -> None:
        if subscription in self._all:
            return
        if len(self._all) >= _SUBSCRIPTIONS_MAX:
            message = f"too many watches: a connection can have at most {_SUBSCRIPTIONS_MAX}"
            raise Error("too_large", message, "watch a common parent bag instead")
        self._all.append(subscription)
        self._is_stale.set()
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run())

    def _remove(self, subscription: _Subscription) -> None:
        if subscription in self._all:
            self._all.remove(subscription)
            self._is_stale.set()

    def _put(self, subscription: _Subscription, item: ServerSentEvent | Exception | None) -> None:
        subscription.waiting.append(item)
        subscription.arrival.set()
        is_full = len(subscription.waiting) >= _WAITING_EVENTS_MAX
        if is_full or not isinstance(item, ServerSentEvent):
            self._remove(subscription)

    def _end_all(self, error: Exception | None) -> None:
        for subscription in list(self._all):
            self._put(subscription, error)

    async def _run(self) -> None:
        """Opens the stream again whenever the subscriptions have changed."""
        while self._all:
            async with client_of(httpx.AsyncClient, self._nodes.settings) as http:
                while self._all:
                    self._is_stale.clear()
                    listening = asyncio.create_task(self._keep_listening(http, list(self._all)))
                    try:
                        await self._is_stale.wait()
                    finally:
                        # A library may swallow one cancellation while it connects.
                        while listening.cancel():
                            await asyncio.wait([listening], timeout=_PAUSE_S_MIN)

    async def _keep_listening(self, http: httpx.AsyncClient, each: list[_Subscription]) -> None:
        pause_s = _PAUSE_S_MIN
        refusals = 0
        while not self._is_stale.is_set():
            node, began = self._nodes.present, time.monotonic()
            try:
                await self._listen(http, node, each)
                refusals = 0
            except Exception as error:  # noqa: BLE001 - the readers get it
                if not isinstance(error, Error):
                    return self._end_all(error)
                refusals = refusals + 1 if error.status == httpx.codes.UNAUTHORIZED else 0
                if not self._may_pass(error, refusals):
                    return self._end_all(error)
                _log.warning("the watches resume in a moment: %s", error)
                self._nodes.leave(node)
            has_lasted = time.monotonic() - began > _PAUSE_S_MAX
            pause_s = _PAUSE_S_MIN if has_lasted else min(2 * pause_s, _PAUSE_S_MAX)
            await asyncio.sleep(random.uniform(pause_s / 2, pause_s))

    def _may_pass(self, error: Error, refusals: int) -> bool:
        if not (self._user and refusals):
            return may_pass(error)
        # On a device whose clock is behind, a sign-in library renews its token late. A node names
        # this cause only in its message.
        return refusals == 1 or "JWT has expired" in error.message

    async def _listen(self, http: httpx.AsyncClient, node: str, each: list[_Subscription]) -> None:
        request = _protocol.Request(
            "POST", node + "/v2/streams", {}, {"Accept": "text/event-stream"}, only_reads=True
        )
        if self._user:
            answer = await self._user.ask_in_loop()
            if isinstance(answer, Error):
                raise answer
            request.token = answer.token
            for subscription in each:
                subscription.switch_to(answer.user)
        body = _protocol.body_of([{"url": one.url, "after": one.after} for one in each])
        async with contextlib.AsyncExitStack() as stack:
            response = await stack.enter_async_context(
                opened(http, request, content=body, timeout=_TIMEOUT)
            )
            if not _protocol.is_stream(response):
                if self._user and response.status_code == httpx.codes.UNAUTHORIZED:
                    self._user.refused = request.token
                await response.aread()
                raise _protocol.refusal(request, response)
            events = EventSource(response).aiter_sse()
            stack.push_async_callback(events.aclose)
            async for event in events:
                if self._is_stale.is_set():
                    return
                if not self._deliver(each, event):
                    # The others go on meanwhile.
                    self._nodes.leave(node)
                    retry = asyncio.get_running_loop().call_later(_PAUSE_S_MAX, self._is_stale.set)
                    stack.callback(retry.cancel)

    def _deliver(self, each: list[_Subscription], event: ServerSentEvent) -> bool:
        """Returns `False` if the store of the event is away."""
        name, _, number = event.event.partition(" ")
        if name == "progress":
            each[int(number)].after = event.id
        if name not in ("state", "change", "end", "away"):
            return True
        subscription = each[int(number)]
        if name == "away":
            error = _protocol.error_of(event.json(), None)
            _log.warning("the watch of %s resumes in a moment: %s", subscription.url, error)
        elif name == "end":
            error = _protocol.error_of(event.json(), None)
            self._put(subscription, _protocol.with_path_hint(error, subscription.url))
        else:
            event = ServerSentEvent(name, event.data, event.id)
            if subscription.convert:
                event = subscription.convert(event)
            if event.event == "state":
                subscription.waiting.clear()
            subscription.after = event.id
            self._put(subscription, event)
        return name != "away"
