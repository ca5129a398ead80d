"""Requests to one responder of many, and the connection that many open requests share."""
from __future__ import annotations

import copy
import dataclasses
import functools
import math
import os
import time
from collections.abc import Callable, Coroutine, Iterable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar

from ._ask import AnswerList
from ._ask_alone import _ask_alone
from ._async_connection import _AsyncConnection, _settle, _when_running
from ._background import _background_loop
from ._connection import _LINGER, _reached, _socket_path
from ._errors import Closed, Error, NoAnswer, NotRunning, Refused, Unanswered
from ._protocol import (_TIMEOUT_DEFAULT, _TIMEOUT_MIN, ANSWER_TIMEOUT, _ask_request, _bytes_of, _check_size, _checked,
                        _deadline_exceeded, _tell_warnings)
from ._records import Answer, _answer_of
from ._times import Duration
from ._tries import _Tries

if TYPE_CHECKING:
    import asyncio
    _Key = tuple[asyncio.AbstractEventLoop, str, int]
    _Outcome = asyncio.Future[AnswerList | Exception]

_Result = TypeVar("_Result")

_OPEN_MAX = 16384   # requests on one connection
_WATCH_PAUSE = 1.0  # seconds between two looks for requests that a daemon which hangs has not answered

# So many blocking calls at a time have a connection of their own, which is quicker than a hand-over to a thread.
# Each takes an entry from here. Unlike a semaphore, that is safe in a signal handler and over a fork.
_own_connections = [None] * 8


def ask_one(topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
            timeout: Duration | None = None, path: str | None = None, sealed: bool = False,
            headers: Mapping[str, str] | None = None, retry: bool = False, wait_for_responder: bool = False) -> Answer:
    """Puts a question to one responder of many, chosen by load; the options are those of ask().

    Raises Refused (`no_responders`) at once if there is none, and Unanswered if the answer is not "ok". The error is
    `retryable` if no responder has started, as when all are overloaded. With `retry` another responder may be tried
    although the first may have started. With `wait_for_responder` the call waits for a responder and for the daemon,
    and is repeated after each `retryable` error, all within its `timeout`.

    The responder sees `timeout` as its deadline, and is told if this call is interrupted or its process ends. A
    `timeout` of 0 or less raises Unanswered at once, so a handler can pass on its `question.time_left()`.

    Any number of threads may call this at once; beyond eight they share a connection. If the daemon has gone since this
    process reached it, the call waits for it within its `timeout`, for at most 30 seconds.
    """
    data = _bytes_of(payload)
    tries = _Tries(_ask_request(topic, data, to, timeout, sealed, headers), timeout, retry, wait_for_responder)
    while True:
        try:
            return _try_blocking(tries, data, _socket_path(path))
        except Error as error:
            time.sleep(tries.pause_after(error))


async def ask_one_async(topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
                        timeout: Duration | None = None, path: str | None = None, sealed: bool = False,
                        headers: Mapping[str, str] | None = None, retry: bool = False,
                        wait_for_responder: bool = False) -> Answer:
    """The same as ask_one() for asyncio. The calls under way in a loop share a connection, and none holds up another.
    If a task is cancelled, so is its request."""
    data = _bytes_of(payload)
    tries = _Tries(_ask_request(topic, data, to, timeout, sealed, headers), timeout, retry, wait_for_responder)
    return await _ask_one_shared(tries, data, _socket_path(path))


def _try_blocking(tries: _Tries, payload: bytes, path: str) -> Answer:
    try:
        _own_connections.pop()
    except IndexError:
        pass
    else:
        try:
            return _only_answer([_ask_alone(tries, payload, path)], tries.request["topic"])
        except NotRunning:
            if tries.waits or path not in _reached:
                raise
        finally:
            _own_connections.append(None)
    return _in_background(_ask_one_shared(tries, payload, path))


