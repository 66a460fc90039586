"""The program over HTTP, beside etcd or beside an earlier program.

`cargo xtask bench cluster` and `cargo xtask bench --beside COMMIT` run it. Both sides
take turns, and each row shows the round with the median ratio. The times are those of
the servers' processors, for one call.
"""

import argparse
import json
import sys
from contextlib import ExitStack
from typing import NamedTuple

from documents import first_documents
from load import KEYS, Call, Run, run
from processes import disk_folder
from servers import Servers, fetch, start_dhlrs, start_etcd

# The part of the earlier speed that each row must reach.
RATIO_MIN = 0.95
# A row below it gets up to so many times its rounds, because the machine may be busy.
ATTEMPTS_MAX = 3


class Row(NamedTuple):
    call: Call
    clients: int
    aim_beside_etcd: float
    is_at_leader: bool = False


ROWS = [Row("put", 1, 1), Row("put", 64, 1.5), Row("get", 1, 1), Row("get", 64, 2)]
HANDOVER = Row("lock", 50, 1)
# etcd has no documents.
DOCUMENT_ROWS = [
    Row("put record", 1, 0),
    Row("put record", 64, 0),
    Row("update record", 64, 0),
    Row("patch record", 64, 0),
    Row("get record", 64, 0),
    Row("one move", 1, 0),
    Row("two moves", 1, 0),
]


class Speed(NamedTuple):
    rate: float
    server_us: float

    def __str__(self) -> str:
        return f"{self.rate:6.0f}/s {self.server_us:5.0f} µs"


def measure(servers: Servers, row: Row, seconds: float) -> Speed:
    ports = [servers.leader()] if row.is_at_leader else servers.ports
    # A single client visits one member after the other.
    visits = len(ports) if row.clients == 1 else 1
    runs: list[Run] = []
    for first in range(visits):
        clients = [ports[(first + n) % len(ports)] for n in range(row.clients)]
        connections = servers.connect(clients, row.call)
        runs.append(run(connections, seconds / visits, servers.pids))
    calls = sum(own.calls for own in runs)
    return Speed(
        calls / sum(own.seconds for own in runs),
        sum(own.server_ms for own in runs) * 1e3 / calls,
    )


def compare(sides: list[Servers], row: Row, options: argparse.Namespace) -> bool:
    aim = RATIO_MIN if options.earlier else row.aim_beside_etcd
    rounds: list[list[Speed]] = []
    for _ in range(ATTEMPTS_MAX if options.earlier else 1):
        for _ in range(options.rounds):
            rounds.append([measure(side, row, options.seconds) for side in sides])
        rounds.sort(key=lambda speeds: speeds[0].rate / speeds[1].rate)
        own, other = rounds[(len(rounds) - 1) // 2]
        ratio = own.rate / other.rate
        if ratio >= aim:
            break
    name = f"{row.call}, {row.clients} client{'s' * (row.clients > 1)}"
    if options.name == "cluster":
        name += " at the leader" if row.is_at_leader else " at all members"
    verdict = "met" if ratio >= aim else "MISSED"
    print(
        f"{name:31} {own}  beside {other} {ratio:6.2f} x, aim {aim} {verdict}",
        flush=True,
    )
    return ratio >= aim


def compare_moves(own: Servers, options: argparse.Namespace) -> bool:
    """Whether two moves in one transaction cost no more than two single moves."""
    rounds = []
    for _ in range(options.rounds):
        together = measure(own, Row("two moves", 1, 0), options.seconds).server_us
        apart = 2 * measure(own, Row("one move", 1, 0), options.seconds).server_us
        rounds.append((apart / together, together, apart))
    ratio, together, apart = sorted(rounds)[(len(rounds) - 1) // 2]
    verdict = "met" if ratio >= RATIO_MIN else "MISSED"
    print(
        f"two moves in one transaction {together:5.0f} µs  beside two single moves"
        f" {apart:5.0f} µs {ratio:6.2f} x, aim {RATIO_MIN} {verdict}"
    )
    return ratio >= RATIO_MIN


def main(stack: ExitStack) -> bool:
    """Whether no row is slower than with the earlier program."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("name", choices=["cluster", "http"])
    parser.add_argument("--earlier", metavar="PROGRAM", help="takes the place of etcd")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=1)
    options = parser.parse_args()
    is_cluster = options.name == "cluster"
    if not is_cluster and not options.earlier:
        parser.error("`http` needs --earlier")

    folder = disk_folder(stack, options.program)
    own = start_dhlrs(stack, folder / "own", options.program, is_cluster)
    if options.earlier:
        other = start_dhlrs(stack, folder / "other", options.earlier, is_cluster)
        rows = ROWS
    else:
        other = start_etcd(stack, folder / "other")
        rows = ROWS + [row._replace(is_at_leader=True) for row in ROWS] + [HANDOVER]
    for side in (own, other):
        # This writes each key.
        measure(side, Row("put", KEYS, 0), options.seconds)
    verdicts = [compare([own, other], row, options) for row in rows]
    if not is_cluster:
        for side in (own, other):
            for url, document in first_documents().items():
                fetch(side.ports[0], "PUT", url, json.dumps(document))
        verdicts += [compare([own, other], row, options) for row in DOCUMENT_ROWS]
        verdicts.append(compare_moves(own, options))
    return all(verdicts) or not options.earlier


if __name__ == "__main__":
    with ExitStack() as processes:
        sys.exit(0 if main(processes) else 1)
