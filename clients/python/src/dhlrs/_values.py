"""Python values to and from typed JSON."""

import base64
import dataclasses
import enum
import inspect
import math
import os
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any, Final, SupportsIndex
from uuid import UUID


class Bag(enum.Enum):
    """The type of `BAG`."""

    BAG = enum.auto()

    def __repr__(self) -> str:
        return "BAG"

    __str__ = __repr__


BAG: Final = Bag.BAG
"""Stands for a bag in a row or a change, which do not have its content."""


class ServerTime(enum.Enum):
    """The type of `SERVER_TIME`."""

    SERVER_TIME = enum.auto()

    def __repr__(self) -> str:
        return "SERVER_TIME"

    __str__ = __repr__


SERVER_TIME: Final = ServerTime.SERVER_TIME
"""In a write, stands for the time at which an owned or a strong store accepts it."""


class Timestamp(datetime):
    """A `datetime` in UTC that remembers its nanoseconds, so that it is written back unchanged.

    Comparisons ignore `nanosecond`, and a time that is computed from this one has none.
    """

    nanosecond: int = 0
    """The nanoseconds beyond `microsecond`, from 0 to 999."""

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        # `copy` and `pickle` would keep only the fields of a `datetime`.
        return (*super().__reduce_ex__(protocol)[:2], vars(self))


def _parse_time(text: str) -> Timestamp:
    seconds, _, fraction = text.removesuffix("Z").partition(".")
    microsecond, nanosecond = divmod(int(fraction.ljust(9, "0")), 1_000)
    time = Timestamp.fromisoformat(f"{seconds}.{microsecond:06}+00:00")
    time.nanosecond = nanosecond
    return time


def _format_time(time: datetime) -> str:
    if time.utcoffset() is None:
        raise ValueError(f"the time {time} has no time zone")
    utc = time.astimezone(UTC)
    fraction = f".{utc.microsecond:06}{getattr(time, 'nanosecond', 0):03}"
    return f"{utc:%Y-%m-%dT%H:%M:%S}{fraction}Z"


_PARSERS: dict[str, Callable[[Any], Any]] = {
    "$dec": Decimal,
    "$dt": _parse_time,
    "$b64": base64.b64decode,
    "$f": float,
}
TAGS = frozenset(_PARSERS)
"""The keys of objects that stand for a value."""


def decode(typed: Any) -> Any:
    """The value of typed JSON. A bag with its content is a `dict`."""
    if isinstance(typed, list):
        return [decode(item) for item in typed]
    if not isinstance(typed, dict):
        return typed
    if "$bag" in typed:
        return {label: decode(value) for label, value, *_ in typed["$bag"]}
    if "$branch" in typed:
        return BAG
    ((tag, text),) = typed.items()
    return _PARSERS[tag](text)


def decode_attributes(typed: dict[str, Any]) -> dict[str, Any]:
    return {name: decode(value) for name, value in typed.items()}


def members_of(value: object) -> Mapping[Any, Any] | None:
    """The members of a mapping, or the fields of a dataclass. `None`: the value is neither."""
    if isinstance(value, Mapping):
        return value
    if not dataclasses.is_dataclass(value) or isinstance(value, type):
        return None
    # A dataclass that extends `str` or `list` is stored as that type.
    if isinstance(value, int | float | str | bytes | Decimal | date | list | tuple):
        return None
    # A result such as a `Record` is passed by mistake, in place of its `value`.
    if type(value).__module__.startswith(f"{__package__}."):
        return None
    return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}


def checked_label(label: object) -> str:
    if isinstance(label, str):
        return label
    if isinstance(label, UUID):
        return str(label)
    raise TypeError(f"a label is a str, not {label!r}")


def encode_scalar(value: object) -> Any:
    if isinstance(value, float) and not math.isfinite(value):
        return {"$f": str(float(value))}
    if value is None or isinstance(value, int | float | str):
        return value
    if isinstance(value, Decimal):
        return {"$dec": f"{value:f}"}
    if isinstance(value, datetime):
        return {"$dt": _format_time(value)}
    if value is SERVER_TIME:
        return {"$dt": "now"}
    # A day has no time zone, so it is no instant. Its ISO text sorts as the days do.
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, UUID):
        return str(value)
    if isinstance(value, bytes | bytearray | memoryview):
        return {"$b64": base64.b64encode(bytes(value)).decode()}
    message = f"a store cannot hold a value of the type {type(value).__name__}"
    if hasattr(value, "read") or isinstance(value, os.PathLike):
        message += ': a file is an attachment, so use `attach(path, open(name, "rb"))`'
    elif inspect.isawaitable(value):
        message += ": await it first; the function of `update` cannot be `async`"
    raise TypeError(message)
