"""The sockets of the asyncio driver's small requests."""

import asyncio
import time
from collections import defaultdict
from typing import Any

import anyio

from ._direct import Exchange, Origin, Reader, is_reusable
from ._protocol import Reply

_NEXT_ADDRESS_S = 0.25
"""The wait for one address of a host, after which the next one is tried too."""


class _Link(asyncio.Protocol):
    transport: asyncio.Transport

    def __init__(self) -> None:
        self.reader = Reader()
        self._loop = asyncio.get_running_loop()
        self._reply: asyncio.Future[Reply] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._read_s: float | None = None
        self._used_s = 0.0

    async def ask(self, exchange: Exchange) -> Reply:
        if self.transport.is_closing():
            raise ConnectionError("the connection was closed before the request was sent")
        self._reply = self._loop.create_future()
        self._read_s = exchange.read_s
        self.transport.write(exchange.message)
        self._wait(self._read_s)
        try:
            return await self._reply
        finally:
            self._wait(None)
            self._reply = None
            self._used_s = time.time()

    def is_reusable(self) -> bool:
        # A loop that was blocked has not seen the end of the stream yet.
        socket = None if self.transport.is_closing() else self.transport.get_extra_info("socket")
        return (
            socket is not None
            and self.reader.keeps_alive
            and is_reusable(socket.fileno(), self._used_s)
        )

    def data_received(self, data: bytes) -> None:
        if self._reply is None or self._reply.done():
            self.reader.keeps_alive = False
            return
        try:
            if reply := self.reader.feed(data):
                self._reply.set_result(reply)
            else:
                self._wait(self._read_s)
        except ConnectionError as cause:
            self._fail(cause)

    def connection_lost(self, exc: Exception | None) -> None:
        if exc:
            self._fail(ConnectionError(exc))
        self.data_received(b"")

    def _wait(self, seconds: float | None) -> None:
        if self._timer:
            self._timer.cancel()
        if seconds is not None:
            self._timer = self._loop.call_later(seconds, self._fail, TimeoutError("timed out"))

    def _fail(self, cause: OSError) -> None:
        if self._reply and not self._reply.done():
            self._reply.set_exception(cause)


class AsyncSockets:
    def __init__(self) -> None:
        self._idle: dict[Origin, list[_Link]] = defaultdict(list)
        self._all: set[_Link] = set()
        self._is_closed = False

    async def send(self, exchange: Exchange) -> Reply:
        link = reply = None
        try:
            link = self._reused(exchange.origin) or await self._connect(exchange)
            reply = await link.ask(exchange)
            return reply
        except OSError as cause:
            exchange.fail(cause, was_sent=link is not None)
        finally:
            if link and reply and link.reader.keeps_alive and not self._is_closed:
                self._idle[exchange.origin].append(link)
            elif link:
                self._close(link)

    async def aclose(self) -> None:
        self._is_closed = True
        for link in list(self._all):
            self._close(link)
        # A transport closes its socket in the next round.
        await asyncio.sleep(0)

    async def _connect(self, exchange: Exchange) -> _Link:
        origin = exchange.origin
        with anyio.fail_after(exchange.connect_s):
            loop = asyncio.get_running_loop()
            # uvloop lacks this option.
            more: dict[str, Any] = (
                {"happy_eyeballs_delay": _NEXT_ADDRESS_S}
                if isinstance(loop, asyncio.BaseEventLoop)
                else {}
            )
            transport, link = await loop.create_connection(
                _Link, origin.host, origin.port, ssl=origin.tls, **more
            )
        link.transport = transport
        self._all.add(link)
        return link

    def _reused(self, origin: Origin) -> _Link | None:
        idle = self._idle[origin]
        while idle:
            if (link := idle.pop()).is_reusable():
                return link
            self._close(link)
        return None

    def _close(self, link: _Link) -> None:
        self._all.discard(link)
        if not link.transport.is_closing():
            link.transport.abort()
