"""`watch` and `follow` receive patches, and yield the values of plain reads."""

import contextlib
import copy
import random
from decimal import Decimal
from typing import Any

from cases import NodeCase

import dhlrs

KEYS = ["a", "b", "c", "a", "b", "0", "x/y~", "d.e"]
SCALARS = [1, 1.0, True, 0.0, -0.0, "t", None, Decimal("1.50"), b"x"]


def value_of(dice: random.Random, depth: int) -> Any:
    if depth == 0 or dice.random() < 0.3:
        return dice.choice(SCALARS)
    values = [value_of(dice, depth - 1) for _ in range(dice.randrange(4))]
    return values if dice.random() < 0.5 else {dice.choice(KEYS): own for own in values}


def places_of(value: Any, path: str) -> list[tuple[str, Any]]:
    children: list[tuple[str, Any]] = []
    if isinstance(value, list):
        children = [(f"#{at}", own) for at, own in enumerate(value)]
    elif isinstance(value, dict):
        children = [(dhlrs.path_of([key]), own) for key, own in value.items()]
    inner = [place for step, own in children for place in places_of(own, f"{path}.{step}")]
    return [(path, value), *inner]


def write(store: Any, dice: random.Random, document: Any) -> None:
    places = places_of(document, "top.doc")[1:]
    lists = [(path, len(own)) for path, own in places if isinstance(own, list) and own]
    if not lists or dice.random() < 0.1:
        path = dice.choice(["top.doc.cards", "top.doc.more.cards"])
        store.set(path, [{"a": value_of(dice, 2)} for _ in range(4)])
        return
    anywhere = dice.choice(places)[0]
    path, length = dice.choice(lists)
    item, at = f"{path}.#{dice.randrange(length)}", dice.randrange(length)
    dice.choice([
        lambda: store.set(anywhere, value_of(dice, 0)),
        lambda: store.set(anywhere, value_of(dice, 2)),
        lambda: store.set(f"{item}.b", value_of(dice, 1)),
        lambda: store.remove(anywhere),
        lambda: store.insert(path, value_of(dice, 3), at=at),
        lambda: store.append(path, value_of(dice, 2)),
        lambda: store.move(item, at=at),
    ])()


def spoil(value: Any) -> None:
    for _, own in places_of(value, ""):
        if isinstance(own, list | dict):
            own.clear()


def apply(event: dhlrs.Event, root: Any) -> None:
    steps = event.path.replace("\\.", "\0").replace("\\", "").split(".")
    *above, last = (step.replace("\0", ".") for step in steps)
    for label in above:
        root = root[label]
    if event.kind == "remove":
        root.pop(last, None)
    else:
        root[last] = copy.deepcopy(event.value)
    spoil(event.value)


class Patches(NodeCase):
    def test_watch_and_follow_equal_plain_reads(self) -> None:
        for name in ("main", "field"):
            store, dice = self.connection.store(name), random.Random(134)
            store.set("top", {"mark": 0, "doc": {}})
            watch, follow = self.closing(store.watch("top")), self.closing(store.follow("top"))
            root: Any = {}
            apply(next(watch), root)
            next(follow)
            for mark in range(1, 120):
                with contextlib.suppress(dhlrs.Error):
                    write(store, dice, store.get("top.doc"))
                if mark % 20 == 0:
                    # A further watch makes the others resume.
                    next(self.closing(store.watch("other")))
                store.set("top.mark", mark)
                expected = store.get("top")
                while root["top"]["mark"] != mark:
                    apply(next(watch), root)
                self.assertEqual(root["top"], expected, f"{name}, round {mark}")
                while (value := next(follow))["mark"] != mark:
                    spoil(value)
                self.assert_same(value, expected)
                spoil(value)

    def test_follow_tells_equal_values_of_other_types_apart_and_repeats_none(self) -> None:
        self.store.set("list", [{"n": 0}])
        follow = self.closing(self.store.follow("list"))
        next(follow)
        for value in (1, 1.0, True, 0.0, -0.0):
            self.store.set("list.0.n", value)
            self.assert_same(next(follow), [{"n": value}])
            self.store.set("list.0", {"n": value})
