"""Values and paths reach the store, and come back, unchanged."""

import copy
import pickle
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from uuid import UUID

from cases import NodeCase

import dhlrs

SCALARS = [
    *(None, True, 0, 2**63 - 1, -(2**63), "", 'é "\\\n\u2028😀', b"", bytes(range(256))),
    *(1.0, -0.0, 1e22, 5e-324, float("inf"), float("-inf"), float("nan")),
    *(Decimal("12.50"), Decimal("-1E-28"), Decimal(2**96 - 1)),
    dhlrs.Timestamp(1677, 12, 31, 23, 59, 59, 120, UTC),
    dhlrs.Timestamp(2026, 1, 31, tzinfo=UTC),
]
NANO_TIME = "2026-01-31T12:00:00.123456789Z"
GUEST = "0f8fad5b-d9cb-469f-a165-70867728950e"


@dataclass(frozen=True, slots=True)
class Night:
    day: date
    price: Decimal


@dataclass
class Stay:
    guest: UUID
    nights: list


class Values(NodeCase):
    def test_each_type_comes_back_alone_in_a_list_in_a_bag_and_as_an_attribute(self):
        for value in [*SCALARS, SCALARS, []]:
            with self.subTest(value=value):
                self.store.set("alone", value)
                self.assert_same(self.store.get("alone", "missing"), value)
                self.store.set("bag", {"child": value})
                self.assert_same(self.store.get("bag"), {"child": value})
                self.store.set("bag?note", value)
                self.assert_same(self.store.get("bag?note"), value)

    def test_patches_and_steps_keep_types(self):
        record = {f"v{index}": value for index, value in enumerate(SCALARS[1:])}
        self.store.patch("patched", record)
        self.store.transaction([dhlrs.Step.set("set", record)])
        self.assert_same(self.store.get(), {"patched": record, "set": record})

    def test_a_time_keeps_its_nanoseconds_also_in_a_copy(self):
        self.node.run("set", "//main/read", NANO_TIME, "--type", "timestamp")
        time = self.store.get("read")
        for index, own in enumerate([time, copy.deepcopy(time), pickle.loads(pickle.dumps(time))]):
            self.store.set(f"t{index}", own)
            self.assertEqual(self.node.run("get", f"//main/t{index}").strip(), NANO_TIME)

    def test_a_time_of_another_zone_is_the_same_instant(self):
        time = datetime(2026, 1, 31, 12, tzinfo=timezone(timedelta(hours=5, minutes=30)))
        self.store.set("time", time)
        self.assertEqual(self.store.get("time"), time)

    def test_values_that_a_store_cannot_hold_are_refused(self):
        with self.assertRaisesRegex(ValueError, "no time zone"):
            self.store.set("a", datetime.fromisoformat("2026-01-31T12:00:00"))
        for value in (Stay, dhlrs.Step.remove("a"), {1, 2}, {1: "a"}, dhlrs.BAG):
            self.assertRaises(TypeError, self.store.set, "a", value)
        for value in (2**63, Decimal("NaN"), Decimal("1E-29"), Decimal(2**96)):
            with self.subTest(value=value), self.fails("bad_input", 400):
                self.store.set("a", value)
        self.assertEqual(self.store.get(), {})

    def test_labels_that_look_like_types_stay_labels(self):
        for label in ("$dec", "$dt", "$b64", "$f", "$bag", "$value", "$branch", "attrs"):
            self.store.set("", {"a": {label: "1.5"}})
            self.store.set(f"a?{label}", "2.5")
            self.assertEqual(self.store.get(), {"a": {label: "1.5"}})
            self.assertEqual(self.store.get(f"a?{label}"), "2.5")
            self.assertEqual(self.store.matches("*?")[0].value, {label: "2.5"})
            self.store.remove("a")

    def test_patches_and_steps_keep_values_that_look_like_types(self):
        for value in ({"a": {"$dec": "1.5"}}, {"a": {"$$dec": 1}}, {"a": [Decimal(1)]}):
            self.store.set("", {})
            self.store.patch("patched", value)
            self.store.transaction([dhlrs.Step.set("set", value)])
            self.assert_same(self.store.get(), {"patched": value, "set": value})

    def test_uuids_and_dates_become_text_and_dataclasses_records(self):
        stay = Stay(UUID(GUEST), [Night(date(987, 6, 5), Decimal("80.00"))])
        self.store.set("", {"set": stay})
        self.store.patch("patched", {UUID(GUEST): stay})
        self.store.transaction([dhlrs.Step.set("step", stay)])
        self.store.update("updated", lambda _: stay)
        night = {"day": "0987-06-05", "price": Decimal("80.00")}
        for path in ("set", ["patched", UUID(GUEST)], "step", "updated"):
            self.assert_same(self.store.get(path), {"guest": GUEST, "nights": [night]})

    def test_a_query_takes_uuids_and_dates(self):
        self.store.set("", {f"n{n}": {"day": date(2026, n, 1), "by": UUID(GUEST)} for n in (9, 10)})
        args = {"day": date(2026, 9, 30), "by": UUID(GUEST)}
        found = self.store.query("*", where="day > $day and by == $by", args=args)
        self.assertEqual([row.label for row in found.rows], ["n10"])

    def test_rows_in_a_dataclass_keep_their_files_through_an_update(self):
        self.store.set("stay", {"nights": [{"n": 1}, {"n": 2}]})
        for index, content in enumerate([b"first", b"second"]):
            self.store.attach(f"stay.nights.#{index}.bill", content)
        stay = self.store.update(
            "stay", lambda old: Stay(UUID(GUEST), [{**old["nights"][1], "n": 1}])
        )
        self.assertEqual(stay, Stay(UUID(GUEST), self.store.get("stay.nights")))
        self.assertEqual(self.store.fetch("stay.nights.#0.bill"), b"second")


