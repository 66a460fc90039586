"""The client's side of `?patch`: it keeps the node's JSON, and applies each JSON Patch to it.

Callers get only copies of that JSON, because `decode` copies.
"""

from typing import Any, override

from httpx_sse import ServerSentEvent

from ._paths import fixed_labels


class Lists:
    """The outermost lists of a watched document, whose path has `depth` labels."""

    def __init__(self, depth: int) -> None:
        self._depth = depth
        self._tree: dict[str, Any] = {}
        """The members that are or contain lists. The document is the member `""`."""

    def take_state(self, json: Any) -> None:
        self._tree = _lists_of({"": json}) or {}

    def take_change(self, entry: dict[str, Any]) -> Any:
        """Returns the new value at the path of the entry."""
        labels = ["", *fixed_labels(entry["path"])[self._depth :]]
        value = entry.get("value")
        if "patch" in entry:
            value = self._tree
            for label in labels:
                value = value[label]
            value = _patched(value, entry["patch"])
        _keep(self._tree, labels, _lists_of(value))
        return value


def _lists_of(json: Any) -> Any:
    """`None`: the JSON has no list."""
    if not isinstance(json, dict):
        return json if isinstance(json, list) else None
    inner = {key: lists for key, own in json.items() if (lists := _lists_of(own)) is not None}
    return inner or None


def _keep(bag: dict[str, Any], labels: list[str], lists: Any) -> None:
    old = bag.pop(labels[0], None)
    if labels[1:]:
        child = old if isinstance(old, dict) else {}
        _keep(child, labels[1:], lists)
        lists = child or None
    if lists is not None:
        bag[labels[0]] = lists


class _State(ServerSentEvent):
    def __init__(self, revision: str, json: Any) -> None:
        super().__init__("state", id=revision)
        self._json = json

    @override
    def json(self) -> Any:
        return self._json


class Document:
    """A followed document."""

    def __init__(self) -> None:
        self._last = ServerSentEvent()

    def state_after(self, event: ServerSentEvent) -> ServerSentEvent:
        if event.event == "change":
            event = _State(event.id, _patched(self._last.json(), event.json()[0]["patch"]))
        self._last = event
        return event


def _patched(json: Any, patch: list[dict[str, Any]]) -> Any:
    """Returns a new container, which shares its unchanged parts with `json`."""
    top = json.copy()
    for operation in patch:
        op, value = operation["op"], operation.get("value")
        steps = operation["path"].split("/")[1:]
        *above, key = (step.replace("~1", "/").replace("~0", "~") for step in steps)
        parent = top
        for step in above:
            at = int(step) if isinstance(parent, list) else step
            parent[at] = parent[at].copy()
            parent = parent[at]
        at = int(key) if isinstance(parent, list) else key
        if op == "remove":
            del parent[at]
        elif op == "move":
            # The node moves an item only within its list.
            parent.insert(at, parent.pop(int(operation["from"].rpartition("/")[2])))
        elif op == "add" and isinstance(parent, list):
            parent.insert(int(key), value)
        else:
            parent[at] = value
    return top


def is_same(a: Any, b: Any) -> bool:
    """Whether two parsed texts are equal, also in their types and in the order of their keys."""
    if a is b or type(a) is not type(b):
        return a is b
    if isinstance(a, dict):
        return list(a) == list(b) and all(map(is_same, a.values(), b.values(), strict=True))
    if isinstance(a, list):
        return len(a) == len(b) and all(map(is_same, a, b, strict=True))
    # `0.0` equals `-0.0`.
    return repr(a) == repr(b) if isinstance(a, float) else bool(a == b)
