"""Queries with and without an index, beside SQLite with columns and indexes. Both are in memory.

`cargo xtask bench query` runs it with the path of the program. Numbers of records may follow. It needs Linux.

SQLite runs in this process. The node is asked over HTTP, so its cost "inside" is an estimate: its processor time for the request,
less that for OPTIONS, which the HTTP server answers alone. It includes the way to the store and the JSON. Likewise, the cost of
SQLite is less that of a statement without a table. It includes the making of Python's rows.
"""

import http.client
import json
import random
import resource
import socket
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlparse

ORDERS = "/v2/stores/main/orders"
COLUMNS = ("email", "total", "owner", "status")
LIVE_QUERIES = 1_000
LIVE_RECORDS = 20_000
TOTAL_END = 10_000_019
Row = tuple[Any, ...]


class Node:
    def __init__(self, pid: int, host: str) -> None:
        self.pid = pid
        self.link = http.client.HTTPConnection(host, timeout=120)

    def seconds(self) -> float:
        """The processor time of all its threads."""
        return time.clock_gettime((~self.pid << 3) | 2)

    def ask(self, url: str, method: str = "GET", body: str | None = None) -> bytes:
        self.link.request(method, url, body)
        answer = self.link.getresponse()
        content = answer.read()
        assert answer.status < 300, content
        return content

    def cost(self, urls: list[str], method: str = "GET") -> tuple[float, float]:
        """The time and the node's processor time of one request, in seconds."""
        began, used = time.perf_counter(), self.seconds()
        for url in urls:
            self.ask(url, method)
        return (time.perf_counter() - began) / len(urls), (self.seconds() - used) / len(
            urls
        )


def query(**options: object) -> str:
    return f"{ORDERS}.*?{urlencode(options)}"


def rows_of(found: dict[str, Any]) -> list[Row]:
    return [tuple(row["value"].values()) for row in found["rows"]]


def records(count: int) -> list[Row]:
    """No two have the same address or total."""
    return [
        (
            f"c{n}@example.org",
            n * 6_180_339 % TOTAL_END,
            n // 10,
            ("open", "paid", "sent")[n % 3],
        )
        for n in range(count)
    ]


@contextmanager
def serving(program: str, rows: list[Row], *indexed: str) -> Iterator[Node]:
    serve = [program, "serve", "--memory", "--listen=ws://127.0.0.1:0"]
    serve += ["--http=127.0.0.1:0"]
    serve += [f"--index=main/orders.*:{field}" for field in indexed]
    with (
        tempfile.TemporaryDirectory() as folder,
        subprocess.Popen(serve, cwd=folder, stdout=subprocess.PIPE, text=True) as node,
    ):
        try:
            orders = {
                f"o{n}": dict(zip(COLUMNS, row, strict=True))
                for n, row in enumerate(rows)
            }
            Path(folder, "orders.json").write_text(json.dumps(orders))
            del orders
            urls = (
                line.split()[-1]
                for line in node.stdout or []
                if line.startswith("ready ")
            )
            load = [
                program,
                "--via",
                next(urls),
                "import",
                "//main/orders",
                "orders.json",
            ]
            subprocess.run(load, cwd=folder, check=True, stdout=subprocess.DEVNULL)
            yield Node(node.pid, urlparse(next(urls)).netloc)
        finally:
            node.kill()


def report(name: str, over_http: float, inside: float, sqlite: float) -> float:
    times = " | ".join(
        f"{seconds * 1e3:.3f}" for seconds in (over_http, inside, sqlite)
    )
    print(f"| {name} | {times} | {inside / sqlite:.1f} |", flush=True)
    return inside


def sqlite_cost(db: sqlite3.Connection, sql: str, values: list[object]) -> float:
    """The processor time of one statement, in seconds."""
    began = time.process_time()
    for value in values:
        db.execute(sql, (value,)).fetchall()
    return (time.process_time() - began) / len(values)


def compare(
    node: Node,
    db: sqlite3.Connection,
    options: dict[str, object],
    sql: str,
    draw: Callable[[], object],
    calls: int,
) -> list[float]:
    """The medians of five rounds: over HTTP, inside the node, and in SQLite."""
    rounds = []
    for _ in range(5):
        values = [draw() for _ in range(calls)]
        urls = [query(**options, args=json.dumps({"v": value})) for value in values]
        _, bare = node.cost(urls, "OPTIONS")
        over_http, used = node.cost(urls)
        binding = sqlite_cost(db, "select 1 where ? is null", values)
        rounds.append((over_http, used - bare, sqlite_cost(db, sql, values) - binding))
        expected = db.execute(sql, values[-1:]).fetchall()
        assert rows_of(json.loads(node.ask(urls[-1]))) == expected
    return [statistics.median(column) for column in zip(*rounds, strict=True)]


