"""An idle node with many deadlines, beside one with the same values and none. For Linux.

`cargo xtask bench expiry` runs it with the path of the program.
"""

import subprocess
import sys
import time
from contextlib import ExitStack

from processes import memory_mb, processor_ms, start

VALUES = 1_000_000
IDLE_S = 30
TTL_S = 2


def measure(stack: ExitStack, program: str) -> None:
    lines = "".join(f"//main/keys.k{number}\t1\n" for number in range(VALUES))
    pids = {}
    for name, options in [("without deadlines", []), ("with deadlines", ["--ttl=1d"])]:
        node, ready = start(stack, program, "serve", "--memory", "--listen=ws://127.0.0.1:0")
        client = [program, "--via", ready.split()[-1]]
        load = [*client, "set", "--stdin", "--in-flight=1024", *options]
        subprocess.run(
            load, input=lines, text=True, check=True, stdout=subprocess.DEVNULL
        )
        pids[name] = node.pid
    before = {pid: processor_ms(pid) for pid in pids.values()}
    time.sleep(IDLE_S)
    for name, pid in pids.items():
        ms = processor_ms(pid) - before[pid]
        print(
            f"{VALUES} values {name}: {ms:.1f} ms in {IDLE_S} s, {memory_mb(pid):.0f} MB"
        )

    holder, _ = start(
        stack, *client, "set", "//main/up", "1", f"--ttl={TTL_S}s", "--keep-alive"
    )
    holder.kill()
    began = time.monotonic()
    subprocess.run([*client, "wait", "//main/up", "--missing"], check=True)
    print(
        f"an entry of {TTL_S} s is gone {time.monotonic() - began:.2f} s after the kill"
    )


if __name__ == "__main__":
    with ExitStack() as processes:
        measure(processes, sys.argv[1])
