"""The jobs of `sweep.py`, in the order in which they run. A job with "all" in its name may grow with the data.

A job is a text of steps, separated by `; `. A step is `VERB PATH [JSON] [OPTION=VALUE ...]`, and `+` in an option is a space.
An interface that lacks a verb skips the job.

| verb | meaning |
|---|---|
| `get`, `set`, ... | the method of the Python client. `update` sets the field `total` |
| `follow`, `watch`, `next`, `close` | open a watch and read its state, read one event, and close it |
| `GET`, `PUT`, ... | a request that only HTTP sends, with headers as options. `FOLLOW` opens an event stream |
| `dhlrs` | a command that only the command line runs |
| `map.get`, `lock.try`, ... | a call of a primitive; see `bench/sweep/primitives.rs` |

| variable | value |
|---|---|
| `$n` | a number that grows with each call |
| `$m` | the number of the middle record |
| `$r` | the number of a record that no earlier call has used |
| `$time`, `$revision` | the point after the import |
| `$records` | a document with a tenth as many records as the store |
"""

from typing import NamedTuple

KINDS = ("owned", "replicated", "strong", "mirror", "rules")
WRITABLE = ("owned", "replicated", "strong")
EXPIRING = ("owned", "strong")
ATTACHING = ("owned", "replicated")
REPLICA = ("replicated",)


class Job(NamedTuple):
    name: str
    steps: str
    kinds: tuple[str, ...] = KINDS
    setup: str = ""
    """Steps that run once, and are not measured."""
    repeats: bool = True

    def is_primitive(self) -> bool:
        return "." in self.steps.split()[0]


FLOOR = Job("read a value", "get Orders.o$m.total")
"""Its cost counts as the fixed cost of a step in an interface."""

