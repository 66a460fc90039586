"""A watch yields every change, also across outages."""

import asyncio
import contextlib
import itertools
import json
import random
import re
import shutil
from decimal import Decimal
from unittest.mock import Mock

from cases import Case, NodeCase
from httpx_sse import ServerSentEvent
from serving import Node

import dhlrs
from dhlrs import Step
from dhlrs._streams import Streams, _Subscription


def take(watch, count):
    return [(event.kind, event.path, event.value) for event in itertools.islice(watch, count)]


def apply(event, known):
    """Updates the matches of a pattern, by path."""
    if event.kind == "state":
        known.clear()
        known.update(event.value)
    elif event.kind == "remove":
        known.pop(event.path, None)
    else:
        known[event.path] = event.value


class OlderCopies(Case):
    def test_a_watch_and_a_condition_notice_that_the_store_went_back(self):
        node = self.closing(Node("--data=data"))
        store = self.closing(dhlrs.connect(node.url)).store("main")
        kept = store.set("a", {"fixed": 0})
        node.kill()
        shutil.copytree(node.folder / "data", node.folder / "older")
        node.start()
        watch = self.closing(store.watch("a"))
        next(watch)
        lost = store.set("a.lost", 1)
        self.assertEqual(take(watch, 1), [("set", "a.lost", 1)])
        node.kill()
        shutil.rmtree(node.folder / "data")
        (node.folder / "older").rename(node.folder / "data")
        node.start()
        self.assertEqual(store.set("b", 1).number, lost.number)
        self.assertEqual(take(watch, 1), [("state", "a", {"fixed": 0})])
        store.set("a.fixed", 0, only_if=kept)
        with self.assertRaisesRegex(dhlrs.Error, "not in the history"):
            store.set("a.fixed", 0, only_if=lost)


class Watches(NodeCase):
    def test_a_pattern_yields_its_matches_and_then_their_changes(self):
        self.store.set("o1", {"status": "new", "total": 1})
        watch = self.closing(self.store.watch("*.status"))
        self.assertEqual(take(watch, 1), [("state", "*.status", {"o1.status": "new"})])
        self.store.set("o1.total", 2)
        self.store.set("o2", {"status": "a\u2028b"})
        self.store.remove("o1")
        self.assertEqual(
            take(watch, 2), [("set", "o2.status", "a\u2028b"), ("remove", "o1.status", None)]
        )

    def test_a_change_has_its_type_reason_and_revision(self):
        self.store.set("a", {"n": Decimal("1.0")})
        watch = self.closing(self.store.watch(["a"]))
        self.assert_same(take(watch, 1), [("state", "a", {"n": Decimal("1.0")})])
        revision = self.store.set("a.new", b"2", reason="a & b")
        self.assertEqual(next(watch), dhlrs.Event("set", "a.new", b"2", "a & b", revision))

    def test_a_bag_too_large_for_single_changes_comes_and_goes_whole(self):
        self.store.set("big", {"old": 0})
        watch, known = self.closing(self.store.watch("**")), {}

        def follow(mark):
            self.store.set("mark", mark)
            while known.get("mark") != mark:
                apply(next(watch), known)

        follow(1)
        self.store.set("big", {f"k{number}": number for number in range(20_000)})
        follow(2)
        self.assertEqual((len(known), "big.old" in known), (20_002, False))
        self.store.remove("big")
        follow(3)
        self.assertEqual(len(known), 1)

    def test_the_changes_of_random_writes_add_up_to_the_tree(self):
        dice = random.Random(48)

        def value(depth):
            if depth == 0 or dice.random() < 0.4:
                return dice.choice([None, 1, 1.0, "a"])
            return {label: value(depth - 1) for label in dice.sample("abc", dice.randrange(4))}

        def step():
            path = ".".join(dice.choices("abc", k=dice.randint(1, 3)))
            return dice.choice([Step.set(path, value(2)), Step.remove(path)])

        self.store.set("end.a", 0)
        patterns = {"**": r".*", "*.a": r"\w+\.a", "**.a": r"(.*\.)?a"}
        watches = [(self.closing(self.store.watch(own)), own, {}) for own in patterns]
        for number in range(1, 101):
            try:
                self.store.transaction([step() for _ in range(dice.randint(1, 3))])
            except dhlrs.Error as error:
                self.assertEqual(error.kind, "through_scalar")
            self.store.set("end.a", number)
            for watch, pattern, known in watches:
                expected = {row.path: row.value for row in self.store.matches(pattern)}
                while repr(sorted(known.items())) != repr(sorted(expected.items())):
                    event = next(watch)
                    # The other changes are inside a match.
                    if event.kind == "state" or re.fullmatch(patterns[pattern], event.path):
                        apply(event, known)


