"""Documents come back as they were written. `DHLRS_CASES=2000` is the long form."""

import asyncio
import contextlib
import json
import os
import random
import re
import subprocess
import unittest
from decimal import Decimal
from pathlib import Path

from serving import Node, cluster, wait_until

import dhlrs

CASES = int(os.environ.get("DHLRS_CASES", "60"))
JS = Path(__file__).resolve().parents[2] / "js/src/index.js"
KEYS = [
    "",
    "0",
    "1",
    "2",
    "a",
    "b",
    "id",
    "a.b",
    "#0",
    "*",
    "x/y",
    "\\",
    "\n",
    "ä😀",
    "k" * 300,
    "_json",
    "__proto__",
]
SCALARS = [None, True, False, 0, -7, 2**63 - 1, 21.0, 0.1, -1e300, "", "1.50", 'a\u2028\0"']


def document(dice, depth=0):
    kind, size = dice.randrange(2 + depth), dice.randrange(5)
    if kind == 0:
        return [document(dice, depth + 1) for _ in range(size)]
    if kind == 1:
        keys = dice.sample(KEYS, size) if dice.random() < 0.8 else map(str, range(size))
        return {key: document(dice, depth + 1) for key in keys}
    return dice.choice(SCALARS)


def text(value):
    """Unlike `==`, it tells 1 from 1.0 and true."""
    return json.dumps(value, sort_keys=True)


def loose_text(value):
    """An int that replaces a float is stored as a float."""
    return re.sub(r"(\d)\.0\b", r"\1", text(value))


def merged(target, patch):
    if not isinstance(patch, dict):
        return patch
    old = target if isinstance(target, dict) else {}
    kept = {key: value for key, value in old.items() if key not in patch}
    return kept | {key: merged(old.get(key), new) for key, new in patch.items() if new is not None}


class Copy:
    """The document `d`, built from the events of its watch."""

    def __init__(self, store):
        self._events, self._root = store.watch("w"), {}
        self._store, self._number = store, 0
        self._take(next(self._events))

    def _take(self, event):
        steps = re.findall(r"(?:\\.|[^.\\])+", event.path)
        *above, last = [re.sub(r"\\(.)", r"\1", step) for step in steps]
        bag = self._root
        for label in above:
            bag = bag[label]
        if event.kind == "remove":
            bag.pop(last, None)
        else:
            bag[last] = event.value

    def now(self):
        self._number += 1
        self._store.set("w.end", self._number)
        while (self._root["w"] or {}).get("end") != self._number:
            self._take(next(self._events))
        return self._root["w"]["d"]


class Case(unittest.TestCase):
    def setUp(self):
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)

    def node(self, *arguments, **options):
        return self.stack.enter_context(Node(*arguments, **options))

    def store(self, node, name="main"):
        return self.stack.enter_context(dhlrs.connect(node.url, retry_s=45)).store(name)


class RandomDocuments(Case):
    def check(self, node):
        store, dice = self.store(node), random.Random(1)
        documents = [document(dice) for _ in range(CASES)]
        store.set("w.d", 0)
        copy, url = Copy(store), f"{node.url}/v2/stores/main/w/d"
        curl = ["curl", "-fs", "--noproxy", "*", url]
        for number, value in enumerate(documents):
            if number % 3 == 0:
                subprocess.check_output([*curl, "-X", "PUT", "--data-raw", json.dumps(value)])
            elif number % 3 == 1:
                store.set("w.d", value)
            else:
                store.transaction([{"op": "set", "path": "w.d", "value": value}])
            reads = store.get("w.d"), json.loads(subprocess.check_output(curl)), copy.now()
            self.assertEqual([loose_text(read) for read in reads], [loose_text(value)] * 3)
            store.set(f"all.d{number}", value)
            self.check_patch(store, value, document(dice), copy)
        code = f"""import {{ connect }} from {json.dumps(JS.as_uri())};
            const store = connect("{node.url}").store("main");
            for (let at = 0; at < {CASES}; at++) {{
              await store.set(`js.d${{at}}`, (await store.update(`all.d${{at}}`, (value) => value)).value);
            }}"""
        subprocess.run(["node", "--input-type=module", "-e", code], check=True)
        self.assertEqual(list(store.get("js").values()), documents)
        exported = json.loads(node.run("export", "//main/all", "--timeout=60s")).values()
        self.assertEqual(list(map(text, exported)), list(map(text, documents)))

    def check_patch(self, store, value, patch, copy):
        try:
            store.patch("w.d", patch)
        except dhlrs.Error as error:
            self.assertIn("patch the item itself", error.message)
        else:
            value = merged(value, patch)
        reads = store.get("w.d"), copy.now()
        self.assertEqual([loose_text(read) for read in reads], [loose_text(value)] * 2)

    def test_owned(self):
        self.check(self.node())

    def test_replicated(self):
        self.check(self.node("--store", "main=replicated"))

    def test_strong(self):
        self.check(cluster(self.stack)[0])


