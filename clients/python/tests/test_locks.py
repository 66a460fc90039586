"""Expiry and locks. `DHLRS_LEADERS=10` is the long form."""

import asyncio
import contextlib
import os
import re
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

from serving import WAIT_S_MAX, Node, cluster, wait_until

import dhlrs

LEADERS = int(os.environ.get("DHLRS_LEADERS", "3"))
JS = Path(__file__).resolve().parents[2] / "js/src/index.js"

# Each holder reads the counter, waits, and writes the next number together with its token.
PYTHON = """
import contextlib, os, time, dhlrs
store = dhlrs.connect(os.environ["URLS"].split(), timeout_s=2).store("main")
while True:
    with contextlib.suppress(dhlrs.Error), store.lock("locks.n", ttl_s=3) as lock:
        n = store.get("n") + 1
        store.set("holder", "python", only_if=lock)
        time.sleep(0.3)
        steps = [dhlrs.Step.set("n", n), dhlrs.Step.set(f"turns.t{lock.token}", n)]
        store.transaction(steps, only_if=lock)
    time.sleep(0.5)
"""
JAVASCRIPT = """
import { setTimeout as sleep } from "node:timers/promises";
const { connect } = await import(process.env.JS);
const store = connect(process.env.URLS.split(" "), { timeoutMs: 2000 }).store("main");
const count = async (lock) => {
  const value = (await store.get("n")) + 1;
  await store.set("holder", "js", { if: lock });
  await sleep(300);
  const steps = ["n", `turns.t${lock.token}`].map((path) => ({ op: "set", path, value }));
  await store.transaction(steps, { if: lock });
};
for (;; await sleep(500)) await store.lock("locks.n", count, { ttlMs: 3000 }).catch(() => {});
"""
TURN = """
set -e
n=$("$DHLRS" get main/any/main/n)
"$DHLRS" set main/any/main/holder shell --if-locked "$DHLRS_LOCK"
sleep 0.3
printf '{"op":"set","path":"%s","value":%d}\\n' n $((n + 1)) turns.t$DHLRS_LOCK_TOKEN $((n + 1)) |
  "$DHLRS" transaction main/any/main --if-locked "$DHLRS_LOCK"
"""
SHELL = 'while sleep 0.5; do "$DHLRS" lock main/any/main/locks.n --ttl 3s -- sh -c "$TURN"; done'
HOLDERS = {
    "python": [sys.executable, "-c", PYTHON],
    "js": ["node", "--input-type=module", "-e", JAVASCRIPT],
    "shell": ["sh", "-c", SHELL],
}


