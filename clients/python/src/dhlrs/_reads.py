"""The reads of a connection and of a store, as plans."""

import io
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import IO, Any

from . import _paths, _values
from ._documents import decode, encode
from ._errors import Error
from ._notes import query_notes_of
from ._paths import Address, Path
from ._protocol import Answer, Plan, Request, body_of
from ._records import Document, Found, Listing, Page, Record, Revision, Row

_DEFAULT_ROWS_MAX = 1_000


def document(url: str) -> Plan[dict[str, Any]]:
    answer = yield Request("GET", url)
    return dict(answer.json)


def get(
    store: Address,
    /,
    path: Path = "",
    default: Any = None,
    *,
    at: datetime | Revision | int | str | None = None,
    reach: str | None = None,
    files: bool = False,
) -> Plan[Any]:
    """Reads a document. Returns `default` if it is missing.

    `at` is a past time, a revision or a history `stamp`. In a replicated store, `reach` is a
    `token` of another replica to wait for.

    An attachment is `{"$file": {"name", "type", "size", "hash"}}`. `files` has no effect.
    """
    moment = encode(at)["$dt"] if isinstance(at, datetime) else None if at is None else str(at)
    answer = yield from found(store, path, {"at": moment, "reach": reach})
    return default if answer is None else decode(answer.json)


def read(
    store: Address, /, path: Path = "", *, reach: str | None = None, files: bool = False
) -> Plan[Document | None]:
    """Reads as `get` does, with the revision for a later `only_if`."""
    answer = yield from found(store, path, {"reach": reach})
    if answer is None:
        return None
    return Document(decode(answer.json), Revision.parse(answer.etag))


def found(store: Address, path: Path, options: dict[str, str | int | None]) -> Plan[Answer | None]:
    if _paths.is_pattern(path):
        raise ValueError(f"{path!r} is a pattern: use `query`")
    try:
        return (yield Request("GET", store.url(path), options))
    except Error as error:
        if error.kind != "missing":
            raise
        return None


def query(
    store: Address,
    /,
    pattern: str,
    *,
    where: str | None = None,
    args: Mapping[str, Any] | None = None,
    sort: str | None = None,
    desc: bool = False,
    limit: int | None = None,
    fields: Sequence[str] = (),
    count: bool = False,
    after: str | None = None,
    files: bool = False,
) -> Plan[Found]:
    """Finds up to `limit` records at a pattern such as `orders.*`, at most 10,000.

    `where` is an expression such as `total > $least`, and `args` has the values of its `$names`.
    `count` also counts all matches. `after` is the cursor of an earlier result.

    Without `limit`, it finds all matches, and fails beyond 10,000. `query_all` has no such bound.
    """
    options: dict[str, str | int | None] = {
        "where": where,
        "args": arguments_of(args),
        "sort": sort,
        "desc": flag_of(desc),
        "limit": limit,
        "fields": (fields if isinstance(fields, str) else ",".join(fields)) or None,
        "count": flag_of(count),
        "after": after,
    }
    answer = yield Request("GET", store.url(pattern), options)
    return found_of(pattern, answer.json, Revision.parse(answer.etag))


class Pages:
    """The queries of `query_all`."""

    def __init__(self, query: dict[str, Any]) -> None:
        self.options: dict[str, Any] = {**query, "limit": query.get("limit") or _DEFAULT_ROWS_MAX}
        """The options of the next query. Empty after the last page."""
        self._seen: set[tuple[str | None, str]] = set()

    def take(self, found: Found) -> list[Record]:
        """Returns the new rows. A record whose sort value changes can move to a later page."""
        rows = [row for row in found.rows if (row.store, row.path) not in self._seen]
        if self.options.get("sort"):
            self._seen.update((row.store, row.path) for row in rows)
        self.options = {**self.options, "after": found.after} if found.after else {}
        return rows


def found_of(pattern: str, json: dict[str, Any], revision: Revision) -> Found:
    rows = [
        Record(row["path"], row["label"], decode(row["value"]), store=row.get("store"))
        for row in json["rows"]
    ]
    notes = query_notes_of(pattern, json)
    return Found(rows, json["count"], json["after"], json["notes"], revision, json["more"], notes)


