"""Answering questions: a limit, deadlines, cancellation and draining."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import datetime
import functools
import math
import signal
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, ClassVar, cast

from ._async_connection import _settle, _Writer
from ._connection import _READABLE, _SHORT, _Connection, _ShortLines
from ._errors import Closed, Error, Refused, StatusError, _log
from ._feed import _AsyncListener, _Feed, _Listener
from ._protocol import _ANSWER_MAX, ANSWER_TIMEOUT, _bytes_of, _headers, _line_of, _words
from ._records import _time_of
from ._status import _STATUS_HEADER, StatusCode
from ._threads import _Pool
from ._times import Duration, _deadline, _has_passed

if TYPE_CHECKING:
    import asyncio

_LIMIT_MAX = 16384
_OVERDUE_AFTER = 0.1  # seconds after its deadline; a failure that is sent then is certainly too late for the asker
_LEAVE_TIMEOUT = 5.0  # seconds for the daemon to accept the last replies
_LEAVE_LOOK = 0.05    # seconds between two looks whether another thread has read that


@dataclasses.dataclass(frozen=True)
class Question:
    """What a host wants to know. `publisher` is its id."""

    id: str
    topic: str
    payload: bytes
    publisher: str
    name: str
    label: str
    created: datetime.datetime
    timeout: float  # seconds that were left when it came
    sealed: bool = False  # it came encrypted end to end, and so does the reply go
    user: str = ""        # the asker's Unix user, if its host says so; it is only as trustworthy as that host
    headers: dict[str, str] = dataclasses.field(default_factory=dict, hash=False)
    reply_headers: dict[str, str] = dataclasses.field(default_factory=dict, compare=False)  # to fill; go with the reply
    roles: tuple[str, ...] = ()  # of the asker's host
    _wait: ClassVar[_Wait | None] = None  # set for each question, but no field: asdict() would copy the connection

    def text(self) -> str:
        """The payload as UTF-8, bytes that are none replaced."""
        return self.payload.decode("utf-8", "replace")

    def time_left(self) -> float:
        """The seconds until its deadline; 0 once it is `cancelled`."""
        return self.timeout if self._wait is None else self._wait.time_left()

    @property
    def cancelled(self) -> bool:
        """Nobody waits for the answer any more: the asker has given up, the deadline has passed, or the connection
        has ended. Look at it now and then during long work. Only a responder with a `limit` hears of the first."""
        return self.time_left() == 0


@dataclasses.dataclass
class _Wait:
    """An asker's wait for one answer, as far as this connection knows of it."""

    deadline: float
    responder: _Responder | None = None
    connection: _Connection | None = None
    is_given_up: bool = False
    on_end: Callable[[], object] = lambda: None  # is called when the asker gives up or the connection ends

    def time_left(self) -> float:
        is_connected = self.responder is None or self.responder._look_ahead(self.connection)
        return max(0.0, self.deadline - time.monotonic()) if is_connected and not self.is_given_up else 0.0

    def __reduce__(self) -> tuple[Any, ...]:
        """A question can be pickled for another process, which knows only its deadline."""
        return _Wait, (self.deadline,)


