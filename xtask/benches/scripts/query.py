"""The top ten of many records, beside SQLite on JSON without an index. Both are in memory.

`cargo xtask bench query` runs it with the path of the program. It needs the standard library only.
"""

import http.client
import json
import random
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlparse

ROUNDS = 9
OPTIONS = {
    "where": 'status == "open" and total > 100',
    "sort": "total",
    "desc": "",
    "limit": 10,
}
QUERY = "/v2/stores/main/orders.*?" + urlencode(OPTIONS)
SQL = """select doc from orders
    where json_extract(doc, '$.status') = 'open' and json_extract(doc, '$.total') > 100
    order by json_extract(doc, '$.total') desc limit 10"""


def ask(host: str, method: str, url: str, body: str | None = None) -> tuple[Any, float]:
    """The answer, and its time in ms."""
    began, link = time.perf_counter(), http.client.HTTPConnection(host)
    link.request(method, url, body)
    answer = json.load(link.getresponse())
    link.close()
    assert "error" not in answer, answer
    return answer, (time.perf_counter() - began) * 1e3


def compare(host: str, lines: list[str]) -> None:
    db = sqlite3.connect(":memory:")
    db.execute("create table orders (doc)")
    db.executemany("insert into orders values (?)", zip(lines))
    ours, theirs, writes = [], [], []
    for _ in range(ROUNDS):
        found, ms = ask(host, "GET", QUERY)
        began = time.perf_counter()
        expected = [json.loads(doc) for (doc,) in db.execute(SQL)]
        theirs.append((time.perf_counter() - began) * 1e3)
        ours.append(ms)
        assert [row["value"] for row in found["rows"]] == expected
    # The first append to an imported list reads all its labels, to mark it as a list.
    _, first_ms = ask(host, "POST", "/v2/stores/main/orders", '{"total":1}')
    print(f"the first append, without queries: {first_ms:.0f} ms")
    with ThreadPoolExecutor(1) as pool:
        queries = [pool.submit(ask, host, "GET", QUERY) for _ in range(ROUNDS)]
        while not queries[-1].done():
            writes.append(ask(host, "POST", "/v2/stores/main/orders", '{"total":1}')[1])
    ms, peer_ms = statistics.median(ours), statistics.median(theirs)
    print(
        f"{len(lines)} records: {ms:.0f} ms, {ms / peer_ms:.2f} times SQLite", end="; "
    )
    print(f"the longest of {len(writes)} writes during queries: {max(writes):.1f} ms")


def measure(program: str, count: int, folder: str) -> None:
    dice = random.Random(count)
    lines = [
        json.dumps(
            {
                "customer": f"c{dice.randrange(9999)}",
                "status": dice.choice(["open", "paid", "sent"]),
                "total": dice.uniform(0, 1000),
                "items": dice.randrange(9),
            }
        )
        for _ in range(count)
    ]
    Path(folder, "orders.jsonl").write_text("\n".join(lines))
    serve = [program, "serve", "--listen=ws://127.0.0.1:0", "--http=127.0.0.1:0"]
    with subprocess.Popen(serve, cwd=folder, stdout=subprocess.PIPE, text=True) as node:
        try:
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
                "orders.jsonl",
            ]
            subprocess.run(load, cwd=folder, check=True, stdout=subprocess.DEVNULL)
            compare(urlparse(next(urls)).netloc, lines)
        finally:
            node.kill()


if __name__ == "__main__":
    for records in (100_000, 1_000_000):
        with tempfile.TemporaryDirectory() as scratch:
            measure(sys.argv[1], records, scratch)