def kill(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


class AtOneNode(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Node())
        self.store = self.enterContext(dhlrs.connect(self.node.url)).store("main")

    def test_each_write_can_set_a_time_and_only_a_set_ends_it(self):
        store = self.store
        store.set("a", {"n": 1}, ttl_s=900)
        store.update("a", lambda old: {**old, "m": 2})
        store.patch("a", {"n": 3})
        store.add("b", 1, ttl_s=900)
        store.patch("c", {"n": 1}, ttl_s=900)
        for path in ["a", "b", "c", store.append("d", {"n": [{}]}, ttl_s=900).path]:
            self.assertGreater(store.time_to_live(path), 800, path)
        store.set("a", 1)
        store.expire("b", None)
        self.assertEqual([store.time_to_live(path) for path in "abd"], [None] * 3)
        store.expire("d", 900, held=True)
        with self.assertRaisesRegex(dhlrs.Error, "inside the lock or kept entry"):
            store.expire("d.#0", 900, held=True)
        store.expire("c", 0.001)
        wait_until(lambda: store.get("c") is None, "removal")

    def test_a_lost_lock_refuses_writes_and_raises_at_the_end(self):
        store = self.store
        with self.assertRaisesRegex(dhlrs.Error, "not held"), store.lock("l", ttl_s=4) as lock:
            with self.assertRaisesRegex(dhlrs.Error, "another holder"), store.lock("l", wait=False):
                pass
            store.set("l", "taken")
            self.assertRaises(dhlrs.Error, store.set, "n", 1, only_if=lock)
            wait_until(lambda: not lock.is_held, "loss")
        self.assertEqual(store.get(), {"l": "taken"})

    def test_a_task_renews_a_lock_beyond_its_time(self):
        async def hold():
            async with dhlrs.connect_async(self.node.url) as node:
                store = node.store("main")
                async with store.lock("l", ttl_s=4) as lock:
                    await asyncio.sleep(5)
                    await store.set("n", 1, only_if=lock)

        asyncio.run(hold())
        self.assertEqual(self.store.get(), {"n": 1})


class OnACluster(unittest.TestCase):
    def setUp(self):
        self.members = cluster(self.enterContext(contextlib.ExitStack()))
        self.urls = [member.url for member in self.members]
        connection = dhlrs.connect(self.urls, timeout_s=2, retry_s=45)
        self.store = self.enterContext(connection).store("main")

    def spawn(self, command):
        variables = {
            "URLS": " ".join(self.urls),
            "DHLRS_URL": ",".join(member.ws_url for member in self.members),
            "PYTHONPATH": os.pathsep.join(sys.path),
            "JS": JS.as_uri(),
            "TURN": TURN,
        }
        quiet = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.DEVNULL)
        process = subprocess.Popen(
            command, env={**os.environ, **variables}, start_new_session=True, **quiet
        )
        self.addCleanup(kill, process)
        return process

    def leader(self):
        deadline = time.monotonic() + WAIT_S_MAX
        while time.monotonic() < deadline:
            for member in self.members:
                if re.search(r"node +(\S+)\n.*3 of 3, leader \1", member.run("status"), re.DOTALL):
                    return member
        raise TimeoutError("no leader")

    def change_leader(self, kills):
        leader = self.leader()
        if kills:
            leader.kill()
        else:
            leader.send_signal(signal.SIGSTOP)
        self.store.add("changes", 1)
        if kills:
            leader.start()
        else:
            leader.send_signal(signal.SIGCONT)

    def test_three_languages_count_exactly_while_holders_and_leaders_fail(self):
        store = self.store
        store.set("n", 0)
        running = {name: self.spawn(command) for name, command in HOLDERS.items()}

        def until_held_by(name):
            wait_until(lambda: store.get("holder") != name, "other holder")
            wait_until(lambda: store.get("holder") == name, f"turn of {name}")

        def until_counted():
            before = store.get("n")
            wait_until(lambda: store.get("n") > before + 1, "progress")

        for number in range(LEADERS):
            name = list(HOLDERS)[number % len(HOLDERS)]
            until_held_by(name)
            os.killpg(running[name].pid, signal.SIGSTOP)
            until_counted()
            os.killpg(running[name].pid, signal.SIGCONT)
            until_held_by(name)
            kill(running[name])
            running[name] = self.spawn(HOLDERS[name])
            self.change_leader(kills=number % 2 == 0)
            until_counted()
        state = store.get()
        self.assertEqual(list(state["turns"].values()), list(range(1, state["n"] + 1)))
        tokens = [int(label[1:]) for label in state["turns"]]
        self.assertEqual(tokens, sorted(tokens))

    def test_a_living_entry_stays_through_changes_of_leader(self):
        command = ["set", "//main/up.a", "1", "--ttl=4s", "--keep-alive"]
        process = self.spawn([os.environ["DHLRS"], *command])
        wait_until(lambda: self.store.get("up.a"), "entry")
        written = self.store.matches("up.*")[0].changed
        for number in range(LEADERS):
            self.change_leader(kills=number % 2 == 0)
        # Longer than the time that a new leader gives.
        time.sleep(12)
        self.assertEqual(self.store.matches("up.*")[0].changed, written)
        kill(process)
        wait_until(lambda: self.store.get("up.a") is None, "removal")
