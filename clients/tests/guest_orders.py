"""The recipe "Orders from guests", with the files as the manual prints them."""

import contextlib
import os
import re
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import dhlrs
import jwt

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "clients/python/tests"))

from serving import Node, wait_until

RECIPE = (ROOT / "docs/guides/recipes.md").read_text().split("## Orders from guests")[1]
FILES = dict(re.findall(r"^```\w+ (\S+)\n(.*?)^```", RECIPE.split("\n## ")[0], re.MULTILINE | re.DOTALL))
SECRET = re.search(r"secret (\S+)", FILES["jwt"])[1]
WORKER = "the.workers.access-token"


class Orders(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.keep = stack.enter_context
        files = FILES | {"tokens": f"{WORKER} name=worker write main\n"}
        self.node = self.keep(Node("--config", "diner.toml", files=files))
        self.owner = self.keep(dhlrs.connect(self.node.url, token=WORKER)).store("main")
        self.owner.set("menu.soup", {"price": Decimal("4.50"), "stock": 25})

    def user(self, sub, **claims):
        claims |= {"iss": "my-login", "aud": "diner", "sub": sub, "exp": time.time() + 600}
        token = jwt.encode(claims, SECRET, "HS256")
        return self.keep(dhlrs.connect(self.node.url, token=token)).store("main")

    def start_worker(self):
        code = FILES["worker.py"].replace("http://127.0.0.1:7480", self.node.url)
        command = [sys.executable, "-c", code]
        worker = self.keep(subprocess.Popen(command, env=os.environ | {"WORKER_TOKEN": WORKER}))
        self.addCleanup(worker.kill)
        return worker

    def refuses(self, kind, call, *arguments):
        with self.assertRaises(dhlrs.Error) as caught:
            call(*arguments)
        self.assertEqual(caught.exception.kind, kind, arguments)

    def orders(self):
        wait_until(lambda: not self.owner.query("requests.*.*").rows, "empty queue")
        return [row.value for row in self.owner.query("orders.*.*").rows]

    def test_each_request_is_taken_once_and_the_stock_never_goes_below_zero(self):
        first, _ = self.start_worker(), self.start_worker()

        def order(number):
            guest = f"guest{number}@example.org"
            store = self.user(guest)
            for label in "abcd":
                store.set(["requests", guest, label], {"dish": "soup", "count": 2})

        with ThreadPoolExecutor() as pool:
            list(pool.map(order, range(5)))
        first.kill()
        orders = self.orders()
        accepted = [order["total"] for order in orders if order["status"] == "new"]
        self.assertEqual((len(orders), accepted), (20, [Decimal("9.00")] * 12))
        self.assertEqual(self.owner.get("menu.soup.stock"), 1)

    def test_guests_write_only_requests_and_cooks_only_move_the_status_forward(self):
        guest, cook = self.user("ana"), self.user("ben", roles=["cook"])
        valid = {"dish": "soup", "count": 1}
        for change in [{"count": -1}, {"count": 2.0}, {"count": "1"}, {"dish": 3}, {"price": 0}]:
            self.refuses("check_failed", guest.set, "requests.ana.r1", valid | change)
        self.refuses("check_failed", guest.set, "requests.ana", "junk" * 9)
        self.refuses("denied", guest.set, "menu.soup.price", 0)
        guest.set("requests.ana.r2", valid | {"dish": "caviar"})
        self.refuses("check_failed", guest.expire, "requests.ana.r2.dish", 1)
        self.refuses("check_failed", guest.attach, "requests.ana.r2.scan", b"junk")
        self.refuses("check_failed", lambda: cook.set("orders.eve", {}, ttl_s=600))
        guest.expire("requests.ana.r2", 600)
        self.start_worker()
        for _ in range(2):
            guest.set("requests.ana.r1", valid)
            self.assertEqual(sorted(order["status"] for order in self.orders()), ["new", "refused"])
        self.assertEqual(guest.get("menu.soup.stock"), 24)
        self.refuses("denied", guest.set, "orders.ana.r1.status", "served")
        self.refuses("check_failed", cook.set, "orders.ana.r1.total", 0)
        self.refuses("check_failed", cook.remove, "orders.ana.r1")
        self.refuses("check_failed", cook.expire, "orders.ana", 1)
        self.refuses("check_failed", cook.set, "orders.ana.r1.at", dhlrs.SERVER_TIME)
        invented = valid | {"status": "new", "total": 0, "at": dhlrs.SERVER_TIME}
        for user in [cook, self.user("token:worker", roles=["cook"])]:
            self.refuses("check_failed", user.set, "orders.ben.r1", invented)
        cook.set("orders.ana.r1.status", "served")
        self.refuses("check_failed", cook.set, "orders.ana.r1.status", "new")
        self.assertEqual(guest.get("orders.ana.r1.status"), "served")


if __name__ == "__main__":
    unittest.main()
