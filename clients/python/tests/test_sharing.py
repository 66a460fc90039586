"""Processes, threads and event loops share a connection."""

import asyncio
import contextlib
import gc
import multiprocessing
import os
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
from cases import NodeCase
from serving import WAIT_S_MAX

import dhlrs

SEATS = 120


class Sharing(NodeCase):
    def setUp(self):
        super().setUp()
        self.store.set("seats", {f"s{seat}": seat for seat in range(SEATS)})

    def in_children(self, work, count=1):
        fork = multiprocessing.get_context("fork")
        children = [fork.Process(target=work, args=[number]) for number in range(count)]
        for child in children:
            child.start()
            self.addCleanup(child.kill)
        for child in children:
            child.join()
        self.assertEqual([child.exitcode for child in children], [0] * count)

    def test_preloaded_workers_of_gunicorn_get_their_own_answers(self):
        listener = self.closing(socket.create_server(("127.0.0.1", 0)))
        options = ["--preload", "--workers=3", "--threads=2", "--log-level=warning"]
        options += [f"--bind=fd://{listener.fileno()}", "--no-control-socket"]
        server = subprocess.Popen(
            [sys.executable, "-m", "gunicorn", *options, "preloaded:application"],
            cwd=Path(__file__).parent,
            env={**os.environ, "NODE_URL": self.node.url},
            pass_fds=[listener.fileno()],
        )
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        listener.close()
        http = self.closing(httpx.Client(trust_env=False, timeout=WAIT_S_MAX))
        http.headers["Connection"] = "close"
        with ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(lambda seat: http.get(f"{url}/s{seat}").text, range(SEATS)))
        self.assertEqual(answers, [repr([seat] * 3) for seat in range(SEATS)])

    def test_forked_children_get_their_own_answers(self):
        def work(seat):
            for _ in range(40):
                self.assertEqual(self.store.get(f"seats.s{seat}"), seat)

        self.in_children(work, 5)
        work(9)

    def test_a_child_has_its_own_watches_and_leaves_those_of_its_parent(self):
        watch = self.closing(self.store.watch("seats.s1"))
        self.assertEqual(next(watch).value, 1)
        unbegun = self.store.follow("seats.s2")

        def work(_):
            with self.assertRaisesRegex(RuntimeError, "parent process"):
                next(watch)
            self.assertEqual(next(unbegun), 2)
            self.connection.close()

        with self.assertNoLogs("dhlrs"):
            self.in_children(work)
            self.store.set("seats.s1", "taken")
            self.assertEqual(next(watch).value, "taken")

    def test_a_child_of_an_event_loop_leaves_the_watch_of_its_parent(self):
        async def child(connection, watch):
            with self.assertRaisesRegex(RuntimeError, "parent process"):
                await anext(watch)
            gc.collect()
            self.assertEqual(await connection.store("main").get("seats.s4"), 4)
            await connection.aclose()

        async def parent(connection):
            store = connection.store("main")
            async with connection, contextlib.aclosing(store.watch("seats.s3")) as watch:
                before = (await anext(watch)).value
                await store.get("seats")
                self.in_children(lambda _: asyncio.run(child(connection, watch)))
                await store.add("seats.s3", 1)
                self.assertEqual((await anext(watch)).value, before + 1)

        with self.assertNoLogs("dhlrs"):
            asyncio.run(parent(dhlrs.connect_async(self.node.url)))

    def test_a_child_neither_holds_nor_releases_the_lock_of_its_parent(self):
        def work(_):
            self.assertFalse(lock.is_held)
            block.close()

        with contextlib.ExitStack() as block:
            lock = block.enter_context(self.store.lock("door"))
            self.in_children(work)
            self.store.set("seats.s0", "taken", only_if=lock)

    def test_more_threads_than_sockets_lose_no_write(self):
        def work(seat):
            self.store.add("sold", 1)
            self.store.update(f"seats.s{seat}", lambda number: number + 1)

        with ThreadPoolExecutor(SEATS) as pool:
            list(pool.map(work, range(SEATS)))
        seats = {f"s{seat}": seat + 1 for seat in range(SEATS)}
        self.assertEqual(self.store.get(), {"seats": seats, "sold": SEATS})

    def test_gathered_writes_all_arrive_and_the_newest_stays(self):
        async def write(connection):
            async with connection:
                store = connection.store("main")
                await store.remove("rows")
                await asyncio.gather(*(store.set(f"rows.r{n // 3}", n) for n in range(1_200)))
                return await store.get("rows")

        rows = asyncio.run(write(dhlrs.connect_async(self.node.url)))
        self.assertEqual(rows, {f"r{n // 3}": n for n in range(1_200)})
