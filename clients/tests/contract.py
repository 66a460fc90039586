"""Checks a node against `/openapi.json` with schemathesis, and its metrics with promtool.

Usage: DHLRS=PROGRAM PYTHON clients/tests/contract.py

PYTHON has schemathesis, and promtool is on the PATH.
"""

import collections
import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "python/tests"))

from serving import Node, wait_until

EXAMPLES_PER_OPERATION = 60
COMMAND_S_MAX = 900
REQUEST_S_MAX = 60
# Files, WebSockets and the signed sign-in of replicas, where random requests only get errors.
STATIC_URLS = r"^/(page/|app/|link|v2/socket|v2/replicas|openapi)"

RULES = """\
fact Order(total: number) at "main/orders.{order}"
fact Large(order)         key order

rule "large"
when o: Order(total > 10)
then emit Large(order: o.order)
"""
# Its label in the metrics needs each escape of the text format that a path can contain.
FORWARDED = r'main/say "a\.b".**'
COMMON_STORES = ["--store", "main", "--store", "field=replicated"]
OPTIONS = [
    *("--name", "base/main", "--data", "data", *COMMON_STORES),
    *("--store", "alarms=rules:orders.rules", "--store", "copy=mirror:van/main/main"),
    *("--forward", f"{FORWARDED}=base/main/field/said"),
]

# 304 is the documented answer to `If-None-Match`, and 503 that for an unreachable node.
CONFIG = """\
[checks]
not_a_server_error.expected-statuses = ["2xx", "304", "4xx", "503"]
"""
CHECKS = [
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_headers_conformance",
    "response_schema_conformance",
    "unsupported_method",
    "strict_conformance",
]


def main():
    with contextlib.ExitStack() as stack:
        # A metric without samples is not printed, so the alerts need a topic, a cluster and a
        # queue. None needs a partner: this port refuses connections.
        refusing = stack.enter_context(socket.socket())
        refusing.bind(("127.0.0.1", 0))
        nowhere = f"127.0.0.1:{refusing.getsockname()[1]}"

        def start(*options, files=None):
            node = stack.enter_context(Node(*options, files=files))
            stack.callback(check_survival, node)
            return node

        files = {"orders.rules": RULES, "schemathesis.toml": CONFIG}
        node = start(*OPTIONS, "--publish", f"main/said.**=redis://{nowhere}/shop", files=files)
        start("--name", "van/main", "--connect", node.ws_url, *COMMON_STORES)
        wait_until(lambda: '"van/main/main"' in get(node, "/v2/stores"), "route to van/main")
        check_description(node)
        member = start("--cluster", "shop", "--size", "1", "--peer", nowhere, "--data", "data")
        wait_until(lambda: json.loads(get(member, "/status"))["stores"][0]["ready"], "cluster")
        member.run("set", "shop/any/shop/queues.mail.ready", "{}", "--type", "json")
        check_alerts(node.folder, check_metrics(node, member))


def check_survival(node):
    if not node.is_running() or "panicked" in node.log():
        sys.exit(f"a node has failed:\n{node.log()}")


def check_description(node):
    answers = node.folder / "answers"
    command = [
        *(sys.executable, "-m", "schemathesis.cli", "run", f"{node.url}/openapi.json"),
        *("--header", "Accept: application/json", "--max-redirects", "0"),
        *("--exclude-path-regex", STATIC_URLS),
        *("--checks", ",".join(CHECKS), "--phases", "examples,coverage,fuzzing"),
        *("--max-examples", str(EXAMPLES_PER_OPERATION), "--request-timeout", str(REQUEST_S_MAX)),
        *("--generation-database", "none", "--suppress-health-check", "too_slow", "--no-color"),
    ]
    variables = {"SCHEMATHESIS_HOOKS": str(HERE / "steering.py"), "ANSWERS": str(answers)}
    variables["PYTHONPATH"] = str(HERE)
    run(command, cwd=node.folder, env={**os.environ, **variables, "no_proxy": "*"})
    check_reach(node, [json.loads(line) for line in answers.read_text().splitlines()])


def check_reach(node, answers):
    """Fails unless most requests have named a real store, and each operation has succeeded."""
    statuses = collections.Counter(status for _, status, _ in answers)
    reached = sum(is_real for _, _, is_real in answers)
    print(f"{len(answers)} requests, {reached} to real stores: {dict(sorted(statuses.items()))}")
    if 2 * reached <= len(answers):
        sys.exit("most requests have named no real store")
    described = {
        f"{method.upper()} {url}"
        for url, item in json.loads(get(node, "/openapi.json"))["paths"].items()
        for method in item
        if method != "parameters" and not re.match(STATIC_URLS, url)
    }
    # The root of a store cannot be removed.
    described = {own for own in described if not re.fullmatch(r"DELETE .*\{store\}", own)}
    if failing := described - {operation for operation, status, _ in answers if status < 300}:
        sys.exit(f"these operations have never succeeded: {sorted(failing)}")


def check_metrics(*nodes):
    """Returns the names of the metrics."""
    scrapes = [get(node, "/metrics") for node in nodes]
    for scrape in scrapes:
        run(["promtool", "check", "metrics"], input=scrape)
    metrics = "".join(scrapes)
    pattern = json.dumps(FORWARDED.removeprefix("main/"))
    if f"pattern={pattern}" not in metrics:
        sys.exit(f"no metric has the label pattern={pattern}:\n{metrics}")
    return set(re.findall(r"^dhlrs_\w+", metrics, re.MULTILINE))


def check_alerts(folder, names):
    alerts = (HERE.parent.parent / "packaging/prometheus-alerts.yml").read_text(encoding="utf-8")
    (folder / "alerts.yml").write_text(alerts)
    run(["promtool", "check", "rules", "alerts.yml"], cwd=folder)
    used = set(re.findall(r"\bdhlrs_\w+", alerts))
    unknown = used - names
    if unknown or not used:
        sys.exit(f"the alerts use {sorted(used)}, and the program lacks {sorted(unknown)}")
    print(f"promtool accepts the metrics and the alerts, whose {len(used)} metrics exist")


def get(node, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(node.url + path, timeout=REQUEST_S_MAX) as answer:
        return answer.read().decode()


def run(command, **options):
    subprocess.run(command, check=True, text=True, timeout=COMMAND_S_MAX, **options)


if __name__ == "__main__":
    main()
