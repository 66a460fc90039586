"""Checks that `/openapi.json` has a specific schema for each response, and that real nodes obey it.

Usage: DHLRS=PROGRAM PYTHON clients/tests/responses.py

PYTHON has httpx and jsonschema-rs.
"""

import contextlib
import json
import socket
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import httpx

from description import Description, Json, options_of

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "python/tests"))

from serving import WAIT_S_MAX, Node, wait_until

TOKEN = "example-token-for-everything"
SCOPED_TOKEN = "example-token-for-the-orders"
RULES = """\
fact Order(total: number) at "main/orders.{order}"
fact Large(order)         key order

rule "large"
when o: Order(total > 10)
then emit Large(order: o.order)

rule "notify"
when l: Large()
then call notify(order: l.order)

rule "pack" per l
when l: Large()
then call pack(order: l.order)
"""
RESOLVER = {"$res": {"name": "env", "cache_time": 1.5, "read_only": True, "kw": {}}}
FILES = {
    "orders.rules": RULES,
    "root.key": "11" * 32,
    "tokens": f"{TOKEN} write nodes\n{TOKEN} work alarms\n{SCOPED_TOKEN} read main/orders\n",
    "lazy.json": json.dumps({"$bag": [["a", None, {}, RESOLVER]], "attrs": {}}),
}
SCALARS = [{"$dec": "1.50"}, {"$dt": "2026-01-31T12:00:00Z"}, {"$b64": "AA=="}, {"$f": "inf"}]
ORDERS = {"o1": {"total": 12, "all": SCALARS}, "o2": {"total": "many"}}
# Request bodies, and the airtime of a radio, which these nodes lack.
UNSEEN_SCHEMAS = {"BatchCall", "Step", "Subscription", "Radio"}


class Caller:
    """Validates each response, and records the schemas and query options that have occurred."""

    def __init__(self, client: httpx.Client, node: Node) -> None:
        self.client = client
        self.description = Description(client.get(f"{node.url}/openapi.json").json())
        self.schemas: set[str] = set()
        self.options: set[tuple[str, str]] = set()

    def __call__(
        self, method: str, url: str, body: Json = None, status: int = 200, **headers: str
    ) -> Json:
        headers = {name.replace("_", "-"): text for name, text in headers.items()}
        response = self.client.request(method, url, json=body, headers=headers)
        assert response.status_code == status, f"{method} {url}: {response} {response.text}"
        schema = self._schema_of(response)
        if schema is None:
            return None
        is_json = response.headers["content-type"] == "application/json"
        return self._validate(schema, url, response.json() if is_json else response.text)

    def events(self, url: str, shared: tuple[str, ...] = ()) -> Iterator[str]:
        """Yields the name of each event that has data."""
        method, body = ("POST", [{"url": own} for own in shared]) if shared else ("GET", None)
        headers = {"Accept": "text/event-stream"}
        with self.client.stream(method, url, json=body, headers=headers) as response:
            assert response.status_code == 200, f"{url}: {response.read()!r}"
            schema = self._schema_of(response)
            kinds = self.description.resolve(schema)["anyOf"]
            for event in blocks(response):
                self._validate(schema, url, event)
                if "data" in event:
                    (kind,) = (own for own in kinds if not self.description.errors(own, event))
                    data = self.description.resolve(kind)["properties"]["data"]["contentSchema"]
                    name, _, index = event["event"].partition(" ")
                    source = shared[int(index)] if shared else url
                    self._validate(data, source, json.loads(event["data"]))
                    yield name

    def _schema_of(self, response: httpx.Response) -> Json:
        method, url = response.request.method, str(response.url)
        operation = self.description.operation(method, url)
        used = set(options_of(url))
        assert used <= query_options(self.description, operation), f"undocumented option: {url}"
        self.options |= {(method, name) for name in used}
        described = self.description.response(operation, response.status_code)
        if "content-type" not in response.headers:
            assert "content" not in described, url
            return None
        media_type = response.headers["content-type"].partition(";")[0]
        return (described["content"].get(media_type) or described["content"]["*/*"])["schema"]

    def _validate(self, schema: Json, url: str, value: Json) -> Json:
        chosen = self.description.validate(schema, url, value)
        self.schemas.update(self.description.names_in(chosen, value))
        return value


