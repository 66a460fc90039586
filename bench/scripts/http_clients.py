"""The clients for Python and JavaScript, beside redis-py and node-redis. Both servers sync each write.

`cargo xtask bench http --clients` runs it with the path of the program, and the folder that has node-redis.
With a number of seconds after them, each client writes for that long instead, without retries.
"""

import asyncio
import json
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from pathlib import Path
from statistics import median

import dhlrs
import redis  # type: ignore[import-not-found]  # Only the benchmark installs it.
from processes import disk_folder, free_port, start, start_redis

ROUNDS = 3
ROUND_S = 1.0
# The number of records, and of calls that are gathered.
RECORDS = 64

Call = Callable[[int], Awaitable[object]]


def key(number: int) -> str:
    return f"users.u{number % RECORDS}"


def record(number: int) -> dict[str, object]:
    return {"name": "Ana", "city": "Lisbon", "visits": number}


def rate(call: Callable[[int], object]) -> float:
    began = time.monotonic()
    calls = 0
    while calls < RECORDS or time.monotonic() - began < ROUND_S:
        call(calls)
        calls += 1
    return calls / (time.monotonic() - began)


async def gathered_rate(call: Call, seconds: float = ROUND_S) -> float:
    began = time.monotonic()
    calls = 0
    while time.monotonic() - began < seconds:
        await asyncio.gather(*map(call, range(calls, calls + RECORDS)))
        calls += RECORDS
    return calls / (time.monotonic() - began)


def report(job: str, peer: str, rounds: list[list[float]]) -> None:
    own, other = map(median, zip(*rounds, strict=True))
    print(f"{job}: {own:.0f}/s, {peer} {other:.0f}/s: {own / other:.2g}", flush=True)


def measure_blocking(url: str, redis_url: str) -> None:
    with dhlrs.connect(url) as node, redis.from_url(redis_url) as peer:
        store = node.store("main")
        jobs: dict[str, list[Callable[[int], object]]] = {
            "set": [
                lambda n: store.set(key(n), record(n)),
                lambda n: peer.set(key(n), json.dumps(record(n))),
            ],
            "get": [
                lambda n: store.get(key(n)),
                lambda n: json.loads(peer.get(key(n))),
            ],
        }
        for job, sides in jobs.items():
            rounds = [[rate(call) for call in sides] for _ in range(ROUNDS)]
            report(f"Python, {job}, 1 at a time", "redis-py", rounds)


async def measure_asyncio(url: str, redis_url: str) -> None:
    async with (
        dhlrs.connect_async(url) as node,
        redis.asyncio.from_url(redis_url) as peer,
    ):
        store = node.store("main")

        async def peer_get(number: int) -> object:
            return json.loads(await peer.get(key(number)))

        jobs: dict[str, list[Call]] = {
            "set": [
                lambda n: store.set(key(n), record(n)),
                lambda n: peer.set(key(n), json.dumps(record(n))),
            ],
            "get": [lambda n: store.get(key(n)), peer_get],
        }
        for job, sides in jobs.items():
            rounds = [
                [await gathered_rate(call) for call in sides] for _ in range(ROUNDS)
            ]
            report(f"asyncio, {job}, {RECORDS} at a time", "redis-py", rounds)


def measure_javascript(url: str, redis_url: str, modules: str) -> None:
    script = Path(__file__).with_suffix(".mjs")
    arguments = [script, modules, url, redis_url, ROUNDS, ROUND_S, RECORDS]
    for line in subprocess.check_output(["node", *map(str, arguments)]).splitlines():
        job, rounds = json.loads(line)
        report(f"JavaScript, {job}", "node-redis", rounds)


async def sustain(url: str, seconds: str) -> None:
    async with dhlrs.connect_async(url, retry_s=0) as node:
        store = node.store("main")
        own = await gathered_rate(lambda n: store.set(key(n), record(n)), int(seconds))
        print(f"asyncio, for {seconds} s: {own:.0f}/s", flush=True)


def measure(stack: ExitStack, program: str, modules: str, seconds: str = "") -> None:
    folder = disk_folder(stack, program)
    address = f"127.0.0.1:{free_port()}"
    options = [
        "--listen=ws://127.0.0.1:0",
        f"--http={address}",
        f"--data={folder}/node",
    ]
    start(stack, program, "serve", *options)
    log = ["--dir", str(folder), "--appendonly", "yes", "--appendfsync", "always"]
    urls = f"http://{address}", f"redis://127.0.0.1:{start_redis(stack, *log)[1]}"
    if seconds:
        asyncio.run(sustain(urls[0], seconds))
        script = Path(__file__).with_suffix(".mjs")
        subprocess.check_call(["node", script, modules, *urls, "0", seconds, str(RECORDS)])
        return
    print(f"records of three fields, synced, the median of {ROUNDS} rounds")
    measure_blocking(*urls)
    asyncio.run(measure_asyncio(*urls))
    measure_javascript(*urls, modules)


if __name__ == "__main__":
    with ExitStack() as processes:
        measure(processes, *sys.argv[1:])
