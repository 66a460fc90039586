"""The writes of a store, as plans."""

import copy
import dataclasses
import io
import math
import os
import random
import time
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from decimal import Decimal
from typing import IO, Any

from ._documents import decode, encode
from ._errors import Error
from ._notes import notes_of, query_notes_of
from ._paths import Address, Path, json_of, names_attributes, option_of
from ._protocol import Answer, Pause, Plan, Request, body_of
from ._reads import arguments_of, flag_of, found, revision_of
from ._records import Appended, Attached, Condition, Lock, Removed, Revision, with_outcome
from ._steps import Step

UPDATE_S = 60.0
"""The default time for which `update` repeats."""
_CONFLICT_PAUSE_ATTEMPTS = 8
"""The longest first pause, in durations of the failed attempt: rivals need about as long."""
_CONFLICT_PAUSE_S_MAX = 1.0
_SCALARS = (type(None), int, float, str, bytes, Decimal, datetime)
_NO_BASE = sentinel("_NO_BASE")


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
    base: Any = _NO_BASE,
    confirm: bool = False,
) -> Plan[Revision]:
    """Replaces a document. With `parts`, a large one may take several transactions.

    With `confirm`, a replica writes the unchanged fields too, and closes a text's conflict.

    With `base`, the document that a form has read, it writes only the difference from it. It fails
    with `precondition_failed` if the record is gone, or if a changed field has got a third value.
    `base=None` means that the form has read a missing record.
    """
    flag = "parts" if parts else None
    body = encode(value if base is _NO_BASE else {"base": base, "value": value})
    request = write("PUT", store.url(path), flag, body, only_if, reason, ttl_s)
    request.options["base"] = flag_of(base is not _NO_BASE)
    request.options["confirm"] = flag_of(confirm)
    answer = yield request
    return _written_of(answer.json)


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
) -> Plan[Revision]:
    """Merges `changes` into an object, as one transaction. `None` removes, and lists replace."""
    answer = yield write("PATCH", store.url(path), None, encode(changes), only_if, reason, ttl_s)
    return _written_of(answer.json)


def remove(
    store: Address, /, path: Path, *, only_if: Condition | None = None, reason: str | None = None
) -> Plan[Revision]:
    """Removes a bag node with its content, or an attribute. It need not exist."""
    answer = yield Request("DELETE", store.url(path), _options(only_if, reason), _headers(only_if))
    return _written_of(answer.json)


