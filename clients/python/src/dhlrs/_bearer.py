"""The token that a client sends: a fixed one, or the result of a function."""

import asyncio
import base64
import contextlib
import inspect
import json
import re
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, NamedTuple

from ._errors import Error
from ._local import PerProcess

type Token = str | Callable[[], str | None] | None
type AsyncToken = Token | Callable[[], Awaitable[str | None]]
type PendingCaller = Callable[[], Awaitable[Caller]]

REPEATED_BYTES_MAX = 16 << 10
"""A node refuses a token before it reads the body, so the sender of a large one sees no answer."""
POLL_S = 1.0
"""The time for which a result of the function counts as the present user."""


def headers_of(token: object) -> dict[str, str]:
    if token is None:
        return {}
    # httpx would refuse such a token too, but print it.
    if not isinstance(token, str) or not re.fullmatch(r"[!-~]+", token):
        raise ValueError("a token must have only visible ASCII characters, and no line end")
    return {"Authorization": f"Bearer {token}"}


class Supplied(NamedTuple):
    """One result of the function."""

    user: str
    """The issuer and the subject of a JWT, an opaque token itself, or empty without a token."""
    token: str | None


class PresentUser:
    """Calls the function. Operations share no call, because the user can change between any two."""

    def __init__(self, supply: Callable[..., object]) -> None:
        self.last: str | None = None
        """The user of the newest token. `None`: the function has not returned yet."""
        self.refused: str | None = None
        """A token that a node has refused. The next call of the function gets it."""
        self._supply = supply
        self._lock = PerProcess(threading.Lock)
        self._calls = 0
        self._newest_call = 0
        """The number of the call that has supplied the newest token."""

    def caller(self) -> Caller:
        return Caller(self, self.last, self.ask())

    def caller_soon(self) -> PendingCaller:
        """`caller` for asyncio. It calls the function now, because a task starts later."""
        last, task = self.last, None
        call, result = self._call()
        with contextlib.suppress(RuntimeError):
            task = asyncio.current_task()
        if task and inspect.iscoroutine(result):
            result = _started(result)

        async def finish() -> Caller:
            is_late = inspect.iscoroutine(result) and asyncio.current_task() is not task
            answer = await self._awaited(call, result)
            # The function has run only now, and another user may have signed in since the call.
            if is_late and isinstance(answer, Supplied) and last not in (None, answer.user):
                raise user_changed()
            return Caller(self, last, answer)

        return finish

    def ask(self) -> Supplied | Error:
        call, result = self._call()
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError("an async function as `token` needs `connect_async`")
        return self._note(call, result)

    async def ask_in_loop(self) -> Supplied | Error:
        return await self._awaited(*await asyncio.to_thread(self._call))

    def _call(self) -> tuple[int, object]:
        """Returns the number of the call, and the result or the exception of the function."""
        with self._lock.get():
            self._calls += 1
            refused, self.refused = self.refused, None
            try:
                if refused and _takes_refused(self._supply):
                    return self._calls, self._supply(refused=refused)
                return self._calls, self._supply()
            except Exception as cause:  # noqa: BLE001 - `_note` reports it
                return self._calls, cause

    async def _awaited(self, call: int, result: object) -> Supplied | Error:
        try:
            result = await result if inspect.isawaitable(result) else result
        except Exception as cause:  # noqa: BLE001 - `_note` reports it
            result = cause
        return self._note(call, result)

    def _note(self, call: int, result: object) -> Supplied | Error:
        if isinstance(result, Exception):
            error = Error("unreachable", f"the function `token` has failed: {result!r}")
            error.__cause__ = result
            return error
        token = str(result) if headers_of(result) else None
        user = _user_of(token or "")
        if call > self._newest_call:
            self._newest_call, self.last = call, user
        return Supplied(user, token)


class Caller:
    """One operation, bound to the user who was signed in at its start. No IO."""

    def __init__(self, present: PresentUser, last: str | None, answer: Supplied | Error) -> None:
        """If the function has failed, `last` is the caller. Without one, this raises."""
        if isinstance(answer, Supplied):
            last = answer.user
        elif last is None:
            raise answer
        self._present = present
        self._user = last
        self._held = answer if isinstance(answer, Supplied) else None
        """`None`: the function has failed, or a node has refused its token."""
        self._asked_s = time.time()

    @property
    def token(self) -> str | None:
        return self._held.token if self._held else None

    @property
    def must_ask(self) -> bool:
        """Whether the token is old or refused, or a later call has found another user."""
        is_old = abs(time.time() - self._asked_s) >= POLL_S
        return not self._held or is_old or not self._may_be(self._present.last)

    def confirm(self, answer: Supplied | Error) -> None:
        """Takes a later result of the function. Raises unless the operation may go on."""
        if isinstance(answer, Error):
            if not self._held:
                raise answer
        elif answer.user == self._user:
            self._held = answer
        elif not (self._held and self._may_be(answer.user)):
            raise user_changed()
        self._asked_s = time.time()

    def note_refusal(self) -> None:
        self._present.refused, self._held = self.token, None

    def _may_be(self, user: str | None) -> bool:
        # Another opaque token may be a renewed one, so the operation goes on with its own.
        return user == self._user or all(one and "\n" not in one for one in (user, self._user))


def user_changed() -> Error:
    return Error("user_changed", "the user who made this call is no longer signed in", None, 401)


def _takes_refused(supply: Callable[..., object]) -> bool:
    try:
        return "refused" in inspect.signature(supply).parameters
    except ValueError:
        # Some built-in functions have no signature.
        return False


def _started(call: Coroutine[Any, Any, object]) -> Awaitable[object]:
    """Runs a coroutine up to its first wait."""
    return asyncio.Task(call, loop=asyncio.get_running_loop(), eager_start=True)


def _user_of(token: str) -> str:
    try:
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        return f"{claims['iss']}\n{claims['sub']}"
    except ValueError, LookupError, TypeError:
        return token