def pages(node: Node, db: sqlite3.Connection) -> tuple[float, float, float]:
    over_http, sqlite, used = 0.0, 0.0, node.seconds()
    cursor: dict[str, str] = {}
    last = -1
    while cursor.get("after", True):
        began = time.perf_counter()
        found = json.loads(node.ask(query(sort="total", limit=1_000, **cursor)))
        over_http += time.perf_counter() - began
        began = time.process_time()
        sql = "select * from orders where total > ? order by total limit 1000"
        expected = db.execute(sql, (last,)).fetchall()
        sqlite += time.process_time() - began
        assert rows_of(found) == expected
        cursor, last = {"after": found["after"]}, expected[-1][1]
    return over_http, node.seconds() - used, sqlite


def measure(program: str, count: int) -> dict[str, float]:
    """Prints a table, and returns the costs inside the node."""
    rows = records(count)
    db = sqlite3.connect(":memory:")
    db.execute("create table orders (email text, total int, owner int, status text)")
    db.executemany("insert into orders values (?, ?, ?, ?)", rows)
    db.executescript(
        "create index a on orders (email); create index b on orders (total); analyze"
    )
    below = random.Random(count).randrange
    cases: list[tuple[str, dict[str, object], str, Callable[[], object], int]] = [
        (
            "equality",
            {"where": "email == $v"},
            "email = ?",
            lambda: rows[below(count)][0],
            1_000,
        ),
        (
            "first 20 of a range",
            {"where": "total >= $v", "sort": "total", "limit": 20},
            "total >= ? order by total limit 20",
            lambda: below(TOTAL_END),
            1_000,
        ),
        (
            "equality without an index",
            {"where": "owner == $v"},
            "owner = ?",
            lambda: below(count // 10),
            3,
        ),
    ]
    costs = {}
    with serving(program, rows, "email", "total") as node:
        print(
            f"\n| {count:,} records, ms | over HTTP | inside | SQLite | times SQLite |"
        )
        print("|---|---|---|---|---|")
        for name, options, test, draw, calls in cases:
            sql = f"select * from orders where {test}"
            costs[name] = report(name, *compare(node, db, options, sql, draw, calls))
        name = "all, in sorted pages of 1,000"
        costs[name] = report(name, *pages(node, db))
    return costs


def read_until(stream: socket.socket, wanted: str) -> None:
    seen = b""
    while wanted.encode() not in seen:
        piece = stream.recv(1 << 16)
        assert piece, seen
        seen += piece


def live(program: str, where: str) -> None:
    """Each query has ten records of its own, and each write changes one of them."""
    with serving(program, records(LIVE_RECORDS), "owner") as node, ExitStack() as stack:
        streams = []
        for owner in range(LIVE_QUERIES):
            stream = socket.create_connection((node.link.host, node.link.port), 120)
            streams.append(stack.enter_context(stream))
            url = query(where=where, args=json.dumps({"v": owner}))
            head = "Host: 127.0.0.1\r\nAccept: text/event-stream"
            stream.sendall(f"GET {url} HTTP/1.1\r\n{head}\r\n\r\n".encode())
            read_until(stream, '"rows"')
        began, used = time.perf_counter(), node.seconds()
        for owner, stream in enumerate(streams):
            node.ask(f"{ORDERS}.o{owner * 10}.status", "PUT", '"lost"')
            read_until(stream, "lost")
        ms = (time.perf_counter() - began) * 1e3 / LIVE_QUERIES
        used_ms = (node.seconds() - used) * 1e3 / LIVE_QUERIES
        print(f"a write under {LIVE_QUERIES:,} live queries `{where}`:", end=" ")
        print(f"{ms:.2f} ms until its event, {used_ms:.2f} ms of processor time")


def main(program: str, *sizes: str) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    counts = [int(size) for size in sizes] or [10_000, 1_000_000]
    costs = [measure(program, count) for count in counts]
    print(f"\nwith {counts[-1] / counts[0]:.0f} times the records:")
    for name, cost in costs[-1].items():
        print(f"  {name}: {cost / costs[0][name]:.2f} times the cost")
    for where in ("owner == $v", "owner >= $v and owner < $v + 1"):
        live(program, where)


if __name__ == "__main__":
    main(*sys.argv[1:])
