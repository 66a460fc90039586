"""The disk writes of a gateway, and its backlog on a slow line, beside a Mosquitto bridge.

`cargo xtask bench gateway` runs it with the path of the program.
"""

import sys
import time
from argparse import ArgumentParser
from contextlib import ExitStack

from processes import disk_folder, written_bytes
from stations import ROUND_TRIP_S, SENSORS, Bridge, Forward, Station, wait

MONTH_S = 30 * 86_400
CATCH_UP_S_MAX = 20 * ROUND_TRIP_S


def connect(*stations: Station) -> None:
    for station in stations:
        station.write(SENSORS)
    for station in stations:
        station.wait_for(station.at_centre)


def monthly_gb(stations: list[Station], seconds: int) -> list[float]:
    """Each sensor reports once a second, at its own moment. The line is up."""
    connect(*stations)
    before = [written_bytes(station.gateway_pid) for station in stations]
    began = time.monotonic()
    for number in range(1, seconds * SENSORS + 1):
        for station in stations:
            station.write(1)
        time.sleep(max(0, began + number / SENSORS - time.monotonic()))
    after = [written_bytes(station.gateway_pid) for station in stations]
    for station in stations:
        station.wait_for(station.at_centre)
    if after == before:
        sys.exit("the file system of the program counts no written bytes")
    return [
        (end - start) / seconds * MONTH_S / 1e9
        for start, end in zip(before, after, strict=True)
    ]


def catch_up_rate(station: Station, backlog: int) -> float:
    """Changes a second, without the time to reconnect."""
    connect(station)
    station.line.cut()
    station.write(backlog)
    station.wait_for(station.at_gateway)
    station.line.mend()
    centre = station.at_centre
    wait("the backlog begins to arrive", lambda: centre.readings > SENSORS)
    # The first window costs a round trip too.
    began = time.monotonic() - ROUND_TRIP_S
    wait(
        "the backlog arrives",
        lambda: (
            centre.readings == station.written
            or time.monotonic() - began > CATCH_UP_S_MAX
        ),
    )
    return (centre.readings - SENSORS) / (time.monotonic() - began)


def measure_disk(program: str, seconds: int) -> None:
    with ExitStack() as stack:
        folders = [disk_folder(stack, program) for _ in range(4)]
        stations = [
            Forward(stack, folders[0], program, "owned"),
            Forward(stack, folders[1], program, "owned,sync=5s"),
            Bridge(
                stack,
                folders[2],
                "autosave_on_changes true",
                "autosave_interval 1",
            ),
            Bridge(stack, folders[3], "autosave_interval 5"),
        ]
        synced, lazy, peer_synced, peer_lazy = monthly_gb(stations, seconds)
    print(f"disk writes in 30 days at {SENSORS} readings a second, from {seconds} s")
    print(
        f"by default {synced:.1f} GB, Mosquitto that saves each change {peer_synced:.1f} GB: "
        f"{synced / peer_synced:.2f}"
    )
    print(
        f"with sync=5s {lazy:.1f} GB, Mosquitto that saves every 5 s {peer_lazy:.1f} GB: "
        f"{lazy / peer_lazy:.2f}, aim at most 30 GB"
    )


def measure_backlog(program: str, backlog: int) -> None:
    print(
        f"a backlog of {backlog} changes, at a round trip of {ROUND_TRIP_S * 1e3:.0f} ms"
    )
    with ExitStack() as stack:
        own = catch_up_rate(
            Forward(stack, disk_folder(stack, program), program, "owned"), backlog
        )
    with ExitStack() as stack:
        bridge = Bridge(stack, disk_folder(stack, program), "autosave_interval 5")
        peer = catch_up_rate(bridge, backlog)
    print(f"{own:.0f}/s, Mosquitto {peer:.0f}/s: {own / peer:.2f}, aim at least 1500/s")


if __name__ == "__main__":
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument(
        "--seconds",
        type=int,
        default=60,
        help="the time in which disk writes are counted; 0: none",
    )
    parser.add_argument(
        "--outage",
        type=int,
        default=600,
        help="the seconds of readings in the backlog; 0: none",
    )
    options = parser.parse_args()
    if options.seconds:
        measure_disk(options.program, options.seconds)
    if options.outage:
        measure_backlog(options.program, options.outage * SENSORS)