def remove_where(
    store: Address, /, pattern: str, where: str, *, args: Mapping[str, Any] | None = None
) -> Plan[Removed]:
    """Removes the records that match, unless they have changed meanwhile."""
    answer = yield Request(
        "DELETE", store.url(pattern), {"where": where, "args": arguments_of(args)}
    )
    notes = query_notes_of(pattern, answer.json)
    return Removed(answer.json["removed"], answer.json["changed"], answer.json["notes"], notes)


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
    """Adds an item at the end of a list, or a member under a new key to an object.

    A missing path becomes a list, or with `keyed` an object. With `list`, an object is refused.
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
    source: Address,
    /,
    path: Path,
    to: Path | None = None,
    *,
    store: str | None = None,
    at: int | None = None,
    before: str | None = None,
    after: str | None = None,
    only_if: Condition | None = None,
    reason: str | None = None,
) -> Plan[Appended]:
    """Moves the item at `path` within its list, or to the list `to`, placed as by `insert`.

    With `store`, it moves a record with its files to the same path of that store of the node.
    """
    request = write("POST", source.url(path), "move", None, only_if, reason)
    request.options.update(store=store, at=at, before=before, after=after)
    request.options["to"] = None if to is None else option_of(to)
    steps = [{"op": "move", "path": path, "to": to}]
    return _appended((yield dataclasses.replace(request, body=b"", steps=steps)))


def _appended(answer: Answer) -> Appended:
    return Appended(answer.json["label"], answer.json["path"], _written_of(answer.json))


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
    """Adds to a number, and returns the sum."""
    answer = yield write("POST", store.url(path), "add", encode(amount), only_if, reason, ttl_s)
    notes_of(answer.json.get("notes", ()))
    return decode(answer.json.get("value"))


def expire(store: Address, /, path: Path, ttl_s: float | None, *, held: bool = False) -> Plan[None]:
    """Sets the TTL of a bag node. `None` removes the TTL.

    `held` marks an entry that this process keeps renewing, such as its presence. Such an entry does
    not expire in the first 10 s after a restart or an election.
    """
    time = "never" if ttl_s is None else duration_of(ttl_s)
    yield Request("POST", store.url(path), {"expire": time, "held": flag_of(held)})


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
    request = write("POST", store.transactions_url(), None, body, only_if, reason)
    answer = yield dataclasses.replace(request, steps=body)
    return _written_of(answer.json)


def _step(step: dict[str, Any]) -> Any:
    if "if" in step:
        step["if"] = str(step["if"])
    if step.get("to") is not None:
        step["to"] = json_of(step["to"])
    return encode({**step, "path": json_of(step["path"])})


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
    # A condition tests the bag node, so it cannot tell that an attribute is still missing.
    if names_attributes(path):
        raise ValueError(f"{path!r} names attributes, and `update` needs a bag node")
    deadline, pause_s = time.monotonic() + timeout_s, 0.0
    while True:
        began = time.monotonic()
        old = yield from found(store, path, {})
        only_if: Condition = "missing" if old is None else Revision.parse(old.etag)
        before = copy.deepcopy(default) if old is None else decode(old.json)
        value = function(before)
        if isinstance(before, dict | list) and isinstance(value, _SCALARS):
            raise TypeError(
                f"the function has returned {value!r:.40} for a list or a dict: "
                "return the changed value, or use `set`"
            )
        request = write("PUT", store.url(path), "update", encode(value), only_if, reason)
        try:
            _written_of((yield request).json)
            return value
        except Error as error:
            if error.status != 412 or time.monotonic() >= deadline:
                raise
        first_s = _CONFLICT_PAUSE_ATTEMPTS * (time.monotonic() - began)
        pause_s = min(max(2 * pause_s, first_s), _CONFLICT_PAUSE_S_MAX)
        yield Pause(random.uniform(0, pause_s))


def restore_record(store: Address, /, path: Path, *, reason: str | None = None) -> Plan[Revision]:
    """Writes back the `record` of a conflict, and closes the conflict on all replicas."""
    return _written_of((yield write("POST", store.url(path), "restore", None, None, reason)).json)


def dismiss_records(store: Address, /, path: Path, *, reason: str | None = None) -> Plan[Revision]:
    """Closes the conflicts of the removed records at and below a path. They stay removed."""
    return _written_of((yield write("POST", store.url(path), "dismiss", None, None, reason)).json)


def attach(
    store: Address,
    /,
    path: Path,
    content: bytes | IO[bytes],
    *,
    name: str | None = None,
    media_type: str | None = None,
    only_if: Condition | None = None,
    reason: str | None = None,
) -> Plan[Attached]:
    """Attaches bytes, or the rest of a binary file, to a bag node. A file is streamed.

    `name` defaults to that of the file, and `media_type` follows from the name.
    """
    request = _upload("PUT", store.url(path), "attachment", content, name, media_type)
    request.options.update(_options(only_if, reason))
    request.headers.update(_headers(only_if))
    answer = yield request
    return Attached(answer.json["blob"], answer.json["size"], _written_of(answer.json))


def upload(
    store: Address,
    /,
    content: bytes | IO[bytes],
    *,
    name: str | None = None,
    media_type: str | None = None,
) -> Plan[dict[str, Any]]:
    """Uploads as `attach` does, and returns the `$file` object that a later write attaches.

    That write fails with `no_blob` if the node has restarted or pruned its files meanwhile.
    """
    answer = yield _upload("POST", store.transactions_url(), "upload", content, name, media_type)
    return dict(answer.json)


def _upload(
    method: str,
    url: str,
    flag: str,
    content: bytes | IO[bytes],
    name: str | None,
    media_type: str | None,
) -> Request:
    if isinstance(content, str | os.PathLike | io.TextIOBase):
        raise TypeError('a file must be bytes or a binary file, such as `open(name, "rb")`')
    # The name of a file that was opened by its descriptor is a number.
    if name is None and isinstance(own := getattr(content, "name", None), str | bytes):
        name = os.path.basename(os.fsencode(own)).decode(errors="replace")
    headers = {} if media_type is None else {"Content-Type": media_type}
    return Request(method, url, {flag: "", "name": name}, headers, content)


def write(
    method: str,
    url: str,
    flag: str | None,
    body: Any,
    only_if: Condition | None,
    reason: str | None,
    ttl_s: float | None = None,
) -> Request:
    options = _options(only_if, reason)
    if flag is not None:
        options[flag] = ""
    if ttl_s is not None:
        options["ttl"] = duration_of(ttl_s)
    headers = {"Content-Type": "application/json", **_headers(only_if)}
    return Request(method, url, options, headers, body_of(body))


def duration_of(seconds: float) -> str:
    return f"{math.ceil(seconds * 1_000.0)}ms"


def _options(only_if: Condition | None, reason: str | None) -> dict[str, str | int | None]:
    return {"reason": reason, "lock": only_if.holder if isinstance(only_if, Lock) else None}


def _headers(only_if: Condition | None) -> dict[str, str]:
    if only_if is None or isinstance(only_if, Lock):
        return {}
    if only_if == "missing":
        return {"If-None-Match": "*"}
    return {"If-Match": "*" if only_if == "present" else f'"{only_if}"'}


def _written_of(fields: dict[str, Any]) -> Revision:
    """Parses the answer to a write, and warns of its notes."""
    return with_outcome(revision_of(fields), fields)