class Paths(NodeCase):
    def test_path_of_makes_a_pattern_below_any_label(self):
        users = ["oidc|li.wei@example.com", "*", "#0", "a/b?c&d=e\\", UUID(GUEST)]
        for user in users:
            self.store.set(["carts", user, "c1"], str(user))
        for user in users:
            rows = self.store.query(dhlrs.path_of(["carts", user]) + ".*").rows
            self.assertEqual([row.value for row in rows], [str(user)])
        self.assertRaisesRegex(TypeError, "list of labels", dhlrs.path_of, "*")

    def test_labels_need_no_escapes(self):
        labels = [*"./#?*~&=\\%+ é", "..", "**", "#0", "a%2Fb", "ana@example.org"]
        for label in labels:
            self.store.set([label, label], label)
            self.assertEqual(self.store.get([label, label]), label)
        self.assertEqual(self.store.get(), {label: {label: label} for label in labels})
        rows = self.store.children(["."]).rows + self.store.matches("*.*")
        self.assertEqual([self.store.get(row.path) for row in rows], [".", *labels])

    def test_a_text_has_the_syntax_of_the_command_line(self):
        self.store.set(r"users.ana@example\.org", 1)
        for name, value in {"a": 2, "b": 3, "c": 4}.items():
            self.store.set(rf"users.ana@example\.org?{name}", value)
        self.assertEqual(self.store.get("users.#0"), 1)
        self.assertEqual(self.store.get("users.#a=2?b"), 3)
        self.assertEqual(self.store.get("users.#0?a&c"), {"a": 2, "c": 4})

    def test_a_wrong_path_never_names_the_root(self):
        self.store.set("kept", 1)
        for path in (".", ".."):
            with self.fails("bad_address", 400):
                self.store.set(path, {})
        self.assertRaises(ValueError, self.store.set, [""], {})
        self.assertEqual(self.store.get(), {"kept": 1})

    def test_a_pattern_is_no_path_and_a_path_no_pattern(self):
        self.assertRaisesRegex(ValueError, "query", self.store.get, "a.*")
        self.assertRaisesRegex(ValueError, "get", self.store.matches, r"a.\*")

    def test_an_address_has_one_part_or_three(self):
        for address in ("", "a/b", "//main", "a/b/c/d"):
            self.assertRaises(ValueError, self.connection.store, address)
