"""The requests of `growth.py`, in the order in which they run. A name with "all" touches all records."""

from typing import NamedTuple

KINDS = ("owned", "replicated", "strong", "mirror", "rules")
WRITABLE = ("owned", "replicated", "strong")
EXPIRING = ("owned", "strong")
ATTACHING = ("owned", "replicated")
REPLICA = ("replicated",)


class Request(NamedTuple):
    name: str
    text: str
    """A command, or the method, URL and body. `n` differs in each repetition. `source` is the store that takes writes."""
    kinds: tuple[str, ...] = KINDS
    revision_header: str = ""
    """The header that names the revision after the import."""
    repeats: bool = True


# fmt: off
REQUESTS = [
    Request("metrics", "GET /metrics"),
    Request("status over HTTP", "GET /v2/status"),
    Request("status", "dhlrs status"),
    Request("readiness", "GET /readyz"),
    Request("read a value", "GET shop/Orders/o%(n)s/total"),
    Request("read a record", "GET shop/Orders/o%(n)s"),
    Request("read a record by its index", "GET shop/Orders/%%23-%(n)s"),
    Request("read 20 children", "GET shop/Orders?children&limit=20"),
    Request("read an item", "GET shop/list/%%23%(n)s", WRITABLE),
    Request("read all", "GET shop/Orders"),
    Request("match none of all by a pattern", "GET shop/**/absent"),
    Request("query the first 20", "GET shop/Orders/*?limit=20"),
    Request("query all for equality", "GET shop/Orders/*?where=total==7919"),
    Request("query all for the top 20", "GET shop/Orders/*?sort=total&limit=20"),
    Request("follow a record", "FOLLOW shop/Orders/o%(n)s"),
    Request("follow changes of the bag", "FOLLOW shop/Orders?state=false"),
    Request("resume a quiet watch", "FOLLOW shop/Orders/o%(n)s", revision_header="Last-Event-ID"),
    Request("write if unchanged", "PUT shop/Orders/o%(n)s/total 1", WRITABLE, "If-Match"),
    Request("write a value", "PUT %(source)s/Orders/o1/total %(n)s"),
    Request("write a record", 'PUT %(source)s/Orders/new%(n)s {"total":1}'),
    Request("patch a record", 'PATCH shop/Orders/o2 {"total":%(n)s}', WRITABLE),
    Request("patch a record through its bag", 'PATCH shop/Orders {"o2":{"owner":%(n)s}}', WRITABLE),
    Request("add to a number", "POST shop/Orders/o3/total?add 1", WRITABLE),
    Request("transaction", 'POST /v2/transactions/shop [{"op":"set","path":"Orders.o4.total","value":%(n)s}]', WRITABLE),
    Request("append a record", 'POST shop/Orders {"total":1}', WRITABLE),
    Request("insert an item", "POST shop/list?at=5 1", WRITABLE),
    Request("move an item", "POST shop/list/%%230?move&at=9", WRITABLE),
    Request("remove an item", "DELETE shop/list/%%230", WRITABLE),
    Request("rename a record", "dhlrs rename //shop/Orders.o1%(n)s r%(n)s", WRITABLE),
    Request("move a record", "dhlrs mv //shop/Orders.o2%(n)s //shop/m%(n)s", WRITABLE),
    Request("remove a record", "DELETE %(source)s/Orders/o3%(n)s"),
    Request("remove a match among all", "DELETE shop/Orders/*?where=name==%%22name%%204%(n)s%%22", WRITABLE),
    Request("set a time to live", "POST shop/Orders/o%(n)s?expire=1h", EXPIRING),
    Request("read a time to live", "GET shop/Orders/o%(n)s?ttl", EXPIRING),
    Request("lock", "dhlrs lock //shop/lock -- true", EXPIRING),
    Request("export all", "dhlrs export //shop/Orders", EXPIRING),
    Request("attach a file", "PUT shop/Orders/o5/note?attachment&name=a %(n)s", ATTACHING),
    Request("fetch a file", "GET shop/Orders/o5/note?attachment", ATTACHING),
    Request("prune the files of all", "dhlrs attachments prune //shop", ATTACHING),
    Request("feeds", "dhlrs feeds //shop", REPLICA),
    Request("token", "GET shop?token", REPLICA),
    Request("drafts", "dhlrs drafts list //shop", REPLICA),
    Request("field records", "dhlrs record show //shop", REPLICA),
    Request("the last 20 events", "GET shop?history&limit=20", REPLICA),
    Request("history of a value", "GET shop/Orders/o1/total?history", REPLICA),
    Request("concurrent values", "GET shop/Orders/o1/total?history&siblings", REPLICA),
    Request("past of a record", "GET shop/Orders/o1?at=%(time)s", REPLICA),
    Request("conflicts of a record", "GET shop/Orders/o1?conflicts", REPLICA),
    Request("conflicts of all", "GET shop?conflicts", REPLICA),
    Request("why", "GET shop/Orders/o%(n)s?why", ("rules",)),
    Request("why not", "dhlrs rules why-not //shop copy o.order=absent", ("rules",)),
    Request("rename the bag", "dhlrs rename //shop/Orders old", WRITABLE, repeats=False),
    Request("rename the bag back", "dhlrs rename //shop/old Orders", WRITABLE, repeats=False),
    Request("move the bag", "dhlrs mv //shop/Orders //shop/sensors.old", WRITABLE, repeats=False),
    Request("move the bag back", "dhlrs mv //shop/sensors.old //shop/Orders", WRITABLE, repeats=False),
    Request("remove all", "DELETE %(source)s/Orders", repeats=False),
]
# fmt: on
