"""The notes of a node: likely mistakes in a call that has succeeded."""

import logging
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

_WARNINGS_MAX = 256
"""With more remembered warnings, all are forgotten, and can appear again."""

_log = logging.getLogger("dhlrs")
_given: set[str] = set()


@dataclass(frozen=True)
class Note:
    """A likely mistake in a call that has succeeded."""

    kind: str
    """A stable name, such as `unknown_field`."""
    path: str
    """The bag node that the note is about."""
    message: str
    hint: str
    """What to do instead."""


def notes_of(items: Iterable[dict[str, str]]) -> tuple[Note, ...]:
    """Parses notes, and warns of the first of each kind."""
    notes = _parsed(items)
    for note in notes:
        _warn_once(note.kind, f"{note.message}; {note.hint}")
    return notes


def query_notes_of(pattern: str, answer: dict[str, Any]) -> tuple[Note, ...]:
    """Like `notes_of`, but warns once of each note: one misspelt field must not hide another."""
    notes = _parsed(answer.get("note_details", ()))
    for at, message in enumerate(answer["notes"]):
        hint = f"; {notes[at].hint}" if notes else ""
        _warn_once(message, f"the query of {pattern}: {message}{hint}")
    return notes


def _parsed(items: Iterable[dict[str, str]]) -> tuple[Note, ...]:
    return tuple(Note(item["kind"], item["path"], item["message"], item["hint"]) for item in items)


def _warn_once(key: str, text: str) -> None:
    if key in _given:
        return
    if len(_given) >= _WARNINGS_MAX:
        _given.clear()
    _given.add(key)
    _log.warning("%s", text)
