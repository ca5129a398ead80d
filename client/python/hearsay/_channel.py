"""Thousands of subscriptions over one connection (docs/reference/API.md, Channels)."""
from __future__ import annotations

import collections
import contextlib
import copy
import functools
import itertools
import os
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from ._async_connection import _AsyncConnection, _Line
from ._background import _background_loop
from ._connection import _Connection, _Items, _this_process
from ._errors import Closed, Error, NotRunning, Refused
from ._protocol import _LINE_MAX, _line_of, _refusal_in

if TYPE_CHECKING:
    import asyncio
    _Key = tuple[asyncio.AbstractEventLoop, str, int]

_WINDOW = 256 << 10  # bytes that wait here for a slow reader; the daemon's store has the rest
_numbers = itertools.count(1)


class _Channel(_Connection):
    """Stands in for a connection of its own. The socket belongs to a _Carrier in the background loop, so nothing here
    waits to send, and fill() raises what has gone wrong."""

    def __init__(self, path: str, items: _Items) -> None:
        self._items, self._came, self._needed, self._process = items, [], 0, _this_process()
        self._loop = _background_loop()
        self._key = self._loop, path, os.geteuid()
        self._number = next(_numbers)
        self._inbox: collections.deque[bytes] = collections.deque()
        self._uncredited = 0  # bytes; only the background loop changes it
        self._error: Error | None = None
        self._wakers: list[Callable[[], object]] = []
        self._loop.call_soon_threadsafe(_Carrier.open, self)

    def __del__(self) -> None:
        with contextlib.suppress(Exception):  # the interpreter may be shutting down
            self.end()

    def end(self) -> None:
        if self.is_ours() and self._error is None:
            self._lose(Closed("this connection has been closed"))
            self._loop.call_soon_threadsafe(_Carrier.close, self._key, self._number)

    def is_ours(self) -> bool:
        return self._process == _this_process()

    def send(self, data: bytes, patience: float | None, is_held: Callable[[], bool] = lambda: False) -> None:
        """`data` is one request."""
        data = b'{"channel":%d,' % self._number + data[1:]
        if data.index(b"\n") > _LINE_MAX:  # which would end all channels
            raise Refused("line_too_long", "a request has at most 64 KiB without its payload")
        self._loop.call_soon_threadsafe(_Carrier.write, self, data)

    def wait(self, events: int, deadline: float | None) -> int:
        woken = threading.Lock()
        woken.acquire()
        with self._waking(woken.release) as is_ready:
            left = threading.TIMEOUT_MAX if deadline is None else max(0.0, deadline - time.monotonic())
            return events if is_ready or woken.acquire(timeout=min(left, threading.TIMEOUT_MAX)) else 0

    async def wait_async(self, deadline: float | None) -> bool:
        import asyncio
        loop = asyncio.get_running_loop()
        woken = loop.create_future()
        with self._waking(lambda: loop.call_soon_threadsafe(woken.set_result, None)) as is_ready:
            left = None if deadline is None else max(0.0, deadline - time.monotonic())
            if is_ready:
                await asyncio.sleep(0)  # as with a socket, or a backlog would keep the loop from all other tasks
            return is_ready or bool((await asyncio.wait({woken}, timeout=left))[0])

    @contextlib.contextmanager
    def _waking(self, waker: Callable[[], object]) -> Iterator[bool]:
        """`waker` is called at most once, when something comes. Gives whether something is there already."""
        self._give_credit()  # fill() may have been interrupted before that
        self._wakers.append(waker)
        try:
            yield bool(self._inbox or self._error)
        finally:
            with contextlib.suppress(ValueError):
                self._wakers.remove(waker)

    def fill(self) -> None:
        error = self._error  # nothing comes after it
        if error is not None and not self._inbox:
            raise copy.copy(error)
        self._came.extend(itertools.starmap(self._inbox.popleft, [()] * len(self._inbox)))
        self._give_credit()

    def _give_credit(self) -> None:
        if self._uncredited >= _WINDOW // 2 and not self._inbox:
            self._loop.call_soon_threadsafe(_Carrier.credit, self)

    def _deliver(self, data: bytes) -> None:
        self._inbox.append(data)
        self._uncredited += len(data)
        self._wake()

    def _lose(self, error: Error) -> None:
        if isinstance(error, Refused):  # as the daemon refuses a connection
            self._deliver(_line_of({"ok": False, "error": error._reply["error"]}))
            error = Closed(str(error))
        self._error = self._error or error
        self._wake()

    def _wake(self) -> None:
        for _ in range(len(self._wakers)):
            with contextlib.suppress(IndexError, RuntimeError):  # it has stopped waiting, or its loop has ended
                self._wakers.pop(0)()


class _Carrier:
    """The connection of the channels of one socket and user; it closes with the last. All of it runs in the background
    loop."""

    _current: dict[_Key, _Carrier] = {}

    def __init__(self, key: _Key) -> None:
        self._key = key
        self._channels: dict[int, weakref.ref[_Channel]] = {}
        self._connection = _AsyncConnection(key[0], key[1], self._note_event, self._lose_all)

    @classmethod
    def open(cls, channel: _Channel) -> None:
        try:
            self = cls._current[channel._key] = cls._current.get(channel._key) or cls(channel._key)
        except NotRunning as error:
            channel._lose(error)
            return
        self._channels[channel._number] = weakref.ref(channel)
        self._connection.send({"op": "channel.open", "channel": channel._number, "window": _WINDOW}, b"",
                              functools.partial(self._note_opened, channel._number))

    @classmethod
    def write(cls, channel: _Channel, data: bytes) -> None:
        if self := cls._of(channel._key, channel._number):
            self._connection.write(data)

    @classmethod
    def credit(cls, channel: _Channel) -> None:
        if channel._uncredited and not channel._inbox and (self := cls._of(channel._key, channel._number)):
            size, channel._uncredited = channel._uncredited, 0
            self._connection.send({"op": "channel.credit", "channel": channel._number, "bytes": size}, b"",
                                  lambda _: None)

    @classmethod
    def close(cls, key: _Key, number: int) -> None:
        if self := cls._of(key, number):
            del self._channels[number]
            self._connection.send({"op": "channel.close", "channel": number}, b"", self._close_if_unused)

    @classmethod
    def _of(cls, key: _Key, number: int) -> _Carrier | None:
        self = cls._current.get(key)
        return self if self and number in self._channels else None

    def _close_if_unused(self, _: _Line) -> None:
        if not self._channels:
            self._lose_all(Closed())

    def _note_opened(self, number: int, reply: _Line) -> None:
        if not reply["ok"]:
            self._lose(number, _refusal_in(reply))

    def _note_event(self, line: _Line, payloads: list[bytes]) -> None:
        if line["event"] == "closed":
            self._lose(line["channel"], Closed("the daemon has closed the connection"))
        elif line["event"] == "data" and (channel := self._find(line["channel"])):
            channel._deliver(payloads[0])

    def _find(self, number: int) -> _Channel | None:
        return self._channels[number]() if number in self._channels else None

    def _lose(self, number: int, error: Error) -> None:
        if channel := self._find(number):
            channel._lose(error)
        self.close(self._key, number)

    def _lose_all(self, error: Error) -> None:
        del self._current[self._key]
        self._connection.close()
        for channel in filter(None, map(self._find, self._channels)):
            channel._lose(error)
