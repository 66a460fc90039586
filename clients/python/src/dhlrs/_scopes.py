"""The branches that a write can touch. No IO."""

import enum

from ._paths import Address, fixed_labels, text_of
from ._protocol import Request

type Branch = tuple[str, ...]
"""The URL of a store, and the labels from its root."""


class Access(enum.Enum):
    """Two writes can share a branch if both have the same access, other than `EXCLUSIVE`.

    `NUMBERED` and `NAMED` are writes below the branch. They differ because a number can reach a
    named item of a list.
    """

    NUMBERED = enum.auto()
    NAMED = enum.auto()
    ADD = enum.auto()
    EXCLUSIVE = enum.auto()


type Scope = dict[Branch, Access]


def scope_of(store: Address, request: Request) -> Scope:
    """The scope of the write whose first request this is."""
    is_add = "add" in request.options and not request.is_conditional
    own = Access.ADD if is_add else Access.EXCLUSIVE
    scope: Scope = {}
    for labels in _targets(store, request):
        branch = (store.root_url, *labels)
        above = [Access.NUMBERED if label.isdecimal() else Access.NAMED for label in labels]
        for length, access in enumerate([*above, own], 1):
            if scope.setdefault(branch[:length], access) is not access:
                scope[branch[:length]] = Access.EXCLUSIVE
    return scope


def _targets(store: Address, request: Request) -> list[list[str]]:
    steps = request.steps
    if steps is None:
        op = "remove" if request.method == "DELETE" else None
        steps = [{"op": op, "path": store.path_of(request.url)}]
    targets = []
    for step in steps:
        # A move changes the list around its item.
        labels = fixed_labels(text_of(step.get("path", "")), of_parent=step.get("op") == "move")
        # If a removed number is a position, the later items get new ones.
        if step.get("op") == "remove" and labels and labels[-1].isdecimal():
            labels = labels[:-1]
        targets.append(labels)
        if step.get("to") is not None:
            targets.append(fixed_labels(text_of(step["to"])))
    return targets
