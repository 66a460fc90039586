"""Requests and answers, without IO.

A *plan* is a generator that yields requests and pauses. A driver executes each, and sends the
answer back or throws its `Error` in. So one plan serves the blocking and the async client.
"""

import json
import re
import ssl
import time
from collections.abc import Generator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import IO, Any, Literal
from urllib.parse import unquote, urlencode

import httpx

from ._bearer import REPEATED_BYTES_MAX, AsyncToken, headers_of
from ._errors import Error
from ._notes import notes_of
from ._paths import has_stray_slash
from ._proxies import proxy_of

TIMEOUT_S = 60.0
"""The default wait for the next bytes of an answer."""
CONNECT_S_MAX = 10.0
PIECE_BYTES_MAX = 64 << 10
_QUOTED_CHARACTERS_MAX = 200

_ENCODER = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))
_NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout, httpx.ProxyError)
_REFUSED_CERTIFICATE = re.compile(r"_ALERT_(\w*CERTIFICATE|UNKNOWN_CA)")
"""In TLS 1.3, a client learns at its first read that the server has refused its certificate."""
READ_FIRST = "the write may or may not have been applied: read before you repeat it"
WITH_DETAILS = "application/json; details=true"
"""Asks for the whole outcome of a write, although a retry gets less."""
_USE_DOTS = (
    'dots separate the steps of a path: write "cards.c1" or ["cards", "c1"], not "cards/c1"; '
    "in such a list, a label can have a slash"
)
_TOO_LARGE = {
    413: (
        "a proxy has refused the body of the request as too large",
        "send less at a time, or raise the proxy's limit (nginx: `client_max_body_size`)",
    ),
    414: (
        "the URL of the request is too long for a proxy or the node",
        (
            "shorten the path, `where` and `args`, or raise the proxy's limit "
            "(nginx: `large_client_header_buffers`)"
        ),
    ),
}
"""Cause and remedy, by the status of an answer that has no error of a node."""

type Lane = Literal["plain", "holder", "waiter"]
"""Each lane has its own bound, so that the renewal of a lock and the wait for one delay nothing."""
LANES: tuple[Lane, ...] = ("plain", "holder", "waiter")


@dataclass(slots=True)
class Request:
    method: str
    url: str
    options: dict[str, str | int | None] = field(default_factory=dict)
    """The query of the URL. An option that is `None` is left out."""
    headers: dict[str, str] = field(default_factory=dict)
    body: bytes | IO[bytes] | None = None
    into: IO[bytes] | None = None
    """Takes the body of a successful answer. `None`: that body is JSON."""
    timeout_s: float | None = None
    """Replaces the timeout of the client."""
    steps: list[dict[str, Any]] | None = None
    """The steps in the body. `None`: it is no transaction."""
    lane: Lane = "plain"
    is_retried: bool = True
    """`False`: it gets one attempt, because its plan decides on retries."""
    made_s: float = field(default_factory=time.time)
    """The wall time at which its plan has made it."""
    node: str = ""
    """The part of the URL before `url`. Empty: the first node of the client."""
    only_reads: bool = False
    """Whether it changes nothing, whatever its method."""
    token: str | None = None
    """The token of this attempt. `None`: the client has a fixed one, or nobody is signed in."""

    def attempt(self, node: str, headers: dict[str, str], timeout_s: float | None) -> Request:
        # `dataclasses.replace` is slower, and this runs for each request.
        return Request(
            self.method,
            self.url,
            self.options,
            headers,
            self.body,
            self.into,
            timeout_s,
            self.steps,
            self.lane,
            self.is_retried,
            self.made_s,
            node,
        )

    def target(self) -> str:
        """The URL with its query. A retry must have the same bytes, whichever way it takes."""
        options = [option for option in self.options.items() if option[1] is not None]
        return f"{self.url}?{urlencode(options)}" if options else self.url

    @property
    def is_conditional(self) -> bool:
        headers = self.headers
        return "acquire" in self.options or "If-Match" in headers or "If-None-Match" in headers

    @property
    def is_write(self) -> bool:
        return self.method != "GET" and not self.only_reads

    @property
    def is_repeatable(self) -> bool:
        """Whether it is sent again after a node has refused its token."""
        body = self.body or b""
        return isinstance(body, bytes) and len(body) <= REPEATED_BYTES_MAX

    def arguments(self) -> dict[str, Any]:
        """The arguments of httpx's `stream`, without the body."""
        return {
            "method": self.method,
            "url": self.node + self.target(),
            "headers": self.headers | headers_of(self.token),
            **({} if self.timeout_s is None else {"timeout": self.timeout_s}),
        }


