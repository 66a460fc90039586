"""A client for the HTTP API of dhlrs: read, write and watch the stores of a node.

    with dhlrs.connect("http://127.0.0.1:7480") as node:
        node.store("main").set("orders.o1.status", "paid")

It keeps no cache.
"""

from ._async_connection import AsyncConnection, AsyncDocumentStore, connect_async
from ._connection import Connection, DocumentStore, connect
from ._errors import Error, GiveUp
from ._notes import Note
from ._paths import Path, path_of
from ._records import (
    Appended,
    Attached,
    Condition,
    Document,
    Event,
    Found,
    Item,
    Listing,
    Lock,
    Page,
    Record,
    Removed,
    Revision,
    Row,
)
from ._steps import Step
from ._values import BAG, SERVER_TIME, Timestamp

__all__ = [
    "BAG",
    "SERVER_TIME",
    "Appended",
    "AsyncConnection",
    "AsyncDocumentStore",
    "Attached",
    "Condition",
    "Connection",
    "Document",
    "DocumentStore",
    "Error",
    "Event",
    "Found",
    "GiveUp",
    "Item",
    "Listing",
    "Lock",
    "Note",
    "Page",
    "Path",
    "Record",
    "Removed",
    "Revision",
    "Row",
    "Step",
    "Timestamp",
    "connect",
    "connect_async",
    "path_of",
]
