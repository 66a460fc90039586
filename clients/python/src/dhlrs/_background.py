"""The thread in which the watches of a blocking connection run."""

import asyncio
import concurrent.futures
import threading
from collections.abc import AsyncGenerator, Generator

from ._local import PerLoop, check_watcher, process
from ._streams import Streams


class Background:
    """The thread starts with the first watch."""

    def __init__(self, streams: PerLoop[Streams]) -> None:
        self._streams = streams
        self._lock = threading.Lock()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()), daemon=True)
        self._loop: concurrent.futures.Future[asyncio.AbstractEventLoop] = (
            concurrent.futures.Future()
        )
        self._closing = asyncio.Event()
        self._is_closed = False

    def iterate[T](self, items: AsyncGenerator[T]) -> Generator[T]:
        """The loop closes `items` when this generator is dropped."""
        owner = process()
        while True:
            with self._lock:
                if self._is_closed:
                    return
                if self._thread.ident is None:
                    self._thread.start()
                step = asyncio.run_coroutine_threadsafe(_next(items), self._loop.result())
            try:
                item = step.result()
            except StopAsyncIteration, concurrent.futures.CancelledError:
                return
            finally:
                step.cancel()
            yield item
            check_watcher(owner)

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            if self._thread.is_alive():
                self._loop.result().call_soon_threadsafe(self._closing.set)
                self._thread.join()

    async def _serve(self) -> None:
        self._loop.set_result(asyncio.get_running_loop())
        await self._closing.wait()
        await self._streams.get().aclose()


async def _next[T](items: AsyncGenerator[T]) -> T:
    return await anext(items)
