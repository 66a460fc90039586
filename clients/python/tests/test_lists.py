"""Items are inserted, moved and watched, and files survive a save."""

import asyncio
import contextlib
import io
import unittest
from decimal import Decimal

from serving import Node

import dhlrs
from dhlrs import Step


class Lists(unittest.TestCase):
    def setUp(self):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.url = stack.enter_context(Node("--data", "data")).url
        self.store = stack.enter_context(dhlrs.connect(self.url)).store("main")
        self.store.set("todo", [{"id": "a"}, {"id": "b"}])

    def test_a_watch_has_single_items_with_their_ranks(self):
        with contextlib.closing(self.store.watch("todo", items=True)) as events:
            a, b = next(events).value
            new = self.store.insert("todo", {"id": "c"}, after=a.label)
            event = next(events)
            self.assertEqual((event.label, event.value), (new.label, {"id": "c"}))
            self.assertTrue(a.rank < event.rank < b.rank)
            self.store.move(b.path, at=0)
            self.assertLess(next(events).rank, a.rank)
            self.assertEqual(self.store.move(new.path, ["done"]).path, f"done.{new.label}")
            event = next(events)
            self.assertEqual((event.kind, event.label), ("remove", new.label))

    def test_a_transaction_inserts_and_moves(self):
        self.store.transaction(
            [
                Step.move("todo.1", "done"),
                {"op": "move", "path": "todo.0", "to": ["done"]},
                Step.insert("todo", [Decimal("1.50")], at=0),
            ]
        )
        self.assertEqual(
            self.store.get(), {"todo": [[Decimal("1.50")]], "done": [{"id": "b"}, {"id": "a"}]}
        )

    def test_asyncio_has_the_same_methods(self):
        async def edit():
            async with dhlrs.connect_async(self.url) as node:
                store = node.store("main")
                await store.insert("todo", {"id": "c"}, at=0)
                await store.move("todo.2", before="1")
                async with contextlib.aclosing(store.watch("todo", items=True)) as events:
                    return [item.value["id"] for item in (await anext(events)).value]

        self.assertEqual(asyncio.run(edit()), ["c", "b", "a"])

    def test_a_file_is_described_and_stays_until_a_patch_removes_it(self):
        store = self.store
        with contextlib.closing(store.follow("todo.0")) as cards:
            next(cards)
            blob = store.attach("todo.0.photo", b"abc", name="a.png", media_type="image/png").blob
            card = next(cards)
        file = {"name": "a.png", "type": "image/png", "size": 3, "hash": blob}
        self.assertEqual(card, {"id": "a", "photo": {"$file": file}})
        store.set("todo.0", card, files=True)
        store.transaction([Step.set("todo.0", card)], files=True)
        store.patch("todo.0", card)
        self.assertEqual(store.update("todo.0", lambda old: old, files=True), card)
        self.assertEqual(store.get("todo.0"), card)
        self.assertEqual(store.query("todo.*", files=True).rows[0].value, card)
        self.assertEqual(store.fetch("todo.0.photo"), b"abc")

        store.patch("todo.0", {"photo": None})
        self.assertEqual(store.get("todo.0"), {"id": "a"})

    def test_a_file_is_attached_only_if_its_precondition_holds(self):
        store = self.store
        scan = io.BytesIO(b"scan")
        scan.name = "/scans/front.png"
        store.attach("card.scan", scan, only_if="missing")
        file = store.get("card.scan")["$file"]
        self.assertEqual((file["name"], file["type"]), ("front.png", "image/png"))
        with self.assertRaises(dhlrs.Error) as refused:
            store.attach("card.scan", b"other", only_if="missing")
        self.assertEqual(refused.exception.kind, "precondition_failed")

        async def attach_to(record):
            async with dhlrs.connect_async(self.url) as node:
                store = node.store("main")
                thumbnail = await store.upload(b"small")
                check = {"op": "check", "path": record, "if": "present"}
                await store.transaction([check, Step.set([record, "thumbnail"], thumbnail)])

        asyncio.run(attach_to("card"))
        self.assertEqual(store.fetch("card.thumbnail"), b"small")
        self.assertRaises(dhlrs.Error, asyncio.run, attach_to("gone"))
        self.assertIsNone(store.get("gone"))

    def test_a_key_named_like_a_file_is_ordinary_data(self):
        for document in ({"$file": "a.txt"}, {"$file": {"name": "a"}, "$$file": 1}):
            self.store.set("own", document)
            self.assertEqual(self.store.get("own"), document)
