"""Event streams that follow one path, beside subscribers of one channel of Redis.

`cargo xtask bench fan-out [STREAMS]...` runs it with the path of the program. The next event is
written when all streams have the last one, so that no two share a packet.
"""

import re
import resource
import socket
import sys
from collections.abc import Callable
from contextlib import ExitStack

from processes import free_port, memory_mb, processor_ms, start, start_redis

DELIVERIES = 200_000
FOLLOW = b"GET /v2/stores/main/n HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n"
PUT = b'PUT /v2/stores/main/n HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n"%s"'


def read_until(line: socket.socket, mark: bytes) -> bytes:
    text = b""
    while mark not in text:
        text += line.recv(4096) or sys.exit(f"a connection has ended after {text!r}")
    return text


def measure(
    server: tuple[int, int],
    streams: int,
    greeting: tuple[bytes, bytes],
    publication: Callable[[bytes], bytes],
) -> tuple[float, float]:
    """The server's µs for an event at one stream, and its kB for an idle stream."""
    pid, port = server
    with ExitStack() as stack:

        def connect() -> socket.socket:
            return stack.enter_context(
                socket.create_connection(("127.0.0.1", port), 60)
            )

        before, readers = memory_mb(pid), []
        for _ in range(streams):
            readers.append(connect())
            readers[-1].sendall(greeting[0])
            read_until(readers[-1], greeting[1])
        kb = (memory_mb(pid) - before) * 1e3 / streams
        writer, events, before = connect(), DELIVERIES // streams, processor_ms(pid)
        for number in range(events):
            value = b"<%d>" % number
            writer.sendall(publication(value))
            writer.recv(4096)
            for reader in readers:
                if re.findall(rb"<\d+>", read_until(reader, b">")) != [value]:
                    sys.exit(f"a stream has not got event {number} in its order")
        return (processor_ms(pid) - before) * 1e3 / events / streams, kb


def compare(stack: ExitStack, program: str, streams: int) -> None:
    port = free_port()
    node, _ = start(
        stack, program, "serve", "--memory", "--listen=ws://127.0.0.1:0", f"--http={port}"
    )
    us, kb = measure(
        (node.pid, port),
        streams,
        (FOLLOW, b"null"),
        lambda value: PUT % (len(value) + 2, value),
    )
    redis_us, redis_kb = measure(
        start_redis(stack, "--maxclients", str(streams + 10)),
        streams,
        (b"SUBSCRIBE n\r\n", b":1\r\n"),
        lambda value: b"PUBLISH n %s\r\n" % value,
    )
    print(
        f"{streams} streams: an event {us:.1f} µs, {us / redis_us:.2f} times Redis; "
        f"an idle stream {kb:.1f} kB, in Redis {redis_kb:.1f} kB"
    )


if __name__ == "__main__":
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    for count in sys.argv[2:] or ["200", "1000", "10000"]:
        with ExitStack() as processes:
            compare(processes, sys.argv[1], int(count))
