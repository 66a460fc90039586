"""Prints the bytes of all records of a topic in which replicas meet, and those of its newest whole checkpoint.

Usage: size.py URL TOPIC
"""

import sys
from collections import Counter

from reading import read


def main() -> None:
    size = 0
    checkpoints: Counter[int] = Counter()
    for _, body, attributes in read(*sys.argv[1:]):
        size += len(body or b"")
        if place := attributes.get("checkpoint"):
            checkpoints[int(place.split("/")[0])] += len(body or b"")
    print(size, checkpoints[max(checkpoints)] if checkpoints else 0)


if __name__ == "__main__":
    main()
