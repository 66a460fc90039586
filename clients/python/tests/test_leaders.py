"""Writes find the leader of a cluster."""

import contextlib
import re
import signal
import unittest

import httpx
from serving import cluster

import dhlrs

ADDS = 30


def posts(member):
    metrics = httpx.get(f"{member.url}/metrics", trust_env=False).text
    return sum(map(int, re.findall(r'seconds_count\{method="POST".*\} (\d+)', metrics)))


def leads(member):
    status = httpx.get(f"{member.url}/status", trust_env=False).json()
    return status["stores"][0]["cluster"]["leader"] == status["node"]


class Leaders(unittest.TestCase):
    def test_writes_pass_a_silent_member_reach_the_leader_and_outlive_it(self):
        members = cluster(self.enterContext(contextlib.ExitStack()), "--election-timeout=2s")
        follower, silent, leader = sorted(members, key=leads)
        urls = [follower.url, silent.url, leader.url]
        store = self.enterContext(dhlrs.connect(urls, retry_s=45)).store("main")
        silent.send_signal(signal.SIGSTOP)
        for _ in range(ADDS):
            store.add("n", 1)
        silent.send_signal(signal.SIGCONT)
        self.assertGreater(posts(leader), 0)
        leader.kill()
        for _ in range(ADDS):
            store.add("n", 1)
        self.assertEqual(store.get("n"), 2 * ADDS)
