"""The JavaScript client beside node-redis, NATS KV and etcd, with records of three fields.

`cargo xtask bench javascript` runs it. It needs Linux. The cost of a call is the processor
time of the client and of all its servers. The products take turns, the first round only warms
them up, and each row shows the round with the median ratio. Above 1, dhlrs is cheaper.

dhlrs, etcd and Redis (`appendfsync always`) sync each write before they acknowledge it. NATS
keeps its bucket in a file, acknowledges first, and syncs periodically; its reads are direct gets.
In both clusters, the client calls the leader, and reads are linearizable.
"""

import argparse
import shutil
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import mean
from typing import NamedTuple, Self

from load import lifetime_ms
from processes import disk_folder, free_port, spawn, start_synced_redis
from servers import MEMBERS, start_dhlrs, start_etcd

CLIENT = Path(__file__).resolve().parents[2] / "clients/js"
PROGRAMS = ("redis-server", "nats-server", "etcd")
# The call, and how many are gathered. The first job writes all records.
JOBS = [("set", 64), ("get", 64), ("set", 1), ("get", 1)]
# The wanted ratio, by members, peer and job.
AIMS = {
    (1, "NATS KV", ("get", 1)): 2,
    (1, "NATS KV", ("get", 64)): 6,
    (1, "NATS KV", ("set", 64)): 2,
    (1, "etcd", ("set", 1)): 2,
    (MEMBERS, "etcd", ("set", 64)): 2,
    (MEMBERS, "etcd", ("set", 1)): 1,
}
MEAN_AIMS = {"node-redis": 0.5}


class Cost(NamedTuple):
    client_us: float
    servers_us: float
    rate: float

    def ratio(self, peer: Self) -> float:
        return (peer.client_us + peer.servers_us) / (self.client_us + self.servers_us)

    def __str__(self) -> str:
        return f"{self.client_us:6.1f} + {self.servers_us:6.1f} µs {self.rate:7.0f}/s"


class Client:
    """A process of Node for one product, so that no other product pays for its garbage."""

    def __init__(
        self,
        stack: ExitStack,
        product: str,
        folder: Path,
        pids: list[int],
        port: int,
        store: str = "main",
    ) -> None:
        script = Path(__file__).with_suffix(".mjs")
        self.product = product
        self.pids = pids
        self.process = stack.enter_context(
            subprocess.Popen(
                ["node", script, product, folder, str(port), store],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
        )
        stack.callback(self.process.kill)

    def cost(self, call: str, at_once: int, seconds: float) -> Cost:
        began = time.monotonic()
        client_ms = lifetime_ms(self.process.pid)
        servers_ms = sum(map(lifetime_ms, self.pids))
        print(call, at_once, seconds, file=self.process.stdin, flush=True)
        calls = int(next(iter(self.process.stdout or []), 0))
        if not calls:
            raise ChildProcessError(f"the client of {self.product} has failed")
        return Cost(
            (lifetime_ms(self.process.pid) - client_ms) * 1e3 / calls,
            (sum(map(lifetime_ms, self.pids)) - servers_ms) * 1e3 / calls,
            calls / (time.monotonic() - began),
        )


def start(stack: ExitStack, members: int, options: argparse.Namespace) -> list[Client]:
    """The client of dhlrs, and then those of its peers. Each has its own servers."""
    folder = disk_folder(stack, options.program)
    is_cluster = members > 1
    own = start_dhlrs(stack, folder / "own", options.program, is_cluster)
    port, store = (own.leader(), "web") if is_cluster else (own.ports[0], "main")
    etcd = start_etcd(stack, folder / "etcd", members)
    clients = [
        Client(stack, "dhlrs", options.client, own.pids, port, store),
        Client(stack, "etcd", options.modules, etcd.pids, etcd.leader()),
    ]
    if not is_cluster:
        port = free_port()
        listen = ["--addr=127.0.0.1", f"--port={port}"]
        nats = spawn(stack, "nats-server", *listen, "-js", f"--store_dir={folder}")
        clients.append(Client(stack, "NATS KV", options.modules, [nats.pid], port))
        pid, port = start_synced_redis(stack, folder)
        clients.append(Client(stack, "node-redis", options.modules, [pid], port))
    return clients


def report(row: str, ratio: float, aim: float | None) -> None:
    verdict = f", aim {aim} {'met' if ratio >= aim else 'MISSED'}" if aim else ""
    print(f"  {row} {ratio:6.2f} x{verdict}", flush=True)


def compare(clients: list[Client], members: int, options: argparse.Namespace) -> None:
    rounds = [
        {job: [client.cost(*job, options.seconds) for client in clients] for job in JOBS}
        for _ in range(1 + options.rounds)
    ][1:]
    for at, peer in enumerate(clients[1:], 1):
        print(f"{members} member{'s' * (members > 1)}, beside {peer.product}")
        ratios = []
        for job in JOBS:
            pairs = [(costs[job][0], costs[job][at]) for costs in rounds]
            pairs.sort(key=lambda pair: pair[0].ratio(pair[1]))
            own, other = pairs[(len(pairs) - 1) // 2]
            ratios.append(own.ratio(other))
            row = f"{job[0]}, {job[1]:2} at a time {own}  beside {other}"
            report(row, ratios[-1], AIMS.get((members, peer.product, job)))
        if peer.product in MEAN_AIMS:
            report("the mean of these rows", mean(ratios), MEAN_AIMS[peer.product])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("modules", type=Path, help="`node_modules` with the peers' clients")
    parser.add_argument("--client", type=Path, default=CLIENT, metavar="FOLDER")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1)
    options = parser.parse_args()
    for program in PROGRAMS:
        if not shutil.which(program):
            parser.error(f"`{program}` must be on the PATH; Debian has a package with it")
        print(subprocess.check_output([program, "--version"], text=True).splitlines()[0])
    print("client + servers for one call; all but NATS sync a write before they answer")
    for members in (1, MEMBERS):
        with ExitStack() as stack:
            compare(start(stack, members, options), members, options)


if __name__ == "__main__":
    main()
