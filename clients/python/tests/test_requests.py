"""Reads and writes, blocking and async."""

import asyncio
import io
import os
import random
import re
import subprocess
import sys
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

from cases import TEST_S_MAX, NodeCase
from serving import Node, wait_until

import dhlrs
from dhlrs import Step

CONTENT = os.urandom(300_000)


class Requests(NodeCase):
    def test_a_missing_path_gives_the_default_and_a_missing_store_an_error(self):
        self.assertEqual(self.store.get("a", 5), 5)
        self.assertIsNone(self.store.read("a"))
        with self.fails("no_store", 404) as caught:
            self.connection.store("other").get("a")
        self.assertIn("other", caught.exception.message)
        self.assertIn("/stores", caught.exception.hint)

    def test_patch_merges_and_remove_removes(self):
        self.store.set("o1", {"a": 1, "b": {"c": 2, "d": 3}, "e": 4})
        self.store.patch("o1", {"a": None, "b": {"c": 5}})
        self.store.remove("o1.e")
        self.assertEqual(self.store.get("o1"), {"b": {"c": 5, "d": 3}})

    def test_each_write_honours_its_condition(self):
        stale = self.store.set("a", {"n": 1}, only_if="missing")
        fresh = self.store.set("a.n", 2, only_if=stale)
        self.assertEqual(self.store.read("a"), dhlrs.Document({"n": 2}, fresh))
        writes = [(self.store.set, 0), (self.store.patch, {}), (self.store.append, 0)]
        for write, *values in [*writes, (self.store.add, 1), (self.store.remove,)]:
            for path, only_if in [("a.n", stale), ("a.n", "missing"), ("b", "present")]:
                with self.subTest(write=write), self.fails("precondition_failed", 412):
                    write(path, *values, only_if=only_if)

    def test_children_come_in_pages_in_the_order_of_their_appends(self):
        added = [self.store.append("log", n, keyed=True) for n in range(3)]
        for n, own in enumerate(added):
            self.store.set(f"{own.path}?n", n)
        first = self.store.children("log", limit=2)
        last = self.store.children("log", after=first.after)
        self.assertEqual(
            [(row.label, row.path, row.value, row.attrs) for row in first.rows + last.rows],
            [(own.label, own.path, n, {"n": n}) for n, own in enumerate(added)],
        )
        self.assertEqual((len(first.rows), last.after), (2, None))

    def test_matches_have_values_and_mark_bags(self):
        self.store.set("o1", {"total": Decimal("1.50"), "items": {"tea": 2}})
        self.assert_same(
            [(row.path, row.value, row.children) for row in self.store.matches("*.*")],
            [("o1.total", Decimal("1.50"), 0), ("o1.items", dhlrs.BAG, 1)],
        )

    def test_a_transaction_applies_all_steps_or_none(self):
        revision = self.store.set("", {"stock": 5, "old": 1})
        steps = [Step.set("o1", 2, only_if="missing"), Step.remove("old"), Step.add("stock", -2)]
        self.store.transaction([Step.check("stock", revision), *steps])
        for refused in (steps, [Step.check("stock", revision), Step.remove("o1")]):
            with self.fails("precondition_failed", 412):
                self.store.transaction(refused)
        self.assertEqual(self.store.get(), {"stock": 3, "o1": 2})

    def test_adds_are_exact(self):
        self.store.add("sum", 1)
        self.store.add("sum", Decimal("0.10"))
        self.assert_same(self.store.get("sum"), Decimal("1.10"))

    def test_history_lists_typed_values_the_newest_first(self):
        field = self.connection.store("field")
        for value in (Decimal("1.0"), b"2"):
            field.set("level", value)
        newest, oldest, creation = field.history("level")
        self.assert_same([newest["value"], oldest["value"]], [b"2", Decimal("1.0")])
        self.assertEqual(field.history("level", before=newest["stamp"]), [oldest, creation])
        self.assertEqual(field.history("level", limit=1), [newest])
        self.assertEqual(field.history("level", siblings=True), [newest])

    def test_a_compacted_history_says_that_it_is_incomplete(self):
        options = ["--data", "data", "--store", "field=replicated", "--root-key", "key"]
        with Node(*options, files={"key": "07" * 32}) as node, dhlrs.connect(node.url) as client:
            field = client.store("field")
            self.assertIsNone(field.history("wells").incomplete_until)
            field.set("wells", {f"w{n}": n for n in range(1200)})
            wait_until(lambda: field.history("wells.w1").incomplete_until, "Mark")
            self.assertIsNone(field.conflicts().incomplete_until)

    def test_an_attachment_comes_back_from_bytes_and_from_the_rest_of_a_file(self):
        attached = self.store.attach("a", CONTENT, name="é a&b.png", media_type="image/png")
        self.assertEqual(self.store.fetch("a"), CONTENT)
        self.assertEqual(
            self.store.get("a?blob&file&mime"),
            {"blob": attached.blob, "file": "é a&b.png", "mime": "image/png"},
        )
        (self.node.folder / "upload").write_bytes(b"head" + CONTENT)
        with (self.node.folder / "upload").open("rb") as file:
            file.read(4)
            self.assertEqual(self.store.attach("b", file).blob, attached.blob)
        with self.fails("missing", 404):
            self.store.fetch("c")

    def test_a_store_of_another_node_is_reached_by_its_address(self):
        other = self.closing(Node("--name", "van/main", "--connect", self.node.ws_url))
        client = self.closing(dhlrs.connect(other.url))
        wait_until(lambda: len(client.stores()["stores"]) == 3, "route")
        client.store("shop/main/main").set("a", 1)
        client.store("shop/main/main").transaction([Step.add("a", 1)])
        self.assertEqual(self.store.get("a"), 2)
        self.assertEqual(client.status()["node"], "van/main")

    def test_the_async_client_has_the_same_methods_and_results(self):
        def public(kind):
            return [name for name in vars(kind) if not name.startswith("_")]

        async def use():
            async with dhlrs.connect_async(self.node.url) as client:
                store = client.store("main")
                adds = [store.update("n", lambda n: n + 1, default=0) for _ in range(10)]
                self.assertEqual(sorted(await asyncio.gather(*adds)), list(range(1, 11)))
                await store.attach("a", io.BytesIO(CONTENT))
                self.assertEqual(await store.fetch("a"), CONTENT)
                self.assertEqual((await client.status())["node"], (await client.stores())["node"])
                with self.fails("precondition_failed", 412):
                    await store.remove("n", only_if="missing")

        self.assertEqual(public(dhlrs.AsyncDocumentStore), public(dhlrs.DocumentStore))
        asyncio.run(use())

    def test_the_code_of_the_readme_prints_its_comments(self):
        readme = (Path(__file__).parent.parent / "README.md").read_text(encoding="utf-8")
        blocks = re.findall(r"```python\n(.*?)```", readme, re.DOTALL)
        front_page = (Path(__file__).parents[3] / "README.md").read_text(encoding="utf-8")
        blocks += re.findall(r"```python\n(.*?)```", front_page, re.DOTALL)
        self.assertEqual(len(blocks), 3)
        for block in blocks:
            code = block.replace("http://127.0.0.1:7480", self.node.url)
            command = [sys.executable, "-c", code]
            printed = subprocess.check_output(command, text=True, timeout=TEST_S_MAX)
            self.assertEqual(printed.splitlines(), re.findall(r"# => (.*)", block))