class _Responder(_Feed[Question]):
    """What Questions and _AsyncQuestions share."""

    def __init__(self, topics: Iterable[str], path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                 limit: int | None = None) -> None:
        if limit is not None and not 1 <= limit <= _LIMIT_MAX:
            raise ValueError(f"`limit` is from 1 to {_LIMIT_MAX}, not {limit}")
        self._limit = limit
        self._waits: dict[str, _Wait] = {}  # with a limit: of the questions without a reply
        self._unsent: collections.deque[tuple[_Connection, bytes]] = collections.deque()
        self._is_sending = False
        # Requests on this connection. The daemon need not acknowledge a reply, so a ping tells how far it has got.
        self._sent = self._pinged = self._taken = 0
        self._is_draining = self._is_drained = False
        self._drained_on: _Connection | None = None
        super().__init__({"op": "answer", "topics": _words(topics), **({} if limit is None else {"limit": limit})},
                         self._questions_in, path, timeout, True)

    def reply(self, question: Question, payload: bytes | str, *, failed: bool = False,
              status_code: StatusCode = StatusCode.OK) -> None:
        """The answer, of at most 1 MiB, with `question.reply_headers`. With `failed`, or a `status_code` other than OK,
        it says what went wrong.

        One that comes too late is for nobody: the log says so.
        """
        data = _bytes_of(payload)
        if len(data) > _ANSWER_MAX:
            raise ValueError(f"an answer has at most 1 MiB, not {len(data)} bytes")
        is_given_up = question._wait is not None and question._wait.is_given_up
        headers = question.reply_headers
        if status_code:
            failed, headers = True, {**headers, _STATUS_HEADER: f"{status_code:d}"}
        self._send_reply("unwanted" if is_given_up else f"reply-{question.id}", question.id, data, failed, headers)

    def drain(self) -> None:
        """Takes no more questions, from any thread or signal handler. The loop, or run(), ends after those that have
        come. Unlike after close(), none of them fails, and those that wait in the daemon go to other responders."""
        self._is_draining = True
        with self._lock:
            connection = self._connection
            if connection is not self._drained_on:
                self._drained_on = connection
                self._send({"op": "answer", "id": "drain", "topics": []})

    # ---- handlers

    def _reply_failure(self, question: Question, error: Exception) -> None:
        if isinstance(error, StatusError):
            code, text = error.status_code or StatusCode.UNKNOWN, str(error)
        else:
            _log.error("no answer to %s of %s", question.topic, question.label, exc_info=error)
            code, text = StatusCode.UNKNOWN, f"{type(error).__name__}: {error}"
        data = text.encode(errors="replace")[:_ANSWER_MAX]
        try:
            self.reply(question, data, status_code=code)
        except (Refused, TypeError, ValueError) as refusal:  # its headers cannot be written
            _log.warning("an answer was refused: %s", refusal)
            self._send_reply("failure", question.id, data, True)

    def _skips(self, question: Question) -> bool:
        """If nobody waits for it, frees its place."""
        if self._limit is None or not question.cancelled:
            return False
        if question._wait is not None and question._wait.connection is self._connection:
            self._send_reply("unwanted", question.id, b"", True)
        return True

    # ---- sending

    def _send_reply(self, request_id: str, question: str, data: bytes, failed: bool,
                    headers: Mapping[str, str] | None = None) -> None:
        self._waits.pop(question, None)
        self._send({"op": "reply", "id": request_id, "question": question, "size": len(data),
                    **({"failed": True} if failed else {}), **_headers(headers)}, data)

    def _send(self, request: dict[str, Any], payload: bytes = b"") -> None:
        data = _line_of(request, payload) + payload
        with self._lock:
            connection = self._connection
            if connection is None or not connection.is_ours():
                return  # the daemon has forgotten this responder
            self._sent += 1
            self._write(connection, data)

    def _write(self, connection: _Connection, data: bytes) -> None:
        self._unsent.append((connection, data))
        # A signal handler that finds a reply half sent leaves its request to the call that it has interrupted.
        while self._unsent and not self._is_sending:
            try:
                self._is_sending = True
                if self._unsent:
                    connection, data = self._unsent.popleft()
                    connection.send_beside_reader(data, self._timeout)
            except BaseException:  # half of it is on its way
                connection.end()
                raise
            finally:
                self._is_sending = False

    # ---- receiving

    def _questions_in(self, line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
        if line.get("event") == "cancelled" and (wait := self._waits.get(line["question"])):
            wait.is_given_up = True
            wait.on_end()
        if line.get("event") != "question":
            return [line] if "ok" in line else []
        wait = _Wait(time.monotonic() + line["timeout"], self, self._connection)
        if self._limit is not None:
            self._waits[line["question"]] = wait
        question = Question(line["question"], line["topic"], b"".join(payloads), line["publisher"], line["name"],
                            line["label"], _time_of(line["created"]), line["timeout"], line.get("sealed", False),
                            line.get("user", ""), line.get("headers", {}), roles=tuple(line.get("roles", ())))
        object.__setattr__(question, "_wait", wait)
        return [question]

    def _connect(self) -> None:
        self._sent = self._pinged = self._taken = 0
        self._waits.clear()
        super()._connect()

    def _own_connection(self) -> _Connection:
        connection = _Connection(self._path, _ShortLines(self._items))
        connection.send(_SHORT, 0)
        return connection

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        while super()._take(taken, wants_reply):
            if not isinstance(taken[0], Question) or not self._skips(taken[0]):
                return True
            taken.clear()
        if self._is_draining:
            self.drain()  # again if it came while a connection was made
            if self._is_drained or self._connection is None:
                raise Closed("this responder has been drained")
        return False

    def _has_noted(self, item: Any) -> bool:
        if "id" in item:
            self._note_answer(item)
            return False
        return super()._has_noted(item)

    def _note_answer(self, reply: dict[str, Any]) -> None:
        if isinstance(reply["id"], int):
            self._taken = reply["id"]
            return
        self._is_drained |= reply["id"] == "drain"  # no question follows this
        if reply["ok"] or reply["id"] == "unwanted":
            return
        _log.warning("an answer was refused: %s", reply["error"]["message"])
        question = reply["id"].partition("reply-")[2]
        if question and reply["error"]["code"] != "no_such_question":  # or the asker would wait until its timeout
            self._send_reply("failure", question, reply["error"]["message"].encode(), True)

    def _end(self, is_in_order: bool) -> None:
        """Waits until the daemon has accepted the replies, also after an exception."""
        deadline = _deadline(_LEAVE_TIMEOUT)
        try:
            with contextlib.suppress(Error):
                while (connection := self._connection_to_await()) and not _has_passed(deadline):
                    if connection.wait(_READABLE, _deadline(_LEAVE_LOOK)):
                        self._read(0.0)
        finally:
            self.close()

    def _connection_to_await(self) -> _Connection | None:
        """None once the daemon has taken all replies, or has gone."""
        if (connection := self._connection) is None or not connection.is_ours():
            return None
        while super()._take([], False):
            pass
        with self._lock:
            if self._pinged < self._sent:
                self._pinged = self._sent + 1
                self._send({"op": "ping", "id": self._pinged})
            return self._connection if self._taken < self._sent else None


class Questions(_Responder, _Listener[Question]):
    """The questions that hosts put to this program; questions() makes it. Call run(), or loop over it in one thread
    and reply() to each, from any thread."""

    def __init__(self, topics: Iterable[str], path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                 limit: int | None = None) -> None:
        super().__init__(topics, path, timeout, limit)
        self._open()

    def receive(self, timeout: Duration | None = None) -> Question | None:
        """The next question; None when none comes in `timeout` seconds (None: waits for ever)."""
        question: Question | None = self._receive(timeout, math.inf)
        return question

    def run(self, function: Callable[[Question], bytes | str]) -> None:
        """Answers with what `function` returns, until drain(). With a `limit` above 1 it is called in so many threads.

        What it raises is an error reply, and goes to the log unless it is a StatusError.
        """
        def respond_if_wanted(question: Question) -> None:
            if not self._skips(question):  # it may have waited behind those of an earlier connection
                self._respond(function, question)

        if (limit := self._limit or 1) > 1:
            _Pool(respond_if_wanted, lambda: limit, "hearsay.answer").run(self, self.close)
        else:
            for question in self:
                self._respond(function, question)

    def _respond(self, function: Callable[[Question], bytes | str], question: Question) -> None:
        try:
            self.reply(question, function(question))
        except Exception as error:
            self._reply_failure(question, error)

    def _receive(self, timeout: Duration | None, patience: float, wants_reply: bool = False) -> Any:
        if self._limit is not None:  # so that the time for which a question waits here is known
            self._look_ahead(self._connection)
        return super()._receive(timeout, patience, wants_reply)


class _AsyncQuestions(_Responder, _AsyncListener[Question]):
    """Questions for AsyncClient.answer()."""

    _writer: _Writer | None = None
    _start: Callable[[list[Question]], None] | None = None  # while run() takes questions

    async def run(self, function: Callable[[Question], Awaitable[bytes | str]]) -> None:
        import asyncio
        loop = asyncio.get_running_loop()
        # Tasks wait for a turn only behind those of an earlier connection.
        turns = asyncio.Semaphore(self._limit or 1)
        running: set[asyncio.Task[None]] = set()

        async def respond(question: Question) -> None:
            has_to_wait = turns.locked()
            async with turns:
                if not (has_to_wait and self._skips(question)):
                    try:
                        self.reply(question, await function(question))
                    except Exception as error:
                        self._reply_failure(question, error)

        def start(questions: list[Question]) -> None:
            tasks = [loop.create_task(respond(question)) for question in questions]
            running.update(tasks)
            loop.call_soon(watch, tasks, questions)

        def watch(tasks: list[asyncio.Task[None]], questions: list[Question]) -> None:
            """After their first step, in which many end: those need no timer."""
            for task, question in zip(tasks, questions):
                if task.done() and not task.cancelled():
                    running.discard(task)
                else:
                    task.add_done_callback(running.discard)
                    self._cancel_when_unwanted(task, question)

        self._start = start
        try:
            async for question in self:
                start([question])
            if running:
                await asyncio.wait(running)
        finally:
            self._start = None
            for task in running:
                task.cancel()

    async def _wait(self, deadline: float | None) -> bool:
        """While a socket of its own lasts, its callback starts the handlers, which saves three turns of the loop."""
        import asyncio
        connection, start = self._connection, self._start
        if start is None or type(connection) is not _Connection or not connection.is_ours():
            return await super()._wait(deadline)
        loop = asyncio.get_running_loop()
        ended: asyncio.Future[Exception | None] = loop.create_future()
        loop.add_reader(connection, self._start_all, connection, start, functools.partial(_settle, ended))
        try:
            if error := await ended:
                raise error
        finally:
            loop.remove_reader(connection)
        return True

    def _start_all(self, connection: _Connection, start: Callable[[list[Question]], None],
                   end: Callable[[Exception | None], None]) -> None:
        questions: list[Question] = []
        taken: list[Any] = []
        try:
            if self._connection is connection:
                self._read(math.inf)
            while self._connection is connection and self._take(taken, False):
                questions.append(taken.pop())
        except Exception as error:
            end(error)
        start(questions)
        if self._connection is not connection:
            end(None)

    def _cancel_when_unwanted(self, task: asyncio.Task[None], question: Question) -> None:
        def note_end(_: object) -> None:
            timer.cancel()
            if task.cancelled() and self._waits.get(question.id) is wait:  # only a reply frees its place
                self._send_reply("unwanted", question.id, b"the handler was cancelled", True)

        loop, wait = task.get_loop(), cast(_Wait, question._wait)
        wait.on_end = lambda: loop.call_soon_threadsafe(task.cancel)
        timer = loop.call_later(wait.deadline + _OVERDUE_AFTER - time.monotonic(), task.cancel)
        task.add_done_callback(note_end)
        if wait.is_given_up or wait.connection is not self._connection:
            task.cancel()

    def _own_connection(self) -> _Connection:
        import asyncio
        self._writer = _Writer(asyncio.get_running_loop(), super()._own_connection())
        return self._writer.connection

    def _write(self, connection: _Connection, data: bytes) -> None:
        if self._writer is None:  # a channel, which never waits either
            super()._write(connection, data)
        else:
            self._writer.write(data, may_gather=bool(self._waits))

    def _disconnect(self) -> None:
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        super()._disconnect()
        for wait in list(self._waits.values()):
            wait.on_end()

    async def __aexit__(self, *_: object) -> None:
        deadline = _deadline(_LEAVE_TIMEOUT)
        try:
            with contextlib.suppress(Error):
                while (connection := self._connection_to_await()) and await connection.wait_async(deadline):
                    self._read(0.0)
        finally:
            self.close()


def questions(*topics: str, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
              limit: int | None = None) -> Questions:
    """Answers questions of these topics, patterns as for subscribe(): a loop gives them, reply() answers.

    `limit` is the number that this program works on at once. The others then wait in the daemon, which refuses those
    that would be too late, and no question is given out that is `cancelled`. Reply to each, also if it is cancelled
    later: only that frees its place. A question's time counts from when it is read, so keep the loop running.

    It goes on when the daemon is restarted. Of several programs of this host that answer a topic one
    gets each question.
    """
    return Questions(topics, path, timeout, limit)


def answer(topics: str | Iterable[str], function: Callable[[Question], bytes | str], *, path: str | None = None,
           limit: int = 1, drain_on: int | Iterable[int] = ()) -> None:
    """Answers questions with what `function` returns: one after the other, or in `limit` threads.

    What it raises is an error reply, and goes to the log unless it is a StatusError. It is not called for a
    question that is `cancelled`.

    After a signal of `drain_on`, such as signal.SIGTERM, this finishes the questions at hand and returns. A second
    one has its earlier effect. That works in the main thread only; elsewhere use questions(), run() and drain().
    """
    signals = [drain_on] if isinstance(drain_on, int) else list(drain_on)
    with Questions(topics, path, limit=limit) as asked, _on_first_signal(signals, asked.drain):
        asked.run(function)


@contextlib.contextmanager
def _on_first_signal(numbers: list[int], action: Callable[[], None]) -> Iterator[None]:
    earlier = {number: signal.getsignal(number) or signal.SIG_DFL for number in numbers}

    def restore() -> None:
        for number, handler in earlier.items():
            signal.signal(number, handler)

    def handle(*_: object) -> None:
        restore()
        action()

    for number in numbers:
        signal.signal(number, handle)
    try:
        yield
    finally:
        restore()
