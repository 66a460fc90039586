"""Checks that the bodies of a topic are the numbers 1, 2, 3 and so on, and that each repeat has the id of its first record.

Usage: order.py URL TOPIC PATHS. The key of the number N ends in `.s` and N modulo PATHS. Prints the last number, and the count of
repeats.
"""

import sys
from array import array

from reading import read


def main() -> None:
    url, topic, paths = sys.argv[1:]
    ids = array("q")
    repeats = 0
    for key, body, attributes in read(url, topic):
        number = int(body or 0)
        id_hash = hash(attributes["id"])
        if not 1 <= number <= len(ids) + 1 or not key.endswith(f".s{number % int(paths)}"):
            sys.exit(f"{key} = {number} follows {len(ids)}")
        if number > len(ids):
            ids.append(id_hash)
        elif ids[number - 1] == id_hash:
            repeats += 1
        else:
            sys.exit(f"{number} is repeated with another id")
    print(len(ids), repeats)


if __name__ == "__main__":
    main()