def main() -> None:
    with contextlib.ExitStack() as stack:
        # Bound, but not listening: it refuses connections.
        refusing = stack.enter_context(socket.socket())
        refusing.bind(("127.0.0.1", 0))
        nowhere = f"127.0.0.1:{refusing.getsockname()[1]}"
        app = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (app / "index.html").write_text("<p>An application")
        (app / "images").mkdir()

        def start(options: str) -> Node:
            common = ["--data", "data", "--http-tokens", "tokens"]
            return stack.enter_context(Node(*common, *options.split(), files=FILES))

        node = start(
            "--name base/main --store main --store field=replicated --store signed=replicated"
            " --store alarms=rules:orders.rules --store copy=mirror:van/main/main"
            f" --function notify=http://{nowhere} --publish main/said.**=redis://{nowhere}/shop"
            " --forward main/said.**=base/main/field/said --index main/orders.*:total"
            f" --keep-history 1d --http-files {app}"
        )
        van = start("--name van/main --store main --store field=replicated")
        member = start(f"--cluster shop --size 1 --peer {nowhere}")
        client = httpx.Client(
            headers={"Authorization": f"Bearer {TOKEN}"}, timeout=WAIT_S_MAX, trust_env=False
        )
        call = Caller(stack.enter_context(client), node)
        check_specific(call.description)
        call("GET", f"{node.url}/readyz", status=503)
        call("GET", f"{node.url}/status")
        replicate(call, node, van)
        signer = start(
            "--name hill/main --store signed=replicated --root-key root.key"
            f" --connect {node.ws_url}"
        )
        wait_until(lambda: client.get(f"{member.url}/readyz").is_success, "leader")
        for origin, store in [
            (node.url, "/v2/stores/main"),
            (node.url, "/v2/stores/field"),
            (node.url, "/v2/nodes/van/main/stores/main"),
            (member.url, "/v2/stores/shop"),
        ]:
            write(call, origin + store)
            read(call, origin + store, "orders")
            edit_documents(call, origin + store)
            watch(call, origin, store)
        for store, bag in (("copy", "orders"), ("alarms", "Large")):
            node.run("wait", f"//{store}/{bag}.o1")
            read(call, f"{node.url}/v2/stores/{store}", bag)
        use_special_features(call, node)
        work(call, f"{node.url}/v2/rules/alarms/workers/pack")
        fail(call, node.url)
        monitor(call, node, van, member, signer, start("--require-auth --access keys"))
        check_coverage(call)


def check_specific(description: Description) -> None:
    """Only a user's document may be any JSON, and objects and arrays must describe their parts."""

    def check(schema: Json, where: str) -> None:
        assert schema.keys() & {"$ref", "anyOf", "type"}, f"{where} accepts any JSON"
        description.resolve(schema)
        parts = [*schema.get("anyOf", []), *schema.get("prefixItems", [])]
        parts += schema.get("properties", {}).values()
        parts += [schema.get(key) for key in ("items", "additionalProperties", "contentSchema")]
        parts = [part for part in parts if isinstance(part, dict)]
        assert parts or schema.get("type") not in ("object", "array"), f"{where} is unspecific"
        for part in parts:
            check(part, where)

    for name, schema in description.document["components"]["schemas"].items():
        if name != "Document":
            check(schema, name)
    for method, template, operation in description.operations():
        for status in operation["responses"].keys() - {"101", "304", "307"}:
            content = description.resolve(operation["responses"][status]).get("content")
            assert content, f"{method} {template} has no content for {status}"
            for media in content.values():
                check(media.get("schema", {}), f"{method} {template} {status}")
    health = {"$ref": "#/components/schemas/Health"}
    assert description.errors(health, {"running": True, "undocumented": 1})


