"""Waiters of one lock, for `load.run`. A call takes the lock and releases it at once."""

import secrets

from load import Connection, EtcdConnection, grpc_headers, sized

TTL_S = 60


class HttpWaiter(Connection):
    def __init__(self, port: int, store: str) -> None:
        super().__init__(port, "lock", 1)
        self.url = f"{store}/turn"
        self.holder = ""
        self.holds = False

    def send(self, calls: int) -> None:
        if calls:
            self.holder = f"holder-{secrets.token_hex(8)}"
            self.ask()

    def ask(self) -> None:
        self.request("PUT", f"acquire&ttl={TTL_S}s", f'{{"{self.holder}":"bench"}}')

    def request(self, method: str, query: str, body: str) -> None:
        head = f"{method} {self.url}?{query} HTTP/1.1\r\nHost: localhost\r\n"
        self.socket.sendall(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def take_answers(self) -> int:
        # Only a body ends with a bare line feed.
        if not self.unread.endswith(b"\n") or self.unread.endswith(b"\r\n"):
            return 0
        answer = self.unread.decode()
        self.unread = b""
        if answer.startswith("HTTP/1.1 412") and not self.holds:
            self.ask()
            return 0
        if not answer.startswith("HTTP/1.1 200"):
            raise ConnectionError(answer)
        self.holds = not self.holds
        if self.holds:
            self.request("DELETE", f"lock=turn.{self.holder}", "")
        return int(not self.holds)


class EtcdWaiter(EtcdConnection):
    """It uses the lock service, with one lease for all its calls."""

    def __init__(self, port: int, lease: int) -> None:
        super().__init__(port, "lock", 1)
        self.lease = lease
        self.holds = False

    def send(self, calls: int) -> None:
        if calls:
            name = b"\x0a" + sized(b"turn")
            self.request(b"Lock", name + b"\x10" + varint(self.lease))
        super().send(0)

    def request(self, method: bytes, message: bytes) -> None:
        headers = grpc_headers(b"/v3lockpb.Lock/" + method).items()
        self.begin(b"".join(b"\0" + sized(n) + sized(v) for n, v in headers), message)

    def take_answers(self) -> int:
        if not super().take_answers():
            return 0
        self.holds = not self.holds
        if self.holds:
            self.request(b"Unlock", b"\x0a" + sized(b"turn/%x" % self.lease))
        return int(not self.holds)


def varint(number: int) -> bytes:
    rest, low = divmod(number, 128)
    return bytes([low + 128]) + varint(rest) if rest else bytes([low])
