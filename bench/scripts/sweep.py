"""Each job through each interface, on each kind of store, at one size and at ten times that size.

`cargo xtask bench sweep` runs it. It needs Linux. The jobs are in `sweep_jobs.py`.

A cost is the processor time of client and node for one call, in the cheapest of three rounds. The first call is
shown separately, at the large size. The pause is the longest wait of a client of another store during that call.

JavaScript, the browser and Rust each have a driver process. It reads a JSON list of steps from each line, and replies
with a JSON string: the first error, or an empty string. It also writes an empty string when it is ready.
"""

import argparse
import json
import os
import re
import resource
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from string import Template
from threading import Event
from typing import NamedTuple

import dhlrs
from processes import disk_folder, family_ms, free_port, spawn
from sweep_clients import (
    TIMEOUT_S,
    UNSUPPORTED,
    CommandLine,
    Http,
    Python,
    Step,
    StepError,
)
from sweep_jobs import FLOOR, JOBS, KINDS, REPLICA, WRITABLE, Job

INTERFACES = {
    "http": KINDS,
    "cli": KINDS,
    "python": WRITABLE,
    "javascript": WRITABLE,
    "rust-remote": WRITABLE,
    "rust-local": WRITABLE,
    "primitives": ("strong",),
    "browser": REPLICA,
}
HOSTS = ("rust-local", "primitives", "browser")
"""The interfaces whose driver starts the node."""
GROWTH = 10
ROUNDS = 3
ROUND_S = 0.015
JOB_S_MAX = 0.25
"""No further round starts after this time."""
IDLE_S = 0.005
SETTLE_S_MAX = 60
WORST_ROWS = 15
INDEX = "Orders.*:owner"
RULES = """fact Order(total: number) at "source/Orders.{order}"
fact Orders(order, total) key order
rule "copy" when o: Order() then emit Orders(order: o.order, total: o.total)
"""


class Measure(NamedTuple):
    cost_ms: float
    first_ms: float
    pause_ms: float | None


class Row(NamedTuple):
    job: Job
    interface: str
    kind: str
    small: Measure
    large: Measure

    def ratio(self) -> float:
        return self.large.cost_ms / self.small.cost_ms

    def costs(self) -> str:
        return f"{self.small.cost_ms:.3f} | {self.large.cost_ms:.3f} | {self.ratio():.1f}"


