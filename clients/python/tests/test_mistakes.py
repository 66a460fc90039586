"""Cut results and first mistakes get a cause and a remedy."""

import asyncio
import io
from pathlib import Path

from cases import NodeCase

import dhlrs

PARCELS = 2_050


class CutResults(NodeCase):
    def setUp(self):
        super().setUp()
        self.store.set("parcels", {f"p{number}": number for number in range(PARCELS)})

    def test_a_query_without_a_limit_is_whole(self):
        for found in (self.store.query("parcels.*"), next(self.store.follow("parcels.*"))):
            self.assertEqual((len(found.rows), found.more), (PARCELS, False))
        self.assertTrue(self.store.query("parcels.*", limit=1_000).more)

    def test_a_live_result_says_whether_more_exist(self):
        results = self.store.follow("parcels.*", where="$value <= 1001", limit=1_000)
        for label in ("p0", "p1001"):
            self.assertTrue(next(results).more)
            self.store.remove(["parcels", label])
        self.assertFalse(next(results).more)

    def test_query_all_yields_a_record_once_even_if_its_sort_value_rises(self):
        self.store.set("prices", {"a": 1, "b": 2, "c": 3})
        for row in self.store.query_all("prices.*", sort="$value", limit=2):
            self.assertLess(row.value, 10)
            self.store.add(row.path, 10)
        self.assertEqual(self.store.get("prices"), {"a": 11, "b": 12, "c": 13})

    def test_query_all_yields_each_record_in_order(self):
        async def downwards():
            async with dhlrs.connect_async(self.node.url) as connection:
                rows = connection.store("main").query_all("parcels.*", desc=True, limit=700)
                return [row.value async for row in rows]

        with self.assertNoLogs("dhlrs"):
            upwards = [row.value for row in self.store.query_all("parcels.*")]
            self.assertEqual(upwards, list(range(PARCELS)))
            self.assertEqual(asyncio.run(downwards()), upwards[::-1])


class Mistakes(NodeCase):
    def test_a_slash_in_a_path_gets_the_hint_of_dots(self):
        for mistake in (
            lambda: self.store.set("rooms/r1", 1),
            lambda: self.store.query("rooms/*"),
            lambda: next(self.store.watch("rooms/r1")),
            lambda: self.store.transaction([dhlrs.Step.remove("rooms/r1")]),
        ):
            with self.assertRaisesRegex(dhlrs.Error, "dots separate the steps"):
                mistake()
        self.store.set(["rooms/r1"], 1)

    def test_an_update_does_not_replace_a_record_by_a_scalar(self):
        self.store.set("desk", {"seats": 2})
        for mistake in (lambda desk: desk.pop("seats"), lambda desk: desk.clear()):
            with self.assertRaisesRegex(TypeError, "return the changed value"):
                self.store.update("desk", mistake)
        self.assertEqual(self.store.get("desk"), {"seats": 2})

    def test_labels_are_exact_where_their_dotted_text_has_a_second_reading(self):
        self.store.set("sites", {"a.b": 1, "todo": [{"n": 1}]})
        with self.assertRaisesRegex(dhlrs.Error, "two readings"):
            self.store.get("sites.a.b")
        self.store.move("sites.todo.0", ["sites", "a", "b"])
        self.store.transaction([dhlrs.Step.set(["sites", "x@y", "z"], 2)])
        sites = {"a.b": 1, "todo": [], "a": {"b": [{"n": 1}]}, "x@y": {"z": 2}}
        self.assertEqual(self.store.get("sites"), sites)

    def test_a_file_as_a_value_gets_the_hint_of_attach(self):
        for file in (io.BytesIO(), Path("plan.pdf")):
            with self.assertRaisesRegex(TypeError, "use `attach"):
                self.store.set("room", {"plan": file})

    def test_arguments_of_a_wrong_type_get_their_remedy(self):
        for content in ("plan.pdf", Path("plan.pdf"), io.StringIO("plan")):
            with self.assertRaisesRegex(TypeError, "binary file"):
                self.store.attach("room", content)
        with self.assertRaisesRegex(TypeError, "a label is a str, not 7"):
            self.store.get(["rooms", 7])
        unawaited = asyncio.sleep(0)
        self.addCleanup(unawaited.close)
        with self.assertRaisesRegex(TypeError, "cannot be `async`"):
            self.store.update("room", lambda _: unawaited)

    def test_a_mistyped_removal_without_matches_warns(self):
        self.store.set("rooms", {"r1": {"floor": 3}})
        with self.assertLogs("dhlrs") as logs:
            self.assertEqual(self.store.remove_where("rooms.*", 'floor == "3"').removed, 0)
        self.assertIn("`floor`", logs.output[0])

    def test_a_sort_as_in_sql_gets_its_remedy(self):
        with self.assertRaisesRegex(dhlrs.Error, "-floor"):
            self.store.query("rooms.*", sort="floor desc")

    def test_the_limits_of_a_proxy_are_named(self):
        for status, words in ((413, "body.*too large.*send less"), (414, "too long.*shorten")):
            url, _ = self.mock((status, "text/html", "<p>no</p>"))
            with self.fails("bad_answer", status) as caught:
                self.closing(dhlrs.connect(url)).store("main").set("room", 1)
            self.assertRegex(str(caught.exception), words)
