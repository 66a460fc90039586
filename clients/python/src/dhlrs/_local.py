"""State that belongs to one process, or to one event loop."""

import asyncio
import os
from collections.abc import Callable

type Process = tuple[int, int]

_forks = 0


def _count_fork() -> None:
    global _forks
    _forks += 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_count_fork)


def process() -> Process:
    """Tells this process from each of its ancestors."""
    # A process can get the id of a dead ancestor, and a server that forks in C runs no hook.
    return os.getpid(), _forks


def check_watcher(owner: Process) -> None:
    """Raises if a watch that `owner` has begun goes on in a child."""
    if owner != process():
        raise RuntimeError("this watch belongs to the parent process: start another after the fork")


class PerProcess[T]:
    """Makes one value for each process. It has no mutex, which a fork could copy while it is held.

    A child keeps the values of its ancestors untouched, since closing them can disturb their owners.
    """

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        self._values: dict[Process, T] = {}

    def get(self) -> T:
        key = process()
        if key not in self._values:
            self._values.setdefault(key, self._make())
        return self._values[key]


class PerLoop[T]:
    """Makes one value for each event loop, and drops the values of closed loops."""

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        self._values: PerProcess[dict[asyncio.AbstractEventLoop, T]] = PerProcess(dict)

    def get(self) -> T:
        values = self._values.get()
        loop = asyncio.get_running_loop()
        if loop not in values:
            for other in values.copy():
                if other.is_closed():
                    values.pop(other, None)
            values[loop] = self._make()
        return values[loop]
