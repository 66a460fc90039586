"""Python values to and from the two JSON forms of the API."""

import base64
import dataclasses
import enum
import inspect
import math
import os
from collections.abc import Callable, Mapping
from datetime import date, datetime, timezone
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
    utc = time.astimezone(timezone.utc)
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
    if "$value" in typed:
        return decode(typed["$value"])
    if "$branch" in typed:
        return BAG
    ((tag, text),) = typed.items()
    return _PARSERS[tag](text)


def decode_attributes(typed: dict[str, Any]) -> dict[str, Any]:
    return {name: decode(value) for name, value in typed.items()}


def encode_document(
    value: Any, attributes: Mapping[str, Any] | None = None, before: Any = None
) -> dict[str, Any]:
    """The body of a `?typed` write. Children keep the attributes that they have in `before`."""
    typed = _encode_typed(value, before)
    document = typed if is_bag(typed) else {"$value": typed}
    if attributes is not None:
        document["attrs"] = {
            checked_label(name): _encode_typed(own, None) for name, own in attributes.items()
        }
    return dict(document)


def _encode_typed(value: Any, before: Any) -> Any:
    children = _children(value)
    if children is None:
        is_list = isinstance(value, list | tuple)
        return [encode_scalar(item) for item in value] if is_list else encode_scalar(value)
    known = {row[0]: row[1:] for row in before["$bag"]} if is_bag(before) else {}
    rows = []
    for label, child in children.items():
        # A resolver is part of `rest`. The node refuses it, which is better than to drop it.
        old, *rest = known.get(label, (None,))
        rows.append([label, _encode_typed(child, old), *rest])
    return {"$bag": rows}


def encode_plain(value: Any) -> Any:
    """The JSON of a patch or a step. Refuses a value that the node would read as another one."""
    if (members := members_of(value)) is not None:
        plain = {checked_label(label): encode_plain(child) for label, child in members.items()}
        for label, child in plain.items():
            if label in TAGS and isinstance(child, str):
                raise ValueError(f"only `set`, `append` and `update` can write a str at {label!r}")
        return plain
    if not isinstance(value, list | tuple):
        return encode_scalar(value)
    items = [encode_plain(item) for item in value]
    if _children(value) is None and any(isinstance(item, dict) for item in items):
        raise ValueError(
            "only `set`, `append` and `update` can write a list of decimals, times, bytes "
            "or non-finite floats"
        )
    return items


def is_bag(typed: Any) -> bool:
    return isinstance(typed, dict) and "$bag" in typed


def _children(value: Any) -> dict[str, Any] | None:
    """The children of a value that becomes a bag, else `None`."""
    if (members := members_of(value)) is not None:
        return {checked_label(label): child for label, child in members.items()}
    if isinstance(value, list | tuple) and any(
        isinstance(item, list | tuple) or members_of(item) is not None for item in value
    ):
        return {str(index): item for index, item in enumerate(value)}
    return None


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
