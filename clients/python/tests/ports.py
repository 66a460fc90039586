"""Ports for servers that restart, or whose address must be known before they start."""

import atexit
import random
import socket

# Above the ports of `dhlrs-broker-testkit`, and below those that the system assigns.
_PORTS = range(30_000, 32_768)
_TRIES_MAX = 100


def free_port():
    """Returns a free TCP port of loopback. No other test gets it while this process runs.

    A UDP socket with the same number holds the reservation, as in the JavaScript client's tests.
    """
    for port in random.sample(_PORTS, _TRIES_MAX):
        reservation = socket.socket(type=socket.SOCK_DGRAM)
        try:
            reservation.bind(("127.0.0.1", port))
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", port))
        except OSError:
            reservation.close()
        else:
            atexit.register(reservation.close)
            return port
    raise RuntimeError(f"no free port in {_PORTS}")
