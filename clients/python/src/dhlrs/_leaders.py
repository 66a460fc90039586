"""The search for the URL of each strong store's leader. No IO."""

import re
from collections.abc import Sequence

_STORE = re.compile(r"/v2/stores/([^/]+)")


class Leaders:
    """Each node is tried once for each leader. `path` is that of a request to the store."""

    def __init__(self, urls: Sequence[str]) -> None:
        self._urls = urls
        self._known: dict[str, tuple[str, Sequence[str]]] = {}
        """For each store, the name of its leader, and the nodes that may be it."""

    def candidate(self, path: str) -> str | None:
        store = _STORE.match(path) if self._known else None
        known = self._known.get(store[1]) if store else None
        return known[1][0] if known and known[1] else None

    def rule_out(self, path: str, node: str, leader: str | None = None) -> None:
        """Notes that a node has named another leader. `None`: the node has failed."""
        if store := _STORE.match(path):
            name, candidates = self._known.get(store[1], ("", ()))
            if leader and leader != name:
                # The nodes before this one may have failed, so they come last.
                at = self._urls.index(node)
                name, candidates = leader, [*self._urls[at:], *self._urls[:at]]
            self._known[store[1]] = name, [url for url in candidates if url != node]
