"""The order of the overlapping writes of one event loop."""

import asyncio
import contextlib
import heapq
from collections import deque
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

from ._scopes import Access, Branch, Scope

_START_ROUNDS = 2
"""Rounds of the loop until a task has started, and the one that `wait_for` makes before Python 3.12."""


@dataclass(eq=False)
class _Write:
    scope: Scope
    groups: dict[Branch, "_Group"] = field(default_factory=dict)
    blocked: int = 0
    """The number of its groups that are not the first of their queues."""
    may_begin: asyncio.Event = field(default_factory=asyncio.Event)


@dataclass
class _Group:
    """Consecutive writes that can share a branch."""

    access: Access
    writes: dict[_Write, None] = field(default_factory=dict)
    """An ordered set."""


async def let_tasks_start() -> None:
    for _ in range(_START_ROUNDS):
        await asyncio.sleep(0)


class Order:
    """Has a queue for each branch in use, so the cost of a write does not grow with the backlog."""

    def __init__(self) -> None:
        self._arrivals: dict[int, _Write] = {}
        self._calls: list[int] = []
        """A heap of the keys of `_arrivals`, and of cancelled ones."""
        self._queues: dict[Branch, deque[_Group]] = {}

    @contextlib.asynccontextmanager
    async def turn(self, call: int, scope: Scope) -> AsyncIterator[None]:
        """Waits until the earlier overlapping writes have ended. `call` rises with each call."""
        write = self._arrivals[call] = _Write(scope)
        heapq.heappush(self._calls, call)
        try:
            # After `create_task(older)`, `await newer` starts first. A write cannot queue when it
            # is called: a coroutine that is never awaited would block its path forever.
            await let_tasks_start()
            # Later calls stay: the tasks that they must follow may not have started yet.
            while self._calls and self._calls[0] <= call:
                if arrival := self._arrivals.pop(heapq.heappop(self._calls), None):
                    self._enter(arrival)
            await write.may_begin.wait()
            yield
        finally:
            self._arrivals.pop(call, None)
            self._leave(write)

    def _enter(self, write: _Write) -> None:
        for branch, access in write.scope.items():
            queue = self._queues.setdefault(branch, deque())
            if not queue or access is Access.EXCLUSIVE or queue[-1].access is not access:
                queue.append(_Group(access))
            queue[-1].writes[write] = None
            write.groups[branch] = queue[-1]
            write.blocked += len(queue) > 1
        if not write.blocked:
            write.may_begin.set()

    def _leave(self, write: _Write) -> None:
        for branch, group in write.groups.items():
            del group.writes[write]
            queue = self._queues[branch]
            if queue[0].writes:
                continue
            while queue and not queue[0].writes:
                queue.popleft()
            if not queue:
                del self._queues[branch]
                continue
            for waiting in queue[0].writes:
                waiting.blocked -= 1
                if not waiting.blocked:
                    waiting.may_begin.set()