async def _ask_one_shared(tries: _Tries, payload: bytes, path: str, patience: float | None = None,
                          check_open: Callable[[], None] = lambda: None) -> Answer:
    import asyncio
    while True:
        check_open()
        try:
            asking = _ask_shared(tries.request, payload, path, 0.0 if tries.waits else patience)
            answers = await (asyncio.wait_for(asking, tries.cutoff) if tries.cutoff else asking)
            return _only_answer(answers, tries.request["topic"])
        except asyncio.TimeoutError:
            if not tries.cutoff:  # a signal handler of the program has raised it
                raise
            raise _deadline_exceeded() from None
        except Error as error:
            await asyncio.sleep(tries.pause_after(error))


def _only_answer(answers: list[Answer], topic: str) -> Answer:
    one, = answers
    if one.status == "nobody":
        raise Refused("no_responders", f"no program answers {topic}")
    if one.status != "ok":
        raise Unanswered(one)
    return one


def _in_background(asking: Coroutine[Any, Any, _Result]) -> _Result:
    """Runs a request over the shared connection, for a caller that blocks."""
    import asyncio
    call = asyncio.run_coroutine_threadsafe(asking, _background_loop())
    try:
        return call.result()
    finally:
        call.cancel()


async def _ask_shared(request: dict[str, Any], payload: bytes, path: str,
                      patience: float | None = None) -> AnswerList:
    """The time for which it waits for the daemon counts against the request's timeout."""
    import asyncio
    _check_size(payload)
    key = asyncio.get_running_loop(), path, os.geteuid()
    began = time.monotonic()
    try:
        outcome = await _Asker.shared(key).ask(request, payload)
    except NotRunning as error:
        outcome = error
    if isinstance(outcome, NotRunning):
        if patience is None:
            patience = ANSWER_TIMEOUT if path in _reached else 0.0
        timeout = request.get("timeout", _TIMEOUT_DEFAULT)
        asker = await _when_running(lambda: _Asker.shared(key), min(patience, timeout - (time.monotonic() - began)))
        request = {**request, "timeout": max(_TIMEOUT_MIN, timeout - (time.monotonic() - began))}
        outcome = await asker.ask(request, payload)
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


@dataclasses.dataclass
class _Call:
    request: dict[str, Any]
    began: float
    offset: float = math.inf  # where it begins in the connection, once it has been sent
    number: int = 0           # its id, likewise
    has_reply: bool = False   # from then on the daemon keeps the deadline