def replicate(call: Caller, node: Node, van: Node) -> None:
    """Writes to two replicas before they are linked, so that the writes conflict."""
    for own in (node, van):
        call("PUT", f"{own.url}/v2/stores/field/both", own.url)
        call("PUT", f"{own.url}/v2/stores/field/photo?attachment", own.url)
        for record in ("kept", "lost"):
            call("PUT", f"{own.url}/v2/stores/field/{record}", {"by": own.url})
            if own is node:
                call("DELETE", f"{own.url}/v2/stores/field/{record}")
    van.kill()
    van.start("--connect", node.ws_url)
    field = f"{node.url}/v2/stores/field"
    token = call("GET", f"{van.url}/v2/stores/field?token")["token"]
    assert call("GET", f"{field}?conflicts&reach={token}")
    assert call("GET", f"{node.url}/v2/stores/fie*?conflicts")[0]["store"] == "field"
    assert call("GET", f"{node.url}/v2/stores/fie*/*?limit=1")["rows"][0]["store"] == "field"
    call("PUT", f"{node.url}/v2/stores/main/order", {"open": True})
    call("POST", f"{node.url}/v2/stores/main/order?move&store=field")
    for value in call("GET", f"{field}/photo?conflicts")[0]["values"]:
        call("GET", f"{field}/photo?attachment&hash={value['file']['hash']}")
    call("POST", f"{field}/kept?restore")
    call("POST", f"{field}/lost?dismiss")
    call("PUT", f"{field}/kept?base", {"base": {"by": van.url}, "value": {"by": "both"}})
    for method in ("PUT", "PATCH", "POST", "DELETE"):
        call(method, f"{field}/late?reach={token}", {"a": 1}, 201 if method == "POST" else 200)
    stamp = call("GET", f"{field}/both?history&siblings")[0]["stamp"]
    call("GET", f"{field}?history&before={stamp}")
    call("GET", f"{field}/both?at={stamp}")


def write(call: Caller, store: str) -> None:
    call("PUT", f"{store}/orders?reason=test", ORDERS)
    call("PUT", f"{store}/orders/o1%3Fcolour", "red")
    call("POST", f"{store}/log", {"n": 1}, 201)
    for shape in ("list", "keyed"):
        assert "notes" not in call("POST", f"{store}/{shape}?{shape}", 1, 201)
        assert call("PUT", f"{store}/{shape}", 0)["replaced"] == [{"path": shape, "nodes": 1}]
    call("POST", f"{store}/count?add", 0.5, Idempotency_Key="the-only-key-of-this-test")
    call("PATCH", f"{store}/box", {"n": 1})
    call("DELETE", f"{store}/box?reason=test")
    call("POST", store.replace("/stores/", "/transactions/"), [{"op": "remove", "path": "log"}])


def expire_and_attach(call: Caller, store: str) -> None:
    call("PUT", f"{store}/brief?typed&ttl=1h&held", {"$value": 1, "attrs": {}})
    call("GET", f"{store}/brief?ttl")
    call("POST", f"{store}/brief?expire=2h&held&reason=test")
    call("POST", f"{store}/log?typed&ttl=1h", {"$value": 1, "attrs": {}}, 201)
    call("PUT", f"{store}/box/file?attachment&name=a.txt", "text", Content_Type="text/plain")
    call("GET", f"{store}/box/file?attachment")
    call("POST", f"{store.replace('/stores/', '/transactions/')}?upload&name=a.json", {"a": 1})
    call("PATCH", f"{store}/box?ttl=1h&reason=test", {"file": None})


