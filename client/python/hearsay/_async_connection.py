"""Many requests at once on one connection to the daemon, for asyncio."""
from __future__ import annotations

import collections
import itertools
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TypeVar

from ._connection import _RETRY_PAUSE, _Connection
from ._errors import Closed, Error, NotRunning, Refused
from ._protocol import _checked, _line_of
from ._times import _deadline, _has_passed

if TYPE_CHECKING:
    import asyncio

_Line = dict[str, Any]
_Made = TypeVar("_Made")


class _AsyncConnection:
    """Gives each reply to the callback of its request, and each event to `on_event`, in the order in which they came.

    Nothing here waits, so a task that is cancelled cannot leave half of a request on the socket. When the daemon ends
    the connection, `on_lost` is called once, and no further callback. All of it runs in the thread of `loop`.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, path: str, on_event: Callable[[_Line, list[bytes]], None],
                 on_lost: Callable[[Error], None]) -> None:
        self._loop, self._on_event, self._on_lost = loop, on_event, on_lost
        self._connection = _Connection(path, lambda line, payloads: [(line, payloads)])
        self._ids = itertools.count(1)
        self._on_reply: dict[int, Callable[[_Line], None]] = {}
        self._unsent: collections.deque[memoryview] = collections.deque()
        self._is_open = True
        loop.add_reader(self._connection, self._read)

    def send(self, request: _Line, payload: bytes, on_reply: Callable[[_Line], None]) -> None:
        """`on_reply` also gets a refusal."""
        number = next(self._ids)
        self.write(_line_of({"id": number, **request}, payload) + payload)
        self._on_reply[number] = on_reply

    def write(self, request: bytes) -> None:
        if not self._is_open:
            return
        data = memoryview(request)
        if self._unsent:
            self._unsent.append(data)
        elif rest := self._connection.send_some(data):
            self._unsent.append(rest)
            self._loop.add_writer(self._connection, self._write)

    def is_open(self) -> bool:
        """It looks first whether the daemon has gone, which the loop may not have noticed yet."""
        if self._is_open and not self._on_reply:
            self._read()
        return self._is_open

    def close(self) -> None:
        if self._is_open:
            self._is_open = False
            self._loop.remove_reader(self._connection)
            self._loop.remove_writer(self._connection)
            self._connection.end()
            del self._connection  # which frees the descriptor now

    def _write(self) -> None:
        while self._unsent:
            if rest := self._connection.send_some(self._unsent.popleft()):
                self._unsent.appendleft(rest)
                return
        self._loop.remove_writer(self._connection)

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
            self._on_reply.pop(line["id"])(line)
        elif line.get("error", {}).get("code") != "no_such_channel":  # that channel has been told why
            error = line.get("error", {})
            if error.get("code") == "too_many_clients":  # before it has read any request
                _checked(line)
            raise Closed(f"the daemon could not read a request: {error.get('message')}")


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