def records(size: int) -> dict[str, object]:
    return {
        f"o{n}": {name: f"{name}-{n}" for name in ("name", "email", "street", "note")}
        | {"status": ("open", "paid", "sent")[n % 3], "total": n * 7919 % 1_000_003}
        | {"price": n % 997 + 0.5, "city": f"City-{n % 50}", "owner": n // 3, "active": n % 2 == 0}
        for n in range(size)
    }


class Session:
    """A new node with `size` records and as many list items, and a client of one interface."""

    def __init__(
        self, stack: ExitStack, options: argparse.Namespace, interface: str, kind: str, size: int
    ) -> None:
        self.interface, self.size, self.calls_max = interface, size, options.size // 30
        self.store = "field" if interface == "browser" else "shop"
        self.source = self.store if kind in WRITABLE else "source"
        self.numbers, self.unused = count(1), count(10)
        self.variables: dict[str, object] = {"m": size // 2}
        self.elapsed_s = 0.0
        self.pids: list[int] = []
        self.driver: subprocess.Popen[str] | None = None
        folder, port = disk_folder(stack, options.program), free_port()
        url = f"ws://127.0.0.1:{free_port()}"
        self.cli = CommandLine(options.program, url, folder)
        if interface not in HOSTS:
            self.serve(stack, options.program, kind, url, port)
        script = Path(__file__).parents[1] / "browser/sweep.js"
        self.other = Http(stack, port) if interface in ("http", "cli") else None
        match interface:
            case "http":
                self.execute = Http(stack, port).execute
            case "cli":
                self.execute = self.cli.execute
            case "python":
                self.execute = Python(stack, port).execute
            case "javascript":
                self.drive(stack, "node", script, interface, f"http://127.0.0.1:{port}")
            case "browser":
                self.drive(stack, "node", script, interface, url, INDEX)
            case _:
                self.drive(stack, options.rust, interface, kind, url, folder / "data")
        if interface == "primitives":
            self.run(self.parse(f"fill - {size}"))
        else:
            self.load()
        # A message to Chromium takes milliseconds, so more calls must share it.
        self.round_s = ROUND_S * (4 if interface == "browser" else 1)

    def serve(self, stack: ExitStack, program: str, kind: str, url: str, port: int) -> None:
        folder = self.cli.folder
        (folder / "rules").write_text(RULES)
        options = {
            "owned": ["--store=shop"],
            "replicated": ["--store=shop=replicated"],
            "strong": ["--cluster=shop", "--size=1", f"--peer={url[5:]}"],
            "mirror": ["--store=source", "--store=shop=mirror:bench/main/source"],
            "rules": ["--store=source", f"--store=shop=rules:{folder}/rules"],
        }[kind]
        options += [] if kind == "strong" else ["--name=bench/main"]
        options += [f"--index=shop/{INDEX}"] if kind in WRITABLE else []
        options += [f"--listen={url}", f"--http=127.0.0.1:{port}"]
        options += [f"--data={folder}/data", "--store=other"]
        self.pids.append(spawn(stack, program, "serve", *options).pid)
        self.cli.run("wait", "//shop")
        self.cli.run("set", "//other/value", "1")

    def drive(self, stack: ExitStack, *command: str | Path) -> None:
        variables = os.environ | {"DHLRS_IDENTITY": f"{self.cli.folder}/key"}
        pipe = subprocess.PIPE
        driver = subprocess.Popen(command, stdin=pipe, stdout=pipe, env=variables, text=True)
        self.driver = stack.enter_context(driver)
        # Otherwise the driver ends with its input.
        stack.push(lambda failure, *_: driver.terminate() if failure else None)
        self.pids.append(driver.pid)
        self.await_reply(driver)

    def await_reply(self, driver: subprocess.Popen[str]) -> None:
        line = next(iter(driver.stdout or []), "") or sys.exit(f"{driver.args!r} has failed")
        if error := json.loads(line):
            raise StepError(error)

    def load(self) -> None:
        size, source, run = self.size, f"//{self.source}", self.cli.run
        wide = {"w": {f"f{n}": n for n in range(size // 10)}}
        items = [{"total": n} for n in range(size)]
        for name, content in (("wide", wide), ("list", items), ("Orders", records(size))):
            run("import", f"{source}/{name}", "-", text=json.dumps(content))
        last = f"//{self.store}/Orders.o{size - 1}.total"
        run("wait", last)
        read = json.loads(run("get", "--json", last))
        self.variables["revision"] = f"{read['incarnation']}/{read['revision']}"
        self.variables["time"] = datetime.now(UTC).strftime("%FT%T.%fZ")
        self.variables["records"] = json.dumps(records(size // 10), separators=(",", ":"))
        lines = (f"{source}/sensors.s{n % 9}\t{n}\n" for n in range(size // 2))
        run("set", "--stdin", text="".join(lines))
        if self.interface == "browser":
            self.run(self.parse("reopen -; sync -"))

    def parse(self, text: str) -> list[Step]:
        variables = self.variables | {"n": next(self.numbers)}
        if re.search(r"\$r\b", text):
            variables["r"] = next(self.unused)
        steps = []
        for step in filter(None, Template(text).safe_substitute(variables).split("; ")):
            op, path, *words = step.split(" ", 1 if step.startswith("dhlrs") else -1)
            value = json.loads(words.pop(0)) if words and not words[0][0].isalpha() else None
            options = {
                name: json.loads(own) if re.fullmatch(r"\d+|true", own) else own.replace("+", " ")
                for name, own in (word.split("=", 1) for word in words)
            }
            store = self.source if op in ("set", "remove") else self.store
            steps.append(Step(store, op, "" if path == "-" else path, value, options))
        return steps

    def run(self, steps: list[Step]) -> float:
        """Returns the processor time of a client in this process, in ms."""
        if self.driver:
            print(json.dumps([s._asdict() for s in steps]), file=self.driver.stdin, flush=True)
            self.await_reply(self.driver)
            return 0
        before = own_ms()
        for step in steps:
            self.execute(step)
        return own_ms() - before

    def settle(self) -> float:
        """Waits until node and driver are nearly idle, and returns their processor time in ms."""
        before, deadline = float("-inf"), time.monotonic() + SETTLE_S_MAX
        while (now := sum(map(family_ms, self.pids))) - before > IDLE_S * 1e3 / 5:
            if time.monotonic() > deadline:
                raise StepError("the node stays busy")
            before = now
            time.sleep(IDLE_S)
        return now

    def cost(self, steps: list[Step]) -> float:
        """Returns the processor time in ms, and notes the wall time in `elapsed_s`."""
        before, began = sum(map(family_ms, self.pids)), time.monotonic()
        client_ms = self.run(steps)
        self.elapsed_s = time.monotonic() - began
        return client_ms + self.settle() - before

    def first_call(self, steps: list[Step]) -> tuple[float, float | None]:
        """Returns the cost and the pause, in ms."""
        if not self.other:
            return self.cost(steps), None
        other, done = self.other, Event()

        def longest_pause_ms() -> float:
            pause_s = 0.0
            # More frequent reads would keep the node from settling.
            while not done.wait(2 * IDLE_S):
                began = time.monotonic()
                other.execute(Step("other", "get", "value", None, {}))
                pause_s = max(pause_s, time.monotonic() - began)
            return pause_s * 1e3

        with ThreadPoolExecutor(1) as pool:
            pause = pool.submit(longest_pause_ms)
            try:
                cost_ms = self.cost(steps)
            finally:
                done.set()
        return cost_ms, pause.result()

    def measure(self, job: Job) -> Measure:
        signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"{job.name}: no end after {TIMEOUT_S} s"))
        signal.alarm(TIMEOUT_S)
        try:
            self.run(self.parse(job.setup))
            self.settle()
            first_ms, pause_ms = self.first_call(self.parse(job.steps))
            costs: list[float] = []
            calls, spent_s = 1, 0.0
            while job.repeats and len(costs) < ROUNDS and spent_s < JOB_S_MAX:
                calls = min(max(int(calls * self.round_s / self.elapsed_s), 1), self.calls_max)
                steps = [step for _ in range(calls) for step in self.parse(job.steps)]
                costs.append(self.cost(steps) / calls)
                spent_s += self.elapsed_s
            return Measure(min(costs or [first_ms]), first_ms, pause_ms)
        finally:
            signal.alarm(0)


def own_ms() -> float:
    """The processor time of this process, and of the commands that it has run."""
    commands = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (time.process_time() + commands.ru_utime + commands.ru_stime) * 1e3


def sweep(options: argparse.Namespace, interface: str, kind: str, failures: list[str]) -> list[Row]:
    jobs = [
        job
        for job in JOBS
        if kind in job.kinds
        and job.is_primitive() == (interface == "primitives")
        and (job is FLOOR or any(word in job.name for word in options.only))
    ]
    if not any(word in job.name for job in jobs for word in options.only):
        return []
    few, many = options.size, options.size * GROWTH
    measures: dict[Job, list[Measure]] = {job: [] for job in jobs}
    for size in (few, many):
        with ExitStack() as stack:
            session = Session(stack, options, interface, kind, size)
            for job in list(measures):
                try:
                    measures[job].append(session.measure(job))
                except (StepError, dhlrs.Error) as error:
                    del measures[job]
                    if str(error) != UNSUPPORTED:
                        failures.append(f"{job.name}, {interface}, {kind}, {size:,}: {error}")
                with suppress(StepError):
                    session.run(session.parse("close -"))
    rows = [Row(job, interface, kind, *pair) for job, pair in measures.items()]
    print(f"\n| {interface}, {kind} | ms at {few:,} | ms at {many:,} | ratio | first, ms | pause, ms |")
    print("|---|--:|--:|--:|--:|--:|")
    for row in rows:
        pause = "" if row.large.pause_ms is None else f"{row.large.pause_ms:.0f}"
        print(f"| {row.job.name} | {row.costs()} | {row.large.first_ms:.1f} | {pause} |", flush=True)
    return rows


def print_worst(title: str, rows: list[Row], score: Callable[[Row], float]) -> None:
    """Lists each job once, with its worst row."""
    worst = {row.job: row for row in sorted(rows, key=score)}
    print(f"\n| job | interface | store | small, ms | large, ms | ratio | {title} |")
    print("|---|---|---|--:|--:|--:|--:|")
    for row in sorted(worst.values(), key=score, reverse=True)[:WORST_ROWS]:
        print(f"| {row.job.name} | {row.interface} | {row.kind} | {row.costs()} | {score(row):.1f} |")


def summarise(rows: list[Row]) -> None:
    def growth(row: Row) -> float:
        return row.ratio() / (GROWTH if "all" in row.job.name.split() else 1)

    def excess(row: Row) -> float:
        peers = [own for own in rows if own.kind == row.kind]
        cheapest = min(own.large.cost_ms for own in peers if own.job is row.job)
        floors = (own for own in peers if own.job is FLOOR and own.interface == row.interface)
        fixed = sum(own.large.cost_ms for own in floors) * len(row.job.steps.split("; "))
        return row.large.cost_ms / (cheapest + fixed)

    print_worst("times the growth of its answer", rows, growth)
    print_worst("times the cheapest interface, after fixed costs", rows, excess)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("program")
    parser.add_argument("--rust", help="the driver that `bench/sweep` builds")
    parser.add_argument("--size", type=int, default=2_000, help="the smaller size, at least 300")
    parser.add_argument("--interfaces", nargs="+", choices=INTERFACES, default=INTERFACES)
    parser.add_argument("--stores", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument("--only", nargs="+", default=[""], help="parts of the names of jobs")
    options = parser.parse_args()
    if options.size < 300:
        parser.error("--size must be at least 300")
    failures: list[str] = []
    rows = [
        row
        for interface in options.interfaces
        for kind in INTERFACES[interface]
        if kind in options.stores
        for row in sweep(options, interface, kind, failures)
    ]
    if not rows and not failures:
        parser.error("no job matches these options")
    summarise(rows)
    if failures:
        sys.exit("\n".join(["These jobs have failed:", *failures]))


if __name__ == "__main__":
    main()
