"""Both clients issue unawaited writes through faulty relays, while leaders are killed.

Usage, with the Python client installed: DHLRS=PROGRAM python clients/tests/ordering.py
"""

import contextlib
import copy
import json
import random
import re
import subprocess
import sys
import unittest
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "python/tests"))

import dhlrs
from serving import WAIT_S_MAX, cluster, wait_until
from test_leaders import leads

from relay import FAULTS, Relay

WRITES = 5_000
RECORDS = 50
FIELDS = "abc"
KILLS = 2


def draw_writes(seed):
    """Writes as `[reason, method, path, value]`, and the records that they leave.

    In this order, each write changes the store, so a watch must show it.
    """
    draw = random.Random(seed)
    writes, records = [], {}
    for number in range(WRITES):
        label = f"r{draw.randrange(RECORDS)}"
        if label in records and draw.random() < 0.7:
            bag, labels, value = records[label], [label, draw.choice(FIELDS)], number
        else:
            bag, labels, value = records, [label], dict.fromkeys(draw.sample(FIELDS, 2), number)
        if labels[-1] in bag and draw.random() < 0.3:
            del bag[labels[-1]]
            writes.append([str(number), "remove", ["records", *labels]])
        else:
            bag[labels[-1]] = copy.copy(value)
            writes.append([str(number), "set", ["records", *labels], value])
    return writes, records


def collect(events, seen):
    """Notes the revisions in which the watch shows each write."""
    for event in events:
        if event.kind == "state":
            raise AssertionError(f"the watch has skipped changes after {len(seen)} writes")
        if event.reason == "end":
            return
        seen[event.reason].add(event.revision.number)


class Ordering(unittest.TestCase):
    def test_python(self):
        self.check([sys.executable, HERE / "burst.py"], seed=1)

    def test_javascript(self):
        self.check(["node", HERE / "burst.mjs"], seed=2)

    def check(self, command, seed):
        members = cluster(self.enterContext(contextlib.ExitStack()))
        relays = [self.enterContext(Relay(member.url, seed)) for member in members]
        pool = self.enterContext(ThreadPoolExecutor(1))
        urls = [member.url for member in members]
        store = self.enterContext(dhlrs.connect(urls, retry_s=45)).store("main")
        store.set("records", {})
        events = store.watch("records")
        next(events)
        seen = defaultdict(set)
        watching = pool.submit(collect, events, seen)

        sent = set()
        # The relays hold the client before each kill, so it cannot end first.
        limits = [WRITES * kill // (KILLS + 2) for kill in range(1, KILLS + 1)]
        self.addCleanup(limits.clear)

        def is_held():
            return any(len(sent) >= limit for limit in limits[:1])

        def hold(request):
            sent.update(re.findall(r"reason=(\d+)", request))
            wait_until(lambda: not is_held(), "kill")

        for relay in relays:
            relay.on_request = hold
        writes, records = draw_writes(seed)
        file = members[0].folder / "writes.json"
        file.write_text(json.dumps(writes))
        client = self.enterContext(subprocess.Popen([*command, file, *(one.url for one in relays)]))
        self.addCleanup(client.kill)

        def has_reached(writes, count):
            return len(writes) >= count or watching.done() or client.poll() is not None

        def wait_for(writes, count):
            """The limit applies to each hundred writes, so a busy machine only takes longer."""
            for step in [*range(0, count, 100), count]:
                wait_until(lambda step=step: has_reached(writes, step), "progress")

        while limits:
            wait_for(sent, limits[0])
            while not (leaders := list(filter(leads, members))):
                wait_until(lambda: any(map(leads, members)), "leader")
            self.assertIsNone(client.poll(), "the client has ended before a kill")
            wait_for(sent, limits.pop(0) + 100)
            leaders[0].kill()
            leaders[0].start()
        wait_for(seen, WRITES)
        self.assertEqual(client.wait(WAIT_S_MAX), 0)
        store.set("records.end", True, reason="end")
        watching.result(WAIT_S_MAX)

        self.assert_once_and_in_order(writes, seen)
        self.assertEqual(store.get("records"), {**records, "end": True})
        self.assertEqual({fault for relay in relays for fault in relay.faults}, {None, *FAULTS})
        self.assertGreater({fault for relay in relays for fault in relay.batch_faults}, {None})

    def assert_once_and_in_order(self, writes, seen):
        newest = {}
        for reason, _, (_, label, *field), *_ in writes:
            self.assertEqual(len(seen[reason]), 1, f"the revisions of write {reason}")
            (revision,) = seen[reason]
            for name in field or FIELDS:
                self.assertLess(newest.get((label, name), 0), revision, f"write {reason} is early")
                newest[label, name] = revision


if __name__ == "__main__":
    unittest.main()