class _Asker:
    """The open requests of one connection. It closes _LINGER after the last one, or with its loop, so an idle process
    takes none of the daemon's connections."""

    # The one that takes further requests, for each loop, socket and user. An idle one is its taker's, in any thread.
    _current: dict[_Key, _Asker] = {}
    _idle: dict[_Key, _Asker] = {}

    @classmethod
    def shared(cls, key: _Key) -> _Asker:
        asker = cls._current.get(key) or cls._idle.pop(key, None)
        if asker is None or len(asker._calls) >= _OPEN_MAX or not (asker._calls or asker._connection.is_open()):
            for other in list(cls._idle):  # a loop that is neither run nor closed keeps its timers for ever
                if not other[0].is_running() and (stranded := cls._idle.pop(other, None)):
                    stranded._connection.hang_up()
            asker = cls(key)
        cls._current[key] = asker
        return asker

    def __init__(self, key: _Key) -> None:
        self._key, self._loop = key, key[0]
        self._calls: dict[_Outcome, _Call] = {}
        self._by_question: dict[str, tuple[_Outcome, AnswerList]] = {}  # the open requests to all hosts
        self._connection = _AsyncConnection(self._loop, key[1], self._note_event, self._fail_all, True)
        self._is_lingering, self._idle_since = False, 0.0
        self._watchdog = self._loop.call_later(_WATCH_PAUSE, self._give_up_overdue)

    async def ask(self, request: dict[str, Any], payload: bytes) -> AnswerList | Exception:
        outcome: _Outcome = self._loop.create_future()
        call = self._calls[outcome] = _Call(request, time.monotonic())
        try:
            if "wait_for_responder" in request and not self._connection.lines.is_agreed:
                await self._greet(outcome)
                if outcome.done():
                    return outcome.result()
            call.offset = self._connection.offset
            call.number = self._connection.send(request, payload, functools.partial(self._note_reply, outcome, call),
                                                len(self._calls) > 1)
            return await outcome
        finally:
            outcome.cancel()  # if it has not been awaited
            del self._calls[outcome]
            if not self._calls:
                self._note_idle()
            if call.number and not call.has_reply and "one" in request:
                self._connection.send({"op": "cancel", "ask": call.number}, b"", lambda _: None)

    async def _greet(self, outcome: _Outcome) -> None:
        """A daemon that stops may close a new connection unread, and a request on it could then not be repeated."""
        import asyncio
        greeted: _Outcome = self._loop.create_future()
        self._connection.send({"op": "ping"}, b"", functools.partial(_settle, greeted))
        await asyncio.wait({greeted, outcome}, return_when=asyncio.FIRST_COMPLETED)

    def _note_idle(self) -> None:
        self._idle_since = time.monotonic()
        if not self._connection.lines.is_agreed or self._current.get(self._key) is not self:
            self._close()  # which cancels what is left
            return
        self._idle[self._key] = self._current.pop(self._key)
        if not self._is_lingering:
            self._is_lingering = True
            self._loop.call_later(_LINGER, _Linger(self))

    def _end_lingering(self) -> None:
        self._is_lingering = not self._calls and time.monotonic() - self._idle_since < _LINGER
        if self._is_lingering:
            self._loop.call_later(_LINGER, _Linger(self))
        elif not self._calls:
            self._close()

    def _close(self) -> None:
        for askers in self._current, self._idle:
            if askers.get(self._key) is self:
                askers.pop(self._key, None)
        self._watchdog.cancel()
        self._connection.close()

    def _note_reply(self, outcome: _Outcome, call: _Call, reply: dict[str, Any]) -> None:
        call.has_reply = True
        try:
            _tell_warnings(_checked(reply))
        except Refused as error:
            _settle(outcome, error)
            return
        if "status" in reply:  # the short form
            _settle(outcome, AnswerList([_answer_of(reply, reply.get("payloads", []))]))
            return
        answers = AnswerList()
        answers._note_start(reply)
        self._by_question[reply["question"]] = outcome, answers
        outcome.add_done_callback(functools.partial(self._cancel_if_open, reply["question"]))

    def _note_event(self, line: dict[str, Any], payloads: list[bytes]) -> None:
        if line.get("question") not in self._by_question:  # it has been cancelled
            return
        outcome, answers = self._by_question[line["question"]]
        if line["event"] == "answer":
            answers.append(_answer_of(line, payloads))
        elif line["event"] == "asked":
            del self._by_question[line["question"]]
            answers._note_end(line)
            _settle(outcome, answers)

    def _cancel_if_open(self, question: str, _: _Outcome) -> None:
        if self._by_question.pop(question, None):
            self._connection.send({"op": "cancel", "question": question}, b"", lambda _: None)

    def _give_up_overdue(self) -> None:
        self._watchdog = self._loop.call_later(_WATCH_PAUSE, self._give_up_overdue)
        now = time.monotonic()
        for outcome, call in self._calls.items():
            if (beyond := now - call.began - ANSWER_TIMEOUT) < 0:
                return  # and all later ones
            # In the short form the reply comes with the answer.
            timeout = call.request.get("timeout") if self._connection.lines.is_agreed and "one" in call.request else 0
            if not call.has_reply and not (isinstance(timeout, (int, float)) and beyond < timeout):
                _settle(outcome, NoAnswer(f"the daemon has not answered `ask` in {ANSWER_TIMEOUT:g} s"))

    def _fail_all(self, error: Error) -> None:
        self._close()
        for outcome, call in self._calls.items():  # each raises an exception of its own
            is_unsent = (call.offset >= self._connection.written if self._connection.lines.is_agreed
                         else call.offset == math.inf and isinstance(error, Closed))
            _settle(outcome, NotRunning(str(error)) if is_unsent else copy.copy(error))


class _Linger:
    """The callback of an idle _Asker's timer. A loop that closes drops its timers, and tells nobody otherwise."""

    def __init__(self, asker: _Asker) -> None:
        self._asker = asker

    def __call__(self) -> None:
        self._asker._end_lingering()

    def __del__(self) -> None:
        if self._asker._loop.is_closed():
            self._asker._close()
