"""The steps of a transaction."""

from dataclasses import dataclass
from decimal import Decimal
from typing import Any

from ._documents import encode
from ._paths import Path, json_of
from ._records import Condition, Lock


@dataclass(frozen=True)
class Step:
    """One step of a transaction. If its condition fails, no step is applied."""

    json: dict[str, Any]

    @staticmethod
    def set(path: Path, value: Any, *, only_if: Condition | None = None) -> Step:
        """Replaces a value or a branch."""
        return _step("set", path, only_if, value=encode(value))

    @staticmethod
    def remove(path: Path, *, only_if: Condition | None = None) -> Step:
        """Removes a bag node with its content, or an attribute."""
        return _step("remove", path, only_if)

    @staticmethod
    def add(path: Path, amount: float | Decimal, *, only_if: Condition | None = None) -> Step:
        """Adds to a counter, after all other steps."""
        return _step("add", path, only_if, value=encode(amount))

    @staticmethod
    def insert(
        path: Path,
        value: Any,
        *,
        at: int | None = None,
        before: str | None = None,
        after: str | None = None,
        only_if: Condition | None = None,
    ) -> Step:
        """Adds an item to a list, as `DocumentStore.insert` does."""
        position = _given(at=at, before=before, after=after)
        return _step("insert", path, only_if, value=encode(value), **position)

    @staticmethod
    def move(
        path: Path,
        to: Path | None = None,
        *,
        at: int | None = None,
        before: str | None = None,
        after: str | None = None,
        only_if: Condition | None = None,
    ) -> Step:
        """Moves an item, as `DocumentStore.move` does."""
        target = None if to is None else json_of(to)
        return _step("move", path, only_if, **_given(to=target, at=at, before=before, after=after))

    @staticmethod
    def check(path: Path, only_if: Condition) -> Step:
        """Tests a condition, and changes nothing."""
        return _step("check", path, only_if)


def _given(**fields: Any) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


def _step(op: str, path: Path, only_if: Condition | None, **fields: Any) -> Step:
    if isinstance(only_if, Lock):
        raise TypeError("pass a lock as the `only_if` of the whole transaction, not of a step")
    if only_if is not None:
        fields["if"] = str(only_if)
    return Step({"op": op, "path": json_of(path), **fields})