def read(call: Caller, store: str, bag: str) -> None:
    endings = ["", "?typed", "?ttl", "?children&limit=1", "/**", "/*%3Fcolour", "/*%3F"]
    endings += ["/o1%3F?typed", "?lists", "?items"]
    endings += ["/*?count&desc&sort=total&fields=total&limit=1"]
    endings += ['/*?where=total>$least&args={"least":1}']
    for ending in endings:
        call("GET", f"{store}/{bag}{ending}")
    page = call("GET", f"{store}?children&limit=1")
    if page["after"] is not None:
        call("GET", f"{store}?children&after={quote(page['after'])}")


def edit_documents(call: Caller, store: str) -> None:
    call("PUT", f"{store}/todo?parts", [{"n": 1}])
    call("PUT", f"{store}/todo?confirm", [{"n": 1}])
    call("PUT", f"{store}/todo?update", [{"n": 2}])
    label = call("POST", f"{store}/todo?at=0", {"n": 3}, 201)["label"]
    for side in ("before", "after"):
        call("POST", f"{store}/todo?{side}={label}", {"n": 4}, 201)
    call("POST", f"{store}/todo/{label}?move&at=-1")
    call("POST", f"{store}/todo/%230?move&to=done")
    call("DELETE", f'{store}/todo/*?where=n>$n&args={{"n":3}}')
    for option in ("dry_run", "reason=test"):
        call("POST", f"{store}/crate?import&name=a.json&key=id&{option}", [{"id": "a"}])
    call("POST", f"{store}/crate?rename=box")
    for form in ("csv", "json"):
        call("GET", f"{store}/box?export={form}&sort=id")
    call("PATCH", f"{store}/box", {"a": 1})
    transactions = store.replace("/stores/", "/transactions/")
    call("POST", transactions, [{"op": "remove", "path": "box"}])
    call("GET", f"{store}/todo", status=304, If_None_Match="*")


def watch(call: Caller, origin: str, store: str) -> None:
    bag = f"{origin}{store}/watched"
    call("PUT", bag, {"first": {"n": 1}})
    for url, first, later in [
        *((bag + ending, "state", "change") for ending in ("", "?live", "?typed", "?items", "/*")),
        (f"{bag}?state=false", "begin", "change"),
        (f"{bag}?whole", "state", "state"),
        (f"{bag}?whole&patch", "state", "change"),
        (f"{bag}/*?count", "state", "state"),
    ]:
        events = call.events(url)
        assert next(events) == first, url
        call("PUT", f"{bag}/new?typed&reason=test", {"$bag": [["n", 2, {"unit": "m"}]]})
        assert next(events) == later, url
        call("DELETE", f"{bag}/new")
        assert next(events) == later, url
    call("PUT", f"{bag}/list", [{"n": 1}, {"n": 2}])
    events = call.events(f"{bag}?whole&patch")
    assert next(events) == "state"
    call("POST", f"{bag}/list/%231?move&at=0")
    assert next(events) == "change"
    events = call.events(f"{origin}/v2/streams", (f"{store}/absent?typed", "/wrong"))
    assert {next(events) for _ in range(3)} == {"open", "state", "end"}


def use_special_features(call: Caller, node: Node) -> None:
    store = f"{node.url}/v2/stores/main"
    call("PUT", f"{store}/door?acquire&ttl=1h&wait=0", {"holder-1": "test"})
    for method in ("PUT", "PATCH", "POST", "DELETE"):
        call(method, f"{store}/room?lock=door.holder-1", {"a": 1}, 201 if method == "POST" else 200)
    call("PUT", f"{store}/file?attachment", "text", Content_Type="text/plain")
    call("GET", f"{store}/file?attachment", status=206, Range="bytes=0-1")
    call("GET", f"{store}/file?attachment", status=416, Range="bytes=99-")
    node.run("import", "//main/lazy", "lazy.json", "--typed")
    assert next(call.events(f"{store}/lazy?typed")) == "state"
    call("GET", f"{store}/lazy/*")
    calls = [{"url": url} for url in ("room", "absent", "lazy.a")]
    calls.append({"method": "POST", "url": "log", "key": "k", "body": 1})
    call("POST", f"{node.url}/v2/batches/main", calls)
    call("GET", f"{node.url}/v2/stores/alarms/Large/o1?why")
    expire_and_attach(call, store)
    call("GET", f"{node.url}/v2/stores/field?history")
    order = {"order": "o9", "total": 20}
    for api in (node.url, f"{node.url}/v2"):
        call("POST", f"{api}/rules/alarms/evaluate", {"Order": [order]})
        call("POST", f"{api}/rules/alarms/evaluate?fact=Order&conclusion=Large", order)
    for path in ("/", "/page/main.js", "/page/style.css", "/app/", "/app/index.html"):
        call("GET", node.url + path)
    call("GET", f"{node.url}/app/images", status=307)


