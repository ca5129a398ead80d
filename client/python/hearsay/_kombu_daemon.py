"""What the kombu connections of one process share of a daemon."""
from __future__ import annotations

import contextlib
import math
import os
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from ._client import Client
from ._connection import _RETRY_PAUSE, _this_process
from ._errors import Closed, Error, NotRunning, Refused

_Result = TypeVar("_Result")

_RESTART_CODES = ("leaving", "no_network", "too_many_clients")  # the last when all programs come back at once
_SAME_OUTAGE = 5.0  # seconds between two failures; kombu's first pauses are 2 and 4
_STOP_MAX = 8.0     # seconds in which a daemon stops: six to hand its jobs over, and two to leave the network


class _Daemon:
    """Celery opens a connection for each thread that waits for a result, so here only a call takes a socket."""

    _all: dict[tuple[int, str], _Daemon] = {}

    @classmethod
    def at(cls, path: str) -> _Daemon:
        key = _this_process(), path
        return cls._all.get(key) or cls._all.setdefault(key, cls(path))

    def __init__(self, path: str) -> None:
        self._path = path
        self._client: Client | None = None
        self._lock = threading.RLock()
        self._gave_up_at = self._looked_at = self._stopping_at = -math.inf

    def call(self, function: Callable[[Client], _Result], patience: float, is_idempotent: bool = True) -> _Result:
        """Waits so many seconds for a restart, but once in an outage, or kombu's retries would multiply that time.
        They begin when the daemon has stopped."""
        failed_at = math.inf  # a daemon that stops leaves a request unanswered until its end
        while True:
            try:
                with self._lock:
                    self._client = client = self._client or Client(self._path)
                result = function(client)
            except Error as error:
                if not _is_restart(error) or not (error.retryable or is_idempotent):
                    raise
                now = time.monotonic()
                failed_at = min(failed_at, now)
                stopped_at = min(max(failed_at, self._last_seen_stopping(now)), failed_at + _STOP_MAX)
                if now >= stopped_at + patience or now < self._gave_up_at + _SAME_OUTAGE:
                    self._gave_up_at = now
                    raise
                time.sleep(_RETRY_PAUSE)
            else:
                self._gave_up_at = -math.inf
                return result

    def _last_seen_stopping(self, now: float) -> float:
        """A daemon removes its socket first, but the kernel lists its connections under that path until it ends."""
        if now >= self._looked_at + _RETRY_PAUSE and not os.path.exists(self._path):
            self._looked_at = now
            with contextlib.suppress(OSError), open("/proc/net/unix", "rb") as sockets:
                if b" %b\n" % os.fsencode(self._path) in sockets.read():
                    self._stopping_at = now
        return self._stopping_at

    def open(self, patience: float) -> None:
        """Raises NotRunning if there is no daemon."""
        def probe(client: Client) -> None:
            try:
                with self._lock:
                    client._idle.append(client._connection())
            except Closed as error:
                raise NotRunning(str(error)) from None

        self.call(probe, patience)

    def close(self) -> None:
        """A connection takes a socket with it, so none is left after the last."""
        if self._client is not None and (connection := self._client._idle_one()) is not None:
            connection.end()


def _is_restart(error: Error) -> bool:
    return isinstance(error, (Closed, NotRunning)) or isinstance(error, Refused) and error.code in _RESTART_CODES
