"""Queries with and without an index, beside SQLite with columns and SQLite with JSON documents. All are in memory, with the same indexes.

`cargo xtask bench query` runs it with the path of the program. Numbers of records may follow. It needs Linux.

SQLite runs in this process. The node is asked over HTTP, so its cost "inside" is an estimate: its processor time for the request,
less that for OPTIONS, which the HTTP server answers alone. It includes the way to the store and the JSON. Likewise, the cost of
SQLite is less that of a statement without a table. It includes the making of Python's rows, which for a document are its
label and its JSON text. Unless a query sorts, SQLite may return any order.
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
LIST_VALUES = 10
# A round has as many calls as fit into this time, within the following bounds.
ROUND_S = 0.3
CALLS_MIN = 3
CALLS_MAX = 1_000
Row = tuple[Any, ...]
Arguments = dict[str, object]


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


class Sqlite:
    """The table `orders`, with a column for each field."""

    SELECTED = ", ".join(COLUMNS)
    SCHEMA = """
        create table orders (label text primary key, email text, total int, owner int, status text);
        create index a on orders (email);
        create index b on orders (total);"""
    INSERT = "insert into orders values (?, ?, ?, ?, ?)"

    def __init__(self, rows: list[Row]) -> None:
        self.db = sqlite3.connect(":memory:")
        self.db.executescript(self.SCHEMA)
        self.db.executemany(self.INSERT, ((f"o{n}", *row) for n, row in enumerate(rows)))
        self.db.executescript("analyze")

    def find(self, test: str, calls: list[list[object]]) -> tuple[float, list[Row]]:
        """The processor time of one call in seconds, and the rows of the last."""
        sql = f"select {self.SELECTED} from orders where {test}"
        began = time.process_time()
        for values in calls:
            rows = self.db.execute(sql, values).fetchall()
        ended = time.process_time()
        for values in calls:
            self.db.execute("select 1 where ? is null", values[:1]).fetchall()
        binding = time.process_time() - ended
        return (ended - began - binding) / len(calls), rows


class JsonSqlite(Sqlite):
    """JSON texts with expression indexes. The view `orders` lets the same SQL use them."""

    SELECTED = "label, document"
    FIELDS = ", ".join(f"json_extract(document, '$.{own}') as {own}" for own in COLUMNS)
    SCHEMA = f"""
        create table documents (label text primary key, document text);
        create index a on documents (json_extract(document, '$.email'));
        create index b on documents (json_extract(document, '$.total'));
        create view orders as select *, {FIELDS} from documents;"""
    INSERT = "insert into documents values (?, json_object('email', ?, 'total', ?, 'owner', ?, 'status', ?))"

    def find(self, test: str, calls: list[list[object]]) -> tuple[float, list[Row]]:
        seconds, rows = super().find(test, calls)
        return seconds, [tuple(json.loads(text).values()) for _, text in rows]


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


def report(name: str, over_http: float, inside: float, *peers: float) -> float:
    times = [f"{seconds * 1e3:.3f}" for seconds in (over_http, inside, *peers)]
    ratios = [f"{peer / inside:.2g}" for peer in peers]
    print(f"| {' | '.join([name, *times, *ratios])} |", flush=True)
    return inside


def flat(arguments: Arguments) -> list[object]:
    """The values for SQLite, which has one placeholder for each item of a list."""
    lists = (own if isinstance(own, list) else [own] for own in arguments.values())
    return [value for values in lists for value in values]


def compare(
    node: Node,
    peers: list[Sqlite],
    options: dict[str, object],
    test: str,
    draw: Callable[[], Arguments],
) -> list[float]:
    """The medians of five rounds: over HTTP, inside the node, and in each peer."""
    trial = [query(**options, args=json.dumps(draw()))]
    seconds = min(node.cost(trial)[0] for _ in range(CALLS_MIN))
    calls = min(max(CALLS_MIN, int(ROUND_S / seconds)), CALLS_MAX)
    order = list if "sort" in options else sorted
    rounds = []
    for _ in range(5):
        drawn = [draw() for _ in range(calls)]
        urls = [query(**options, args=json.dumps(arguments)) for arguments in drawn]
        _, bare = node.cost(urls, "OPTIONS")
        over_http, used = node.cost(urls)
        rounds.append([over_http, used - bare])
        found = rows_of(json.loads(node.ask(urls[-1])))
        for peer in peers:
            seconds, expected = peer.find(test, list(map(flat, drawn)))
            assert order(found) == order(expected)
            rounds[-1].append(seconds)
    return [statistics.median(column) for column in zip(*rounds, strict=True)]


def pages(node: Node, peers: list[Sqlite]) -> list[float]:
    over_http, used = 0.0, node.seconds()
    in_peers = [0.0 for _ in peers]
    cursor: dict[str, str] = {}
    last = -1
    while cursor.get("after", True):
        began = time.perf_counter()
        found = json.loads(node.ask(query(sort="total", limit=1_000, **cursor)))
        over_http += time.perf_counter() - began
        for at, peer in enumerate(peers):
            seconds, expected = peer.find("total > ? order by total limit 1000", [[last]])
            in_peers[at] += seconds
            assert rows_of(found) == expected
        cursor, last = {"after": found["after"]}, expected[-1][1]
    return [over_http, node.seconds() - used, *in_peers]


def measure(program: str, count: int) -> dict[str, float]:
    """Prints a table, and returns the costs inside the node."""
    rows = records(count)
    peers = [Sqlite(rows), JsonSqlite(rows)]
    below = random.Random(count).randrange

    def email() -> object:
        return rows[below(count)][0]

    cases: list[tuple[str, dict[str, object], str, Callable[[], Arguments]]] = [
        ("equality", {"where": "email == $v"}, "email = ?", lambda: {"v": email()}),
        (
            f"`in` a list of {LIST_VALUES}",
            {"where": "email in $v"},
            f"email in ({', '.join('?' * LIST_VALUES)})",
            lambda: {"v": [email() for _ in range(LIST_VALUES)]},
        ),
        (
            "`or` of two equalities",
            {"where": "email == $v or email == $w"},
            "email = ? or email = ?",
            lambda: {"v": email(), "w": email()},
        ),
        (
            "a prefix of 11 records",
            {"where": "starts_with(email, $v)"},
            "email >= ?1 and email < ?1 || char(0x10ffff)",
            # The number N begins N0 to N9, and no longer number.
            lambda: {"v": f"c{below(count // 100 + 1, count // 10)}"},
        ),
        (
            "`$label`",
            {"where": "$label == $v"},
            "label = ?",
            lambda: {"v": f"o{below(count)}"},
        ),
        (
            "first 20 of a range",
            {"where": "total >= $v", "sort": "total", "limit": 20},
            "total >= ? order by total limit 20",
            lambda: {"v": below(TOTAL_END)},
        ),
        (
            "equality without an index",
            {"where": "owner == $v"},
            "owner = ?",
            lambda: {"v": below(count // 10)},
        ),
    ]
    costs = {}
    with serving(program, rows, "email", "total") as node:
        print(f"\n| {count:,} records, ms | over HTTP | inside ", end="")
        print("| SQLite, columns | SQLite, JSON | columns / inside | JSON / inside |")
        print("|---" * 7 + "|")
        for name, options, test, draw in cases:
            costs[name] = report(name, *compare(node, peers, options, test, draw))
        name = "all, in sorted pages of 1,000"
        costs[name] = report(name, *pages(node, peers))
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
