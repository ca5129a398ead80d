"""Handlers that run in threads, for programs without asyncio."""
from __future__ import annotations

import queue
import threading
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._errors import Error, _log

if TYPE_CHECKING:
    from ._jobs import Jobs
    from ._responder import Questions

_Item = TypeVar("_Item")


def _run_in_threads(items: Iterable[_Item], function: Callable[[_Item], object], limit: Callable[[], int],
                    close: Callable[[], None], name: str) -> None:
    """Calls `function` with each item in up to `limit()` threads, and returns when all calls have. It uses no
    ThreadPoolExecutor, which takes no work once the main thread has returned. `close` has to end `items`."""
    waiting: queue.SimpleQueue[_Item | None] = queue.SimpleQueue()
    threads: list[threading.Thread] = []
    idle = threading.Semaphore(0)
    fatal: list[BaseException] = []

    def work() -> None:
        try:
            while item := waiting.get():
                function(item)
                idle.release()
        except BaseException as error:  # such as SystemExit, which ends the run as it would without threads
            fatal.append(error)
            close()

    try:
        for item in items:
            waiting.put(item)
            if len(threads) < limit() and not idle.acquire(blocking=False):
                threads.append(threading.Thread(target=work, name=name, daemon=True))
                threads[-1].start()
    finally:
        for _ in threads:
            waiting.put(None)
    for thread in threads:
        thread.join()
    if fatal:
        raise fatal[0]


class ThreadService:
    """A responder or worker that runs in background threads; Client makes it. These threads do not keep the program
    from ending, so call wait() if it has nothing else to do. If the daemon refuses the service for good, it ends, and
    the log says so."""

    def __init__(self, feed: Jobs | Questions, run: Callable[[Any], None], handler: Callable[[Any], object]) -> None:
        self._feed, self._handler = feed, handler
        self._error: BaseException | None = None
        self._caller = threading.local()  # `is_handler` is set in the threads of its handlers
        self._thread = threading.Thread(target=self._serve, args=(run,), name="hearsay.service", daemon=True)
        self._thread.start()

    def drain(self) -> None:
        """Takes no more, and returns when the handlers have finished and the daemon has their results. Within one of
        these handlers it returns at once. A signal handler may call it."""
        self._feed.drain()
        self.wait()

    def close(self) -> None:
        """Ends at once: its jobs are repeated, and its requests fail. Running handlers find them `cancelled`."""
        self._feed.close()

    def wait(self) -> None:
        """Blocks until the service has ended. Raises the error that has ended it, if any."""
        if not getattr(self._caller, "is_handler", False):  # a handler would wait for itself
            self._thread.join()
            if self._error is not None:
                raise self._error

    def _handle(self, item: object) -> object:
        self._caller.is_handler = True
        return self._handler(item)

    def _serve(self, run: Callable[[Any], None]) -> None:
        try:
            with self._feed:
                run(self._handle)
        except BaseException as error:
            self._error = error
            served = self._feed._request.get("topics") or [self._feed._request["queue"]]
            _log.error("serving %s has ended: %s", ", ".join(served), error, exc_info=not isinstance(error, Error))


class ThreadWorker(ThreadService):
    """The ThreadService of Client.work()."""

    def set_limit(self, limit: int) -> None:
        """Changes how many jobs it does at a time. Those that run go on."""
        cast("Jobs", self._feed).set_limit(limit)
