"""The results of requests."""

import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, Literal

from ._local import Process, process
from ._notes import Note, notes_of


class _Outcome:
    """The further facts in the revision that a write returns. They are no fields of it."""

    changed: bool | None = None
    """Whether the write changed anything. `None` for a retry."""
    replaced: tuple[str, ...] = ()
    """The paths of the first bags that a value has replaced."""
    notes: tuple[Note, ...] = ()


@dataclass(frozen=True)
class Revision(_Outcome):
    """A state of a store. Numbers are comparable if the incarnations share 8 first digits."""

    incarnation: str
    number: int

    @staticmethod
    def parse(text: str) -> Revision:
        """Parses `INCARNATION/NUMBER`, which is also the text of a revision."""
        incarnation, _, number = text.partition("/")
        return Revision(incarnation, int(number))

    def __str__(self) -> str:
        return f"{self.incarnation}/{self.number}"


def with_outcome(revision: Revision, answer: dict[str, Any]) -> Revision:
    vars(revision).update(
        changed=answer.get("changed"),
        replaced=tuple(bag["path"] for bag in answer["replaced"]) if "replaced" in answer else (),
        notes=notes_of(answer["notes"]) if "notes" in answer else (),
    )
    return revision


@dataclass
class Lock:
    """A lock of `store.lock`. As the `only_if` of a write, it holds while the lock does."""

    token: int
    """A number that rises from holder to holder."""
    holder: str
    """The path of the child that stands for this holder."""
    until_s: float = field(repr=False)
    """The monotonic time until which it counts as held."""
    _owner: Process = field(default_factory=process, repr=False, compare=False)

    @property
    def is_held(self) -> bool:
        """`False` once it is gone, or has not been renewed for four fifths of its TTL.

        It is also `False` in a child process, which does not learn of renewals.
        """
        return self._owner == process() and time.monotonic() < self.until_s


type Condition = Literal["missing", "present"] | Revision | Lock
"""The bag node is missing, or present, or unchanged since a revision; or a lock is held."""


@dataclass(frozen=True)
class Row:
    """A child of a bag, or a match of a pattern."""

    path: str
    """From the root of the store, with escapes."""
    label: str | None
    """Without escapes. `None` for a match."""
    value: Any
    """`BAG` for a bag."""
    attrs: dict[str, Any]
    children: int
    """The number of its children."""
    changed: int
    """The number of the revision in which the bag node last changed itself."""
    revision: Revision
    """The revision of the read."""


@dataclass(frozen=True)
class Page:
    """Children of a bag, in order."""

    rows: list[Row]
    after: str | None
    """The argument `after` for the next page. `None`: this is the last page."""


@dataclass(frozen=True)
class Appended:
    """A new child, or a moved item."""

    label: str
    path: str
    revision: Revision


@dataclass(frozen=True)
class Attached:
    """A new attachment."""

    blob: str
    """The hash of the content."""
    size_bytes: int
    revision: Revision


@dataclass(frozen=True)
class Document:
    """A document, and the revision of its read."""

    value: Any
    revision: Revision


@dataclass(frozen=True)
class Record:
    """A match of a query."""

    path: str
    label: str
    value: Any
    store: str | None = field(default=None, kw_only=True, repr=False)
    """The record's store, in a query of several stores."""


@dataclass(frozen=True)
class Item(Record):
    """An item in the state of a watched list."""

    rank: str
    """The list has its items in the order of these strings."""


@dataclass(frozen=True)
class Found:
    """The result of a query."""

    rows: list[Record]
    count: int | None
    """The number of all matches, if it was asked for."""
    after: str | None
    """The cursor of the next page. `None`: there is none, or the result is a followed one."""
    notes: list[str]
    """Likely mistakes, such as a field that no record has."""
    revision: Revision
    more: bool = False
    """Whether further records match, behind these rows."""
    note_details: tuple[Note, ...] = field(default=(), compare=False, repr=False)
    """The `notes` with their kinds."""


@dataclass(frozen=True)
class Removed:
    """The records that were removed, and those that stay because they had changed meanwhile."""

    removed: int
    changed: int
    notes: list[str]
    note_details: tuple[Note, ...] = field(default=(), compare=False, repr=False)
    """The `notes` with their kinds."""


@dataclass(frozen=True)
class Event:
    """A change of a watched document. A `state` replaces all that came before it."""

    kind: Literal["state", "set", "remove"]
    path: str
    value: Any
    """A new object is `{}`, and its members follow. A pattern's state has its matches by path."""
    reason: str | None
    revision: Revision
    label: str | None = None
    """With `items`: the label of the changed item."""
    rank: str | None = None
    """With `items`, for `set`: its rank, as in `Item`."""


class Listing(list[dict[str, Any]]):
    """The events or the conflicts of a replicated store."""

    def __init__(self, rows: Iterable[dict[str, Any]], incomplete_until: str | None = None) -> None:
        super().__init__(rows)
        self.incomplete_until = incomplete_until
        """The time up to which entries may be missing. `None`: none are."""
