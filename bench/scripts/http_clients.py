"""The Python client, beside redis-py. Both servers sync each write.

`cargo xtask bench http --clients` runs it with the path of the program.
With a number of seconds after it, the clients for asyncio and JavaScript each write for that long instead, without retries.
"""

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from statistics import median

import dhlrs
import redis  # type: ignore[import-not-found]  # Only the benchmark installs it.
from javascript import CLIENT, Client
from processes import disk_folder, start_synced_redis
from servers import start_dhlrs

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


def report(job: str, rounds: list[list[float]]) -> None:
    own, other = map(median, zip(*rounds, strict=True))
    print(f"{job}: {own:.0f}/s, redis-py {other:.0f}/s: {own / other:.2g}", flush=True)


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
            report(f"Python, {job}, 1 at a time", rounds)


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
            report(f"asyncio, {job}, {RECORDS} at a time", rounds)


async def sustain(url: str, seconds: str) -> None:
    async with dhlrs.connect_async(url, retry_s=0) as node:
        store = node.store("main")
        own = await gathered_rate(lambda n: store.set(key(n), record(n)), int(seconds))
        print(f"asyncio, for {seconds} s: {own:.0f}/s", flush=True)


def measure(stack: ExitStack, program: str, seconds: str = "") -> None:
    folder = disk_folder(stack, program)
    [port] = start_dhlrs(stack, folder / "node", program, is_cluster=False).ports
    url = f"http://127.0.0.1:{port}"
    if seconds:
        asyncio.run(sustain(url, seconds))
        client = Client(stack, "dhlrs without retries", CLIENT, [], port)
        own = client.cost("set", RECORDS, int(seconds)).rate
        print(f"JavaScript, for {seconds} s: {own:.0f}/s")
        return
    redis_url = f"redis://127.0.0.1:{start_synced_redis(stack, folder)[1]}"
    print(f"records of three fields, synced, the median of {ROUNDS} rounds")
    measure_blocking(url, redis_url)
    asyncio.run(measure_asyncio(url, redis_url))


if __name__ == "__main__":
    with ExitStack() as processes:
        measure(processes, *sys.argv[1:])
