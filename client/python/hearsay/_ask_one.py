"""Requests to one responder of many, and the connection that many open requests share."""
from __future__ import annotations

import collections
import copy
import functools
import os
import time
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, cast

from ._ask import AnswerList, Answers
from ._async_connection import _AsyncConnection, _settle, _when_running
from ._background import _background_loop
from ._connection import _reached, _socket_path
from ._errors import Error, NoAnswer, NotRunning, Refused, Unanswered
from ._protocol import ANSWER_TIMEOUT, _ask_request, _bytes_of, _check_size, _checked, _explained, _tell_warnings
from ._records import Answer, _answer_of

if TYPE_CHECKING:
    import asyncio
    _Key = tuple[asyncio.AbstractEventLoop, str, int]
    _Outcome = asyncio.Future[AnswerList | Exception | None]  # None: not sent, as the connection cannot be shared

_OPEN_MAX = 16384   # requests on one connection
_TIMEOUT_MIN = 0.1  # seconds; the daemon refuses less
_TIMEOUT_DEFAULT = 10.0  # the daemon's
# Only a daemon that knows this operation has room for many requests, and their answers, on one connection.
_PROBE = {"op": "cancel", "question": "0" * 32 + "/0"}

# So many blocking calls at a time have a connection of their own, which is quicker and needs no thread. Each takes
# an entry from here. Unlike a semaphore, that is safe in a signal handler and over a fork.
_own_connections = [None] * 8


def ask_one(topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
            timeout: float | None = None, path: str | None = None, sealed: bool = False,
            headers: Mapping[str, str] | None = None, retry: bool = False) -> Answer:
    """Puts a question to one responder of many, chosen by load; the options are those of ask().

    Raises Refused (`no_responders`) at once if there is none, and Unanswered if the answer is not "ok". The error is
    `retryable` if no responder has started, as when all are overloaded. With `retry` another responder may be tried
    although the first may have started.

    The responder sees `timeout` as its deadline, and is told if this call is interrupted or its process ends. Any
    number of threads may call this at once; beyond eight they share a connection. If the daemon has gone since this
    process reached it, the call waits for it within its `timeout`, for at most 30 seconds.
    """
    data = _bytes_of(payload)
    request = _request_for_one(topic, data, to, timeout, sealed, headers, retry)
    try:
        _own_connections.pop()
    except IndexError:
        pass
    else:
        try:
            with Answers(request, data, path) as answers:
                return _only_answer(answers, topic)
        except NotRunning:
            if _socket_path(path) not in _reached:
                raise
        finally:
            _own_connections.append(None)
    import asyncio
    call = asyncio.run_coroutine_threadsafe(_ask_shared(request, data, _socket_path(path)), _background_loop())
    try:
        return _only_answer(call.result(), topic)
    finally:
        call.cancel()


async def ask_one_async(topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
                        timeout: float | None = None, path: str | None = None, sealed: bool = False,
                        headers: Mapping[str, str] | None = None, retry: bool = False) -> Answer:
    """The same as ask_one() for asyncio. The calls under way in a loop share a connection, and none holds up another.
    If a task is cancelled, so is its request."""
    data = _bytes_of(payload)
    request = _request_for_one(topic, data, to, timeout, sealed, headers, retry)
    return _only_answer(await _ask_shared(request, data, _socket_path(path)), topic)


def _request_for_one(topic: str, data: bytes, to: str | Iterable[str] | None, timeout: float | None, sealed: bool,
                     headers: Mapping[str, str] | None, retry: bool) -> dict[str, Any]:
    if isinstance(timeout, float) and 0 < timeout < _TIMEOUT_MIN:  # the rest of a caller's own deadline
        timeout = _TIMEOUT_MIN
    return {**_ask_request(topic, data, to, timeout, sealed, headers), "one": True, "retry": retry,
            "while_connected": True}


def _only_answer(answers: Iterable[Answer], topic: str) -> Answer:
    one = next(iter(answers), None)
    if one is None or one.status == "nobody":
        raise Refused("no_responders", f"no program answers {topic}")
    if one.status != "ok":
        raise Unanswered(one)
    return one


async def _ask_shared(request: dict[str, Any], payload: bytes, path: str,
                      patience: float | None = None) -> AnswerList:
    """The time for which it waits for the daemon counts against the request's timeout."""
    import asyncio
    _check_size(payload)
    key = asyncio.get_running_loop(), path, os.geteuid()
    try:
        asker = _Asker.shared(key)
    except NotRunning:
        if patience is None:
            patience = ANSWER_TIMEOUT if path in _reached else 0.0
        began, timeout = time.monotonic(), request.get("timeout", _TIMEOUT_DEFAULT)
        asker = await _when_running(lambda: _Asker.shared(key), min(patience, timeout))
        request = {**request, "timeout": max(_TIMEOUT_MIN, timeout - (time.monotonic() - began))}
    outcome = await asker.ask(request, payload)
    if outcome is None:
        outcome = await _Asker(key).ask(request, payload)
    if isinstance(outcome, Exception):
        raise outcome
    return cast(AnswerList, outcome)


