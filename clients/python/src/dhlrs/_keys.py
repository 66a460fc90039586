"""Idempotency keys in series.

A store keeps only the end of each series, so these keys do not limit the rate of writes.
"""

import secrets
import time

_IDLE_S_MAX = 5.0
"""Then a series ends: two copies of a process, resumed from a snapshot, must not share it."""

type Series = tuple[str, int]
"""The prefix of the keys, and the number of the last one."""


class Keys:
    """The threads of one process share it without a mutex: `pop` and `append` are atomic."""

    def __init__(self) -> None:
        self._free: list[Series] = []
        self._used_s = 0.0

    def take(self) -> Series:
        """A series for one write, with its next number."""
        now_s = time.time()
        if abs(now_s - self._used_s) > _IDLE_S_MAX:
            self._free.clear()
        self._used_s = now_s
        try:
            prefix, number = self._free.pop()
        except IndexError:
            return f"dhlrs-series:{secrets.token_urlsafe(16)}:", 1
        return prefix, number + 1

    def give_back(self, series: Series) -> None:
        """The write of the series must have a known outcome."""
        self._free.append(series)
