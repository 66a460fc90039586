"""Small requests without httpx, which takes many times as long as a node.

httpx keeps files, streams, proxies and cookies.
"""

import select
import ssl
import sys
import time
import zlib
from dataclasses import dataclass
from types import FunctionType
from typing import Any, NoReturn

import httpcore
import httpx

from ._bearer import REPEATED_BYTES_MAX, headers_of
from ._pool import Pool
from ._protocol import Answer, Reply, Request, answer_of, failure

try:
    import httptools
except ImportError:
    # It has no wheel for this platform.
    _HAS_PARSER = False
else:
    _HAS_PARSER = True

_IDLE_S_MAX = 4.0
"""A node closes an idle socket after 10 s, and many proxies do after 5 s."""
_HEAD_BYTES_MAX = 256 << 10
_PACKAGES = {"httpx", "httpx._transports", "httpcore._sync", "httpcore._async"}
_HOOKS = (
    (httpx.Client, "send"),
    (httpx.Client, "_transport_for_url"),
    (httpx.AsyncClient, "send"),
    (httpx.HTTPTransport, "handle_request"),
    (httpx.AsyncHTTPTransport, "handle_async_request"),
    (httpcore.ConnectionPool, "handle_request"),
    (httpcore.AsyncConnectionPool, "handle_async_request"),
)


def is_httpx_hooked() -> bool:
    """Whether a mock or a tracer expects to see each call in httpx."""
    for owner, name in _HOOKS:
        method = getattr(owner, name, None)
        if (
            type(method) is not FunctionType
            or method.__globals__.get("__package__") not in _PACKAGES
        ):
            return True
    return False


def is_reusable(descriptor: int, used_s: float) -> bool:
    """Whether an idle socket is still open. `used_s` is a wall time, which counts a sleep too."""
    if descriptor < 0 or abs(time.time() - used_s) > _IDLE_S_MAX:
        return False
    if sys.platform == "win32" or not hasattr(select, "poll"):
        return not select.select([descriptor], [], [], 0)[0]
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    return not poll.poll(0)


@dataclass(frozen=True, eq=False)
class Origin:
    """One node, or its proxy."""

    url: httpx.URL
    host: str
    port: int
    tls: ssl.SSLContext | None
    prefix: str
    headers: str


@dataclass(slots=True)
class Exchange:
    """One attempt of a request."""

    request: Request
    origin: Origin
    message: bytes
    connect_s: float | None
    read_s: float | None

    def httpx_request(self) -> httpx.Request:
        target = self.origin.prefix + self.request.target()
        return httpx.Request(
            self.request.method, self.origin.url.copy_with(raw_path=target.encode())
        )

    def fail(self, cause: Exception, *, was_sent: bool) -> NoReturn:
        """Raises the error that httpx would have caused."""
        if isinstance(cause, TimeoutError):
            kind: type[httpx.RequestError] = httpx.ReadTimeout if was_sent else httpx.ConnectTimeout
        else:
            kind = httpx.ReadError if was_sent else httpx.ConnectError
        translated = kind(str(cause), request=self.httpx_request())
        translated.__cause__ = cause
        raise failure(self.request, translated) from translated


