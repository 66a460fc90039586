"""The Python side of `together.py`. Usage: peer.py URL write|copy|update ARGUMENT…"""

import sys
from datetime import UTC
from decimal import Decimal

import dhlrs

UPDATE_S_MAX = 300

TIME = dhlrs.Timestamp(2026, 1, 31, 12, 0, 0, 123456, UTC)
TIME.nanosecond = 789
SAMPLES = {
    "price": Decimal("12.50"),
    "wide": Decimal("-7.9228162514264337593543950335"),
    "time": TIME,
    "bytes": bytes([0, 127, 128, 255]),
    "largest": 2**63 - 1,
    "smallest": -(2**63),
    "whole": 3.0,
    "infinite": float("-inf"),
    "list": [Decimal("0.10"), 2**53 + 1],
    "$dec": "a label",
}


def write(store, path):
    store.set(path, SAMPLES)


def copy(store, source, target):
    values = store.get(source)
    if repr(values) != repr(SAMPLES):
        sys.exit(f"Python has read {values!r}")
    store.set(target, values)


def update(store, path, name, times):
    def count(record):
        return {**record, "count": record.get("count", 0) + 1, name: record.get(name, 0) + 1}

    print("loaded", flush=True)
    sys.stdin.read()
    for _ in range(int(times)):
        store.update(path, count, timeout_s=UPDATE_S_MAX)


if __name__ == "__main__":
    _, url, job, *arguments = sys.argv
    with dhlrs.connect(url) as client:
        {"write": write, "copy": copy, "update": update}[job](client.store("main"), *arguments)
