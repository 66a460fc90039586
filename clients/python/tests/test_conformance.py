"""Runs the cases of `conformance/`, whose README describes the steps."""

import json
import math
import time
import unittest
from decimal import Decimal
from pathlib import Path

from ports import free_port
from serving import Node

import dhlrs

WAIT_S_MAX = 30
POLL_S = 0.02
FOLDER = Path(__file__).resolve().parents[3] / "conformance"
SETUP = json.loads((FOLDER / "node.json").read_bytes())
LACKING = {need for need, apis in SETUP["apis"].items() if "python" not in apis}
CASES = [case for file in sorted(FOLDER.glob("cases/*")) for case in json.loads(file.read_bytes())]


def execute(store, op, path=None, value=None, gives=None, **options):
    verbs = {
        "get": lambda: store.get(path),
        "get_at": lambda: store.get(path, at=value),
        "set_revision": lambda: str(store.set(path, value)),
        "set": lambda: store.set(path, value),
        "save": lambda: store.set(path, value, **options),
        "restore": lambda: store.restore_record(path),
        "dismiss": lambda: store.dismiss_records(path),
        "set_decimal": lambda: store.set(path, Decimal(value)),
        "set_time": lambda: store.set(path, value | {"at": dhlrs.SERVER_TIME}),
        "update": lambda: store.update(path, lambda _: value),
        "patch": lambda: store.patch(path, value),
        "append": lambda: store.append(path, value, **options).label,
        "insert": lambda: store.insert(path, value, **options).label,
        "move": lambda: store.move(path, **options),
        "remove": lambda: store.remove(path),
        "transaction": lambda: store.transaction(value),
        "query": lambda: [row.value for row in store.query(path, **options).rows],
        "labels": lambda: [row.label for row in store.query(path, **options).rows],
        "more": lambda: store.query(path, **options).more,
        "remove_where": lambda: store.remove_where(path, options["where"]),
        "attach": lambda: store.attach(
            path, value.encode(), name=options["name"], media_type=options["type"]
        ),
        "fetch": lambda: store.fetch(path).decode(),
        "describe": lambda: store.get(path),
        "resave": lambda: store.set(path, store.get(path)),
        "expire": lambda: store.expire(path, value and value / 1_000),
        "hours_left": lambda: (left := store.time_to_live(path)) and math.ceil(left / 3_600),
        "lock": lambda: write_under_lock(store, path, value, **options),
        "has_deadline": lambda: store.time_to_live(path) is not None,
    }
    notes = {
        "append": lambda: store.append(path, value, **options).revision.notes,
        "query": lambda: store.query(path, **options).note_details,
    }
    if gives == "notes":
        return [note.kind for note in (notes[op]() if op in notes else verbs[op]().notes)]
    return verbs[op]().changed if gives else verbs[op]()


def write_under_lock(store, path, value, writes, wait_ms=None):
    with store.lock(path, wait_s=wait_ms and wait_ms / 1_000) as lock:
        store.set(writes, value, only_if=lock)


def each(value):
    return value if isinstance(value, list) else [value]


def is_same(first, second):
    """Unlike `==`, tells 1 from 1.0 and `True`. A lagging mirror may still have a `Decimal`."""
    return json.dumps(first, sort_keys=True, default=repr) == json.dumps(second, sort_keys=True)


class Conformance(unittest.TestCase):
    def test_each_kind_of_store_passes_all_cases(self):
        url = f"ws://127.0.0.1:{free_port()}"
        node = Node(*SETUP["serve"], "--peer", url, listen=url)
        self.addCleanup(node.close)
        self.connection = dhlrs.connect(node.url)
        self.addCleanup(self.connection.close)
        for store in SETUP["stores"]:
            for number, case in enumerate(CASES):
                if set(case.get("needs", [])) <= set(store["has"]) - LACKING:
                    with self.subTest(case["name"], store=store["name"]):
                        self.run_case(store, case["steps"], {"$.": f"suite.c{number}."})

    def run_case(self, store, steps, names):
        for written in steps:
            text = json.dumps(written)
            for name, value in names.items():
                text = text.replace(name, value)
            step = json.loads(text)
            result = self.check(store["name"], step)
            if "mirror" in store and step["op"] in SETUP["mirrored"]:
                self.check(store["mirror"], {**step, "wait": True})
            if "as" in step:
                names.update(zip(each(step["as"]), each(result), strict=True))

    def check(self, store, step):
        call = {key: step[key] for key in step.keys() - {"expect", "error", "as", "wait", "on"}}
        deadline = time.monotonic() + WAIT_S_MAX
        while True:
            try:
                found = execute(self.connection.store(step.get("on", store)), **call)
                if "error" not in step and ("expect" not in step or is_same(found, step["expect"])):
                    return found
            except dhlrs.Error as error:
                if error.kind in each(step.get("error")):
                    return None
                found = error
            if not step.get("wait") or time.monotonic() > deadline:
                self.fail(f"{store}: {step} gives {found}")
            time.sleep(POLL_S)
