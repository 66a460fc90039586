"""Memory, disk, restart and removal of records with ten fields, in each kind of store and in Redis. For Linux.

`cargo xtask bench sizes` runs it with the path of the program. It imports the records twice, under different keys. The first
import also fills the window of changes, so the second one shows the memory of each further record. Memory is the resident
size, without that of the empty server, after a `/status` and any compaction. The peak is the highest size during imports,
compactions and the restart. Times are processor time, for the records of both imports.

With `--earlier`, it compares each figure with that of an earlier program, and fails if one has grown.
"""

import argparse
import json
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from http.client import HTTPConnection

from processes import disk_folder, free_port, memory_mb, spawn, start_redis

KINDS = ("owned", "lists", "indexed", "strong", "replicated", "rooted", "Redis")
IDLE_S = 0.5
IDLE_SHARE_MAX = 0.02
# The earlier figure, divided by the present one, must reach this ratio.
RATIO_MIN = 0.9
# The name and the decimal places of each figure of `measure`.
FIGURES = [
    ("empty, MB", 0),
    ("bytes for each record", 0),
    ("for each further one", 0),
    ("after a restart", 0),
    ("at the peak", 0),
    ("on disk", 0),
    ("restart, s", 2),
    ("removal, s", 2),
]


def record(number: int) -> dict[str, object]:
    """About 235 bytes of JSON."""
    return {
        "name": f"Customer {number}",
        "email": f"customer{number}@example.org",
        "status": ("open", "paid", "sent")[number % 3],
        "total": number * 7919 % 1_000_003,
        "price": number % 997 + 0.5,
        "city": f"City {number % 50}",
        "owner": number % 1000,
        "active": number % 2 == 0,
        "created": f"2026-01-{number % 28 + 1:02}T12:00:00Z",
        "note": "Leave it at the front door, please",
    }


def record_with_list(number: int) -> dict[str, object]:
    lines = [{"item": f"Item {number + n}", "count": n + 1} for n in range(3)]
    return record(number) | {"lines": lines}


def run(*command: str, text: str = "") -> None:
    subprocess.run(
        command, input=text, text=True, check=True, stdout=subprocess.DEVNULL
    )


class Node:
    """A node with the store `shop`. An indexed one is owned, and has an index of one number. A rooted one has a root key.

    The kind `lists` is owned, and each of its records also has a list of three items.
    """

    def __init__(self, stack: ExitStack, program: str, kind: str) -> None:
        self.stack, self.folder = stack, disk_folder(stack, program)
        self.data = self.folder / "data"
        address = f"127.0.0.1:{free_port()}"
        self.http_port = free_port()
        self.compacts = kind == "rooted"
        self.record = record_with_list if kind == "lists" else record
        self.mark = self.awaited_mark = 0
        run(program, "key", f"--identity={self.folder}/root")
        options = {
            "owned": ["--store=shop"],
            "lists": ["--store=shop"],
            "indexed": ["--store=shop", "--index=shop/orders.*:total"],
            "strong": ["--cluster=shop", "--size=1", f"--peer={address}"],
            "replicated": ["--store=shop=replicated"],
            "rooted": ["--store=shop=replicated", f"--root-key={self.folder}/root"],
        }[kind]
        self.server = [
            program,
            "serve",
            f"--listen=ws://{address}",
            f"--data={self.data}",
            f"--http=127.0.0.1:{self.http_port}",
            *options,
        ]
        self.client = [
            program,
            f"--via=ws://{address}",
            f"--identity={self.folder}/key",
            "--timeout=5m",
        ]
        self.start()

    def start(self) -> None:
        self.process = spawn(self.stack, *self.server)
        self.pid = self.process.pid
        run(*self.client, "wait", "//shop")

    def load(self, numbers: range) -> None:
        file = self.folder / "records.json"
        file.write_text(
            json.dumps({f"o{number}": self.record(number) for number in numbers})
        )
        run(*self.client, "import", "//shop/orders", str(file))
        self.awaited_mark = self.mark + self.compacts

    def rest(self) -> None:
        """Reads the status, which hashes a replica, until a root key has compacted the imports."""
        while True:
            with closing(HTTPConnection("127.0.0.1", self.http_port)) as link:
                link.request("GET", "/status")
                (store,) = json.load(link.getresponse())["stores"]
            if "error" not in store:
                mark = store["feeds"]["control"]["mark"] if self.compacts else 0
                if mark >= self.awaited_mark:
                    self.mark = mark
                    return
            time.sleep(1)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def remove(self) -> None:
        run(*self.client, "rm", "//shop/orders")


