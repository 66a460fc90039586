"""Every kind of request on each kind of store, with few and with many records.

`cargo xtask bench growth` runs it with the path of the program. It needs Linux, and the standard library only.
A cost is the node's processor time. The wait is that of a second client, which reads one value of another store meanwhile.
"""

import argparse
import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from typing import NamedTuple

from growth_requests import KINDS, REQUESTS, Request
from processes import disk_folder, free_port, spawn

REPEATS = 5
REPEATED_MS_MAX = 60
"""A request that costs more runs only once."""
RULES = """fact Order(total: number) at "source/Orders.{order}"
fact Orders(order, total) key order
rule "copy" when o: Order() then emit Orders(order: o.order, total: o.total)
"""


class Measure(NamedTuple):
    cost_ms: float
    wait_ms: float
    refusal: str


def record(number: int) -> dict[str, object]:
    texts = {name: f"{name} {number}" for name in ("name", "email", "street", "note")}
    return texts | {
        "status": ("open", "paid", "sent")[number % 3],
        "total": number * 7919 % 1_000_003,
        "price": number % 997 + 0.5,
        "city": f"City {number % 50}",
        "owner": number % 1000,
        "active": number % 2 == 0,
    }


class Node:
    """A node whose store `shop` has the records in `Orders`, and a tenth as many items in `list`."""

    def __init__(self, stack: ExitStack, program: str, kind: str) -> None:
        self.folder, self.port = disk_folder(stack, program), free_port()
        self.source = "source" if kind in ("mirror", "rules") else "shop"
        self.loaded_at = self.revision = ""
        url, key = f"ws://127.0.0.1:{free_port()}", self.folder / "key"
        self.client = [program, f"--via={url}", f"--identity={key}"]
        (self.folder / "rules").write_text(RULES)
        options = {
            "owned": ["--store=shop"],
            "replicated": ["--store=shop=replicated"],
            "strong": ["--cluster=shop", "--size=1", f"--peer={url[5:]}"],
            "mirror": ["--store=source", "--store=shop=mirror:bench/main/source"],
            "rules": ["--store=source", f"--store=shop=rules:{self.folder}/rules"],
        }[kind]
        options += [] if kind == "strong" else ["--name=bench/main"]
        options += [f"--listen={url}", f"--http=127.0.0.1:{self.port}"]
        options += [f"--data={self.folder}/data", "--store=other"]
        self.pid = spawn(stack, program, "serve", *options).pid
        self.require("wait", "//shop", timeout="30s")
        self.require("set", "//other/value", "1")

    def load(self, records: int) -> None:
        file = self.folder / "records.json"
        orders = {f"o{number}": record(number) for number in range(records)}
        items = [{"number": number} for number in range(records // 10)]
        for name, content in (("list", items), ("Orders", orders)):
            file.write_text(json.dumps(content))
            self.require("import", f"//{self.source}/{name}", str(file))
        self.require("wait", f"//shop/Orders.o{records - 1}")
        self.settle()
        self.loaded_at = time.strftime("%FT%TZ", time.gmtime(time.time() + 1))
        with self.connect() as link:
            link.request("GET", "/v2/stores/shop/Orders/o1")
            tag = link.getresponse().headers["ETag"]
        self.revision = tag.strip('"').partition(";")[0]
        lines = (
            f"//{self.source}/sensors.s{n % 9}\t{n}\n" for n in range(records // 2)
        )
        self.require("set", "--stdin", text="".join(lines))

    def run(self, *words: str, text: str = "", timeout: str = "5m") -> str:
        """Runs a command. Returns its error, or an empty text."""
        done = subprocess.run(
            [*self.client, f"--timeout={timeout}", *words],
            input=text,
            capture_output=True,
            text=True,
            check=False,
        )
        return done.stderr.partition("\n")[0] if done.returncode else ""

    def require(self, *words: str, text: str = "", timeout: str = "5m") -> None:
        if error := self.run(*words, text=text, timeout=timeout):
            raise SystemExit(f"{words}: {error}")

    def connect(self) -> closing[HTTPConnection]:
        return closing(HTTPConnection("127.0.0.1", self.port, timeout=300))

    def send(self, request: Request, turn: int) -> str:
        """Returns the refusal, or an empty text."""
        names = {"n": 10 + turn, "source": self.source, "time": self.loaded_at}
        method, url, *body = (request.text % names).split(" ", 2)
        if method == "dhlrs":
            return self.run(url, *"".join(body).split())
        headers = {"Accept": "text/event-stream"} if method == "FOLLOW" else {}
        if request.revision_header:
            quote = '"' if request.revision_header == "If-Match" else ""
            headers[request.revision_header] = quote + self.revision + quote
        url = url if url.startswith("/") else f"/v2/stores/{url}"
        with self.connect() as link:
            link.request(method.replace("FOLLOW", "GET"), url, "".join(body), headers)
            answer = link.getresponse()
            if answer.status >= 300:
                return str(json.load(answer)["error"]["message"])
            if method != "FOLLOW":
                answer.read()
        return ""

    def processor_ms(self) -> float:
        # The clock of a process includes its threads that have ended.
        return time.clock_gettime(~self.pid << 3 | 2) * 1e3

    def settle(self) -> float:
        """Waits until the node is nearly idle, and returns its processor time."""
        before = float("-inf")
        while (now := self.processor_ms()) - before > 2:
            before = now
            time.sleep(0.04)
        return now


def measure(node: Node, request: Request, is_busy: bool) -> Measure:
    before, wait_ms = node.settle(), 0.0
    with ThreadPoolExecutor(1) as pool, node.connect() as other:
        first, is_done = pool.submit(node.send, request, 0), False
        while not is_done:
            is_done = bool(wait([first], 0.004).done)
            began, worked = time.perf_counter(), node.processor_ms()
            other.request("GET", "/v2/stores/other/value")
            other.getresponse().read()
            ms = (time.perf_counter() - began) * 1e3
            wait_ms = max(
                wait_ms, min(ms, node.processor_ms() - worked) if is_busy else ms
            )
    after = node.settle()
    cost_ms = after - before
    if cost_ms < REPEATED_MS_MAX and request.repeats:
        for turn in range(REPEATS):
            node.send(request, 1 + turn)
        cost_ms = (node.settle() - after) / REPEATS
    return Measure(cost_ms, wait_ms, first.result())


def compare(options: argparse.Namespace, kind: str) -> None:
    wanted = [one for one in REQUESTS if any(word in one.name for word in options.only)]
    requests = [one for one in wanted if kind in one.kinds]
    columns = []
    for records in options.records:
        with ExitStack() as stack:
            node = Node(stack, options.program, kind)
            node.load(records)
            columns.append([measure(node, one, options.busy) for one in requests])
    few, many = options.records
    print(f"\n| {kind} | ms at {few:,} | ms at {many:,} | ratio | longest wait, ms |")
    print("|---|---|---|---|---|")
    for request, small, large in zip(requests, *columns, strict=True):
        refusal = large.refusal or small.refusal
        name = request.name + (refusal and f" (refused: {refusal[:70]})")
        costs = f"{small.cost_ms:.2f} | {large.cost_ms:.2f}"
        ratio = large.cost_ms / max(small.cost_ms, 0.01)
        print(f"| {name} | {costs} | {ratio:.1f} | {large.wait_ms:.0f} |", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--records", nargs=2, type=int, default=[10_000, 100_000])
    parser.add_argument("--stores", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument(
        "--only", nargs="+", default=[""], help="words in names of requests"
    )
    parser.add_argument(
        "--busy", action="store_true", help="counts a wait only while the node computes"
    )
    arguments = parser.parse_args()
    for store in arguments.stores:
        compare(arguments, store)
