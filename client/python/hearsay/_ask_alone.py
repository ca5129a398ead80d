"""A blocking request to one responder, over a connection that it has for itself."""
from __future__ import annotations

import _thread
import contextlib
import math
import os
import time
from typing import Any

from ._connection import _LINGER, _READABLE, _SHORT, _Connection, _ShortLines
from ._errors import Closed, NoAnswer, NotRunning
from ._protocol import ANSWER_TIMEOUT, _checked, _deadline_exceeded, _line_of, _tell_warnings
from ._records import Answer, _answer_of
from ._tries import _Tries

_PING = _line_of({"op": "ping"})


class _AskingConnection(_Connection):
    def __init__(self, path: str) -> None:
        self.key = path, os.geteuid()
        self.idle_since = 0.0
        self.lines = _ShortLines(lambda line, payloads: [(line, payloads)] if "ok" in line else [])
        super().__init__(path, self.lines)


class _Kept:
    """The connections between two requests of a loop. The daemon has only 256 for all programs, so a process that asks
    now and then keeps none, and a thread closes those that have been idle for _LINGER.

    Each change is one call into C, so that threads and signal handlers need no lock.
    """

    def __init__(self) -> None:
        self.forget()
        os.register_at_fork(after_in_child=self.forget)

    def forget(self) -> None:
        self._idle: list[_AskingConnection] = []
        self._last_end = -math.inf
        self._is_swept = False

    def take(self, path: str) -> _AskingConnection | None:
        with contextlib.suppress(IndexError):
            connection = self._idle.pop()
            # If it can be read, the daemon has gone.
            if connection.key == (path, os.geteuid()) and not connection.wait(_READABLE, 0.0):
                return connection
            connection.end()
        return None

    def put(self, connection: _AskingConnection, began: float) -> None:
        last_end, self._last_end = self._last_end, time.monotonic()
        if began - last_end > _LINGER or not connection.lines.is_agreed:
            connection.end()
            return
        connection.idle_since = self._last_end
        self._idle.append(connection)
        if not self._is_swept:
            try:
                self._is_swept = True
                _thread.start_new_thread(self._sweep, ())
            except BaseException as error:
                self._is_swept = False
                self._close_idle(math.inf)
                if not isinstance(error, RuntimeError):  # there can be no further thread
                    raise

    def _sweep(self) -> None:
        while self._idle or time.monotonic() - self._last_end < _LINGER:
            time.sleep(_LINGER)
            self._close_idle(time.monotonic() - _LINGER)
        self._is_swept = False
        self._close_idle(math.inf)  # one may have come just now

    def _close_idle(self, since: float) -> None:
        with contextlib.suppress(IndexError):
            while self._idle[0].idle_since <= since:
                self._idle.pop(0).end()


_kept = _Kept()


def _ask_alone(tries: _Tries, payload: bytes, path: str) -> Answer:
    began, data = time.monotonic(), _line_of(tries.request, payload) + payload
    connection = _kept.take(path) or _AskingConnection(path)
    try:
        if not connection.lines.is_agreed:
            if tries.waits:
                _greet(connection, tries)
            else:
                data = _SHORT + data
        before = connection.written
        connection.send(data, ANSWER_TIMEOUT)
        if connection.written == before and connection.lines.is_agreed:
            raise NotRunning(f"the daemon at {path} is stopping")
        line, payloads = _reply_to(connection, tries)
    except BaseException:
        connection.end()  # which cancels the request
        raise
    _kept.put(connection, began)
    _tell_warnings(_checked(line))
    return _answer_of(line, payloads)


def _greet(connection: _AskingConnection, tries: _Tries) -> None:
    """A daemon that stops may close a new connection unread, and a request on it could then not be repeated."""
    try:
        connection.send(_SHORT + _PING, ANSWER_TIMEOUT)
        _checked(_reply_to(connection, tries)[0])
    except Closed as error:
        raise NotRunning(str(error)) from None


def _reply_to(connection: _AskingConnection, tries: _Tries) -> tuple[dict[str, Any], list[bytes]]:
    """Returns the answer or the refusal, with its payloads."""
    request = tries.request
    reply: tuple[dict[str, Any], list[bytes]] | None = connection.receive(tries.cutoff or ANSWER_TIMEOUT)
    if reply is None and tries.cutoff:
        raise _deadline_exceeded()
    if reply is None and connection.lines.is_agreed:  # the daemon lives, and keeps the deadline
        reply = connection.receive(request.get("timeout", 0))
    if reply is None:
        raise NoAnswer(f"the daemon has not answered `{request['op']}` in {ANSWER_TIMEOUT:g} s")
    return reply