def children(
    store: Address, /, path: Path = "", *, after: str | None = None, limit: int | None = None
) -> Plan[Page]:
    """Lists up to `limit` children of a bag, at most 1,000, from the cursor `after`."""
    answer = yield Request("GET", store.url(path), {"children": "", "after": after, "limit": limit})
    bag = answer.json["node"]["path"]
    prefix = f"{bag}." if bag else ""
    rows = [_row(row, prefix + _paths.text_of([row["label"]])) for row in answer.json["rows"]]
    return Page(rows, answer.json["after"])


def matches(store: Address, /, pattern: str) -> Plan[list[Row]]:
    """Finds the matches of a pattern, at one revision."""
    if not _paths.is_pattern(pattern):
        raise ValueError(f"{pattern!r} is not a pattern, because it has no `*`: use `get`")
    answer = yield Request("GET", store.url(pattern))
    return [_row(row, row["path"]) for row in answer.json]


def _row(row: dict[str, Any], path: str) -> Row:
    attrs = _values.decode_attributes(row["attrs"])
    value = dict(attrs) if row["type"] == "attributes" else _values.decode(row["value"])
    return Row(
        path, row.get("label"), value, attrs, row["children"], row["changed"], revision_of(row)
    )


def history(
    store: Address,
    /,
    path: Path = "",
    *,
    siblings: bool = False,
    before: str | None = None,
    limit: int | None = None,
) -> Plan[Listing]:
    """Lists up to 1,000 entries of the history, the newest first, as `dhlrs log --json`.

    `before` is the `stamp` of an entry. In a replicated store, `siblings` lists only the
    concurrent values. With a scope, only your own entries have `principal` and `reason`.
    """
    answer = yield Request(
        "GET",
        store.url(path),
        {"history": "", "siblings": flag_of(siblings), "before": before, "limit": limit},
    )
    events = (
        event | {name: _values.decode(event[name]) for name in ("value", "old") if name in event}
        for event in answer.json
    )
    return Listing(events, answer.incomplete_until)


def conflicts(store: Address, /, path: Path = "") -> Plan[Listing]:
    """Lists the concurrent values of a replicated store, as `dhlrs conflicts --json`."""
    answer = yield Request("GET", store.url(path), {"conflicts": ""})
    return Listing(decode(answer.json), answer.incomplete_until)


def why(store: Address, /, path: Path) -> Plan[list[dict[str, Any]]]:
    """Lists the rules and facts behind a conclusion."""
    return list((yield Request("GET", store.url(path), {"why": ""})).json)


def token(store: Address, /, path: Path = "") -> Plan[str]:
    """Returns a token for all changes in this replica. A scoped caller passes a `path`."""
    return str((yield Request("GET", store.url(path), {"token": ""})).json["token"])


def time_to_live(store: Address, /, path: Path) -> Plan[float | None]:
    """The seconds until a bag node expires. `None`: never. A missing one is an error."""
    ms = (yield Request("GET", store.url(path), {"ttl": ""})).json["ttl_ms"]
    return None if ms is None else float(ms) / 1_000


def fetch(store: Address, /, path: Path, *, hash: str | None = None) -> Plan[bytes]:
    """Downloads an attachment into memory. `hash` selects a file of the conflict at `path`."""
    content = io.BytesIO()
    yield from fetch_into(store, path, content, hash=hash)
    return content.getvalue()


def fetch_into(
    store: Address, /, path: Path, file: IO[bytes], *, hash: str | None = None
) -> Plan[None]:
    """Streams an attachment into a binary file. After an error, the file may have a part of it."""
    yield Request("GET", store.url(path), {"attachment": "", "hash": hash}, into=file)


def flag_of(is_set: bool) -> str | None:
    return "" if is_set else None


def arguments_of(args: Mapping[str, Any] | None) -> str:
    return body_of(encode(args or {})).decode()


def revision_of(fields: dict[str, Any]) -> Revision:
    return Revision(fields["incarnation"], fields["revision"])
