"""The operations of a store below `/v2`, as plans."""

import copy
import dataclasses
import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from decimal import Decimal
from typing import Any

from ._documents import decode, encode
from ._errors import Error
from ._notes import notes_of, query_notes_of
from ._paths import Address, Path, text_of
from ._plans import UPDATE_S, duration_of, found, revision_of, until_written, write, written_of
from ._protocol import Answer, Plan, Request, body_of
from ._records import (
    Appended,
    Condition,
    Document,
    Found,
    Listing,
    Lock,
    Patched,
    Record,
    Removed,
    Revision,
    with_outcome,
)
from ._row_files import marked, may_have_row_files, with_and_without_files
from ._steps import Step

_DEFAULT_ROWS_MAX = 1_000

_log = logging.getLogger("dhlrs")


def get(
    store: Address,
    /,
    path: Path = "",
    default: Any = None,
    *,
    at: datetime | str | None = None,
    reach: str | None = None,
    files: bool = False,
) -> Plan[Any]:
    """Reads a document. Returns `default` if it is missing.

    In a replicated store, `at` is a past time or history `stamp`, and `reach` is a `token` of
    another replica to wait for.

    With `files`, an attachment is `{"$file": {"name", "type", "size", "hash"}}`, and not `None`. A
    write with `files` accepts this object at the same path.
    """
    moment = encode(at)["$dt"] if isinstance(at, datetime) else at
    answer = yield from found(store, path, {"at": moment, "reach": reach, "files": _flag(files)})
    return default if answer is None else decode(answer.json)


