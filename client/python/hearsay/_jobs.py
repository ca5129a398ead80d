"""Durable queues and queue groups: each message of some topics goes to one worker, on whatever host."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import select
import threading
import time
import weakref
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Any

from ._connection import _Connection
from ._errors import Closed, Error, _log
from ._feed import _AsyncListener, _Feed, _Listener
from ._protocol import ANSWER_TIMEOUT, PUBLISH_MAX, _line_of, _words
from ._records import Message, _message_of
from ._subscriptions import _messages_in
from ._times import _deadline, _has_passed

_LEAVE_TIMEOUT = 5.0  # seconds for the daemon to answer the last confirmations
_DELAY_MAX = 30 * 24 * 3600.0
_LIMIT_MAX = 8192
_TIMEOUT_DEFAULT = 30.0  # the daemon's
_RUN_MAX_OF_QUEUE = 3600.0  # as in the other libraries


class _Default(float):
    """A number that the caller has not given."""


_RETRY_DELAY = _Default(1.0)


@dataclasses.dataclass(frozen=True)
class Job(Message):
    """A message that a queue or a queue group has given to this worker. Any thread may confirm or release it, once.

    After a fault another worker may get it too (`repeat`), so doing it twice must be harmless.
    """

    group: str = ""
    attempt: int = 1
    _claim: _Claim = dataclasses.field(default_factory=lambda: _Claim(None, None), compare=False, repr=False)
    queue: str = ""

    @property
    def cancelled(self) -> bool:
        """It has run for `run_max` seconds, or its connection has ended, so another worker gets it. Look at this now
        and then during long work. A handler that has found it true has failed, however it returns."""
        claim = self._claim
        claim.is_abandoned = claim.is_overdue()
        return claim.is_abandoned or claim.worker is not None and not claim.worker._look_ahead(claim.connection)

    def confirm(self) -> None:
        """It is done."""
        self._claim.settle({"op": "confirm", "message": self.id})

    def release(self, delay: float | None = None, *, failed: bool = False, error: str = "") -> None:
        """Hands it back, to be offered again after `delay` seconds. With `failed` that counts as an attempt; a queue
        then keeps the `error`, and without a `delay` waits longer after each attempt."""
        request = {"op": "release", "message": self.id, "failed": failed,
                   "delay": delay if self.queue else delay or None}
        if self.queue and error:  # older daemons, which have only groups, refuse the key
            request["error"] = error.encode(errors="replace")[:200].decode(errors="ignore")
        self._claim.settle(request)

    def extend(self) -> None:
        """Starts its time to confirm again."""
        self._claim.send({"op": "extend", "message": self.id})


@dataclasses.dataclass
class _Claim:
    """A job is held by the connection that brought it, and ends with that."""

    worker: _Worker | None
    connection: _Connection | None
    deadline: float | None = None  # of its extension, from when the program has got it
    is_settled: bool = False
    is_abandoned: bool = False  # the program has seen that it is overdue

    def is_overdue(self) -> bool:
        return _has_passed(self.deadline)

    def settle(self, request: dict[str, Any]) -> None:
        if not self.is_settled:
            self.is_settled = True
            self.send(request)

    def send(self, request: dict[str, Any]) -> None:
        if self.worker is None or not self.worker._send(request, self.connection):
            _log.warning("the job %s may be repeated: its connection has ended", request["message"])

    def __reduce__(self) -> tuple[Any, ...]:
        """A job can be pickled for another process, which cannot settle it."""
        return _Claim, (None, None, self.deadline)


class _Worker(_Feed[Job]):
    """What Jobs and AsyncJobs share."""

    def __init__(self, request: dict[str, Any], path: str | None, run_max: float | None = None) -> None:
        if run_max is not None and not run_max >= 0:
            raise ValueError(f"`run_max` is 0 or more seconds, not {run_max}")
        self._kind = "queue" if "queue" in request else "group"
        self._title = f"the {self._kind} {request[self._kind]}"
        self._run_max = run_max if run_max is not None else _RUN_MAX_OF_QUEUE if self._kind == "queue" else 0.0
        # A job that the program has dropped is extended no further.
        self._claims: weakref.WeakValueDictionary[str, _Claim] = weakref.WeakValueDictionary()
        self._extender: threading.Thread | None = None
        self._is_leaving = False
        self._unanswered = 0  # requests on this connection
        self._unsettled = 0   # jobs on this connection
        super().__init__(request, self._jobs_in, path, ANSWER_TIMEOUT, True)

    def drain(self) -> None:
        """Takes no more jobs and ends the loop, from any thread or signal handler. Unlike after close(), the
        jobs at hand can still be confirmed, so that none is repeated."""
        if not self._is_leaving:
            self._is_leaving = True
            self._send({"op": "unsubscribe"}, self._connection)

    def set_limit(self, limit: int) -> None:
        """Changes how many unconfirmed jobs this worker holds. Those that it has stay."""
        if not isinstance(limit, int) or not 1 <= limit <= _LIMIT_MAX:
            raise ValueError(f"`limit` is from 1 to {_LIMIT_MAX}, not {limit}")
        with self._lock:
            self._request["limit"] = limit
            if not self._is_leaving:
                self._send(self._request, self._connection)

    def _extend_until_closed(self) -> None:
        pause = min(self._request.get("timeout", _TIMEOUT_DEFAULT), _TIMEOUT_DEFAULT) / 3
        while self._is_open:
            time.sleep(pause)
            with self._lock, contextlib.suppress(Error):  # whoever reads will find that
                self._extend()

    def _extend(self) -> None:
        """Jobs that wait here behind a running one are extended too, unless that one seems to hang."""
        self._look_ahead(self._connection)
        claims = {job: claim for job, claim in self._claims.items() if not claim.is_settled}
        running = [claim for claim in claims.values() if claim.deadline is not None]
        makes_progress = running and not any(claim.is_overdue() for claim in running)
        due = [job for job, claim in claims.items()
               if (makes_progress if claim.deadline is None else not claim.is_overdue())]
        for at in range(0, len(due), PUBLISH_MAX):
            self._send({"op": "extend", "messages": due[at:at + PUBLISH_MAX]}, self._connection)

    def _hand(self, item: Any, who: Any) -> Any:
        if self._run_max and isinstance(item, Job):
            item._claim.deadline = time.monotonic() + self._run_max
            if self._extender is None or not self._extender.is_alive():  # as after a fork
                self._extender = threading.Thread(target=self._extend_until_closed, name="hearsay.extend", daemon=True)
                self._extender.start()
        return item

    @contextlib.contextmanager
    def _attempt(self, job: Job, retry_delay: float) -> Iterator[None]:
        try:
            yield
            if job._claim.is_abandoned and not job._claim.is_settled:  # the handler may have stopped halfway
                raise TimeoutError
        except Exception as error:
            why = (f"cancelled after {self._run_max:g} s (run_max)" if job._claim.is_overdue() else
                   f"{type(error).__name__}: {error}")
            _log.exception("attempt %d at the job %s of %r has failed: %s", job.attempt, job.id, job.topic, why)
            job.release(None if job.queue and retry_delay is _RETRY_DELAY else retry_delay, failed=True, error=why)
        else:
            job.confirm()

    def _send(self, request: dict[str, Any], connection: _Connection | None) -> bool:
        """False: that connection has ended."""
        line = _line_of({**request, "id": request["op"]})
        with self._lock:
            if connection is None or connection is not self._connection or not connection.is_ours():
                return False
            self._unanswered += 1
            self._unsettled -= request["op"] in ("confirm", "release")
            try:
                connection.send(line, self._timeout)
            except BaseException:  # half of it is on its way
                connection.end()
                raise
        return True

    def _jobs_in(self, line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
        kind = line.get("event")
        if kind in ("job_failed", "job_expired"):
            _log.warning("%s: %s has not done %d job(s), such as %s of %r%s",
                         kind, self._title, line.get("count", 1), line.get("message"), line.get("text"),
                         f"; {line['why']}" if "why" in line else "")
        if kind != "message":
            return _messages_in(line, payloads)
        self._unsettled += 1
        claim = self._claims[line["id"]] = _Claim(self, self._connection)
        return [Job(**vars(_message_of(line, payloads[0])), group=self._request.get("group", ""),
                    queue=self._request.get("queue", ""), attempt=line["attempt"], _claim=claim)]

    def _connect(self) -> None:
        self._unanswered = self._unsettled = 0
        self._claims.clear()
        super()._connect()

    def _request_now(self) -> dict[str, Any]:
        return self._request  # the group has the position

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if "id" not in reply:
            super()._note_reply(reply)
            return
        self._unanswered -= 1
        if not reply["ok"]:
            _log.warning("a job of %s may be repeated: %s", self._title, reply["error"]["message"])

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        if not self._is_leaving:
            return super()._take(taken, wants_reply)
        self._release_waiting()
        raise Closed("this worker has been drained")

    def _release_waiting(self) -> None:
        taken: list[Job] = []
        while super()._take(taken, False):
            taken.pop().release()

    def _end(self, is_in_order: bool) -> None:
        """Leaves in order also after an exception, so that only the jobs at hand are repeated."""
        try:
            if (connection := self._connection) is not None and not connection.is_ours():
                return  # after a fork the jobs are the parent's
            self.drain()
            deadline = _deadline(_LEAVE_TIMEOUT)
            with contextlib.suppress(Error):
                self._release_waiting()
                while self._unanswered and self._connection and self._connection.wait(select.POLLIN, deadline):
                    self._read(0.0)
                    self._release_waiting()
            if self._unanswered or self._unsettled:
                _log.warning("jobs of %s may be repeated: not all were confirmed", self._title)
        finally:
            self.close()


def _check_retry_delay(seconds: float) -> None:
    """The daemon would refuse it only when a job has failed."""
    if not 0 <= seconds <= _DELAY_MAX:
        raise ValueError(f"`retry_delay` is from 0 seconds to 30 days, not {seconds}")


class Jobs(_Worker, _Listener[Job]):
    """This worker's share of a queue or a group; jobs() makes it. Call run(), or loop over it in one thread and
    confirm or release each Job. Leaving the `with` drains it."""

    def receive(self, timeout: float | None = None) -> Job | None:
        """The next job; None when none comes in `timeout` seconds (None: waits for ever)."""
        job: Job | None = self._receive(timeout, math.inf)
        return job

    def run(self, function: Callable[[Job], object], *, retry_delay: float = _RETRY_DELAY) -> None:
        """Calls `function` with one job after the other until drain(), and confirms each when that returns.

        What it raises is logged and counts as a failed attempt. The next follows after `retry_delay` seconds; by
        default a queue waits longer after each.
        """
        _check_retry_delay(retry_delay)
        for job in self:
            with self._attempt(job, retry_delay):
                if isinstance(result := function(job), Awaitable):
                    raise TypeError(f"{result!r} would never run; use jobs_async()")


class AsyncJobs(_Worker, _AsyncListener[Job]):
    """Jobs for asyncio; jobs_async() makes it."""

    async def receive(self, timeout: float | None = None) -> Job | None:
        """The next job; None when none comes in `timeout` seconds (None: waits for ever)."""
        job: Job | None = await self._receive(timeout, math.inf)
        return job

    async def run(self, function: Callable[[Job], Awaitable[object]], *, retry_delay: float = _RETRY_DELAY) -> None:
        """As Jobs.run(), with up to `limit` tasks at a time. After drain() it waits for them; if it is cancelled,
        so are they. A task is also cancelled after `run_max`."""
        import asyncio
        _check_retry_delay(retry_delay)
        running: set[asyncio.Task[None]] = set()
        is_ending = False

        async def attempt(job: Job) -> None:
            with self._attempt(job, retry_delay):
                try:
                    await asyncio.wait_for(function(job), self._run_max if 0 < self._run_max < math.inf else None)
                except asyncio.CancelledError as error:
                    # Task.cancelling() is new in Python 3.11.
                    if is_ending or getattr(asyncio.current_task(), "cancelling", bool)():
                        raise
                    raise RuntimeError("the handler has awaited something that was cancelled") from error

        try:
            async for job in self:
                # This waits only if a task still runs whose job has timed out or was settled early.
                while len(running) >= self._request["limit"]:
                    await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                running.add(task := asyncio.create_task(attempt(job)))
                task.add_done_callback(running.discard)
            if running:
                await asyncio.wait(running)
        finally:
            is_ending = True
            for task in running:
                task.cancel()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        import asyncio
        await asyncio.to_thread(self._end, kind is None)


def jobs(*topics: str, group: str | None = None, queue: str | None = None, limit: int = 1, timeout: float | None = None,
         attempts: int | None = None, since: float | None = None, run_max: float | None = None,
         path: str | None = None) -> Jobs:
    """Works on a durable `queue`, which keeps each job on disk until it is done, or in a `group`, which has it for the
    message's lifetime. Each message of these topics goes to one worker on any host.

    This worker holds up to `limit` unconfirmed jobs. One that it has not confirmed within `timeout` seconds (30),
    the time in which it waited here included, goes to another worker. A thread extends that time while the job runs,
    for up to `run_max` seconds: an hour in a queue, and 0 in a group. Then the job is `cancelled`.

    A job has failed after so many `attempts` (35 in a queue, 5 in a group); the log says so, as it does of gaps and
    expired jobs. A new queue or group begins now, or `since` so many seconds ago. The worker joins again when the
    daemon is restarted.
    """
    worker = Jobs(_join_request(topics, group, queue, limit, timeout=timeout, attempts=attempts, since=since),
                  path, run_max)
    worker._open()
    return worker


def jobs_async(*topics: str, group: str | None = None, queue: str | None = None, limit: int = 1,
               timeout: float | None = None, attempts: int | None = None, since: float | None = None,
               run_max: float | None = None, path: str | None = None) -> AsyncJobs:
    """The same as jobs() for asyncio: `async with` joins, and `await run()` or `async for` gives the jobs."""
    return AsyncJobs(_join_request(topics, group, queue, limit, timeout=timeout, attempts=attempts, since=since),
                     path, run_max)


def _join_request(topics: Iterable[str], group: str | None, queue: str | None, limit: int,
                  **optional: float | None) -> dict[str, Any]:
    key, name = ("group", group) if queue is None else ("queue", queue)
    # The daemon would take None for a plain subscription.
    if not isinstance(name, str) or None not in (group, queue):
        raise TypeError("a worker takes the name of either a `queue` or a `group`, as a str")
    return {"op": "subscribe", "topics": _words(topics), key: name, "limit": limit,
            **{key: value for key, value in optional.items() if value is not None}}
