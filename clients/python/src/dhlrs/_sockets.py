"""The sockets of the blocking driver's small requests."""

import contextlib
import socket
import time
from collections import defaultdict

from ._direct import Exchange, Origin, Reader, is_reusable
from ._protocol import PIECE_BYTES_MAX, Reply


class _Link:
    def __init__(self, exchange: Exchange) -> None:
        origin = exchange.origin
        self.socket = socket.create_connection((origin.host, origin.port), exchange.connect_s)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if origin.tls:
            self.socket = origin.tls.wrap_socket(self.socket, server_hostname=origin.host)
        self.reader = Reader()
        self.used_s = 0.0

    def ask(self, exchange: Exchange) -> Reply:
        if self.socket.gettimeout() != exchange.read_s:
            self.socket.settimeout(exchange.read_s)
        self.socket.sendall(exchange.message)
        while (reply := self.reader.feed(self.socket.recv(PIECE_BYTES_MAX))) is None:
            pass
        self.used_s = time.time()
        return reply


class Sockets:
    """Threads share it without a mutex: `pop` and `append` are atomic."""

    def __init__(self) -> None:
        self._idle: dict[Origin, list[_Link]] = defaultdict(list)
        self._is_closed = False

    def send(self, exchange: Exchange) -> Reply:
        link = reply = None
        try:
            link = self._reused(exchange.origin) or _Link(exchange)
            reply = link.ask(exchange)
            return reply
        except OSError as cause:
            exchange.fail(cause, was_sent=link is not None)
        finally:
            if link and reply and link.reader.keeps_alive and not self._is_closed:
                self._idle[exchange.origin].append(link)
            elif link:
                link.socket.close()

    def close(self) -> None:
        self._is_closed = True
        for origin in list(self._idle):
            while link := self._reused(origin):
                link.socket.close()

    def _reused(self, origin: Origin) -> _Link | None:
        with contextlib.suppress(IndexError):
            while True:
                link = self._idle[origin].pop()
                if is_reusable(link.socket.fileno(), link.used_s):
                    return link
                link.socket.close()
        return None
