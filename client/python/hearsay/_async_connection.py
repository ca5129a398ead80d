"""Many requests at once on one connection to the daemon, for asyncio."""
from __future__ import annotations

import collections
import contextlib
import itertools
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

from ._connection import _RETRY_PAUSE, _SHORT, _Connection, _ShortLines
from ._errors import Closed, Error, NotRunning, Refused
from ._protocol import _checked, _line_of
from ._times import _deadline, _has_passed

if TYPE_CHECKING:
    import asyncio

_Line = dict[str, Any]
_Made = TypeVar("_Made")

_GATHERED_MAX = 32  # requests; the daemon works on them while the program makes more
_GATHER_TIME = 0.001  # seconds since the last write; handlers that keep the loop busy must not hold up replies


class _Writer:
    """Writes to a connection in order, and never waits. All of it runs in the thread of `loop`."""

    def __init__(self, loop: asyncio.AbstractEventLoop, connection: _Connection) -> None:
        self._loop, self.connection = loop, connection
        self._gathered: list[bytes] = []
        self._written_at = 0.0
        self._unsent: collections.deque[memoryview] = collections.deque()

    def write(self, request: bytes, may_gather: bool = False) -> None:
        """With `may_gather` it is written together with the others of this turn of the loop."""
        self._gathered.append(request)
        if not may_gather or len(self._gathered) >= _GATHERED_MAX or time.monotonic() - self._written_at > _GATHER_TIME:
            self._flush()
        elif len(self._gathered) == 1:
            self._loop.call_soon(self._flush)

    def close(self) -> None:
        if not self._loop.is_closed():
            self._flush()
            self._loop.remove_writer(self.connection)

    def _flush(self) -> None:
        if not self._gathered:
            return
        data = memoryview(b"".join(self._gathered))
        self._gathered.clear()
        if self._unsent:
            self._unsent.append(data)
        elif rest := self.connection.send_some(data):
            self._unsent.append(rest)
            self._loop.add_writer(self.connection, self._write_rest)
        self._written_at = time.monotonic()

    def _write_rest(self) -> None:
        while self._unsent:
            if rest := self.connection.send_some(self._unsent.popleft()):
                self._unsent.appendleft(rest)
                return
        self._loop.remove_writer(self.connection)


class _AsyncConnection:
    """Gives each reply to the callback of its request, and each event to `on_event`, in the order in which they came.

    Nothing here waits, so a task that is cancelled cannot leave half of a request on the socket. When the daemon ends
    the connection, `on_lost` is called once, and no further callback. All of it runs in the thread of `loop`.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, path: str, on_event: Callable[[_Line, list[bytes]], None],
                 on_lost: Callable[[Error], None], asks_for_short_lines: bool = False) -> None:
        self._loop, self._on_event, self._on_lost = loop, on_event, on_lost
        self.lines = _ShortLines(_pair_of)
        self._connection = _Connection(path, self.lines.__call__ if asks_for_short_lines else _pair_of)
        self._writer = _Writer(loop, self._connection)
        self._ids = itertools.count(1)
        self._on_reply: dict[int, Callable[[_Line], None]] = {}
        self._is_open = True
        self.offset = self._connection.written  # of the next request, in bytes
        self.written = 0  # once it is closed: how many of those the daemon may have
        loop.add_reader(self._connection, self._read)
        if asks_for_short_lines:
            self.write(_SHORT)

    def send(self, request: _Line, payload: bytes, on_reply: Callable[[_Line], None], may_gather: bool = False) -> int:
        """Returns its id. `on_reply` also gets a refusal. What follows a reply is in its key `payloads`."""
        number = next(self._ids)
        self.write(_line_of({"id": number, **request}, payload) + payload, may_gather)
        self._on_reply[number] = on_reply
        return number

    def write(self, request: bytes, may_gather: bool = False) -> None:
        if self._is_open:
            self.offset += len(request)
            self._writer.write(request, may_gather)

    def is_open(self) -> bool:
        """It looks first whether the daemon has gone, which the loop may not have noticed yet."""
        if self._is_open and not self._on_reply:
            self._read()
        return self._is_open

    def hang_up(self) -> None:
        """From any thread. If the loop runs again, it finds the connection lost."""
        with contextlib.suppress(AttributeError):  # it has been closed
            self._connection.end()

    def close(self) -> None:
        if self._is_open:
            self._is_open = False
            self._loop.remove_reader(self._connection)
            self._writer.close()
            self._connection.end()
            self.written = self._connection.written
            del self._connection, self._writer  # which frees the descriptor now

    def _read(self) -> None:
        taken: list[tuple[_Line, list[bytes]]] = []
        try:
            self._connection.fill()
            while self._is_open and self._connection.take(taken):
                self._dispatch(*taken.pop())
        except (Closed, Refused) as error:
            self.close()
            self._on_lost(error)

    def _dispatch(self, line: _Line, payloads: list[bytes]) -> None:
        if "event" in line:
            self._on_event(line, payloads)
        elif line.get("id") in self._on_reply:
            if payloads:
                line["payloads"] = payloads
            self._on_reply.pop(line["id"])(line)
        elif line.get("error", {}).get("code") != "no_such_channel":  # that channel has been told why
            error = line.get("error", {})
            if error.get("code") == "too_many_clients":  # before it has read any request
                _checked(line)
            raise Closed(f"the daemon could not read a request: {error.get('message')}")


def _pair_of(line: _Line, payloads: list[bytes]) -> list[Any]:
    return [(line, payloads)]


def _settle(outcome: asyncio.Future[Any], result: object) -> None:
    if not outcome.done():
        outcome.set_result(result)


async def _when_running(connect: Callable[[], _Made], patience: float) -> _Made:
    """Tries for so many seconds while there is no daemon."""
    import asyncio
    deadline = _deadline(patience)
    while True:
        try:
            return connect()
        except NotRunning:
            if _has_passed(deadline):
                raise
        await asyncio.sleep(_RETRY_PAUSE)