def work(call: Caller, url: str) -> None:
    poll = {"worker": "w1", "at_once": 1, "running": []}
    while not (attempts := call("POST", url, poll)["attempts"]):
        pass
    for outcome, is_accepted in ({"done": None}, True), ({"retry": "late"}, False):
        assert call("POST", f"{url}/{attempts[0]['id']}", outcome) == {"accepted": is_accepted}
    call("POST", url, {**poll, "at_once": 257}, 400)
    call("POST", url, poll, 403, Authorization=f"Bearer {SCOPED_TOKEN}")


def fail(call: Caller, origin: str) -> None:
    store = f"{origin}/v2/stores/main"
    call("GET", f"{store}?typed=perhaps", status=400)
    call("GET", store, status=401, Authorization="Bearer wrong")
    call("GET", store, status=403, Authorization=f"Bearer {SCOPED_TOKEN}")
    call("GET", f"{store}/absent", status=404)
    call("GET", f"{store}?history&since=2026-01-01T00:00:00Z")
    call("GET", f"{store}?conflicts", status=409)
    call("PUT", f"{store}/orders", 1, 412, If_None_Match="*")
    call("PUT", f"{store}/large", "x" * 600_000, 413)
    call("PATCH", f"{store}/orders", [], 415, Content_Type="application/json-patch+json")


def monitor(call: Caller, node: Node, *others: Node) -> None:
    def has_late_parts() -> bool:
        call("GET", f"{node.url}/status")
        return {"FunctionCalls", "RootMismatch", "Problem"} <= call.schemas

    wait_until(has_late_parts, "failed call, other root key and problem in the status")
    for own in (node, *others):
        for path in ("/healthz", "/readyz", "/status", "/metrics", "/openapi.json"):
            call("GET", own.url + path)
            call("GET", f"{own.url}/v2{path}")
        call("GET", f"{own.url}/v2/stores")
    for path in ("/v2/stores", "/readyz"):
        call("GET", node.url + path, Authorization=f"Bearer {SCOPED_TOKEN}")


def check_coverage(call: Caller) -> None:
    unseen = call.description.document["components"]["schemas"].keys() - call.schemas
    assert unseen == UNSEEN_SCHEMAS, f"no response has contained {unseen - UNSEEN_SCHEMAS}"
    described = {
        (method, name)
        for method, _, operation in call.description.operations()
        for name in query_options(call.description, operation)
    }
    assert described == call.options, f"no request has used {described - call.options}"
    print(f"responses match {len(call.schemas)} schemas, with {len(described)} query options")


def query_options(description: Description, operation: Json) -> set[str]:
    parameters = map(description.resolve, operation.get("parameters", []))
    return {own["name"] for own in parameters if own["in"] == "query"}


def blocks(response: httpx.Response) -> Iterator[dict[str, Json]]:
    """Unlike an SSE client, this keeps unknown fields, and adds no defaults."""
    fields: dict[str, Json] = {}
    for line in response.iter_lines():
        name, _, text = line.partition(":")
        if name:
            fields[name] = int(text) if name == "retry" else text.strip()
        elif not line:
            yield fields
            fields = {}


if __name__ == "__main__":
    main()
