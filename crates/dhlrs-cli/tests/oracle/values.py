"""Compares the values that `dhlrs rules run` calculates with those of Python.

    python3 values.py PROGRAM [--seed N] [--cases N] [--seconds N]

The expected values follow "Values" in docs/reference/rules.md. The exit code is 1 if a value differs, or if a run does not end.
"""

import argparse
import itertools
import json
import math
import operator
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from decimal import ROUND_HALF_UP, Decimal
from fractions import Fraction
from functools import partial
from pathlib import Path
from random import Random
from typing import Any
from zoneinfo import ZoneInfo

INT_END = 2**63
MANTISSA_END = 2**96
SCALE_MAX = 28
NS_PER_S = 10**9
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
SHOWN_MAX = 5
ZONES = ["Europe/Berlin", "America/St_Johns", "Asia/Kathmandu", "Australia/Lord_Howe", "Pacific/Apia"]


@dataclass(frozen=True, order=True)
class Time:
    """An instant, in nanoseconds since 1970."""

    ns: int

    def local(self, zone: tzinfo = UTC) -> datetime:
        return (EPOCH + timedelta(seconds=self.ns // NS_PER_S)).astimezone(zone)

    def spelled(self, zone: tzinfo = UTC) -> str:
        text = self.local(zone).isoformat()
        return f"{text[:19]}.{self.ns % NS_PER_S:09}{text[19:]}"


Number = int | float | Decimal
Value = Number | Time | str | bool | list[Any] | None
Pair = tuple[Any, Any]
# An expression of the language, and the function that gives its value.
Laws = dict[str, Callable[..., Value]]


# The values that the manual promises.


def is_nan(value: Value) -> bool:
    return isinstance(value, float) and math.isnan(value)


def exact(number: Number) -> Fraction | float:
    return Fraction(number) if math.isfinite(number) else float(number)


def as_int(number: int) -> int | None:
    return number if -INT_END <= number < INT_END else None


def as_float(number: Fraction | float) -> float | None:
    try:
        return float(number) if math.isfinite(number) else None
    except OverflowError:
        return None


def as_decimal(number: Fraction) -> Decimal | None:
    for scale in range(SCALE_MAX, -1, -1):
        mantissa = round(number * 10**scale)
        if abs(mantissa) < MANTISSA_END:
            return Decimal(f"{mantissa}e-{scale}")
    return None


def as_time(ns: int) -> Time | None:
    return None if as_int(ns) is None else Time(ns)


def remainder(a: Any, b: Any) -> Any:
    if isinstance(a, float):
        return math.fmod(a, b)
    return a - b * math.trunc(a / b)


def calculate(how: Callable[[Any, Any], Any], a: Number, b: Number) -> Number | None:
    kinds = {type(a), type(b)}
    try:
        if float in kinds or (kinds == {int} and how is operator.truediv):
            return as_float(how(float(a), float(b)))
        result = how(Fraction(a), Fraction(b))
    except (ZeroDivisionError, ValueError):
        return None
    return as_decimal(result) if Decimal in kinds else as_int(int(result))


def compare(how: Callable[[Any, Any], bool], a: Number, b: Number) -> bool:
    return how(exact(a), exact(b))


def half_away(number: Fraction) -> int:
    size = math.floor(abs(number) + Fraction(1, 2))
    return size if number >= 0 else -size


def whole(how: Callable[[Fraction], int], number: Number, _: Value) -> int | None:
    return as_int(how(Fraction(number))) if math.isfinite(number) else None


def to_int(number: Number) -> int | None:
    return as_int(int(number)) if math.isfinite(number) and number == int(number) else None


def printed(number: Number | str) -> Decimal:
    shortest = Decimal(str(number))
    if not isinstance(number, float) or not math.isfinite(number):
        return shortest
    # Of two shortest spellings that are equally near, Python prints the even one, and dhlrs the larger one.
    larger = Decimal(number).quantize(shortest, ROUND_HALF_UP)
    return larger if float(larger) == number else shortest


def to_decimal(number: Number | str) -> Decimal | None:
    digits = printed(number)
    return digits if digits.is_finite() and as_decimal(Fraction(digits)) == digits else None


def to_number(text: str) -> Number | None:
    if re.fullmatch(r"[+-]?\d+", text) and abs(int(text)) < MANTISSA_END:
        return Decimal(text) if as_int(int(text)) is None else int(text)
    return as_float(float(text))


def total(numbers: list[Number]) -> Number | None:
    if not all(map(math.isfinite, numbers)):
        return None
    decimals = [Fraction(number) for number in numbers if isinstance(number, Decimal)]
    others = sum(Fraction(number) for number in numbers if not isinstance(number, Decimal))
    if any(isinstance(number, float) for number in numbers):
        return as_float(others + Fraction(float(sum(decimals))))
    return as_decimal(others + sum(decimals, Fraction())) if decimals else as_int(int(others))


def average(numbers: list[Number]) -> Number | None:
    all_ints = all(isinstance(number, int) for number in numbers)
    result = float(sum(map(int, numbers))) if all_ints else total(numbers)
    return None if result is None else calculate(operator.truediv, result, len(numbers))


def extreme(how: Callable[..., Any], numbers: list[Number]) -> Number | None:
    return how((number for number in numbers if not is_nan(number)), key=exact, default=None)


def shifted(sign: int, at: Time, seconds: Number) -> Time | None:
    if not math.isfinite(seconds):
        return None
    return as_time(at.ns + sign * half_away(Fraction(printed(seconds)) * NS_PER_S))


def parts(at: Time, zone: tzinfo) -> list[Value]:
    local = at.local(zone)
    if as_int(at.ns + int((local.utcoffset() or timedelta()).total_seconds()) * NS_PER_S) is None:
        return [None] * 6
    return [local.year, local.month, local.day, local.isoweekday(), local.hour, local.date().isoformat()]


def zone_of(name: str) -> tzinfo:
    if name in ZONES:
        return ZoneInfo(name)
    return datetime.strptime(name, "%z").tzinfo or UTC


COMPARISONS = {
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
OPERATORS = {"+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv, "%": remainder}
ORDER: Laws = {f"c.a {sign} c.b": how for sign, how in COMPARISONS.items()}
NUMBERS: Laws = {
    **{f"c.a {sign} c.b": partial(compare, how) for sign, how in COMPARISONS.items()},
    **{f"c.a {sign} c.b": partial(calculate, how) for sign, how in OPERATORS.items()},
    "round(c.a)": partial(whole, half_away),
    "floor(c.a)": partial(whole, math.floor),
    "ceil(c.a)": partial(whole, math.ceil),
    "int(c.a)": lambda a, _: to_int(a),
    "float(c.a)": lambda a, _: float(a),
    "decimal(c.a)": lambda a, _: to_decimal(a),
}
SPELLINGS: Laws = {
    "c.a": lambda a, _: to_number(a),
    "int(c.b)": lambda _, b: to_int(Decimal(b)),
    "float(c.b)": lambda _, b: as_float(float(b)),
    "decimal(c.b)": lambda _, b: to_decimal(b),
}
SHIFTS: Laws = {
    "c.a + c.b": partial(shifted, 1),
    "c.a - c.b": partial(shifted, -1),
    "c.a + 1003ms": lambda a, _: as_time(a.ns + 1_003_000_000),
    "8.007s + c.a": lambda a, _: as_time(a.ns + 8_007_000_000),
    "c.a - 900000000.000000001s": lambda a, _: as_time(a.ns - 900_000_000_000_000_001),
}
TIMES: Laws = {**ORDER, "c.a - c.b": lambda a, b: as_decimal(Fraction(a.ns - b.ns, NS_PER_S))}
CALENDAR: Laws = {
    "[year(c.a, c.b), month(c.a, c.b), day(c.a, c.b), weekday(c.a, c.b), hour(c.a, c.b), date(c.a, c.b)]": (
        lambda a, b: parts(a, zone_of(b))
    ),
}
TEXTS: Laws = {
    **ORDER,
    "c.a + c.b": operator.add,
    "len(c.a)": lambda a, _: len(a),
    "lower(c.a)": lambda a, _: a.lower(),
    "upper(c.a)": lambda a, _: a.upper(),
    "trim(c.a)": lambda a, _: a.strip(),
    "starts_with(c.a, c.b)": str.startswith,
    "ends_with(c.a, c.b)": str.endswith,
    "contains(c.a, c.b)": operator.contains,
}


# Operands: the limits of each type, and values that are equal or nearly so.

LIMITS: list[Number] = [
    *(0, -1, 3, 2**53 + 1, INT_END - 1, -INT_END),
    *(-0.0, 0.1, 3.0, 5e-324, 2.0**53, 2.0**63, 4e38, 5e38, sys.float_info.max, math.inf, -math.inf, math.nan),
    *map(Decimal, ("0.00", "0.1", "3.0", "-19.99", "1e-28", "0." + "9" * 27, MANTISSA_END - 1, 1 - MANTISSA_END)),
]


def any_number(random: Random) -> Number:
    digits = random.choice([1, -1]) * random.getrandbits(random.choice([3, 10, 32, 53, 63, 64, 96]))
    return random.choice(
        [
            random.choice(LIMITS),
            as_int(digits) or 7,
            Decimal(f"{digits}e-{random.randint(0, SCALE_MAX)}"),
            Decimal(f"{digits}e-{random.randint(0, 3)}"),
            float(f"{digits}e{random.randint(-30, 30)}"),
            digits / 2 ** random.randint(0, 12),
        ]
    )


def near(random: Random, number: Number) -> Number:
    if not math.isfinite(number):
        return number
    step = Fraction(random.choice([1, -1]), 10 ** random.randint(0, SCALE_MAX))
    others = [
        number,
        float(number),
        math.nextafter(float(number), random.choice([math.inf, -math.inf])),
        as_int(int(number) + random.randint(-1, 1)),
        as_decimal(Fraction(number)),
        as_decimal(Fraction(number) + step),
    ]
    return random.choice([other for other in others if other is not None])


def number_pair(random: Random) -> Pair:
    number = any_number(random)
    return number, random.choice([near(random, number), any_number(random)])


def number_spelling(random: Random) -> Pair:
    digits = str(random.getrandbits(random.choice([4, 20, 63, 64, 80])))
    shape = random.choice(["{}", "00{}", "{}.0", "0{}.250", ".{}", "{}.", "{}e2", "{}E-3"])
    text = random.choice(["", "+", "-"]) + shape.format(digits)
    return text, text


def any_time(random: Random) -> Time:
    inset = random.getrandbits(random.choice([1, 30, 47]))
    midnight = random.randint(-100_000, 100_000) * 86_400 * NS_PER_S
    anywhere = random.randrange(-INT_END, INT_END)
    return Time(random.choice([INT_END - 1 - inset, inset - INT_END, inset, midnight, midnight - 1, anywhere]))


def time_pair(random: Random) -> Pair:
    at = any_time(random)
    return at, random.choice([as_time(at.ns + random.randint(-1, 1)) or at, any_time(random)])


def shift(random: Random) -> Pair:
    return any_time(random), random.choice([any_number(random), random.randint(-(10**12), 10**12) / 1000])


def any_offset(random: Random) -> str:
    return f"{random.choice('+-')}{random.randint(0, 14):02}:{random.choice(['00', '00', '30', '45'])}"


def zoned_time(random: Random) -> Pair:
    """An instant at or just before a change of the offset, if one is near. All versions of the database agree on these years."""
    name = random.choice(ZONES)
    early = random.randrange(500_000_000, 1_600_000_000) * NS_PER_S
    late = early + 150 * 86_400 * NS_PER_S
    offset = Time(early).local(zone_of(name)).utcoffset()
    while late - early > 1:
        middle = (early + late) // 2
        early, late = (middle, late) if Time(middle).local(zone_of(name)).utcoffset() == offset else (early, middle)
    return Time(random.choice([early, late])), name


def time_spelling(random: Random) -> Pair:
    at, offset = any_time(random), any_offset(random)
    text = at.spelled(zone_of(offset)).replace("T", random.choice("T "))
    ending = random.choice([offset, offset.replace(":", ""), offset.removesuffix(":00")])
    broken = random.choice(["", offset[:2], offset[:4], offset[:3] + "0", "+2400", "+0é"])
    return random.choice([(text[:-6] + ending, at)] * 3 + [(text[:-6] + broken, None)])


def text_pair(random: Random) -> Pair:
    text = "".join(random.choices("aAz ß\t\u00a0éΣİ日\uffee😀\u0301", k=random.randint(0, 6)))
    return text, random.choice([text, text[1:], text[:-1], text[::-1], text.lower()])


# The program.


def written(value: Value) -> Any:
    if isinstance(value, Decimal):
        return {"$dec": f"{value:f}"}
    if isinstance(value, Time):
        return {"$dt": value.spelled()}
    if isinstance(value, float) and not math.isfinite(value):
        return {"$f": str(value)}
    return value


def read(fields: dict[str, Any]) -> Any:
    if "$dec" in fields:
        return Decimal(fields["$dec"])
    if "$f" in fields:
        return float(fields["$f"])
    if "$dt" in fields:
        seconds, _, fraction = fields["$dt"].removesuffix("Z").partition(".")
        since = datetime.fromisoformat(seconds + "+00:00") - EPOCH
        return Time(since // timedelta(seconds=1) * NS_PER_S + int(fraction.ljust(9, "0")))
    return fields


def bag(children: dict[str, Any]) -> dict[str, Any]:
    return {"$bag": [[label, child, {}] for label, child in children.items()]}


def is_same(got: Value, expected: Value) -> bool:
    return type(got) is type(expected) and (got == expected or (is_nan(got) and is_nan(expected)))


@dataclass
class Program:
    """Runs rules over facts `C(a, b)`, and counts the values that it compares."""

    path: str
    seconds: float
    compared: int = 0
    wrong: int = 0

    def run(self, rules: str, pairs: list[Pair], fields: str = "a, b") -> list[dict[str, Any]]:
        facts = {f"r{n}": bag({"a": written(a), "b": written(b)}) for n, (a, b) in enumerate(pairs)}
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "r.rules").write_text(f'fact C({fields}) at "s/c.{{id}}"\n{rules}', encoding="utf-8")
            Path(folder, "s.json").write_text(json.dumps(bag({"c": bag(facts)})), encoding="utf-8")
            words = [self.path, "rules", "run", f"{folder}/r.rules", f"s={folder}/s.json"]
            try:
                done = subprocess.run(words, capture_output=True, timeout=self.seconds, check=False)
            except subprocess.TimeoutExpired:
                sys.exit(f"no end within {self.seconds} s:\n{rules}")
        if done.returncode != 0:
            sys.exit(f"exit code {done.returncode}: {done.stderr.decode()}\n{rules}")
        return [json.loads(line.split(b"\t")[1], object_hook=read) for line in done.stdout.splitlines()]

    def judge(self, law: str, cases: list[tuple[object, Value, Value]]) -> None:
        wrong = [case for case in cases if not is_same(case[1], case[2])]
        self.compared += len(cases)
        self.wrong += len(wrong)
        for operands, got, expected in wrong[:SHOWN_MAX]:
            print(f"{law} of {operands!r} is {got!r}, expected {expected!r}")

    def expressions(self, laws: Laws, pairs: list[Pair], fields: str = "a, b") -> None:
        names = ", ".join(f"v{n}" for n in range(len(laws)))
        values = ", ".join(f"v{n}: {law}" for n, law in enumerate(laws))
        rules = f'fact R(id, {names}) key id\nrule "r" when c: C() then emit R(id: c.id, {values})'
        rows = {row["id"]: row for row in self.run(rules, pairs, fields)}
        for column, (law, expected) in enumerate(laws.items()):
            self.judge(law, [(pair, rows[f"r{n}"][f"v{column}"], expected(*pair)) for n, pair in enumerate(pairs)])

    def reducers(self, groups: list[list[Number]]) -> None:
        rules = """fact R(b, s, m, least, most) key b
            rule "r" when t: from C() by b take s = sum(a), m = avg(a), least = min(a), most = max(a)
            then emit R(b: t.b, s: t.s, m: t.m, least: t.least, most: t.most)"""
        rows = self.run(rules, [(number, n) for n, group in enumerate(groups) for number in group])
        cases = [(groups[row["b"]], row) for row in rows]
        self.judge("groups", [("all", len(rows), len(groups))])
        self.judge("sum", [(group, row["s"], total(group)) for group, row in cases])
        self.judge("avg", [(group, row["m"], average(group)) for group, row in cases])
        for name, how in (("least", min), ("most", max)):
            self.judge(name, [(group, identity(row[name]), identity(extreme(how, group))) for group, row in cases])

    def equal_numbers(self, numbers: list[Number]) -> None:
        classes: dict[str, list[int]] = {}
        for n, number in enumerate(numbers):
            classes.setdefault(identity(number), []).append(n)
        laws: dict[str, tuple[str, Callable[[list[int]], int]]] = {
            "by": ("t: from C() by a take n = count() then emit R(n: t.n, a: t.a)", len),
            "key": ("c: C() then emit R(n: c.b, a: c.a)", max),
            "join": ("c: C() t: from C(a == c.a) take n = count() then emit R(n: t.n, a: c.a)", len),
        }
        for law, (rule, expected) in laws.items():
            key = " key a" if law == "key" else ""
            rows = self.run(f'fact R(n, a){key}\nrule "r" when {rule}', [(a, n) for n, a in enumerate(numbers)])
            wanted = {name: [expected(members)] for name, members in classes.items()}
            found: dict[str, list[int]] = {name: [] for name in classes}
            for row in rows:
                found[identity(row["a"])].append(row["n"])
            if law == "join":
                wanted["nan"] = [0]
                found = {name: sorted(set(counts)) for name, counts in found.items()}
            self.judge(law, [(name, found[name], wanted[name]) for name in classes])


def identity(number: Number | None) -> str:
    return "null" if number is None else str(exact(number))


def with_own_labels(numbers: list[Number]) -> Iterator[Number]:
    """Leaves out a number that is printed like an unequal one, as 0.1 is: both would have one label."""
    seen: dict[str, str] = {}
    for number in numbers:
        text = f"{printed(number):f}" if math.isfinite(number) else str(number)
        if seen.setdefault(text.removesuffix(".0"), identity(number)) == identity(number):
            yield number


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--cases", type=int, default=300, help="random cases of each kind")
    parser.add_argument("--seconds", type=float, default=60, help="the time limit of one run")
    options = parser.parse_args()
    random, program = Random(options.seed), Program(options.program, options.seconds)

    def draw(case: Callable[[Random], Any]) -> list[Any]:
        return [case(random) for _ in range(options.cases)]

    pairs = draw(number_pair)
    program.expressions(NUMBERS, [*itertools.product(LIMITS, repeat=2), *pairs])
    program.reducers([[*pair, *number_pair(random)][: random.randint(1, 4)] for pair in pairs])
    program.equal_numbers(list(with_own_labels([*LIMITS, *itertools.chain(*pairs[:500])])))
    program.expressions(SPELLINGS, draw(number_spelling), "a: number, b")
    program.expressions(SHIFTS, draw(shift))
    program.expressions(TIMES, draw(time_pair))
    program.expressions({"c.a": lambda _, b: b}, draw(time_spelling), "a: timestamp, b")
    program.expressions(CALENDAR, [*zip(draw(any_time), draw(any_offset)), *draw(zoned_time)])
    program.expressions(TEXTS, draw(text_pair))
    print(f"{program.compared} values, {program.wrong} wrong")
    return int(program.wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
