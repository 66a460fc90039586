"""The processor time of a node whose store has many mirrors, each in a process of its own.

`cargo xtask bench mirrors [MIRRORS]...` runs it with the path of the program.
"""

import subprocess
import sys
import time
from contextlib import ExitStack

from processes import processor_ms, start

IDLE_S = 10
WRITES = 50
PAUSE_S = 0.1


def measure(stack: ExitStack, program: str, count: int) -> None:
    def run(url: str, *words: str) -> None:
        subprocess.run([program, "--via", url, *words], capture_output=True, check=True)

    serve = [program, "serve", "--memory", "--listen=ws://127.0.0.1:0"]
    hub, ready = start(stack, *serve, "--name=hub/main")
    url = ready.split()[-1]
    serve += [f"--connect={url}", "--store=main=mirror:hub/main/main"]
    lines = [start(stack, *serve, f"--name=m{n}/main")[1] for n in range(count)]

    def write(numbers: range) -> None:
        for number in numbers:
            run(url, "set", "//main/n", str(number))
            time.sleep(PAUSE_S)
        for line in lines:
            run(line.split()[-1], "wait", "//main/n", str(numbers[-1]))

    write(range(WRITES))
    before = processor_ms(hub.pid)
    time.sleep(IDLE_S)
    idle, before = (processor_ms(hub.pid) - before) / IDLE_S, processor_ms(hub.pid)
    write(range(WRITES, 2 * WRITES))
    each = (processor_ms(hub.pid) - before) / WRITES
    print(f"{count} mirrors: {idle:.1f} ms for an idle second, {each:.1f} ms for a write")


if __name__ == "__main__":
    for case in sys.argv[2:] or ["10", "100"]:
        with ExitStack() as processes:
            measure(processes, sys.argv[1], int(case))