class Lists(Case):
    def test_a_list_stays_one_through_removals_and_appends(self):
        node = self.node(files={"list.json": '[{"a":1},{"a":2}]'})
        store = self.store(node)
        for name in ("removed", "appended"):
            node.run("import", f"//main/{name}", "list.json")
        node.run("set", "//main/flat", "[1]", "--type=json")
        store.remove("removed.0")
        store.append("appended", 3)
        store.append("flat", {"$dec": "text", "price": Decimal("1.50")})
        expected = {
            "removed": [{"a": 2}],
            "appended": [{"a": 1}, {"a": 2}, 3],
            "flat": [1, {"$dec": "text", "price": Decimal("1.50")}],
        }
        self.assertEqual(store.get(), expected)
        self.assertEqual(store.get("removed.0.a"), 2)
        store.remove("removed.#0")
        self.assertEqual(store.get("removed"), [])

    def test_a_place_is_that_of_the_json(self):
        node = self.node("--store=main=replicated")
        store = self.store(node)
        store.set("cart", [{"n": 1}, {"n": 2}])
        first = "//main/" + store.query("cart.*").rows[0].path
        node.run("mv", first, first, "--position=last")
        self.assertEqual(store.get("cart"), [{"n": 2}, {"n": 1}])
        # Without its rank, the item is last in the tree, and first in the list.
        node.run("rm", first + "?_pos")
        store.add("cart.#0.n", 10)
        self.assertEqual([row.value for row in store.query("cart.*").rows], [{"n": 11}, {"n": 2}])
        store.transaction([dhlrs.Step.set("new", [{}]), dhlrs.Step.set("new.0.n", 1)])
        self.assertEqual(store.get("new"), [{"n": 1}])
        store.transaction([dhlrs.Step.remove("cart.#0")] * 2)
        self.assertEqual(store.get("cart"), [])

    def test_an_attachment_stays_with_its_record(self):
        store = self.store(self.node())
        store.set("cart", [{"item": "tea"}, {"item": "milk", "n": 1}])
        store.attach("cart.#1.photo", b"photo")
        store.update("cart", lambda cart: [{**cart[1], "n": 2}])
        self.assertEqual(store.fetch("cart.0.photo"), b"photo")

    def test_an_update_follows_the_files_of_equal_rows(self):
        store = self.store(self.node())
        store.set("scans", [{"note": ""}] * 3)
        for index in range(3):
            store.attach(f"scans.#{index}.file", b"%d" % index)
        value = store.update("scans", lambda rows: [{**rows[2], "note": "x"}, rows[1]])
        self.assertEqual(value, store.get("scans"))
        self.assertEqual([store.fetch(f"scans.#{index}.file") for index in (0, 1)], [b"2", b"1"])

    def test_copies_that_were_apart_keep_the_changes_of_both(self):
        nodes = [
            self.node("--name", f"{name}/main", "--data=data", "--store=main=replicated")
            for name in "ab"
        ]
        a, b = map(self.store, nodes)
        tea, milk, rice, salt = ({"item": name, "n": 1} for name in ("tea", "milk", "rice", "salt"))

        def meet():
            nodes[1].kill()
            nodes[1].start("--connect", nodes[0].ws_url)
            wait_until(lambda: a.get() == b.get(), "equal copies")
            nodes[1].kill()
            nodes[1].start()

        a.set(
            "",
            {
                "empty": [],
                "cart": [tea],
                "edited": [tea, milk, rice],
                "cleared": [tea],
                "first": [tea],
            },
        )
        # A bag with the labels 0 and 1, and without the mark of a list.
        items = [{"$bag": list(item.items())} for item in (tea, salt)]
        numbered = {"$bag": [[str(at), item] for at, item in enumerate(items)]}
        (nodes[0].folder / "numbered.json").write_text(json.dumps(numbered))
        nodes[0].run("import", "//main/numbered", "numbered.json", "--typed")
        meet()
        for store, item in ((a, milk), (b, rice)):
            store.update("numbered", lambda cart, item=item: [item, *cart])
            for name in ("empty", "cart", "missing"):
                store.update(name, lambda cart, item=item: [*cart, item], default=[])
        a.update("edited", lambda cart: [{**cart[1], "note": "cold"}, cart[2]])
        b.update("edited", lambda cart: [cart[0], {**cart[1], "n": 2}, salt, cart[2]])
        b.append("cleared", salt)
        a.set("cleared", [])
        a.update("first", lambda cart: [milk, *cart])
        b.set("first.#0.n", 3)
        meet()
        self.assertIn(a.get("numbered"), ([milk, rice, tea, salt], [rice, milk, tea, salt]))
        a.remove("numbered")
        expected = {
            "empty": [milk, rice],
            "missing": [milk, rice],
            "cart": [tea, milk, rice],
            "cleared": [salt],
            "edited": [{"item": "milk", "n": 2, "note": "cold"}, salt, rice],
            "first": [milk, {**tea, "n": 3}],
        }
        self.assertEqual(a.get(), expected)
        mirror = self.node(
            "--name=c/main", "--connect", nodes[0].ws_url, "--store=copy=mirror:a/main/main"
        )
        self.assertEqual(self.store(mirror, "copy").get(), expected)

    def test_a_replica_writes_an_equal_value_only_with_confirm(self):
        store = self.store(self.node("--store", "main=replicated"))
        writes = []
        for confirm in (False, False, True):
            store.set("gate", "shut", confirm=confirm)
            writes.append(sum(row.get("value") == "shut" for row in store.history("gate")))
        self.assertEqual(writes, [1, 1, 2])

    def test_a_replica_takes_a_megabyte_in_parts(self):
        store = self.store(self.node("--store", "main=replicated"))
        large = [{"id": number, "text": "x" * 400} for number in range(2_500)]
        with self.assertRaisesRegex(dhlrs.Error, "parts"):
            store.set("large", large)
        store.set("large", large, parts=True)
        with self.assertRaisesRegex(dhlrs.Error, "too_large"):
            store.set("large", [*large, "x" * 600_000], parts=True)
        self.assertEqual(store.get("large"), large)


