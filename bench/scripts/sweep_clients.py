"""The interfaces of `sweep.py` that run in its own process: HTTP, the command line and Python."""

import json
import subprocess
from collections.abc import Generator
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

import dhlrs

TIMEOUT_S = 300
UNSUPPORTED = "unsupported"
"""The error of a step for which an interface has no call."""

# The method, and the flag of the URL.
REQUESTS = {
    "get": "GET", "query": "GET", "matches": "GET", "children": "GET children", "history": "GET history",
    "conflicts": "GET conflicts", "token": "GET token", "why": "GET why", "set": "PUT", "patch": "PATCH",
    "add": "POST add", "append": "POST", "insert": "POST", "move": "POST move", "remove": "DELETE",
    "remove_where": "DELETE", "expire": "POST expire=1h", "time_to_live": "GET ttl", "attach": "PUT attachment",
    "fetch": "GET attachment", "follow": "FOLLOW whole", "watch": "FOLLOW", "status": "GET", "transaction": "POST",
}  # fmt: skip
COMMANDS = {
    "get": "get {at}", "query": "query {at}", "matches": "query {at}", "history": "log {at}",
    "conflicts": "conflicts {at}", "why": "rules why {at}", "set": "set {at} - --type=json", "add": "add {at} 1",
    "append": "append {at} - --type=json", "insert": "append {at} - --type=json --position=at:{index}",
    "move": "mv {at} //shop/list.#{index}", "rename": "rename {at} {value}", "remove": "rm {at}",
    "remove_where": "rm {at}", "expire": "expire {at} 1h", "time_to_live": "expire {at}", "lock": "lock {at} -- true",
    "attach": "attach {at} {folder}/file", "fetch": "fetch {at} {folder}/file", "status": "status",
    "transaction": "transaction {at}",
}  # fmt: skip


class Step(NamedTuple):
    store: str
    op: str
    path: str
    value: Any
    options: dict[str, Any]


class StepError(Exception):
    """A step has failed, or is `UNSUPPORTED`."""


class Http:
    def __init__(self, stack: ExitStack, port: int) -> None:
        self.link, self.stream = (
            stack.enter_context(closing(HTTPConnection("127.0.0.1", port, TIMEOUT_S)))
            for _ in range(2)
        )

    def execute(self, step: Step) -> None:
        if step.op == "close":
            self.stream.close()
        elif step.op == "next":
            if not any(line.startswith(b"data:") for line in self.events):
                raise StepError("the stream has ended")
        elif step.op.isupper():
            url = step.path if step.path[0] == "/" else f"/v2/stores/{step.path}"
            self.send(step.op, url, step.value, step.options)
            self.stream.close()
        elif step.op in REQUESTS:
            method, *flags = REQUESTS[step.op].split()
            if step.options:
                texts = {k: "true" if v is True else v for k, v in step.options.items()}
                is_query = "*" in step.path
                flags = [*([] if is_query else flags), urlencode(texts, quote_via=quote)]
            urls = {"status": "/v2/status", "transaction": "/v2/transactions/shop"}
            url = f"/v2/stores/{step.store}/{quote(step.path)}?{'&'.join(flags)}"
            value = None if step.op == "expire" else step.value
            self.send(method, urls.get(step.op, url), value, {})
        else:
            raise StepError(UNSUPPORTED)

    def send(self, method: str, url: str, value: object, headers: dict[str, str]) -> None:
        link = self.link
        if method == "FOLLOW":
            link, method = self.stream, "GET"
            headers = headers | {"Accept": "text/event-stream"}
        link.request(method, url, None if value is None else json.dumps(value), headers)
        response = link.getresponse()
        if response.status >= 300:
            raise StepError(json.load(response)["error"]["message"])
        if link is self.link:
            response.read()
            return
        self.events = response
        # A resumed stream starts without an event.
        if "Last-Event-ID" not in headers:
            self.execute(Step("", "next", "", None, {}))


class CommandLine:
    def __init__(self, program: str, url: str, folder: Path) -> None:
        self.folder = folder
        self.command = [program, f"--via={url}", f"--identity={folder}/key"]
        self.command += [f"--timeout={TIMEOUT_S}s"]

    def execute(self, step: Step) -> None:
        if step.op == "dhlrs":
            self.run(*step.path.split())
            return
        if step.op not in COMMANDS:
            raise StepError(UNSUPPORTED)
        template, options = COMMANDS[step.op], dict(step.options)
        if "count" in options:
            del options["limit"]
        names = {"at": f"//{step.store}/{step.path}".rstrip("/"), "value": step.value}
        names |= {"index": "{index}" in template and options.pop("at"), "folder": self.folder}
        words = [word.format_map(names) for word in template.split()]
        words += [f"--{k}" if v is True else f"--{k}={v}" for k, v in options.items()]
        lines = step.value if step.op == "transaction" else [step.value]
        if step.op == "attach":
            (self.folder / "file").write_text(step.value)
        self.run(*words, text="\n".join(map(json.dumps, lines)))

    def run(self, *words: str, text: str = "") -> bytes:
        done = subprocess.run(
            [*self.command, *words], input=text.encode(), capture_output=True, check=False
        )
        if done.returncode:
            raise StepError(done.stderr.decode().strip() or done.returncode)
        return done.stdout


class Python:
    events: Generator[object]

    def __init__(self, stack: ExitStack, port: int) -> None:
        self.connection = stack.enter_context(dhlrs.connect(f"http://127.0.0.1:{port}"))
        self.store = self.connection.store("shop")

    def execute(self, step: Step) -> None:
        store, (_, op, path, value, options) = self.store, step
        match op:
            case "follow" | "watch":
                self.events = getattr(store, op)(path, **options)
                next(self.events)
            case "next":
                next(self.events)
            case "close" if hasattr(self, "events"):
                self.events.close()
            case "status":
                self.connection.status()
            case "query_all":
                list(store.query_all(path))
            case "update":
                store.update(path, lambda record: record | {"total": value})
            case "transaction":
                store.transaction([dhlrs.Step.set(s["path"], s["value"]) for s in value])
            case "expire":
                store.expire(path, value / 1e3)
            case "attach":
                store.attach(path, value.encode())
            case "lock":
                with store.lock(path):
                    pass
            case _ if hasattr(store, op):
                getattr(store, op)(path, *([] if value is None else [value]), **options)
            case _:
                raise StepError(UNSUPPORTED)