class Updates(NodeCase):
    def test_an_update_keeps_the_types_and_attributes_of_the_rest(self):
        self.store.set("o1", {"n": 1, "f": 1.0, "in": {"$dec": "x"}, "gone": 0})
        self.store.set("o1?a", b"1")
        self.node.run("set", "//main/o1.at", "2026-01-31T12:00:00.123456789Z", "--type=timestamp")
        for path in ("o1.n?b", "o1.in?c", "o1.in.#0?d"):
            self.store.set(path, Decimal("1.0"))
        before = self.node.run("export", "--typed", "//main")

        for new, text in ((2, "2"), (None, "null")):

            def change(order, new=new):
                order.pop("gone", None)
                return {**order, "n": new}

            self.assertEqual(self.store.update("o1", change)["n"], new)
            expected = before.replace('["n",1,', f'["n",{text},').replace('["gone",0,{}],', "")
            self.assertEqual(self.node.run("export", "--typed", "//main"), expected)

    def test_the_store_holds_the_result_of_any_update(self):
        dice = random.Random(48)
        values = [None, 1, 1.0, True, "1", Decimal(1), [1], [Decimal(1)], {}]

        def change(value):
            if not isinstance(value, dict) or dice.random() < 0.1:
                return dice.choice([*values, *[{"a": own} for own in values]])
            label = dice.choice(["a", "b", "$dec"])
            if dice.random() < 0.2:
                rest = {own: child for own, child in value.items() if own != label}
                return dice.choice([rest, dict(reversed(value.items()))])
            return {**value, label: change(value.get(label))}

        def stored(new, old):
            """A value keeps the stored type, if it is a spelling of that type."""
            if isinstance(new, dict) and isinstance(old, dict):
                return {label: stored(child, old.get(label)) for label, child in new.items()}
            if isinstance(new, list) and isinstance(old, list):
                return [stored(new[0], old[0])]
            if type(old) is Decimal and type(new) in (int, float, str):
                return old
            return float(new) if type(new) is int and type(old) is float else new

        for _ in range(300):
            before = self.store.get("a")
            new = change(before)
            if isinstance(before, dict | list) and not isinstance(new, dict | list):
                continue
            result = self.store.update("a", lambda _, new=new: 0 if new is None else new)
            self.assert_same(self.store.get("a"), stored(result, before))
        self.store.set("a", {})
        wide = self.store.update("a", lambda _: {str(n): n for n in range(5_000)})
        self.assertEqual(self.store.get("a"), wide)

    def test_an_update_that_forgets_its_result_changes_nothing(self):
        self.store.set("m", {"a": 1})
        with self.assertRaises(TypeError):
            self.store.update("m", lambda value: value.update(b=2))
        self.assertEqual(self.store.get("m"), {"a": 1})

    def test_an_update_of_a_replicated_store_writes_only_the_difference(self):
        field = self.connection.store("field")
        field.set("well", {"place": {"at": datetime.now(UTC)}, "level": 1})
        before = field.history("well")
        field.update("well", lambda well: {**well, "level": 2})
        newest, *others = field.history("well")
        self.assertEqual((newest["path"], others), ("well.level", before))

    def test_an_update_begins_again_after_a_creation_a_change_and_a_removal(self):
        seen = []
        rivals = [(self.store.set, "a", [1]), (self.store.set, "a", [2]), (self.store.remove, "a")]

        def extend(items):
            seen.append(list(items))
            if rivals:
                write, *arguments = rivals.pop(0)
                write(*arguments)
            items.append(9)
            return items

        self.store.update("a", extend, default=[])
        self.assertEqual((seen, self.store.get("a")), ([[], [1], [2], []], [9]))

    def test_an_update_gives_up_after_its_time(self):
        with self.fails("precondition_failed", 412):
            self.store.update("n", lambda _: -self.store.add("n", 1), timeout_s=0.1)
        self.assertGreater(self.store.get("n"), 0)

    def test_an_error_of_the_function_reaches_the_caller_and_writes_nothing(self):
        self.assertRaises(ZeroDivisionError, self.store.update, "n", lambda n: 1 / n, default=0)
        self.assertEqual(self.store.get(), {})

    def test_an_update_of_an_attribute_is_refused(self):
        self.assertRaises(ValueError, self.store.update, "a?n", lambda n: n)