class Following(Case):
    def test_300_watches_share_a_stream_and_outlast_a_restart(self):
        node = self.node("--data=data")

        async def follow_all():
            async with dhlrs.connect_async(node.url) as connection:
                store = connection.store("main")
                each = [store.follow(f"all.v{number}") for number in range(300)]
                self.assertEqual(await asyncio.gather(*map(anext, each)), [None] * 300)
                with self.assertRaisesRegex(dhlrs.Error, "no_store"):
                    await anext(connection.store("other").follow())
                node.kill()
                node.start()
                await store.set("all", {f"v{number}": [{}] for number in range(300)})
                self.assertEqual(await asyncio.gather(*map(anext, each)), [[{}]] * 300)

        asyncio.run(asyncio.wait_for(follow_all(), 120))

    def test_a_slow_reader_misses_no_change(self):
        store = self.store(self.node())
        events = store.watch("n")
        next(events)
        sums = [store.add("n", 1) for _ in range(300)]
        self.assertEqual([next(events).value for _ in sums], sums)
        self.assertEqual(sums, list(range(1, 301)))

    def test_a_key_outlasts_a_crash(self):
        for kind in ("main", "main=replicated"):
            node = self.node("--data=data", "--store", kind)
            add = [
                "curl",
                "-fs",
                "--noproxy",
                "*",
                "-HIdempotency-Key: k",
                "-d5",
                f"{node.url}/v2/stores/main/n?add",
            ]
            first = subprocess.check_output(add)
            node.kill()
            node.start()
            self.assertEqual(subprocess.check_output(add), first)
            self.assertEqual((json.loads(first)["value"], self.store(node).get("n")), (5, 5))
