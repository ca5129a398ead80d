"""Handlers that run in threads, for programs without asyncio."""
from __future__ import annotations

import collections
import contextlib
import inspect
import queue
import threading
from collections.abc import Callable, Iterable
from types import FrameType
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from ._connection import _this_process
from ._errors import Error, _log

if TYPE_CHECKING:
    from ._jobs import Jobs
    from ._responder import Questions

_Item = TypeVar("_Item")

_this_thread = threading.local()  # `service` is set in the threads of a ThreadService's handlers


class _Latch:
    """A one-time event that stays reliable when a signal interrupts a wait for it. The standard ones do not: before
    Python 3.13 an interrupted Thread.join() marks its thread as ended, and the signal's handler may find the lock of
    a threading.Event taken."""

    def __init__(self) -> None:
        self._process = _this_process()
        self.is_open = False
        self._waiters: list[threading.Lock] = []

    def open(self) -> None:
        self.is_open = True
        with contextlib.suppress(IndexError):
            while True:
                self._waiters.pop().release()

    def wait(self) -> None:
        woken = threading.Lock()
        woken.acquire()
        self._waiters.append(woken)
        if not self.is_open and self._process == _this_process():  # the child of a fork has no thread to open it
            woken.acquire()


class _Pool(Generic[_Item]):
    """Calls a function with each item, in up to `limit()` threads at a time. A ThreadPoolExecutor would not do: its
    size is fixed, and it takes no work once the main thread has returned."""

    def __init__(self, function: Callable[[_Item], object], limit: Callable[[], int], name: str) -> None:
        self._function, self._limit, self._name = function, limit, name
        self._lock = threading.RLock()
        self._backlog: collections.deque[_Item] = collections.deque()  # the items that wait for a place
        self._admitted: queue.SimpleQueue[_Item | None] = queue.SimpleQueue()  # None ends a thread
        self._busy = self._threads = 0
        self._has_all_items = False
        self._finished = _Latch()
        self._fatal: list[BaseException] = []

    def run(self, items: Iterable[_Item], close: Callable[[], None]) -> None:
        """Returns when all calls have. If one raises, `close` has to end `items`, and run() raises that error."""
        self._close = close
        try:
            for item in items:
                self._backlog.append(item)
                self.dispatch()
        finally:
            self._has_all_items = True
            self.dispatch()
        self._finished.wait()
        if self._fatal:
            raise self._fatal[0]

    def dispatch(self) -> None:
        """Starts the items for which the limit has room, and ends the threads after the last."""
        with self._lock:
            while self._backlog and self._busy < self._limit():
                self._busy += 1
                self._admitted.put(self._backlog.popleft())
                if self._threads < self._busy:
                    self._add_thread()
            if self._has_all_items and not (self._busy or self._backlog):
                for _ in range(self._threads):
                    self._admitted.put(None)
                self._finished.open()

    def _add_thread(self) -> None:
        try:
            threading.Thread(target=self._work, name=self._name, daemon=True).start()
            self._threads += 1
        except RuntimeError:  # there can be no further thread, so the item waits for a busy one
            if not self._threads:
                raise

    def _work(self) -> None:
        while (item := self._admitted.get()) is not None:
            try:
                self._function(item)
            except BaseException as error:  # such as SystemExit, which ends the run as it would without threads
                self._fatal.append(error)
                self._close()
            with self._lock:
                self._busy -= 1
                self.dispatch()


def _interrupted_frames() -> list[FrameType]:
    """The code that the caller has interrupted, if a signal handler has called it. Python does not say that, but it
    passes a signal handler the frame that then lies right below the handler's own."""
    found = []
    frame = inspect.currentframe() if threading.current_thread() is threading.main_thread() else None
    while frame is not None and (below := frame.f_back) is not None:
        names, rest, _, values = inspect.getargvalues(frame)
        arguments = [*map(values.get, names), *(more if isinstance(more := values.get(rest or ""), tuple) else ())]
        if any(argument is below for argument in arguments):
            found.append(below)
        frame = below
    return found


