"""One thread of each process runs an asyncio loop, for the connections that threads share."""
from __future__ import annotations

import os
import selectors
import threading
import time
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import asyncio

_loops: dict[int, asyncio.AbstractEventLoop] = {}  # by process


def _background_loop() -> asyncio.AbstractEventLoop:
    if os.getpid() not in _loops:
        loop = _new_loop()
        if _loops.setdefault(os.getpid(), loop) is loop:
            threading.Thread(target=loop.run_forever, name="hearsay", daemon=True).start()
        else:  # another thread was quicker
            loop.close()
    return _loops[os.getpid()]


def _new_loop() -> asyncio.AbstractEventLoop:
    """Under gevent and eventlet its thread is a green one, so the program runs in the same real thread while the loop
    waits. The program must find no running loop there, or Django refuses every query."""
    import asyncio
    process = os.getpid()

    class Selector(selectors.DefaultSelector):
        outer: asyncio.AbstractEventLoop | None = None

        def select(self, timeout: float | None = None) -> Any:
            asyncio._set_running_loop(self.outer)
            ready = super().select(timeout)
            while os.getpid() != process:  # a green thread outlasts a fork, and would read the parent's sockets
                time.sleep(3600)
            self.outer = asyncio._get_running_loop()
            asyncio._set_running_loop(loop)
            return ready

    loop = asyncio.SelectorEventLoop(Selector())
    return loop
