"""The operations of a store below `/v2`, as plans."""

import copy
import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from decimal import Decimal
from typing import Any

from ._documents import decode, encode
from ._paths import Address, Path, text_of
from ._plans import UPDATE_S, duration_of, found, revision_of, until_written, write
from ._protocol import Answer, Plan, Request, body_of
from ._records import Appended, Condition, Document, Found, Lock, Record, Removed, Revision
from ._steps import Step

_log = logging.getLogger("dhlrs")


def get(
    store: Address,
    /,
    path: Path = "",
    default: Any = None,
    *,
    at: datetime | str | None = None,
    reach: str | None = None,
) -> Plan[Any]:
    """Reads a document. Returns `default` if it is missing.

    In a replicated store, `at` is a time or a stamp in the past, and `reach` a `token` of another
    copy to wait for.
    """
    moment = encode(at)["$dt"] if isinstance(at, datetime) else at
    answer = yield from found(store, path, {"at": moment, "reach": reach})
    return default if answer is None else decode(answer.json)


def read(store: Address, /, path: Path = "", *, reach: str | None = None) -> Plan[Document | None]:
    """Reads as `get` does, with the revision for a later `only_if`."""
    answer = yield from found(store, path, {"reach": reach})
    return None if answer is None else Document(decode(answer.json), Revision.parse(answer.etag))


def query(
    store: Address,
    /,
    pattern: str,
    *,
    where: str | None = None,
    args: Mapping[str, Any] | None = None,
    sort: str | None = None,
    desc: bool = False,
    limit: int = 1_000,
    fields: Sequence[str] = (),
    count: bool = False,
    after: str | None = None,
) -> Plan[Found]:
    """Finds up to `limit` records at a pattern such as `orders.*`, at most 10,000.

    `where` is an expression such as `total > $least`, and `args` has the values of its `$names`.
    `count` also counts all matches. `after` is the cursor of an earlier result.
    """
    options: dict[str, str | int | None] = {
        "where": where,
        "args": _arguments(args),
        "sort": sort,
        "desc": "" if desc else None,
        "limit": limit,
        "fields": (fields if isinstance(fields, str) else ",".join(fields)) or None,
        "count": "" if count else None,
        "after": after,
    }
    answer = yield Request("GET", store.url(pattern), options)
    for note in answer.json["notes"]:
        _log.warning("the query of %s: %s", pattern, note)
    return found_of(answer.json, Revision.parse(answer.etag))


def found_of(json: dict[str, Any], revision: Revision) -> Found:
    rows = [Record(row["path"], row["label"], decode(row["value"])) for row in json["rows"]]
    return Found(rows, json["count"], json["after"], json["notes"], revision)


def remove_where(
    store: Address, /, pattern: str, where: str, *, args: Mapping[str, Any] | None = None
) -> Plan[Removed]:
    """Removes the records that match, unless they have changed meanwhile."""
    answer = yield Request("DELETE", store.url(pattern), {"where": where, "args": _arguments(args)})
    return Removed(answer.json["removed"], answer.json["changed"], answer.json["notes"])


def _arguments(args: Mapping[str, Any] | None) -> str:
    return body_of(encode(args or {})).decode()


def conflicts(store: Address, /, path: Path = "") -> Plan[list[dict[str, Any]]]:
    """Lists the concurrent values of a replicated store, as `dhlrs conflicts --json`."""
    return list(decode((yield Request("GET", store.url(path), {"conflicts": ""})).json))


def why(store: Address, /, path: Path) -> Plan[list[dict[str, Any]]]:
    """Lists the rules and facts behind a conclusion."""
    return list((yield Request("GET", store.url(path), {"why": ""})).json)


def token(store: Address, /, path: Path = "") -> Plan[str]:
    """Stands for all changes that this copy has. An access token with places names one."""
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
) -> Plan[Revision]:
    """Replaces a document. With `parts`, a large one may take several transactions."""
    flag = "parts" if parts else None
    answer = yield write("PUT", store.url(path), flag, encode(value), only_if, reason, ttl_s)
    return revision_of(answer.json)


def patch(
    store: Address,
    /,
    path: Path,
    changes: Mapping[str, Any],
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
) -> Plan[Revision]:
    """Merges `changes` into an object, as one transaction. `None` removes, and lists replace."""
    answer = yield write("PATCH", store.url(path), None, encode(changes), only_if, reason, ttl_s)
    return revision_of(answer.json)


def append(
    store: Address,
    /,
    path: Path,
    value: Any,
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
) -> Plan[Appended]:
    """Adds an item to a list, or a member under a new key to an object."""
    answer = yield write("POST", store.url(path), None, encode(value), only_if, reason, ttl_s)
    return Appended(answer.json["label"], answer.json["path"], revision_of(answer.json))


def add(
    store: Address,
    /,
    path: Path,
    amount: int | Decimal,
    *,
    only_if: Condition | None = None,
    reason: str | None = None,
    ttl_s: float | None = None,
) -> Plan[Any]:
    """Adds to a counter, and returns the sum. `None`: the store runs an earlier version."""
    answer = yield write("POST", store.url(path), "add", encode(amount), only_if, reason, ttl_s)
    return decode(answer.json.get("value"))


def expire(store: Address, /, path: Path, ttl_s: float | None) -> Plan[None]:
    """Lets the store remove a bag node after `ttl_s`, or with `None` never."""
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
) -> Plan[Revision]:
    """Applies all steps or none. A step can also be a dict with `op`, `path`, `value` and `if`."""
    body = [step.json if isinstance(step, Step) else _step(dict(step)) for step in steps]
    answer = yield write("POST", store.transactions_url(), None, body, only_if, reason)
    return revision_of(answer.json)


def _step(step: dict[str, Any]) -> Any:
    if "if" in step:
        step["if"] = str(step["if"])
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
) -> Plan[Any]:
    """Writes `function(value)` unless another writer came between, and returns the new value.

    After a conflict it begins again, for up to `timeout_s`. If the path is missing, `function` gets
    a copy of `default`. Records keep their attributes and attachments.
    """

    def change(old: Answer | None, only_if: Condition) -> tuple[Any, Request]:
        before = copy.deepcopy(default) if old is None else decode(old.json)
        value = function(before)
        if value is None and isinstance(before, dict | list):
            raise TypeError("the function has returned None: return the changed value")
        return value, write("PUT", store.url(path), "update", encode(value), only_if, reason)

    return (yield from until_written(store, path, {}, change, timeout_s))
