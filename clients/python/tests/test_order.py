"""Which writes of asyncio wait for each other. The test answers in place of the network."""

import asyncio
import contextlib
import time
import unittest
from operator import methodcaller as call
from unittest import mock

import httpx

import dhlrs
from dhlrs import Step

REQUESTS_MAX = 64
ANSWER = {"incarnation": "a1", "revision": 1, "label": "l", "path": "p"}

OVERLAPPING = [
    (call("set", "a.0.n", 1), call("set", "a.k.n", 2)),
    (call("remove", "a.0"), call("set", "a.1.n", 2)),
    (call("set", "a.b", 1), call("remove", ["a", "b"])),
    (call("set", "a.b.c", 1), call("patch", "a", {})),
    (call("set", "", {}), call("attach", "a", b"")),
    (call("set", "a=b", 1), call("set", ["a=b"], 1)),
    (call("set", "a?colour", 1), call("expire", "a", 1)),
    (call("set", "a.#0.n", 1), call("remove", "a.k")),
    (call("set", "a.b.#parent.c", 1), call("remove", "a.c")),
    (call("add", "n", 1), call("set", "n", 0)),
    (call("add", "n", 1), call("add", "n", 1, only_if="present")),
    (call("append", "a", 1), call("insert", "a", 2)),
    (call("move", "a.k", at=0), call("move", "a.l", at=0)),
    (call("move", "a.k", "b"), call("append", "b", 1)),
    (call("update", "a", str), call("set", "a.b", 1)),
    (call("remove_where", "a.*", "done"), call("set", "a.k.done", False)),
    (call("transaction", [Step.remove("a"), Step.remove("a.b")]), call("set", "a.c", 1)),
    (call("transaction", [Step.remove("a"), Step.move("b.k", "c")]), call("remove", "c")),
]
APART = [
    (call("set", "a.0.n", 1), call("set", "a.1.n", 2)),
    (call("set", "a.b", 1), call("set", "a.bc", 1)),
    (call("set", ["a.b"], 1), call("set", "a", 1)),
    (call("set", "a.#0", 1), call("set", "b.#0", 1)),
    (call("add", "n", 1), call("add", "n", 2)),
    (call("set", "a", 1), call("get", "a")),
    (call("transaction", [Step.remove("a.b"), Step.remove("c")]), call("remove", "a.c")),
]


async def settle():
    """Lets each task run until it waits for the test."""
    for _ in range(20):
        await asyncio.sleep(0)