class Redis:
    """A hash for each record, and a snapshot on disk."""

    def __init__(self, stack: ExitStack, program: str) -> None:
        self.stack, self.data = stack, disk_folder(stack, program)
        self.start()

    def start(self) -> None:
        self.pid, port = start_redis(self.stack, "--dir", str(self.data))
        self.client = ["redis-cli", "-h", "127.0.0.1", "-p", str(port)]

    def load(self, numbers: range) -> None:
        lines = []
        for number in numbers:
            fields = (f'{name} "{value}"' for name, value in record(number).items())
            lines.append(f"HSET o{number} {' '.join(fields)}\r\n")
        run(*self.client, "--pipe", text="".join(lines))

    def rest(self) -> None:
        run(*self.client, "INFO")

    def stop(self) -> None:
        run(*self.client, "SHUTDOWN", "SAVE")

    def remove(self) -> None:
        run(*self.client, "FLUSHALL", "SYNC")


def settle(pid: int) -> float:
    """Waits until a process is nearly idle, and returns its processor time in seconds, with that of ended threads."""
    before = float("-inf")
    while (now := time.clock_gettime(~pid << 3 | 2)) - before > IDLE_S * IDLE_SHARE_MAX:
        before = now
        time.sleep(IDLE_S)
    return now


def idle_bytes(server: Node | Redis) -> float:
    server.rest()
    settle(server.pid)
    return memory_mb(server.pid) * 1_024_000


def peak_bytes(server: Node | Redis) -> float:
    return memory_mb(server.pid, "VmHWM") * 1_024_000


def measure(server: Node | Redis, records: int) -> list[float]:
    empty = idle_bytes(server)
    server.load(range(records))
    first = idle_bytes(server)
    server.load(range(records, 2 * records))
    second = idle_bytes(server)
    peak = peak_bytes(server)
    server.stop()
    disk = sum(file.stat().st_size for file in server.data.rglob("*") if file.is_file())
    server.start()
    restart_s = settle(server.pid)
    restarted = idle_bytes(server)
    peak = max(peak, peak_bytes(server))
    before_s = settle(server.pid)
    server.remove()
    removal_s = settle(server.pid) - before_s
    of_both = [restarted - empty, peak - empty, disk]
    sizes = [first - empty, second - first, *(size / 2 for size in of_both)]
    return [empty / 1e6, *(size / records for size in sizes), restart_s, removal_s]


def figures_of(program: str, kind: str, records: int) -> list[float]:
    with ExitStack() as stack:
        if kind == "Redis":
            return measure(Redis(stack, program), records)
        return measure(Node(stack, program, kind), records)


def compare(program: str, kinds: list[str], records: int) -> None:
    print(
        f"| store | empty, MB | bytes for each of {records:,} records | for each further one | after a restart"
        f" | at the peak | on disk | restart with {2 * records:,}, s | their removal, s |"
    )
    print("|---" * 9 + "|")
    for kind in kinds:
        figures = zip(figures_of(program, kind, records), FIGURES, strict=True)
        cells = (f"{figure:,.{places}f}" for figure, (_, places) in figures)
        print(f"| {kind} | {' | '.join(cells)} |", flush=True)


def beside(program: str, earlier: str, kinds: list[str], records: int) -> bool:
    """Whether no figure has grown. Times are noisy, so a kind that misses gets a second turn, and the best one counts."""
    is_met = True
    for kind in (kind for kind in kinds if kind != "Redis"):
        own = other = [float("inf")] * len(FIGURES)
        for _ in range(2):
            own = list(map(min, own, figures_of(program, kind, records)))
            other = list(map(min, other, figures_of(earlier, kind, records)))
            pairs = zip(own, other, strict=True)
            ratios = [then / now if now > 0 else 1 for now, then in pairs]
            if min(ratios) >= RATIO_MIN:
                break
        is_met &= min(ratios) >= RATIO_MIN
        for at, (name, places) in enumerate(FIGURES):
            verdict = "met" if ratios[at] >= RATIO_MIN else "MISSED"
            print(
                f"{kind + ', ' + name:34} {own[at]:8,.{places}f}  beside {other[at]:8,.{places}f}"
                f" {ratios[at]:6.2f} x, aim {RATIO_MIN} {verdict}",
                flush=True,
            )
    return is_met


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--records", type=int, default=100_000, help="of each import")
    parser.add_argument("--stores", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument("--earlier", metavar="PROGRAM", help="takes the place of Redis")
    given = parser.parse_args()
    if not given.earlier:
        compare(given.program, given.stores, given.records)
    elif not beside(given.program, given.earlier, given.stores, given.records):
        sys.exit(1)