def read(
    store: Address, /, path: Path = "", *, reach: str | None = None, files: bool = False
) -> Plan[Document | None]:
    """Reads as `get` does, with the revision for a later `only_if`."""
    answer = yield from found(store, path, {"reach": reach, "files": _flag(files)})
    if answer is None:
        return None
    return Document(decode(answer.json), Revision.parse(answer.etag), answer.notes)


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

    Without `limit`, it finds up to 1,000, and warns if more exist. `query_all` yields them all.
    """
    options: dict[str, str | int | None] = {
        "where": where,
        "args": _arguments(args),
        "sort": sort,
        "desc": _flag(desc),
        "limit": _DEFAULT_ROWS_MAX if limit is None else limit,
        "fields": (fields if isinstance(fields, str) else ",".join(fields)) or None,
        "count": _flag(count),
        "after": after,
        "files": _flag(files),
    }
    answer = yield Request("GET", store.url(pattern), options)
    result = found_of(pattern, answer.json, Revision.parse(answer.etag))
    if result.more and limit is None and after is None:
        warn_of_cut(pattern, result)
    return result


def first_page(query: dict[str, Any]) -> dict[str, Any]:
    """The options of the first query of `query_all`."""
    return {**query, "limit": query.get("limit") or _DEFAULT_ROWS_MAX}


def warn_of_cut(pattern: str, result: Found) -> None:
    _log.warning(
        "the query of %s ends after %d records, and more exist: use `query_all`, or give a `limit`",
        pattern,
        len(result.rows),
    )


def found_of(pattern: str, json: dict[str, Any], revision: Revision) -> Found:
    rows = [Record(row["path"], row["label"], decode(row["value"])) for row in json["rows"]]
    # A node of 47a1107 has only the cursor.
    more = json.get("more", json["after"] is not None)
    notes = query_notes_of(pattern, json)
    return Found(rows, json["count"], json["after"], json["notes"], revision, more, notes)


def remove_where(
    store: Address, /, pattern: str, where: str, *, args: Mapping[str, Any] | None = None
) -> Plan[Removed]:
    """Removes the records that match, unless they have changed meanwhile."""
    answer = yield Request("DELETE", store.url(pattern), {"where": where, "args": _arguments(args)})
    notes = query_notes_of(pattern, answer.json)
    return Removed(answer.json["removed"], answer.json["changed"], answer.json["notes"], notes)


def _flag(is_set: bool) -> str | None:
    return "" if is_set else None


def _arguments(args: Mapping[str, Any] | None) -> str:
    return body_of(encode(args or {})).decode()


def conflicts(store: Address, /, path: Path = "") -> Plan[Listing]:
    """Lists the concurrent values of a replicated store, as `dhlrs conflicts --json`."""
    answer = yield Request("GET", store.url(path), {"conflicts": ""})
    return Listing(decode(answer.json), answer.incomplete_until)


def restore_record(store: Address, /, path: Path, *, reason: str | None = None) -> Plan[Revision]:
    """Writes back the `record` of a conflict, and closes the conflict on all replicas."""
    return written_of((yield write("POST", store.url(path), "restore", None, None, reason)).json)


def dismiss_records(store: Address, /, path: Path, *, reason: str | None = None) -> Plan[Revision]:
    """Closes the conflicts of the removed records at and below a path. They stay removed."""
    return written_of((yield write("POST", store.url(path), "dismiss", None, None, reason)).json)


def why(store: Address, /, path: Path) -> Plan[list[dict[str, Any]]]:
    """Lists the rules and facts behind a conclusion."""
    return list((yield Request("GET", store.url(path), {"why": ""})).json)


def token(store: Address, /, path: Path = "") -> Plan[str]:
    """Returns a token for all changes in this replica. A scoped caller passes a `path`."""
    return str((yield Request("GET", store.url(path), {"token": ""})).json["token"])


def replace(
    store: Address,
    /,
    path: Path,
    value: Any,
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
    parts: bool = False,
    files: bool = False,
    base: Any = None,
    confirm: bool = False,
) -> Plan[Revision]:
    """Replaces a document. With `parts`, a large one may take several transactions.

    With `confirm`, a replica writes even the values that it already has.

    With `base`, the document that a form has read, it writes only the difference from it. It fails
    with `precondition_failed` if the record is gone, or if a changed field has got a third value.
    """
    flag = "parts" if parts else None
    body = encode(value if base is None else {"base": base, "value": value})
    request = write("PUT", store.url(path), flag, body, only_if, reason, ttl_s, files=_flag(files))
    request.options["base"] = _flag(base is not None)
    request.options["confirm"] = _flag(confirm)
    answer = yield request
    return written_of(answer.json)


def patch(
    store: Address,
    /,
    path: Path,
    changes: Mapping[str, Any],
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
    files: bool = False,
) -> Plan[Patched]:
    """Merges `changes` into an object, as one transaction. `None` removes, and lists replace."""
    answer = yield write(
        "PATCH", store.url(path), None, encode(changes), only_if, reason, ttl_s, files=_flag(files)
    )
    revision = revision_of(answer.json)
    patched = Patched(revision.incarnation, revision.number, answer.json.get("removed_files", []))
    return with_outcome(patched, answer.json)


def append(
    store: Address,
    /,
    path: Path,
    value: Any,
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
    list: bool = False,
    keyed: bool = False,
) -> Plan[Appended]:
    """Adds an item to a list, or a member under a new key to an object.

    A missing path becomes a list with `list`, and otherwise an object; `keyed` says that an object
    is meant.
    """
    flag = "list" if list else "keyed" if keyed else None
    request = write("POST", store.url(path), flag, encode(value), only_if, reason, ttl_s)
    return _appended((yield request))


def insert(
    store: Address,
    /,
    path: Path,
    value: Any,
    *,
    at: int | None = None,
    before: str | None = None,
    after: str | None = None,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
) -> Plan[Appended]:
    """Adds an item to the list at `path`, by default at its end.

    `at` is the index that the item has afterwards, and -1 the last. `before` and `after` take the
    label of another item. Give at most one of the three.
    """
    request = write("POST", store.url(path), None, encode(value), only_if, reason, ttl_s)
    request.options.update(at=at, before=before, after=after)
    return _appended((yield request))


def move(
    store: Address,
    /,
    path: Path,
    to: Path | None = None,
    *,
    at: int | None = None,
    before: str | None = None,
    after: str | None = None,
    only_if: Condition | None = None,
    reason: str | None = None,
) -> Plan[Appended]:
    """Moves the item at `path` within its list, or to the list `to`, placed as by `insert`.

    A numbered item gets a new label in another list.
    """
    request = write("POST", store.url(path), "move", None, only_if, reason)
    request.options.update(at=at, before=before, after=after)
    request.options["to"] = None if to is None else text_of(to)
    return _appended((yield dataclasses.replace(request, body=b"")))


def _appended(answer: Answer) -> Appended:
    return Appended(answer.json["label"], answer.json["path"], written_of(answer.json))


def add(
    store: Address,
    /,
    path: Path,
    amount: float | Decimal,
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
) -> Plan[Any]:
    """Adds to a number, and returns the sum. `None`: the store runs an earlier version."""
    answer = yield write("POST", store.url(path), "add", encode(amount), only_if, reason, ttl_s)
    notes_of(answer.json.get("notes", ()))
    return decode(answer.json.get("value"))


def expire(store: Address, /, path: Path, ttl_s: float | None) -> Plan[None]:
    """Sets the TTL of a bag node. `None` removes the TTL."""
    time = "never" if ttl_s is None else duration_of(ttl_s)
    yield Request("POST", store.url(path), {"expire": time})


def time_to_live(store: Address, /, path: Path) -> Plan[float | None]:
    """The seconds until a bag node expires. `None`: never. A missing one is an error."""
    ms = (yield Request("GET", store.url(path), {"ttl": ""})).json["ttl_ms"]
    return None if ms is None else float(ms) / 1_000


def transaction(
    store: Address,
    /,
    steps: Iterable[Step | Mapping[str, Any]],
    *,
    only_if: Lock | None = None,
    reason: str | None = None,
    files: bool = False,
) -> Plan[Revision]:
    """Applies all steps or none. A step can also be a dict with `op`, `path`, `value` and `if`."""
    body = [step.json if isinstance(step, Step) else _step(dict(step)) for step in steps]
    request = write(
        "POST", store.transactions_url(), None, body, only_if, reason, files=_flag(files)
    )
    answer = yield dataclasses.replace(request, steps=body)
    return written_of(answer.json)


def _step(step: dict[str, Any]) -> Any:
    if "if" in step:
        step["if"] = str(step["if"])
    if step.get("to") is not None:
        step["to"] = text_of(step["to"])
    return encode({**step, "path": text_of(step["path"])})


def update(
    store: Address,
    /,
    path: Path,
    function: Callable[[Any], Any],
    *,
    default: Any = None,
    reason: str | None = None,
    timeout_s: float = UPDATE_S,
    files: bool = False,
) -> Plan[Any]:
    """Writes `function(value)` by compare-and-swap, and returns the new value.

    After a concurrent write it retries, for up to `timeout_s`. If the path is missing, `function`
    gets a copy of `default`. Records keep their attributes and attachments.
    """

    def change(old: Answer | None, only_if: Condition) -> Plan[tuple[Any, Request]]:
        before = copy.deepcopy(default) if old is None else decode(old.json)
        row_files: list[Any] = []
        if old is not None and not files and may_have_row_files(before):
            before = marked(before, (yield from _described(store, path)), row_files)
        value = function(before)
        if value is None and isinstance(before, dict | list):
            raise TypeError("the function has returned None: return the changed value")
        body = value
        if row_files:
            body, value = with_and_without_files(value, row_files)
        flag = _flag(files or bool(row_files))
        return value, write(
            "PUT", store.url(path), "update", encode(body), only_if, reason, files=flag
        )

    return (yield from until_written(store, path, {"files": _flag(files)}, change, timeout_s))


def _described(store: Address, path: Path) -> Plan[Any]:
    try:
        return (yield from get(store, path, files=True))
    except Error as error:
        # A node of 0.1.1 does not know the option.
        if error.kind != "usage":
            raise
        return None
