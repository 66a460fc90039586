"""`follow` and `watch`: the events of a stream as values."""

import contextlib
from collections.abc import AsyncGenerator
from typing import Any, cast

from . import _documents, _paths, _reads, _values
from ._local import PerLoop
from ._paths import Address, Path
from ._protocol import Request
from ._records import Event, Item, Revision
from ._streams import Streams


async def follow(
    streams: PerLoop[Streams], store: Address, path: Path, query: dict[str, Any]
) -> AsyncGenerator[Any]:
    options = "whole"
    last = None
    if is_query := _paths.is_pattern(path) or bool(query.keys() - {"files"}):
        request = cast(Request, next(_reads.query(store, _paths.text_of(path), **query)))
        options = request.target().partition("?")[2]
    async with contextlib.aclosing(streams.get().events(f"{store.url(path)}?{options}")) as events:
        async for event in events:
            if event.data == last:
                continue
            last = event.data
            if is_query:
                revision = Revision.parse(event.id)
                yield _reads.found_of(_paths.text_of(path), event.json(), revision)
            else:
                yield _documents.decode(event.json())


async def watch(
    streams: PerLoop[Streams], store: Address, path: Path, items: bool
) -> AsyncGenerator[Event]:
    is_pattern = _paths.is_pattern(path)
    decode = _values.decode if is_pattern else _documents.decode
    url = store.url(path) + ("?items" if items else "")
    async with contextlib.aclosing(streams.get().events(url)) as events:
        async for event in events:
            json, revision = event.json(), Revision.parse(event.id)
            if event.event == "state":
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
                    decode(entry.get("value")),
                    entry["reason"],
                    revision,
                    entry.get("label"),
                    entry.get("rank"),
                )
