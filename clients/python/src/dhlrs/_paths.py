"""Paths and store addresses, and their URLs."""

import json
import re
from collections.abc import Sequence
from urllib.parse import quote, unquote
from uuid import UUID

from ._values import checked_label

type Path = str | Sequence[str | UUID]
"""A string in command-line syntax, or a list of labels, which need no escapes."""

_PLAIN = re.compile(r"[\w-]+(?:\.[\w-]+)*", re.ASCII)
"""The usual path, which needs neither escapes nor percent-encoding."""
_SYNTAX = re.compile(r"[./#?*~&=\\]")
_ESCAPED = re.compile(r"\\.", re.DOTALL)
_STEP = re.compile(r"(?:\\.|[^.\\])+", re.DOTALL)
_BEFORE_ATTRIBUTES = re.compile(r"(?:\\.|[^?\\])*", re.DOTALL)
_SEARCHING = re.compile(r"[#*~]")
_UPWARDS = re.compile(r"\.\./|/parent\b|#parent\b")


def path_of(labels: Sequence[str | UUID]) -> str:
    """The path of a list of labels, with escapes, as in `path_of(["orders", user]) + ".*"`."""
    # Returned unchanged, a label such as `*` would match the records of all users.
    if isinstance(labels, str):
        raise TypeError(f"`path_of` takes a list of labels: write [{labels!r}]")
    return text_of(labels)


def text_of(path: Path) -> str:
    if isinstance(path, str):
        return path
    # A list of one empty label would name the root.
    if "" in path:
        raise ValueError(f"the path {path!r} has an empty label")
    return ".".join(_SYNTAX.sub(r"\\\g<0>", checked_label(label)) for label in path)


def json_of(path: Path) -> str | list[str]:
    """A path in a step of a transaction. Labels stay a list, which has only one reading."""
    text = text_of(path)
    return text if isinstance(path, str) else [checked_label(label) for label in path]


def option_of(path: Path) -> str:
    """A path in an option of a URL."""
    return json.dumps(json_of(path)) if not isinstance(path, str) and path[1:] else text_of(path)


def is_pattern(path: Path) -> bool:
    return "*" in path and "*" in _unescaped(path)


def names_attributes(path: Path) -> bool:
    return "?" in _unescaped(path)


def has_only_labels(path: str) -> bool:
    return not re.search(r"[#*~?/]", _unescaped(path))


def has_stray_slash(path: str) -> bool:
    return "/" in _UPWARDS.sub("", _unescaped(path))


def fixed_labels(path: str, *, of_parent: bool = False) -> list[str]:
    """The labels of a branch that contains the target of a path, whatever the store holds."""
    if not of_parent and _PLAIN.fullmatch(path):
        return path.split(".")
    if _UPWARDS.search(_unescaped(path)):
        return []
    steps = _STEP.findall(_BEFORE_ATTRIBUTES.findall(path)[0])
    labels = []
    for step in steps[:-1] if of_parent else steps:
        if _SEARCHING.search(_unescaped(step)):
            break
        labels.append(_ESCAPED.sub(lambda escape: escape[0][1], step))
    return labels


def _unescaped(path: Path) -> str:
    """The text of a path, in which each remaining special character is syntax."""
    return _ESCAPED.sub("_", text_of(path))


class Address:
    """A store of the client's node, `STORE`, or of another one, `MACHINE/PROCESS/STORE`."""

    def __init__(self, text: str) -> None:
        *node, self._store = parts = [_segment(part) for part in text.split("/")]
        if len(parts) not in (1, 3) or "" in parts:
            raise ValueError(f"{text!r} is neither STORE nor MACHINE/PROCESS/STORE")
        self._node = "/".join(["/v2/nodes", *node]) if node else "/v2"
        self.root_url = f"{self._node}/stores/{self._store}"

    def url(self, path: Path) -> str:
        """A list has one segment for each label, so that it has only one reading."""
        steps = [path] if isinstance(path, str) else _STEP.findall(text_of(path))
        return "/".join([self.root_url, *map(_segment, steps)]).removesuffix("/")

    def path_of(self, url: str) -> str:
        """The inverse of `url`."""
        return unquote(url.removeprefix(self.root_url).removeprefix("/").replace("/", "."))

    def transactions_url(self) -> str:
        return f"{self._node}/transactions/{self._store}"

    def work_url(self, function: str) -> str:
        if self._node != "/v2":
            raise ValueError("a worker must connect to the node that has the rule store")
        return f"/v2/rules/{self._store}/workers/{_segment(function)}"


def _segment(text: str) -> str:
    if _PLAIN.fullmatch(text):
        return text
    # httpx resolves `.` and `..`, so a write to them would go to another URL.
    if text in (".", ".."):
        return text.replace(".", "%2E")
    return quote(text, safe="")
