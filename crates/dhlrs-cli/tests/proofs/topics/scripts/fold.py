"""Folds a topic into a dictionary.

Usage: fold.py URL TOPIC. Prints one JSON object: the newest body of each key, all records, and how many ids came twice.
"""

import json
import sys

from reading import read


def main() -> None:
    values: dict[str, str] = {}
    seen: set[str] = set()
    records: list[tuple[str, str | None]] = []
    twice = 0
    for key, body, attributes in read(*sys.argv[1:]):
        name = attributes.get("id")
        records.append((key, None if body is None else body.decode()))
        twice += name in seen
        if name is not None:
            seen.add(name)
        if body is None:
            values.pop(key, None)
        else:
            values[key] = body.decode()
    print(json.dumps({"values": values, "records": records, "twice": twice}))


if __name__ == "__main__":
    main()