class Outages(Case):
    def test_a_watch_resumes_after_sigkill_with_each_missed_change(self):
        node = self.closing(Node("--data", "data"))
        store = self.closing(dhlrs.connect(node.url)).store("main")
        store.set("a", 1)
        watch = self.closing(store.watch("a"))
        take(watch, 1)
        with self.assertLogs("dhlrs", "WARNING"):
            node.kill()
            node.start()
            for number in (2, 3, 4):
                store.set("a", number)
            self.assertEqual(take(watch, 3), [("set", "a", number) for number in (2, 3, 4)])

    def test_a_watch_of_a_store_that_began_anew_yields_its_state(self):
        node = self.closing(Node())
        store = self.closing(dhlrs.connect(node.url)).store("main")
        store.set("a", 1)
        watch = self.closing(store.watch("*"))
        take(watch, 1)
        with self.assertLogs("dhlrs", "WARNING"):
            node.kill()
            node.start()
            self.assertEqual(take(watch, 1), [("state", "*", {})])

    def test_an_async_watch_waits_for_a_node_that_is_away(self):
        node = self.closing(Node("--data", "data"))

        async def use(store):
            await store.set("a", 1)
            async with contextlib.aclosing(store.watch("a")) as watch:
                self.assertEqual((await anext(watch)).value, 1)
                node.kill()
                waiting = asyncio.ensure_future(anext(watch))
                while len(logs.output) < 2:
                    await asyncio.sleep(0.01)
                node.start()
                await store.set("a", 2)
                change = await waiting
                self.assertEqual((change.kind, change.value), ("set", 2))

        async def connect():
            async with dhlrs.connect_async(node.url) as client:
                await use(client.store("main"))

        with self.assertLogs("dhlrs", "WARNING") as logs:
            asyncio.run(connect())

    def test_a_watch_resumes_after_an_outage_a_503_and_half_an_event_and_stops_at_4xx(self):
        def error(kind):
            return json.dumps({"error": {"kind": kind, "message": "no", "hint": None}})

        def change(number):
            data = json.dumps([{"path": "a", "value": number, "reason": None}])
            return f"event: change 0\nid: a1/{number}\ndata: {data}\n"

        state = "event: state 0\nid: a1/1\ndata: 1\n\n:\n\n"
        url, requests = self.mock(
            (200, "text/event-stream", f"{state}event: away 0\ndata: {error('unavailable')}\n\n"),
            (503, "application/json", error("no_route")),
            (200, "text/event-stream", f"{change(2)}\n{change(3)}"),
            (403, "application/json", error("denied")),
        )
        watch = self.closing(dhlrs.connect(url)).store("main").watch("a")
        with self.assertLogs("dhlrs", "WARNING"):
            self.assertEqual(take(watch, 2), [("state", "a", 1), ("set", "a", 2)])
            with self.fails("denied", 403):
                next(watch)
        ids = [json.loads(request.body)[0]["after"] for request in requests]
        self.assertEqual(ids, [None, "a1/1", "a1/1", "a1/2"])


class Heartbeats(Case):
    def test_only_the_named_url_of_a_stream_takes_the_id(self):
        each = [_Subscription("door"), _Subscription("gate")]
        Streams(Mock())._deliver(each, ServerSentEvent("progress 1", id="a1/7"))
        self.assertEqual([(one.after, len(one.waiting)) for one in each], [(None, 0), ("a1/7", 0)])
