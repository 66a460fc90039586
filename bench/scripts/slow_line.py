"""A TCP relay on loopback that delays each direction, and can be cut."""

import socket
import time
from contextlib import suppress
from queue import Queue
from threading import Thread

PART_BYTES_MAX = 1 << 16
PARTS_MAX = 1 << 16


class SlowLine:
    def __init__(self, target_port: int, round_trip_s: float) -> None:
        self._target = ("127.0.0.1", target_port)
        self._delay_s = round_trip_s / 2
        self._server = socket.create_server(("127.0.0.1", 0))
        self._ends: list[socket.socket] = []
        self._is_cut = False
        self.port = int(self._server.getsockname()[1])
        Thread(target=self._accept, daemon=True).start()

    def cut(self) -> None:
        self._is_cut = True
        while self._ends:
            with suppress(OSError):
                self._ends.pop().shutdown(socket.SHUT_RDWR)

    def mend(self) -> None:
        self._is_cut = False

    def _accept(self) -> None:
        while True:
            near, _ = self._server.accept()
            if self._is_cut:
                near.close()
                continue
            far = socket.create_connection(self._target)
            for source, sink in (near, far), (far, near):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._ends.append(source)
                parts: Queue[tuple[float, bytes]] = Queue(PARTS_MAX)
                Thread(target=self._receive, args=(source, parts), daemon=True).start()
                Thread(target=self._send, args=(sink, parts), daemon=True).start()

    def _receive(self, end: socket.socket, parts: Queue[tuple[float, bytes]]) -> None:
        with suppress(OSError):
            while part := end.recv(PART_BYTES_MAX):
                parts.put((time.monotonic() + self._delay_s, part))
        parts.put((0, b""))

    def _send(self, end: socket.socket, parts: Queue[tuple[float, bytes]]) -> None:
        with suppress(OSError):
            for due, part in iter(parts.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                end.sendall(part)
            end.shutdown(socket.SHUT_RDWR)