class Direct:
    """Encodes the requests that need nothing of httpx."""

    def __init__(self, settings: dict[str, Any], pool: Pool[Any]) -> None:
        self._settings = settings
        self._pool = pool
        self._headers: dict[str, str] = settings.get("headers", {})
        self._origins: dict[str, Origin | None] = {}
        self._is_possible = _HAS_PARSER and not any(settings["proxies"].values())

    def prepare(self, request: Request) -> Exchange | None:
        """`None`: httpx must send it."""
        body = b"" if request.body is None else request.body
        if (
            not isinstance(body, bytes)
            or len(body) > REPEATED_BYTES_MAX
            or request.into is not None
        ):
            return None
        if not self._is_possible or self._pool.is_closed or self._pool.cookies or is_httpx_hooked():
            return None
        if request.node not in self._origins:
            self._origins[request.node] = self._origin(request.node)
        origin = self._origins[request.node]
        target = request.target()
        if origin is None or len(target) > REPEATED_BYTES_MAX:
            return None
        head = f"{request.method} {origin.prefix}{target} HTTP/1.1\r\n{origin.headers}"
        for name, value in (request.headers | self._headers | headers_of(request.token)).items():
            if not (value.isascii() and value.isprintable()):
                return None
            head += f"{name}: {value}\r\n"
        head += "\r\n" if request.method == "GET" else f"Content-Length: {len(body)}\r\n\r\n"
        timeout = self._settings["timeout"]
        own_s = request.timeout_s
        return Exchange(
            request,
            origin,
            head.encode() + body,
            own_s or timeout.connect,
            own_s or timeout.read,
        )

    def answer(self, exchange: Exchange, reply: Reply) -> Answer:
        if cookies := reply.headers.get("set-cookie"):
            lines = [(b"Set-Cookie", line) for line in cookies.encode("latin-1").split(b"\n")]
            response = httpx.Response(
                reply.status_code, headers=lines, request=exchange.httpx_request()
            )
            httpx.Cookies(self._pool.cookies).extract_cookies(response)
        return answer_of(exchange.request, reply)

    def _origin(self, node: str) -> Origin | None:
        url = httpx.URL(node or self._settings["base_url"])
        tls = self._settings["verify"] if url.scheme == "https" else None
        if url.userinfo or url.query or url.fragment or not isinstance(tls, ssl.SSLContext | None):
            return None
        if tls:
            tls.set_alpn_protocols(["http/1.1"])
        headers = f"Host: {url.netloc.decode()}\r\nUser-Agent: dhlrs\r\nAccept-Encoding: gzip\r\n"
        port = url.port or (443 if tls else 80)
        return Origin(
            url, url.raw_host.decode(), port, tls, url.raw_path.decode().rstrip("/"), headers
        )


class Reader:
    """Collects the replies on one socket. The methods `on_…` are the callbacks of the parser."""

    def __init__(self) -> None:
        self.keeps_alive = False
        self._parser = httptools.HttpResponseParser(self)
        self._replies: list[Reply] = []
        self._begin()

    def feed(self, data: bytes) -> Reply | None:
        """Empty `data` is the end of the stream. `None`: the reply is incomplete."""
        if not self._status:
            if self._head_bytes > _HEAD_BYTES_MAX:
                raise ConnectionError(f"the headers have more than {_HEAD_BYTES_MAX} bytes")
            self._head_bytes += len(data)
        try:
            if data:
                self._parser.feed_data(data)
            elif self._status >= 200 and self._headers.keys().isdisjoint(
                ["content-length", "transfer-encoding"]
            ):
                self.on_message_complete()
            else:
                raise ConnectionError("the connection was closed before the end of the answer")
        except (httptools.HttpParserError, httptools.HttpParserUpgrade, zlib.error) as cause:
            raise ConnectionError(f"the answer is not valid HTTP: {cause}") from cause
        if not self._replies:
            return None
        # The next request must not get a surplus reply.
        self.keeps_alive &= len(self._replies) == 1 and not self._has_begun
        return self._replies.pop(0)

    def on_message_begin(self) -> None:
        self._has_begun = True

    def on_header(self, name: bytes, value: bytes) -> None:
        key = name.decode().lower()
        text = value.decode("latin-1")
        self._headers[key] = f"{self._headers[key]}\n{text}" if key in self._headers else text

    def on_headers_complete(self) -> None:
        self._status = self._parser.get_status_code()
        self.keeps_alive = self._parser.should_keep_alive()

    def on_body(self, body: bytes) -> None:
        self._pieces.append(body)

    def on_message_complete(self) -> None:
        content = b"".join(self._pieces)
        if content and self._headers.get("content-encoding") == "gzip":
            content = zlib.decompress(content, zlib.MAX_WBITS | 16)
        if self._status >= 200:
            self._replies.append(Reply(self._status, self._headers, content))
        self._begin()

    def _begin(self) -> None:
        self._has_begun = False
        self._status = 0
        self._head_bytes = 0
        self._headers: dict[str, str] = {}
        self._pieces: list[bytes] = []