def _may_hold_locks() -> bool:
    """Whether the caller is a signal handler that has interrupted anything but a wait for a service. The interrupted
    code keeps its locks, such as those of logging and print(), so handlers that need one could not finish."""
    return any(frame.f_code is not _Latch.wait.__code__ for frame in _interrupted_frames())


class _Drains:
    """The drains of a client's services that signal handlers have begun, and could not wait for."""

    def __init__(self) -> None:
        self._ends: list[_Latch] = []

    def begin(self, drain: Callable[[], None], end: _Latch) -> None:
        """Its thread is no daemon thread, so a program that ends waits for it."""
        def drain_and_wait() -> None:
            drain()
            end.wait()

        self._ends.append(end)
        threading.Thread(target=drain_and_wait, name="hearsay.drain", daemon=False).start()

    def close_after(self, close: Callable[[], None]) -> bool:
        """Calls `close` when the drains have ended. False: the caller may not wait for that, so it happens later."""
        if all(end.is_open for end in self._ends) or not (hasattr(_this_thread, "service") or _may_hold_locks()):
            self._await_and_close(close)
            return True
        threading.Thread(target=self._await_and_close, args=(close,), name="hearsay.drain", daemon=False).start()
        return False

    def _await_and_close(self, close: Callable[[], None]) -> None:
        try:
            for end in self._ends:
                end.wait()
        finally:  # a further Ctrl-C gives the drains up
            close()
            for end in self._ends:
                end.open()


class ThreadService:
    """A responder or worker that runs in background threads; Client makes it. These threads do not keep the program
    from ending, so call wait() if it has nothing else to do. If the daemon refuses the service for good, it ends, and
    the log says so."""

    def __init__(self, feed: Jobs | Questions, run: Callable[[Any], None], handler: Callable[[Any], object],
                 drains: _Drains) -> None:
        self._feed, self._handler, self._drains = feed, handler, drains
        self._error: BaseException | None = None
        self._ended, self._ended_or_closed = _Latch(), _Latch()
        threading.Thread(target=self._serve, args=(run,), name="hearsay.service", daemon=True).start()

    def drain(self) -> None:
        """Takes no more, and returns when the handlers have finished and the daemon has their results. Within one of
        these handlers it returns at once.

        A signal handler may call it. If the signal has interrupted anything but wait(), drain() returns at once too,
        since that code may hold a lock that the handlers need. The drain then goes on in the background, and closing
        the client or ending the program waits for it."""
        if _may_hold_locks():
            self._drains.begin(self._feed.drain, self._ended_or_closed)
        else:
            self._feed.drain()
            self.wait()

    def close(self) -> None:
        """Ends at once: its jobs are repeated, and its requests fail. Running handlers find them `cancelled`."""
        self._feed.close()
        self._ended_or_closed.open()

    def wait(self) -> None:
        """Blocks until the service has ended. Raises the error that has ended it, if any."""
        if getattr(_this_thread, "service", None) is not self:  # a handler would wait for itself
            self._ended.wait()
            if self._error is not None:
                raise self._error

    def _handle(self, item: object) -> object:
        _this_thread.service = self
        return self._handler(item)

    def _serve(self, run: Callable[[Any], None]) -> None:
        try:
            with self._feed:
                run(self._handle)
        except BaseException as error:
            self._error = error
            served = self._feed._request.get("topics") or [self._feed._request["queue"]]
            _log.error("serving %s has ended: %s", ", ".join(served), error, exc_info=not isinstance(error, Error))
        finally:
            self._ended_or_closed.open()
            self._ended.open()


class ThreadWorker(ThreadService):
    """The ThreadService of Client.work()."""

    def set_limit(self, limit: int) -> None:
        """Changes how many jobs it does at a time. Those that run go on."""
        cast("Jobs", self._feed).set_limit(limit)
