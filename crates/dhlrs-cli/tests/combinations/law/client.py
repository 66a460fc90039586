"""Makes the call of each line with the client for Python, and prints its result."""

import json
import sys

import dhlrs
from dhlrs._documents import decode, encode


def execute(store, op, path, value, base, at):
    verbs = {
        "get": lambda: store.get(path),
        "set": lambda: store.set(path, value),
        "update": lambda: store.update(path, lambda _: value),
        "save": lambda: store.set(path, value, base=base),
        "patch": lambda: store.patch(path, value),
        "remove": lambda: store.remove(path),
        "append": lambda: store.append(path, value),
        "insert": lambda: store.insert(path, value, at=at),
        "move": lambda: store.move(path, at=at),
        "attach": lambda: store.attach(path, value.encode()),
        "expire": lambda: store.expire(path, value / 1_000),
    }
    result = verbs[op]()
    return result if op == "get" else None


url, token = sys.argv[1:]
main = dhlrs.connect(url, token=token).store("main")
for line in sys.stdin:
    print(json.dumps(encode(execute(main, **decode(json.loads(line))))), flush=True)
