"""Writes and reads of documents over HTTP, for `load.run`."""

import json

from load import KEYS, NUMBERS, Call, HttpConnection

STORE = "/v2/stores/main"
# The length of the list whose items are moved.
LIST_ITEMS = 2_000
MOVE = {"op": "move", "path": "list.#0", "at": 5}


def order(number: int) -> dict[str, object]:
    """A record with a list. Each number changes one field and one item."""
    lines = [{"id": f"l{n}", "item": "tea", "count": n or number} for n in range(3)]
    return {"status": "new", "total": number, "tags": ["a", "b"], "lines": lines}


def first_documents() -> dict[str, object]:
    """The documents that the calls need, by URL."""
    return {
        f"{STORE}/orders": {f"o{n}": order(n) for n in range(KEYS)},
        f"{STORE}/list": [{"id": f"i{n}", "done": False} for n in range(LIST_ITEMS)],
    }


class DocumentConnection(HttpConnection):
    """Uses the record with its own number, so that no client conflicts with another."""

    def __init__(self, port: int, call: Call, client: int) -> None:
        super().__init__(port, call, STORE)
        self.url = f"{STORE}/orders/o{client % KEYS}"

    def send(self, calls: int) -> None:
        if calls:
            method, url, document = self.request(next(NUMBERS))
            body = "" if document is None else json.dumps(document)
            head = f"{method} {url} HTTP/1.1\r\nHost: localhost\r\n"
            length = f"Content-Length: {len(body)}\r\n\r\n"
            self.socket.sendall((head + length + body).encode())

    def request(self, number: int) -> tuple[str, str, object]:
        if self.call == "put record":
            return "PUT", self.url, order(number)
        if self.call == "update record":
            return "PUT", f"{self.url}?update", order(number)
        if self.call == "patch record":
            return "PATCH", self.url, {"total": number}
        if self.call == "get record":
            return "GET", self.url, None
        moves = [MOVE] * (2 if self.call == "two moves" else 1)
        return "POST", "/v2/transactions/main", moves
