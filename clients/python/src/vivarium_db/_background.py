"""Work that no call waits for."""

import asyncio
import threading
from collections.abc import Callable, Coroutine
from typing import Any


class AsyncBackground:
    def __init__(self) -> None:
        self._task: asyncio.Task[None] | None = None

    def start(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._task = asyncio.create_task(work())

    def cancel(self) -> None:
        if self._task:
            self._task.cancel()


class Background:
    def start(self, work: Callable[[], None]) -> None:
        threading.Thread(target=work, name="vivarium", daemon=True).start()

    def cancel(self) -> None:
        """A thread cannot be cancelled. It ends with its work, and does not keep the program alive."""
