"""Runs both clients against one node, from the environments that `install.py` has made.

Usage: DHLRS=PROGRAM python3 clients/tests/together.py WORKDIR
"""

import json
import os
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from subprocess import PIPE

HERE = Path(__file__).resolve().parent
CLIENTS = HERE.parent
sys.path.insert(0, str(CLIENTS / "python/tests"))

from serving import Node

PROCESSES_PER_LANGUAGE = 8
UPDATES_PER_PROCESS = 100 if "DHLRS_LONG" in os.environ else 10
COMMAND_S_MAX = 600

# The typed JSON of the values in `peer.py` and `peer.mjs`.
SAMPLES = {
    "price": {"$dec": "12.50"},
    "wide": {"$dec": "-7.9228162514264337593543950335"},
    "time": {"$dt": "2026-01-31T12:00:00.123456789Z"},
    "bytes": {"$b64": "AH+A/w=="},
    "largest": 2**63 - 1,
    "smallest": -(2**63),
    "whole": 3.0,
    "infinite": {"$f": "-inf"},
    "list": [{"$dec": "0.10"}, 2**53 + 1],
    # A key that looks like a tag is stored with one more `$`.
    "$$dec": "a label",
}


def main(workdir):
    python, node_peer = workdir / "venv/bin/python", workdir / "npm/peer.mjs"
    peers = {"python": [python, HERE / "peer.py"], "js": ["node", node_peer]}
    with Node() as node:
        exchange_values(node, peers)
        race(node, peers)


def exchange_values(node, peers):
    for language, peer in peers.items():
        run(*peer, node.url, "write", f"of_{language}")
        expect(read(node, f"of_{language}"), SAMPLES, f"the values that {language} has written")
    for reader, writer in (("python", "js"), ("js", "python")):
        run(*peers[reader], node.url, "copy", f"of_{writer}", f"to_{reader}")
        expect(read(node, f"to_{reader}"), SAMPLES, f"the values from {writer} to {reader}")
    print(f"{len(SAMPLES)} values went from each client to the other unchanged", flush=True)


def race(node, peers):
    """Each update raises the common count and that of its process, and carries the samples."""
    run(*peers["python"], node.url, "write", "record")
    commands = {
        f"{language}{number}": peer
        for number in range(PROCESSES_PER_LANGUAGE)
        for language, peer in peers.items()
    }
    began, processes = time.monotonic(), []
    try:
        for name, peer in commands.items():
            command = [*peer, node.url, "update", "record", name, str(UPDATES_PER_PROCESS)]
            processes.append(subprocess.Popen(command, stdin=PIPE, stdout=PIPE))
        # Each peer prints a line when it is loaded, and begins at the end of its input.
        for process in processes:
            process.stdout.readline()
        for process in processes:
            process.stdin.close()
        for name, process in zip(commands, processes, strict=True):
            left_s = began + COMMAND_S_MAX - time.monotonic()
            expect(process.wait(left_s), 0, f"the exit code of {name}")
    finally:
        for process in processes:
            process.kill()
            process.wait()
    total = len(commands) * UPDATES_PER_PROCESS
    counts = dict.fromkeys(commands, UPDATES_PER_PROCESS)
    expect(read(node, "record"), {**SAMPLES, **counts, "count": total}, "the record")
    took_s = time.monotonic() - began
    print(f"{len(commands)} processes made {total} updates in {took_s:.1f} s, and none was lost")


def read(node, path):
    """The children of a bag as typed JSON, read without either client."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{node.url}/v2/stores/main/{path}?typed", timeout=COMMAND_S_MAX) as answer:
        return {label: value for label, value, _ in json.load(answer)["$bag"]}


def expect(found, expected, what):
    # As text, 3 differs from 3.0.
    found, expected = (json.dumps(own, sort_keys=True) for own in (found, expected))
    if found != expected:
        sys.exit(f"{what}:\n   found {found}\nexpected {expected}")


def run(*command):
    subprocess.run(command, check=True, stdin=subprocess.DEVNULL, timeout=COMMAND_S_MAX)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve())
