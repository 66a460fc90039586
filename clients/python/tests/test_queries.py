"""Queries, with SQLite as the oracle. `DHLRS_CASES=2000` is the long form."""

import json
import random
import sqlite3

from serving import cluster
from test_documents import CASES, Case

import dhlrs

NUMBERS = [-3, 0, 1, 1.0, 2, 2.5, 7, 100, 100.25]
TEXTS = ["", "Open", "open", "opened", "paid", "ü", '" or true or "']
FIELDS = {"total": NUMBERS, "n": NUMBERS, "status": TEXTS, "to.City": TEXTS}


def record(dice):
    fields = {name: dice.choice([*values, None]) for name, values in FIELDS.items()}
    fields["to"] = {"City": fields.pop("to.City")}
    return {name: value for name, value in fields.items() if dice.random() < 0.9}


def column(name):
    return f"json_extract(doc, '$.{name}')"


def condition(dice, args, depth=0):
    """The same test as an expression and in SQL, where a comparison with null is made false."""
    kind, name = dice.randrange(depth, 10), dice.choice(list(FIELDS))
    if kind < 3:
        (a, sql_a), (b, sql_b) = (condition(dice, args, depth + 1) for _ in range(2))
        word = dice.choice(["and", "or", "and not"])
        return f"({a} {word} {b})", f"({sql_a} {word} {sql_b})"
    key, sql, sign = f"v{len(args)}", column(name), dice.choice(["==", "<", "<=", ">", ">="])
    args[key] = dice.choice(FIELDS[name])
    value = dice.choice([f"${key}", json.dumps(args[key])])
    if kind == 3:
        return dice.choice(
            [(f"{name} == null", f"{sql} is null"), (f"{name} != {value}", f"{sql} is not :{key}")]
        )
    if kind == 4 and FIELDS[name] is NUMBERS:
        return (
            f"{name} * 2 - n {sign} {value}",
            f"ifnull({sql} * 2 - {column('n')} {sign} :{key}, 0)",
        )
    if kind == 4:
        return f"starts_with({name}, {value})", f"ifnull(instr({sql}, :{key}) == 1, 0)"
    if kind == 5:
        other = FIELDS[name][2]
        return (
            f"{name} in [{value}, {json.dumps(other)}]",
            f"ifnull({sql} in (:{key}, {other!r}), 0)",
        )
    return f"{name} {sign} {value}", f"ifnull({sql} {sign} :{key}, 0)"


class Queries(Case):
    def test_random_queries_equal_those_of_sqlite_in_each_kind_of_store(self):
        dice = random.Random(2)
        records = {f"o{number}": record(dice) for number in dice.sample(range(999), 150)}
        db = sqlite3.connect(":memory:")
        self.addCleanup(db.close)
        db.execute("create table t (label, doc)")
        db.executemany(
            "insert into t values (?, ?)",
            [(label, json.dumps(one)) for label, one in records.items()],
        )
        node = self.node("--store=main", "--store=field=replicated")
        stores = [self.store(node), self.store(node, "field"), self.store(cluster(self.stack)[0])]
        for store in stores:
            store.set("orders", records)
        for number in range(max(CASES, 300)):
            args, desc, limit = {}, dice.random() < 0.5, dice.randrange(1, 30)
            (where, sql), sort = condition(dice, args), dice.sample(list(FIELDS), dice.randrange(3))
            order = [
                term + " desc" * desc for term in [*map(column, sort), "label" if sort else "rowid"]
            ]
            rows = db.execute(f"select label from t where {sql} order by {','.join(order)}", args)
            expected = [(label, records[label]) for (label,) in rows]
            query = {
                "where": where,
                "args": args,
                "sort": ",".join(sort) or None,
                "desc": desc,
                "limit": limit,
            }
            first = stores[number % 3].query("orders.*", count=True, **query)
            second = (
                stores[number % 3].query("orders.*", after=first.after, **query).rows
                if first.after
                else []
            )
            self.assertEqual(first.count, len(expected), query)
            self.assertEqual(
                [(row.label, row.value) for row in first.rows + second],
                expected[: 2 * limit],
                query,
            )

    def test_a_wrong_expression_gets_its_place_and_a_hint(self):
        store = self.store(self.node())
        for where, message in {
            "total = 1": "where:1:7: .*`==`",
            "status == 'open'": "where:1:11: .*double quotes",
            "a > 1 && b": "where:1:7: .*`and`",
            "a > $least": "where:1:5: .*argument",
            "size(a) > 1": "where:1:1: .*there are",
            'field("#parent.secret") == 1': "where:1:1: .*within a record",
        }.items():
            with self.assertRaisesRegex(dhlrs.Error, message):
                store.query("orders.*", where=where)

    def test_likely_mistakes_get_a_note(self):
        store = self.store(self.node())
        store.set("orders.o1.total", "12")
        with self.assertLogs("dhlrs"):
            notes = store.query("orders.*", where="totl > 1 or total > 1").notes
        self.assertRegex("|".join(notes), "`total` has a type.*no record has the field `totl`")
        with self.assertRaisesRegex(dhlrs.Error, "nothing was removed"):
            store.remove_where("orders.*", "totl != 1")
        with self.assertRaisesRegex(dhlrs.Error, "another name"):
            store.remove_where("orders.*", "$label == $label", args={"label": "o2"})

    def test_a_long_text_can_end_a_sorted_page(self):
        store = self.store(self.node())
        store.set("texts", {"a": "€" * 9_000, "b": "x"})
        after = store.query("texts.*", sort="$value", desc=True, limit=1).after
        self.assertEqual(
            store.query("texts.*", sort="$value", desc=True, after=after).rows[0].value, "x"
        )

    def test_a_cursor_survives_the_removal_of_the_records_around_it(self):
        store = self.store(self.node())
        for options, rest in (({}, "kl"), ({"desc": True}, "ba"), ({"sort": "-$value"}, "ba")):
            store.set("jobs", {label: number for number, label in enumerate("abcdefghijkl")})
            after = store.query("jobs.*", limit=5, **options).after
            self.assertEqual(store.remove_where("jobs.*", "$value > 1 and $value < 10").removed, 8)
            self.assertEqual(
                [row.label for row in store.query("jobs.*", after=after, **options).rows],
                list(rest),
            )

    def test_more_stays_current_beyond_a_limit(self):
        store = self.store(self.node())
        store.set("seats.s1", 1)
        results = store.follow("seats.*", limit=1)
        self.assertFalse(next(results).more)
        store.set("seats.s2", 2)
        self.assertTrue(next(results).more)

    def test_a_followed_result_comes_only_when_it_differs(self):
        store = self.store(self.node())
        store.set("orders", {"o0": {"total": 0}, "o1": {"total": 5, "note": "x"}})
        results = store.follow("orders.*", sort="total", desc=True, limit=1, fields=["total"])
        self.assertEqual(next(results).rows[0].value, {"total": 5})
        store.patch("orders", {"o1": {"note": "y"}, "o2": {"total": 1}})
        store.set("orders.o3.total", 9)
        self.assertEqual(next(results).rows[0].label, "o3")
