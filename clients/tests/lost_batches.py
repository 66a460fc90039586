"""The answer of each batch is lost, and the retries go to another member. Each add counts once.

Usage, with the Python client installed: DHLRS=PROGRAM python clients/tests/lost_batches.py

With DHLRS_EARLIER_PROGRAM, the member of the retries runs that program.
"""

import contextlib
import json
import os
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
    def test_each_add_counts_once_whichever_member_leads(self):
        programs = [None, None, os.environ.get("DHLRS_EARLIER_PROGRAM")]
        members = cluster(self.enterContext(contextlib.ExitStack()), programs=programs)
        first, _, last = members
        relay = self.enterContext(Relay(last.url, 0, "drop answer", first.url))
        file = first.folder / "writes.json"

        def is_led_by(wanted):
            for leader in filter(leads, members):
                if leader in wanted:
                    return True
                leader.kill()
                leader.start()
            return False

        rounds = {"a": members[:2], "b": [last]} if programs[-1] else {"a": members}
        for path, leaders in rounds.items():
            # An election is a draw. The runner limits the time.
            while not is_led_by(leaders):
                wait_until(lambda: any(map(leads, members)), "leader")
            file.write_text(json.dumps([["it's new", "add", path, 1]] * ADDS))
            for client in CLIENTS:
                relay.batch_faults.clear()
                subprocess.run([*client, file, relay.url], check=True, timeout=WAIT_S_MAX)
                self.assertTrue(relay.batch_faults)
            for member in members:
                with dhlrs.connect(member.url) as node:
                    self.assertEqual(node.store("main").get(path), ADDS * len(CLIENTS))


if __name__ == "__main__":
    unittest.main()