class _Asker:
    """The open requests of one connection. It closes with the last one, so an idle process takes none of the daemon's
    connections, and nothing is left over when a loop ends."""

    # The one that takes further requests, for each loop, socket and user.
    _current: dict[_Key, _Asker] = {}

    @classmethod
    def shared(cls, key: _Key) -> _Asker:
        if key not in cls._current or len(cls._current[key]._calls) >= _OPEN_MAX:
            cls._current[key] = cls(key)
        return cls._current[key]

    def __init__(self, key: _Key) -> None:
        self._key, self._loop = key, key[0]
        self._calls: set[_Outcome] = set()
        self._can_share = False
        self._deferred: dict[_Outcome, Callable[[], None]] = {}  # until the probe is answered
        self._by_question: dict[str, tuple[_Outcome, dict[str, Any], dict[str, Any]]] = {}  # with request and reply
        # Answers, and their end, may overtake the reply that names their question.
        self._answers: dict[str, AnswerList] = collections.defaultdict(AnswerList)
        self._ends: dict[str, dict[str, Any]] = {}
        self._connection = _AsyncConnection(self._loop, key[1], self._note_event, self._fail_all)

    async def ask(self, request: dict[str, Any], payload: bytes) -> AnswerList | Exception | None:
        outcome: _Outcome = self._loop.create_future()
        self._calls.add(outcome)
        timer = self._loop.call_later(ANSWER_TIMEOUT, self._give_up, outcome)
        send = functools.partial(self._connection.send, request, payload,
                                 functools.partial(self._note_reply, request, outcome, timer))
        try:
            if self._can_share or len(self._calls) == 1:
                send()
            else:
                if not self._deferred:
                    self._connection.send(_PROBE, b"", self._note_probe)
                self._deferred[outcome] = send
            return await outcome
        finally:
            timer.cancel()
            self._calls.remove(outcome)
            if not self._calls:  # closing cancels what is left
                self._retire()
                self._connection.close()

    def _retire(self) -> None:
        """It takes no further request."""
        if self._current.get(self._key) is self:
            del self._current[self._key]

    def _note_probe(self, reply: dict[str, Any]) -> None:
        self._can_share = reply["ok"] or reply["error"]["code"] != "unknown_op"
        for outcome, send in self._deferred.items():
            try:
                if not self._can_share:
                    _settle(outcome, None)
                elif not outcome.done():
                    send()
            except Exception as error:  # its request cannot be written as JSON
                _settle(outcome, error)
        self._deferred.clear()

    def _note_reply(self, request: dict[str, Any], outcome: _Outcome, timer: asyncio.TimerHandle,
                    reply: dict[str, Any]) -> None:
        timer.cancel()  # from here on the daemon keeps the deadline
        try:
            question = _checked(reply)["question"]
        except Refused as error:
            _settle(outcome, _explained(error, request["op"]))
            return
        _tell_warnings(reply)
        self._by_question[question] = outcome, request, reply
        outcome.add_done_callback(functools.partial(self._cancel_if_open, question))
        self._settle_if_ended(question)

    def _note_event(self, line: dict[str, Any], payloads: list[bytes]) -> None:
        if line["event"] == "answer":
            self._answers[line["question"]].append(_answer_of(line, payloads))
        elif line["event"] == "asked":
            self._ends[line["question"]] = line
            self._settle_if_ended(line["question"])

    def _settle_if_ended(self, question: str) -> None:
        if question not in self._ends or question not in self._by_question:
            return
        outcome, request, reply = self._by_question.pop(question)
        answers, end = self._answers.pop(question, AnswerList()), self._ends.pop(question)
        if "one" not in request:
            answers._note_start(reply)
            answers._note_end(request, end)
        elif not answers:
            _settle(outcome, NoAnswer("the answer was dropped: this program reads too slowly"))
        _settle(outcome, answers)

    def _cancel_if_open(self, question: str, _: _Outcome) -> None:
        def forget(reply: dict[str, Any]) -> None:
            if reply["ok"]:  # else the answer still comes
                self._by_question.pop(question, None)
                self._answers.pop(question, None)

        if question in self._by_question:
            self._connection.send({"op": "cancel", "question": question}, b"", forget)

    def _give_up(self, outcome: _Outcome) -> None:
        _settle(outcome, NoAnswer(f"the daemon has not answered `ask` in {ANSWER_TIMEOUT:g} s"))

    def _fail_all(self, error: Error) -> None:
        self._retire()
        for outcome in self._calls:  # each raises an exception of its own
            _settle(outcome, copy.copy(error))
