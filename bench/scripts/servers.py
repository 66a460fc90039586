"""The servers that `programs.py` and `javascript.py` compare, each with its defaults and a disk."""

import json
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path

from documents import DocumentConnection
from load import Call, Connection, EtcdConnection, HttpConnection
from processes import free_port, spawn
from waiters import TTL_S, EtcdWaiter, HttpWaiter

MEMBERS = 3
START_S_MAX = 60


@dataclass
class Servers:
    pids: list[int]
    ports: list[int]
    leads: Callable[[int], bool]
    """Whether the server at this port leads."""
    connect: Callable[[list[int], Call], Sequence[Connection]]
    """The connections for one client at each port of the list."""

    def leader(self) -> int:
        """Its port, once all servers answer."""
        deadline = time.monotonic() + START_S_MAX
        while time.monotonic() < deadline:
            with suppress(OSError):
                if leaders := list(filter(self.leads, self.ports)):
                    return leaders[0]
            time.sleep(0.1)
        raise TimeoutError(f"no leader after {START_S_MAX} s")


def start_dhlrs(
    stack: ExitStack, folder: Path, program: str, is_cluster: bool
) -> Servers:
    """A cluster or a single node. Each client has a connection of its own."""
    ports, peers = distinct_ports(MEMBERS if is_cluster else 1)
    command = [program, "serve", f"--data={folder}"]
    if is_cluster:
        command += ["--cluster=web", *(f"--peer=127.0.0.1:{peer}" for peer in peers)]
    else:
        command += ["--listen=ws://127.0.0.1:0"]
    nodes = [spawn(stack, *command, f"--http=127.0.0.1:{port}") for port in ports]
    ready = [next(iter(node.stdout or []), "") for node in nodes]
    if not all(ready):
        raise ChildProcessError(f"{command} fails")
    store = f"/v2/stores/{'web' if is_cluster else 'main'}"

    def leads(port: int) -> bool:
        name = ready[ports.index(port)].split()[1]
        return f'"leader":"{name}"' in fetch(port, "GET", "/status")

    def connect(clients: list[int], call: Call) -> list[Connection]:
        if call == "lock":
            return [HttpWaiter(port, store) for port in clients]
        if call in ("put", "get"):
            return [HttpConnection(port, call, f"{store}/m") for port in clients]
        return [DocumentConnection(port, call, n) for n, port in enumerate(clients)]

    return Servers([node.pid for node in nodes], ports, leads, connect)


def start_etcd(stack: ExitStack, folder: Path, size: int = MEMBERS) -> Servers:
    """The clients of a member share one connection, as in the libraries of etcd."""
    ports, peers = distinct_ports(size)
    host = "http://127.0.0.1"
    everyone = ",".join(f"e{peer}={host}:{peer}" for peer in peers)
    members = [
        spawn(
            stack,
            "etcd",
            f"--name=e{peer}",
            f"--data-dir={folder}/{peer}",
            f"--initial-cluster={everyone}",
            f"--listen-client-urls={host}:{port}",
            f"--advertise-client-urls={host}:{port}",
            f"--listen-peer-urls={host}:{peer}",
            f"--initial-advertise-peer-urls={host}:{peer}",
        )
        for port, peer in zip(ports, peers, strict=True)
    ]

    def leads(port: int) -> bool:
        status = json.loads(fetch(port, "POST", "/v3/maintenance/status"))
        return "leader" in status and status["leader"] == status["header"]["member_id"]

    def connect(clients: list[int], call: Call) -> list[Connection]:
        if call == "lock":
            return [EtcdWaiter(port, new_lease(port)) for port in clients]
        return [EtcdConnection(port, call, n) for port, n in Counter(clients).items()]

    servers = Servers([member.pid for member in members], ports, leads, connect)
    servers.leader()
    return servers


def new_lease(port: int) -> int:
    granted = fetch(port, "POST", "/v3/lease/grant", json.dumps({"TTL": TTL_S}))
    return int(json.loads(granted)["ID"])


def distinct_ports(servers: int) -> tuple[list[int], list[int]]:
    """The ports for clients, and those for peers."""
    ports = [free_port() for _ in range(2 * servers)]
    return ports[:servers], ports[servers:]


def fetch(port: int, method: str, path: str, body: str | None = None) -> str:
    with closing(HTTPConnection("127.0.0.1", port, timeout=5)) as connection:
        connection.request(method, path, body)
        return connection.getresponse().read().decode()