class Order(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.sent = asyncio.Queue()

        async def hold(_, request):
            status = asyncio.Future()
            self.sent.put_nowait((request, status))
            return httpx.Response(await status, json=ANSWER)

        self.enterContext(mock.patch.object(httpx.AsyncHTTPTransport, "handle_async_request", hold))
        self.store = dhlrs.connect_async("http://127.0.0.1:1").store("main")

    async def answer(self, status=200):
        request, future = await asyncio.wait_for(self.sent.get(), 60)
        future.set_result(status)
        return request

    async def test_only_overlapping_writes_wait(self):
        for pairs, expected in ((OVERLAPPING, 1), (APART, 2)):
            for pair in pairs + [pair[::-1] for pair in pairs]:
                self.sent = asyncio.Queue()
                tasks = [asyncio.create_task(write(self.store)) for write in pair]
                await settle()
                self.assertEqual(self.sent.qsize(), expected, pair)
                for task in tasks:
                    task.cancel()
                await settle()

    async def test_a_write_waits_for_retries_and_outlives_a_refusal_and_a_cancellation(self):
        tasks = [asyncio.create_task(self.store.set("a", number)) for number in range(3)]
        await settle()
        tasks[1].cancel()
        bodies = [(await self.answer(status)).content for status in (502, 502, 412, 200)]
        self.assertEqual(bodies, [b"0", b"0", b"0", b"2"])
        await tasks[2]
        self.assertEqual(tasks[0].exception().status, 412)

    async def test_an_awaited_write_follows_a_task_and_ignores_an_unstarted_call(self):
        answers = asyncio.gather(self.answer(), self.answer())
        unstarted = self.store.set("a", 0)
        older = asyncio.create_task(self.store.set("a", 1))
        await self.store.set("a", 2)
        self.assertTrue(older.done())
        self.assertEqual([request.content for request in await answers], [b"1", b"2"])
        unstarted.close()

    async def test_an_awaited_write_follows_a_task_while_another_write_starts(self):
        for wrap in (lambda write: write, lambda write: asyncio.wait_for(write, 60)):
            answers = asyncio.gather(self.answer(), self.answer(), self.answer())
            other = asyncio.create_task(self.store.set("b", 0))
            await asyncio.sleep(0)
            older = asyncio.create_task(wrap(self.store.set("a", 1)))
            await self.store.set("a", 2)
            await asyncio.gather(other, older)
            self.assertEqual([request.content for request in await answers], [b"0", b"1", b"2"])

    async def test_closing_waits_for_writes_except_after_an_exception(self):
        answers = asyncio.gather(self.answer(), self.answer())
        async with dhlrs.connect_async("http://127.0.0.1:1") as node:
            writes = asyncio.gather(*(node.store("main").set("a", n) for n in range(2)))
        await writes
        await answers
        with self.assertRaises(KeyError):
            async with dhlrs.connect_async("http://127.0.0.1:1") as node:
                write = asyncio.create_task(node.store("main").set("a", 2))
                await self.sent.get()
                raise KeyError
        self.assertTrue(write.cancel())

    @mock.patch("dhlrs._async_driver.LINGER_S_MAX", 60, create=True)
    async def test_a_cancellation_lets_the_requests_of_a_lock_end(self):
        async def work():
            async with self.store.lock("turn", ttl_s=600):
                pass

        for interrupted in ("PUT", "DELETE"):
            worker = asyncio.create_task(work())
            for method in ("PUT", "DELETE"):
                request, status = await self.sent.get()
                self.assertEqual(request.method, method)
                if method == interrupted:
                    worker.cancel()
                    await settle()
                    self.assertFalse(status.cancelled())
                    self.assertTrue(self.sent.empty())
                status.set_result(200)
            await asyncio.wait([worker])
            self.assertTrue(worker.cancelled())

    async def test_the_release_of_a_lock_follows_its_writes(self):
        for fails in (False, True):
            answers = asyncio.gather(*(self.answer() for _ in range(4)))
            with contextlib.suppress(KeyError):
                async with self.store.lock("turn", ttl_s=600) as lock:
                    writes = asyncio.gather(
                        self.store.set("a", 1, only_if=lock),
                        self.store.transaction([Step.remove("a")], only_if=lock),
                    )
                    if fails:
                        raise KeyError
            methods = [request.method for request in await answers]
            self.assertEqual(methods, ["PUT", "PUT", "POST", "DELETE"])
            await writes

    async def test_a_lost_lock_hides_no_cancellation(self):
        answers = asyncio.gather(self.answer(), self.answer(412))
        with self.assertRaises(asyncio.CancelledError):
            async with self.store.lock("turn", ttl_s=600):
                raise asyncio.CancelledError
        await answers

    async def test_a_lock_is_renewed_and_released_while_requests_are_at_their_bound(self):
        answering = asyncio.create_task(self.answer())
        async with self.store.lock("jobs.lock", ttl_s=4):
            paths = ["jobs", *(f"k{number}" for number in range(2 * REQUESTS_MAX))]
            writes = [asyncio.create_task(self.store.set(path, 1)) for path in paths]
            for _ in range(REQUESTS_MAX):
                await self.sent.get()
            self.assertIn("expire", (await self.answer()).url.params)
            answering = asyncio.create_task(self.answer())
        self.assertEqual((await answering).method, "DELETE")
        self.assertFalse(any(write.done() for write in writes))

    async def test_the_wait_in_the_queue_uses_up_retries_only_in_an_outage(self):
        for statuses, kind in (([502, 502], dhlrs.Error), ([200, 502, 200], dhlrs.Revision)):
            writes = [self.store.set("a", 1), self.store.set("a", 2)]
            results = asyncio.gather(*writes, return_exceptions=True)
            await settle()
            with mock.patch("time.time", return_value=time.time() + 100):
                for status in statuses:
                    await self.answer(status)
                self.assertEqual(list(map(type, await asyncio.wait_for(results, 60))), [kind] * 2)

    async def test_the_mock_of_a_write_can_be_awaited(self):
        await mock.create_autospec(dhlrs.AsyncDocumentStore, instance=True).set("a", 1)
