"""Hooks of schemathesis for `contract.py`.

A random request names no store and mixes options that exclude each other, so it ends at the
first check. These hooks mend most requests, and leave the others as they were generated.
"""

import functools
import json
import os
import random
from urllib.parse import quote

import schemathesis

from description import Description, options_of

STORES = {
    "base": ["main", "main", "field", "field", "alarms", "copy"],
    "van": ["main", "field"],
}
PATHS = [
    *("orders", "orders.o1", "orders.o2", "orders.o1.total", "count", "file", "log"),
    *("orders.#0", "orders.o1.#parent", "orders.o1?colour", "orders?"),
    *("*", "**", "orders.*?colour"),
]
BODIES = [1, 1, -2.5, {}, {"o1": {"total": 12}}, {"$dec": "1.50"}, {"$value": 1}, {"$bag": []}]
# The options that go together, by method. The first one of each group is switched on.
GROUPS = {
    "GET": [
        (),
        ("typed",),
        ("lists",),
        ("children", "limit"),
        ("children", "after"),
        ("history", "siblings", "limit"),
        ("attachment",),
        ("desc", "limit"),
        ("count", "fields"),
        ("token",),
        ("items",),
        ("conflicts",),
    ],
    "PUT": [(), ("typed", "reason"), ("attachment", "name")],
    "POST": [(), ("typed", "reason"), ("add", "reason")],
}


@schemathesis.hook
def before_call(_context, case, _arguments):
    names = case.path_parameters or {}
    if "store" not in names:
        return
    # Shrinking needs the same choices for the same case.
    dice = random.Random(repr((case.method, names, case.query, case.headers, case.body)))
    if dice.random() < 0.9:
        machine = dice.choice(list(STORES)) if "machine" in names else "base"
        real = {"machine": machine, "process": "main", "store": dice.choice(STORES[machine])}
        if "/rules/" in case.path:
            real.update(machine="base", store="alarms")
        names.update({name: own for name, own in real.items() if name in names})
    if "path" in names and dice.random() < 0.7:
        names["path"] = quote(dice.choice(PATHS), safe="")
    if "path" in names and case.method in ("POST", "PUT") and dice.random() < 0.4:
        # Earlier requests decide whether a known path takes a write. A new one always does.
        names["path"] = f"new{dice.getrandbits(32)}"
    if dice.random() < 0.8:
        _mend_options(case, dice)
    if case.media_type == "application/json" and dice.random() < 0.5:
        _mend_body(case, dice)


def _mend_options(case, dice):
    is_tree = "/stores/" in case.path
    groups = GROUPS.get(case.method, [()])
    group = dice.choice(groups) if is_tree else ()
    kept = group or (() if case.method == "GET" else ("reason",))
    case.query = {name: own for name, own in (case.query or {}).items() if name in kept}
    case.query.update(dict.fromkeys(group[:1], "true"))
    for name in ("If-Match", "If-None-Match"):
        if case.headers and case.headers.pop(name, None) is not None and dice.random() < 0.2:
            case.headers[name] = "*"
    if case.headers and "Idempotency-Key" in case.headers:
        case.headers["Idempotency-Key"] = f"key-{dice.getrandbits(64)}"


def _mend_body(case, dice):
    if "/stores/" in case.path:
        case.body = dice.choice(BODIES)
    elif "/batches/" in case.path:
        url = quote(dice.choice(PATHS), safe="")
        case.body = [{"url": url}, {"method": "PUT", "url": url, "body": dice.choice(BODIES)}]
    elif case.path.endswith("/evaluate"):
        case.body, case.query = {}, {}
    elif case.path.endswith("/{function}"):
        # Other polls wait for calls.
        case.body = {"worker": "w1", "at_once": 0, "running": []}
    elif case.path.endswith("/{attempt}"):
        case.body = {"done": dice.choice(BODIES)}
    elif dice.random() < 0.6:
        # Few drawn steps fit their paths. This one fits whatever the store holds.
        case.body = [{"op": "set", "path": "count", "value": 1}]
    else:
        steps = [{"op": "set", "value": dice.choice(BODIES)}, {"op": "remove"}]
        steps += [{"op": "add", "value": 1}, {"op": "check", "if": "present"}]
        chosen = dice.sample(steps, dice.randint(1, 2))
        case.body = [{**step, "path": dice.choice(PATHS)} for step in chosen]


@schemathesis.hook
def after_call(_context, case, response):
    names = case.path_parameters or {}
    stores = STORES.get(str(names.get("machine", "base")), [])
    is_real = names.get("store") in stores and names.get("process", "main") == "main"
    with open(os.environ["ANSWERS"], "a") as file:
        print(json.dumps([f"{case.method} {case.path}", response.status_code, is_real]), file=file)


@schemathesis.check
def strict_conformance(_context, response, case):
    """The built-in check accepts undocumented fields, and any JSON as the response to a read."""
    url = response.request.url
    is_json = response.headers.get("content-type") == ["application/json"]
    is_download = case.method == "GET" and options_of(url).get("attachment") in ("", "true")
    if not is_json or not response.content or (is_download and response.status_code < 300):
        return
    description = _description(case.operation.schema.location)
    described = description.response(case.operation.definition.raw, response.status_code)
    description.validate(described["content"]["application/json"]["schema"], url, response.json())


@functools.cache
def _description(url: str) -> Description:
    return Description(schemathesis.openapi.from_url(url).raw_schema)
