"""`set --stdin`, with and without `--batch`, beside the bulk loaders of Redis.

`cargo xtask bench bulk` runs it with the path of the program.
"""

import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from statistics import median

from processes import disk_folder, start, start_redis

WRITES = 200_000
PATHS = 1_000
ROUNDS = 3


def dhlrs_line(key: str, value: str) -> str:
    return f"//main/{key}\t{value}\n"


def redis_line(key: str, value: str) -> str:
    """RESP, as the manual of Redis advises. Inline commands cost it over 1.5 times as much."""
    words = (f"${len(word)}\r\n{word}\r\n" for word in ("SET", key, value))
    return "*3\r\n" + "".join(words)


def no_line(key: str, value: str) -> str:
    return ""


def rate(command: list[str], line: Callable[[str, str], str]) -> float:
    lines = "".join(line(f"k{n % PATHS}", str(n)) for n in range(WRITES)).encode()
    began = time.monotonic()
    subprocess.run(command, input=lines, stdout=subprocess.DEVNULL, check=True)
    return WRITES / (time.monotonic() - began)


def measure(stack: ExitStack, program: str, is_synced: bool) -> None:
    folder = str(disk_folder(stack, program))
    data = [f"--data={folder}/node"] if is_synced else ["--memory"]
    _, ready = start(stack, program, "serve", "--listen=ws://127.0.0.1:0", *data)
    log = ["--appendonly", "yes", "--appendfsync", "always"] if is_synced else []
    at = ["-h", "127.0.0.1", "-p", str(start_redis(stack, "--dir", folder, *log)[1])]
    stream = [program, "set", "--stdin", "--via", ready.split()[-1]]
    sides = [
        (stream, dhlrs_line),
        ([*stream, "--batch"], dhlrs_line),
        (
            [
                "redis-benchmark",
                *at,
                *f"-t set -c 1 -P 64 -r {PATHS} -n {WRITES}".split(),
            ],
            no_line,
        ),
        (["redis-cli", *at, "--pipe"], redis_line),
    ]
    rounds = [[rate(*side) for side in sides] for _ in range(ROUNDS)]
    single, batched, benchmark, pipe = map(median, zip(*rounds, strict=True))
    for option, own in (("", single), (", --batch", batched)):
        print(
            f"{'synced' if is_synced else 'in memory'}{option}: {own:.0f}/s, "
            f"{own / benchmark:.2f} times redis-benchmark, "
            f"{own / pipe:.2f} times redis-cli --pipe"
        )


if __name__ == "__main__":
    for synced in (False, True):
        with ExitStack() as processes:
            measure(processes, sys.argv[1], synced)
