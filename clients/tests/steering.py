"""Hooks of schemathesis for `contract.py`.

A random request names no store and mixes options that exclude each other, so it ends at the
first check. These hooks mend most requests, and leave the others as they were generated.
"""

import json
import os
import random
from urllib.parse import parse_qsl, quote, urlsplit

import jsonschema_rs
import schemathesis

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
    ],
    "PUT": [(), ("typed", "reason"), ("attachment", "name")],
    "POST": [(), ("typed", "reason"), ("add", "reason")],
}
# Further groups for a GET below /v2.
V2_READS = [("desc", "limit"), ("count", "fields"), ("token",)]
QUERY_OPTIONS = {"where", "args", "sort", "desc", "limit", "fields", "count", "after"}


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
        if case.path.endswith("/evaluate"):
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
    if case.method == "GET" and case.path.startswith("/v2/"):
        groups = groups + V2_READS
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
    elif case.path.endswith("/evaluate"):
        case.body, case.query = {}, {}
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
def rows_conformance(_context, response, case):
    """A value can be any JSON, so the schema of a read accepts wrong rows too."""
    if case.method != "GET" or "/stores/" not in case.path or response.status_code != 200:
        return
    # The case has generated values, such as `True` or `[]`. The node has seen only the URL.
    options = dict(parse_qsl(urlsplit(response.request.url).query, keep_blank_values=True))
    flags = {name for name, text in options.items() if text in ("", "true")}
    is_pattern = (case.path_parameters or {}).get("path") in ("%2A", "%2A%2A")
    if "children" in flags:
        _validate(case, "Children", response.json())
    elif "token" in flags:
        _validate(case, "ConsistencyToken", response.json())
    elif is_pattern and QUERY_OPTIONS & options.keys():
        _validate(case, "Hits", response.json())
    elif is_pattern:
        for row in response.json():
            _validate(case, "Row", row)


def _validate(case, name, document):
    components = case.operation.schema.raw_schema["components"]
    schema = {"$ref": f"#/components/schemas/{name}", "components": components}
    errors = [error.message for error in jsonschema_rs.iter_errors(schema, document)]
    assert not errors, f"the answer contradicts the schema {name}: {errors}"
