"""The order of the overlapping writes of one event loop."""

import asyncio
import heapq
from collections import deque
from dataclasses import dataclass, field

from ._scopes import Access, Branch, Scope

_START_ROUNDS = 2
"""Rounds of the loop until a task has started, and a task that this one creates."""


@dataclass(eq=False, slots=True)
class Turn:
    call: int
    """Rises with each call."""
    scope: Scope
    groups: dict[Branch, _Group] = field(default_factory=dict)
    blocked: int = 0
    """The number of its groups that are not the first of their queues."""
    may_begin: asyncio.Event | None = None
    """`None`: it is not waiting."""


@dataclass
class _Group:
    """Consecutive writes that can share a branch."""

    access: Access
    writes: dict[Turn, None] = field(default_factory=dict)
    """An ordered set."""


async def let_tasks_start() -> None:
    for _ in range(_START_ROUNDS):
        await asyncio.sleep(0)


class Order:
    """Has a queue for each branch in use, so the cost of a write does not grow with the backlog."""

    def __init__(self) -> None:
        self._arrivals: dict[int, Turn] = {}
        self._calls: list[int] = []
        """A heap of the keys of `_arrivals`, and of cancelled ones."""
        self._queues: dict[Branch, deque[_Group]] = {}

    def arrive(self, write: Turn) -> None:
        """Later writes wait for this one from now on. Call `leave` in any case."""
        self._arrivals[write.call] = write
        heapq.heappush(self._calls, write.call)

    async def wait(self, write: Turn) -> None:
        """Waits until the earlier overlapping writes have ended."""
        # After `create_task(older)`, `await newer` starts first. A write cannot queue when it
        # is called: a coroutine that is never awaited would block its path forever.
        await let_tasks_start()
        # Later calls stay: the tasks that they must follow may not have started yet.
        while self._calls and self._calls[0] <= write.call:
            if arrival := self._arrivals.pop(heapq.heappop(self._calls), None):
                self._enter(arrival)
        if write.blocked:
            write.may_begin = asyncio.Event()
            await write.may_begin.wait()

    def _enter(self, write: Turn) -> None:
        for branch, access in write.scope.items():
            queue = self._queues.get(branch) or self._queues.setdefault(branch, deque())
            if not queue or access is Access.EXCLUSIVE or queue[-1].access is not access:
                queue.append(_Group(access))
            queue[-1].writes[write] = None
            write.groups[branch] = queue[-1]
            write.blocked += len(queue) > 1

    def leave(self, write: Turn) -> None:
        self._arrivals.pop(write.call, None)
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
                if waiting.may_begin and not waiting.blocked:
                    waiting.may_begin.set()
