"""Batches and sockets lose their answers, and retries go to another member. Each add counts once.

Usage, with the Python client installed: DHLRS=PROGRAM python clients/tests/lost_batches.py
"""

import contextlib
import json
import subprocess
import sys
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "python/tests"))

import dhlrs
from serving import WAIT_S_MAX, cluster, wait_until
from test_leaders import leads

from relay import Relay

ADDS = 200
CLIENTS = [[sys.executable, HERE / "burst.py"], ["node", HERE / "burst.mjs"]]


class LostBatches(unittest.TestCase):
    def test_each_add_counts_once(self):
        members = cluster(self.enterContext(contextlib.ExitStack()))
        first, _, last = members
        relay = self.enterContext(Relay(last.url, 0, "drop answer", first.url))
        file = first.folder / "writes.json"
        wait_until(lambda: any(map(leads, members)), "leader")
        file.write_text(json.dumps([["it's new", "add", "count", 1]] * ADDS))
        for client in CLIENTS:
            relay.batch_faults.clear()
            subprocess.run([*client, file, relay.url], check=True, timeout=WAIT_S_MAX)
            self.assertTrue(relay.batch_faults)
        for member in members:
            with dhlrs.connect(member.url) as node:
                self.assertEqual(node.store("main").get("count"), ADDS * len(CLIENTS))


if __name__ == "__main__":
    unittest.main()