# fmt: off
JOBS = [
    FLOOR,
    Job("metrics", "GET /metrics"),
    Job("status", "status -"),
    Job("readiness", "GET /readyz"),
    Job("read a record", "get Orders.o$m"),
    Job("read a record by its position", "get Orders.#$m"),
    Job("read 20 children", "children Orders limit=20"),
    Job("read an item", "get list.#$m", WRITABLE),
    Job("read a field of a wide record", "GET shop/wide/*?fields=f2", WRITABLE),
    Job("read all", "get Orders"),
    Job("page through all", "query_all Orders.*"),
    Job("export all", "dhlrs export //shop/Orders"),
    Job("match none of all by a pattern", "matches **.absent"),
    Job("query the first 20", "query Orders.* limit=20"),
    Job("query all for equality", "query Orders.* where=total==7919"),
    Job("query all for the top 20", "query Orders.* sort=total limit=20"),
    Job("query a label", 'query Orders.* where=$label=="o$m"'),
    Job("look up in an index", "query Orders.* where=owner==7", WRITABLE),
    Job("look up a list in an index", "query Orders.* where=owner+in+[7,9]", WRITABLE),
    Job("the top 20 of an index", "query Orders.* sort=owner limit=20", WRITABLE),
    Job("count the records", "query Orders.* count=true limit=1"),
    Job("follow a record", "follow Orders.o$m; close -"),
    Job("follow changes of the bag", "FOLLOW shop/Orders?state=false"),
    Job("resume a quiet watch", "FOLLOW shop/Orders/o$m Last-Event-ID=$revision"),
    Job("write if unchanged", 'PUT shop/Orders/o$r/total 1 If-Match="$revision"', WRITABLE),
    Job("write a value", "set Orders.o$m.total $n"),
    Job("write a record", 'set Orders.new$n {"total":1,"status":"open"}'),
    Job("write a field of a wide record", "set wide.w.f2 $n", WRITABLE),
    Job("update a record", "update Orders.o$m $n", WRITABLE),
    Job("patch a record", 'patch Orders.o$m {"total":$n}', WRITABLE),
    Job("patch a record through its bag", 'patch Orders {"o$m":{"total":$n}}', WRITABLE),
    Job("add to a number", "add Orders.o3.total 1", WRITABLE),
    Job("transaction", 'transaction - [{"op":"set","path":"Orders.o4.total","value":$n},{"op":"set","path":"Orders.o$m.total","value":$n}]', WRITABLE),
    Job("append a record", 'append Orders {"total":1}', WRITABLE),
    Job("append an item", 'append list {"total":1}', WRITABLE),
    Job("insert an item", 'insert list {"total":1} at=$m', WRITABLE),
    Job("edit an item", "set list.#$m.total $n", WRITABLE),
    Job("move an item", "move list.#0 at=$m", WRITABLE),
    Job("move two items in a transaction", 'POST /v2/transactions/shop [{"op":"move","path":"list.#0","at":9},{"op":"move","path":"list.#1","at":8}]', WRITABLE),
    Job("remove an item", "remove list.#$m", WRITABLE),
    Job("rename a record", 'rename Orders.o$r "r$n"', WRITABLE),
    Job("move a record", "dhlrs mv //shop/Orders.o$r //shop/m$n", WRITABLE),
    Job("remove a record", "remove Orders.o$r"),
    Job("remove a match among all", 'remove_where Orders.* where=name=="name-$r"', WRITABLE),
    Job("write to a followed record", "set Orders.o$m.total $n; next -", setup="follow Orders.o$m"),
    Job("write to a followed top 20", "set Orders.o1.owner -$n; next -", WRITABLE, "follow Orders.* where=owner<99 sort=owner limit=20"),
    Job("write to a watched bag", "set Orders.o$m.total $n; next -", setup="watch Orders"),
    Job("write to a watched list", "set list.#$m.total $n; next -", WRITABLE, "watch list items=true"),
    Job("write, and read the status", "set Orders.o$m.total $n; status -"),
    Job("set a time to live", "expire Orders.o$m 3600000", EXPIRING),
    Job("read a time to live", "time_to_live Orders.o$m", EXPIRING, "expire Orders.o$m 3600000"),
    Job("lock", "lock lock", EXPIRING),
    Job("attach a file", 'attach Orders.o5.photo "$n"', ATTACHING),
    Job("fetch a file", "fetch Orders.o5.photo", ATTACHING, 'attach Orders.o5.photo "$n"'),
    Job("prune the files of all", "dhlrs attachments prune //shop", ATTACHING),
    Job("the last 20 changes", "history - limit=20", WRITABLE),
    Job("history of a value", "history Orders.o2.total limit=20", WRITABLE),
    Job("past of a record", "get Orders.o$m at=$time", WRITABLE),
    Job("concurrent values", "GET shop/Orders/o2/total?history&siblings", REPLICA),
    Job("conflicts of a record", "conflicts Orders.o$m", REPLICA),
    Job("write, and list the conflicts", "set Orders.o$m.total $n; conflicts -", REPLICA),
    Job("token", "token -", REPLICA),
    Job("feeds", "dhlrs feeds //shop", REPLICA),
    Job("drafts", "dhlrs drafts list //shop", REPLICA),
    Job("field records", "dhlrs record show //shop", REPLICA),
    Job("why", "why Orders.o$m", ("rules",)),
    Job("why not", "dhlrs rules why-not //shop copy o.order=absent", ("rules",)),
    Job("write and sync", "set Orders.o$m.total $n; sync -", REPLICA),
    Job("open all again", "reopen -", REPLICA),
    Job("list one unsent record", "unsent_records Orders.*", REPLICA, "offline -; set Orders.o$m.total $n"),
    Job("write among unsent records", "set Orders.o$m.total $n; status -", REPLICA, "offline -; set unsent $records parts=true"),
    Job("rename the bag and back", 'rename Orders "old"; rename old "Orders"', WRITABLE),
    Job("move the bag and back", "dhlrs mv //shop/Orders //shop/wide.old; dhlrs mv //shop/wide.old //shop/Orders", WRITABLE),
    Job("remove all", "remove Orders", repeats=False),

    Job("map: open", "map.open other$n"),
    Job("map: get", "map.get o$m"),
    Job("map: len", "map.len -"),
    Job("map: all keys", "map.keys -"),
    Job("map: all entries", "map.entries -"),
    Job("map: watch", "map.watch -"),
    Job("map: insert", "map.insert new$n $n"),
    Job("map: insert with a TTL", "map.expire o$m $n"),
    Job("map: compute", "map.compute o$m $n"),
    Job("map: remove", "map.remove o$r"),
    Job("lock: lock and unlock", "lock.lock free"),
    Job("lock: try a held lock", "lock.try o1"),
    Job("queue: counts", "queue.counts -"),
    Job("queue: 20 dead jobs", "queue.dead -"),
    Job("queue: push", "queue.push - $n"),
    Job("queue: push with an id", "queue.push_id new$n $n"),
    Job("queue: push with a delay", "queue.delay - $n"),
    Job("queue: cancel", "queue.cancel o$r"),
    Job("queue: take and acknowledge", "queue.ack -"),
    Job("queue: take and fail", "queue.fail -"),
    Job("topic: publish", "topic.publish o1 $n"),
    Job("topic: subscribe, publish and receive", "topic.pass news $n"),
    Job("actor: read", "actor.read o1"),
    Job("actor: write", "actor.write o1"),
    Job("actor: start and delete", "actor.write new$n; actor.delete new$n"),
    Job("actor: read a large state", "actor.read large"),
    Job("actor: write, and compare all of a large state", "actor.write large"),
    Job("map: clear all", "map.clear -", repeats=False),
]
# fmt: on