@dataclass(frozen=True)
class Pause:
    seconds: float


@dataclass(slots=True)
class Reply:
    """A response whose body has been read."""

    status_code: int
    headers: Mapping[str, str]
    """By their names in lower case."""
    content: bytes


type Response = Reply | httpx.Response


@dataclass(slots=True)
class Answer:
    json: Any = None
    etag: str = ""
    """Its revision."""
    leader: str = ""
    """The name of the store's leader, if the node has passed a write on to it."""
    incomplete_until: str | None = None


type Plan[T] = Generator[Request | Pause, Answer, T]


def settings(
    urls: Sequence[str],
    token: AsyncToken,
    timeout_s: float,
    tls: ssl.SSLContext | None,
) -> dict[str, Any]:
    """The arguments of an httpx client, for `client_of`."""
    bases = [httpx.URL(url) for url in urls]
    for url, base in zip(urls, bases, strict=True):
        if base.scheme not in ("http", "https") or not base.host:
            raise ValueError(f"{url!r} is not a URL such as http://127.0.0.1:7480")
    has_tls = any(base.scheme == "https" for base in bases)
    return {
        "base_url": bases[0],
        # Without `auth`, httpx would replace the token by a user name in the URL.
        **({"auth": httpx.Auth()} if callable(token) else {"headers": headers_of(token)}),
        "timeout": httpx.Timeout(timeout_s, connect=min(timeout_s, CONNECT_S_MAX)),
        # Each client of a pool would load the certificates again.
        "verify": httpx.create_ssl_context(trust_env=has_tls) if tls is None else tls,
        "proxies": {base: proxy_of(base) for base in bases},
    }


def body_of(value: Any) -> bytes:
    return _ENCODER.encode(value).encode()


def answer_of(request: Request, response: Response) -> Answer:
    """Parses a response whose body has been read, or raises its error."""
    if not 200 <= response.status_code < 300:
        raise refusal(request, response)
    if header := response.headers.get("dhlrs-notes"):
        notes_of(json.loads(header))
    # A proxy that compresses an answer marks its tag as weak.
    etag = response.headers.get("etag", "").removeprefix("W/").strip('"').partition(";")[0]
    try:
        cut = response.headers.get("dhlrs-incomplete-until")
        leader = response.headers.get("dhlrs-leader", "")
        return Answer(json.loads(response.content), etag, leader, cut)
    except ValueError:
        raise foreign(request, response) from None


def is_stream(response: httpx.Response) -> bool:
    media_type: str = response.headers.get("content-type", "")
    return response.is_success and media_type.startswith("text/event-stream")


def refusal(request: Request, response: Response) -> Error:
    """The error in a response whose body has been read."""
    try:
        error = error_of(json.loads(response.content), response.status_code)
    except ValueError, KeyError, TypeError:
        return foreign(request, response)
    return with_path_hint(error, request.url, request.steps or [request.options])


def with_path_hint(error: Error, url: str, steps: Sequence[dict[str, Any]] = ()) -> Error:
    """Names the remedy for slashes in a path. The node's hint is about slashes in a label."""
    paths = [unquote(url.partition("?")[0].rpartition("/")[2])]
    paths += [step.get(name) or "" for step in steps for name in ("path", "to")]
    if error.kind in ("bad_address", "bad_input") and any(map(has_stray_slash, paths)):
        return Error(error.kind, error.message, _USE_DOTS, error.status)
    return error


def error_of(document: Any, status: int | None) -> Error:
    error = document["error"]
    return Error(error["kind"], error["message"], error["hint"], status)


def foreign(request: Request, response: Response) -> Error:
    status = response.status_code
    text = response.content.decode(errors="replace")
    message = f"status {status} with the body {text[:_QUOTED_CHARACTERS_MAX]!r}"
    if status in _TOO_LARGE:
        cause, remedy = _TOO_LARGE[status]
        return Error("bad_answer", f"{cause}: {message}", remedy, status)
    # A proxy also answers with 5xx if it has passed the write on.
    if request.is_write and status // 100 in (2, 5):
        return Error("outcome_unknown", message, READ_FIRST, status)
    return Error("bad_answer", message, "is this the address of `dhlrs serve --http`?", status)


def failure(request: Request, cause: httpx.RequestError) -> Error:
    """The error of a request that has no complete answer."""
    message = f"{request.method} {cause.request.url.copy_with(userinfo=b'')}: {cause!r}"
    if (
        not request.is_write
        or isinstance(cause, _NOT_SENT)
        or _REFUSED_CERTIFICATE.search(str(cause))
    ):
        return Error("unreachable", message)
    return Error("outcome_unknown", message, READ_FIRST)
