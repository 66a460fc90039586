"""One load generator for the HTTP API and for the gRPC interface of etcd.

It writes prepared bytes to sockets, so that it takes little time from the servers.
"""

import itertools
import select
import socket
import struct
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Literal, NamedTuple

Call = Literal[
    "put",
    "get",
    "lock",
    "put record",
    "update record",
    "patch record",
    "get record",
    "one move",
    "two moves",
]

KEYS = 100
SILENCE_S_MAX = 30
READ_BYTES = 1 << 16
NUMBERS = itertools.count()

# Frame types and flags of HTTP/2.
DATA, HEADERS, RESET, SETTINGS, PING, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
FRAME_HEAD = struct.Struct(">IBI")


def next_entry() -> tuple[bytes, bytes]:
    """A key, and a new value of 100 bytes, so that each write changes its key."""
    number = next(NUMBERS)
    # A text of digits may replace a decimal, so some releases read before they write it.
    return b"k%d" % (number % KEYS), b"v%099d" % number


class Connection(ABC):
    """The connection of so many clients. Each makes one call after the other."""

    def __init__(self, port: int, call: Call, clients: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.call = call
        self.clients = clients
        self.unread = b""

    @abstractmethod
    def send(self, calls: int) -> None:
        """Begins so many calls, which may be none."""

    @abstractmethod
    def take_answers(self) -> int:
        """Removes and counts the whole answers in `unread`. A failed call raises."""

    def receive(self) -> int:
        data = self.socket.recv(READ_BYTES)
        if not data:
            raise ConnectionError("the server has closed the connection")
        self.unread += data
        return self.take_answers()


class HttpConnection(Connection):
    def __init__(self, port: int, call: Call, bag: str) -> None:
        super().__init__(port, call, 1)
        self.head = f"{call.upper()} {bag}/%s HTTP/1.1\r\nHost: localhost\r\n".encode()

    def send(self, calls: int) -> None:
        if not calls:
            return
        key, value = next_entry()
        rest = b"\r\n"
        if self.call == "put":
            rest = b'Content-Length: %d\r\n\r\n"%s"' % (len(value) + 2, value)
        self.socket.sendall(self.head % key + rest)

    def take_answers(self) -> int:
        # Only a body ends with a bare line feed.
        if not self.unread.endswith(b"\n") or self.unread.endswith(b"\r\n"):
            return 0
        if not self.unread.startswith(b"HTTP/1.1 200"):
            raise ConnectionError(self.unread.decode())
        self.unread = b""
        return 1


class EtcdConnection(Connection):
    """The calls in flight fit the first window of HTTP/2, so it tracks no window."""

    def __init__(self, port: int, call: Call, clients: int) -> None:
        super().__init__(port, call, clients)
        method = b"Put" if call == "put" else b"Range"
        headers = grpc_headers(b"/etcdserverpb.KV/" + method)
        # The first request enters its headers in the table of HPACK, from index 62 on.
        literal = b"".join(b"\x40" + sized(n) + sized(v) for n, v in headers.items())
        indexed = bytes(0x80 + 62 + at for at in reversed(range(len(headers))))
        self.headers = itertools.chain([literal], itertools.repeat(indexed))
        self.streams = itertools.count(1, 2)
        self.answered: set[int] = set()
        self.unsent = [
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
            frame(SETTINGS, 0, 0, b""),
            frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)),
        ]

    def send(self, calls: int) -> None:
        for _ in range(calls):
            key, value = next_entry()
            # The fields 1 and 2, in Protocol Buffers.
            message = b"\x0a" + sized(key)
            if self.call == "put":
                message += b"\x12" + sized(value)
            self.begin(next(self.headers), message)
        if self.unsent:
            self.socket.sendall(b"".join(self.unsent))
            self.unsent.clear()

    def begin(self, headers: bytes, message: bytes) -> None:
        stream = next(self.streams)
        body = struct.pack(">BI", 0, len(message)) + message
        self.unsent.append(frame(HEADERS, END_HEADERS, stream, headers))
        self.unsent.append(frame(DATA, END_STREAM, stream, body))

    def take_answers(self) -> int:
        answers = at = 0
        while (start := at + FRAME_HEAD.size) <= len(self.unread):
            word, flags, stream = FRAME_HEAD.unpack_from(self.unread, at)
            length, kind = divmod(word, 256)
            if start + length > len(self.unread):
                break
            at = start + length
            if kind == DATA:
                self.answered.add(stream)
            elif kind == HEADERS and flags & END_STREAM:
                # A failed call ends without a message.
                if stream not in self.answered:
                    raise ConnectionError("etcd has refused a call")
                self.answered.remove(stream)
                answers += 1
            elif kind in (SETTINGS, PING) and not flags & ACK:
                echo = self.unread[start:at] if kind == PING else b""
                self.unsent.append(frame(kind, ACK, 0, echo))
            elif kind in (RESET, GO_AWAY):
                raise ConnectionError("etcd has broken off a call")
        self.unread = self.unread[at:]
        return answers


def grpc_headers(path: bytes) -> dict[bytes, bytes]:
    return {
        b":method": b"POST",
        b":scheme": b"http",
        b":authority": b"localhost",
        b":path": path,
        b"content-type": b"application/grpc",
        b"te": b"trailers",
    }


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return FRAME_HEAD.pack(len(payload) << 8 | kind, flags, stream) + payload


def sized(short: bytes) -> bytes:
    """Up to 126 bytes behind their length, as in HPACK and in Protocol Buffers."""
    return b"%c%s" % (len(short), short)


def lifetime_ms(pid: int) -> float:
    """The time of a process, with that of its threads that have ended."""
    # The clock that `clock_getcpuclockid` returns on Linux.
    return time.clock_gettime(~pid << 3 | 2) * 1e3


class Run(NamedTuple):
    calls: int
    seconds: float
    server_ms: float


def run(connections: Sequence[Connection], seconds: float, pids: list[int]) -> Run:
    """Keeps all clients busy, and then closes their connections."""
    by_number = {own.socket.fileno(): own for own in connections}
    before_ms = sum(map(lifetime_ms, pids))
    began = time.monotonic()
    calls = 0
    in_flight = sum(own.clients for own in connections)
    with select.epoll() as sockets:
        for own in connections:
            sockets.register(own.socket, select.EPOLLIN)
            own.send(own.clients)
        while in_flight:
            ready = sockets.poll(SILENCE_S_MAX)
            if not ready:
                raise TimeoutError(f"no answer for {SILENCE_S_MAX} s")
            goes_on = time.monotonic() - began < seconds
            for number, _ in ready:
                answers = by_number[number].receive()
                further = answers if goes_on else 0
                by_number[number].send(further)
                calls += answers
                in_flight += further - answers
    took = time.monotonic() - began
    for own in connections:
        own.socket.close()
    return Run(calls, took, sum(map(lifetime_ms, pids)) - before_ms)
