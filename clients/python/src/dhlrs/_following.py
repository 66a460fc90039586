"""`follow` and `watch`: the events of a stream as values."""

import asyncio
import contextlib
import time
from collections.abc import AsyncGenerator
from typing import Any, cast

from . import _documents, _paths, _reads, _values
from ._local import PerLoop
from ._patches import Document, Lists, is_same
from ._paths import Address, Path
from ._protocol import Request
from ._records import Event, Item, Revision
from ._streams import Streams

_REST_S_MIN = 0.002
"""After a value whose copy has taken this long, the next one waits as long, so that patches gather."""


async def follow(
    streams: PerLoop[Streams], store: Address, path: Path, query: dict[str, Any]
) -> AsyncGenerator[Any]:
    options = "whole&patch"
    last = object()
    if is_query := _paths.is_pattern(path) or bool(query.keys() - {"files"}):
        request = cast(Request, next(_reads.query(store, _paths.text_of(path), **query)))
        options = request.target().partition("?")[2]
    url = f"{store.url(path)}?{options}"
    async with contextlib.aclosing(streams.get().events(url, Document().state_after)) as events:
        async for event in events:
            data = event.data if is_query else event.json()
            if is_same(data, last):
                continue
            last = data
            if is_query:
                revision = Revision.parse(event.id)
                yield _reads.found_of(_paths.text_of(path), event.json(), revision)
            else:
                began = time.monotonic()
                value = _documents.decode(data)
                took_s = time.monotonic() - began
                yield value
                if took_s >= _REST_S_MIN:
                    await asyncio.sleep(took_s)


async def watch(
    streams: PerLoop[Streams], store: Address, path: Path, items: bool
) -> AsyncGenerator[Event]:
    is_pattern = _paths.is_pattern(path)
    decode = _values.decode if is_pattern else _documents.decode
    url = store.url(path) + ("?items" if items else "")
    lists = None
    if not items and _paths.has_only_labels(text := _paths.text_of(path)):
        url += "?patch"
        lists = Lists(len(_paths.fixed_labels(text)))
    async with contextlib.aclosing(streams.get().events(url)) as events:
        async for event in events:
            json, revision = event.json(), Revision.parse(event.id)
            if event.event == "state":
                if lists:
                    lists.take_state(json)
                state: Any
                if items:
                    state = [
                        Item(row["path"], row["label"], decode(row["value"]), row["rank"])
                        for row in json
                    ]
                elif is_pattern:
                    state = {row["path"]: decode(row["value"]) for row in json}
                else:
                    state = decode(json)
                yield Event("state", _paths.text_of(path), state, None, revision)
                continue
            for entry in json:
                yield Event(
                    "remove" if "removed" in entry else "set",
                    entry["path"],
                    decode(lists.take_change(entry) if lists else entry.get("value")),
                    entry["reason"],
                    revision,
                    entry.get("label"),
                    entry.get("rank"),
                )
