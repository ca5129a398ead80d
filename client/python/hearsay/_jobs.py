"""Queue groups: each message of some topics goes to one worker, on whatever host."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import select
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Any

from ._connection import _Connection
from ._errors import Closed, Error, _log
from ._feed import _AsyncListener, _Feed, _Listener
from ._protocol import ANSWER_TIMEOUT, _line_of, _words
from ._records import Message, _message_of
from ._subscriptions import _messages_in
from ._times import _deadline

_LEAVE_TIMEOUT = 5.0  # seconds for the daemon to answer the last confirmations
_DELAY_MAX = 30 * 24 * 3600.0


@dataclasses.dataclass(frozen=True)
class Job(Message):
    """A message that a queue group has given to this worker. Any thread may confirm or release it, once.

    After a fault another worker may get it too (`repeat`), so doing it twice must be harmless.
    """

    group: str = ""
    attempt: int = 1
    _claim: _Claim = dataclasses.field(default_factory=lambda: _Claim(None, None), compare=False, repr=False)

    def confirm(self) -> None:
        """It is done."""
        self._claim.settle({"op": "confirm", "message": self.id})

    def release(self, delay: float | None = None, *, failed: bool = False) -> None:
        """Hands it back, to be offered again after `delay` seconds. With `failed` that counts as an attempt."""
        self._claim.settle({"op": "release", "message": self.id, "delay": delay or None, "failed": failed})

    def extend(self) -> None:
        """Starts its time to confirm again."""
        self._claim.send({"op": "extend", "message": self.id})


@dataclasses.dataclass
class _Claim:
    """A job is held by the connection that brought it, and ends with that."""

    worker: _Worker | None
    connection: _Connection | None
    is_settled: bool = False

    def settle(self, request: dict[str, Any]) -> None:
        if not self.is_settled:
            self.is_settled = True
            self.send(request)

    def send(self, request: dict[str, Any]) -> None:
        if self.worker is None or not self.worker._send(request, self.connection):
            _log.warning("the job %s may be repeated: its connection has ended", request["message"])

    def __reduce__(self) -> tuple[Any, ...]:
        """A job can be pickled for another process, which cannot settle it."""
        return _Claim, (None, None)


class _Worker(_Feed[Job]):
    """What Jobs and AsyncJobs share."""

    def __init__(self, request: dict[str, Any], path: str | None) -> None:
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
        kind, group = line.get("event"), self._request["group"]
        if kind in ("job_failed", "job_expired"):
            _log.warning("%s: the group %s has not done %d job(s), such as %s of %r%s",
                         kind, group, line.get("count", 1), line.get("message"), line.get("text"),
                         f"; {line['why']}" if "why" in line else "")
        if kind != "message":
            return _messages_in(line, payloads)
        self._unsettled += 1
        return [Job(**vars(_message_of(line, payloads[0])), group=group, attempt=line["attempt"],
                    _claim=_Claim(self, self._connection))]

    def _connect(self) -> None:
        self._unanswered = self._unsettled = 0
        super()._connect()

    def _request_now(self) -> dict[str, Any]:
        return self._request  # the group has the position

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if "id" not in reply:
            super()._note_reply(reply)
            return
        self._unanswered -= 1
        if not reply["ok"]:
            _log.warning("a job of the group %s may be repeated: %s", self._request["group"], reply["error"]["message"])

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        if not self._is_leaving:
            return super()._take(taken, wants_reply)
        self._release_waiting()
        raise Closed("this worker has left its group")

    def _release_waiting(self) -> None:
        taken: list[Job] = []
        while super()._take(taken, False):
            taken.pop().release()

    def _end(self, is_in_order: bool) -> None:
        """Leaves in order also after an exception, so that only the jobs at hand are repeated."""
        try:
            self.drain()
            deadline = _deadline(_LEAVE_TIMEOUT)
            with contextlib.suppress(Error):
                self._release_waiting()
                while self._unanswered and self._connection and self._connection.wait(select.POLLIN, deadline):
                    self._read(0.0)
                    self._release_waiting()
            if self._unanswered or self._unsettled:
                _log.warning("jobs of the group %s may be repeated: not all were confirmed", self._request["group"])
        finally:
            self.close()


def _check_retry_delay(seconds: float) -> None:
    """The daemon would refuse it only when a job has failed."""
    if not 0 <= seconds <= _DELAY_MAX:
        raise ValueError(f"`retry_delay` is from 0 seconds to 30 days, not {seconds}")


@contextlib.contextmanager
def _attempt(job: Job, retry_delay: float) -> Iterator[None]:
    try:
        yield
    except Exception:
        _log.exception("attempt %d at the job %s of %r has failed", job.attempt, job.id, job.topic)
        job.release(retry_delay, failed=True)
    else:
        job.confirm()


class Jobs(_Worker, _Listener[Job]):
    """This worker's share of a queue group; jobs() makes it. Call run(), or loop over it in one thread and
    confirm or release each Job. Leaving the `with` leaves the group."""

    def receive(self, timeout: float | None = None) -> Job | None:
        """The next job; None when none comes in `timeout` seconds (None: waits for ever)."""
        job: Job | None = self._receive(timeout, math.inf)
        return job

    def run(self, function: Callable[[Job], object], *, retry_delay: float = 1.0) -> None:
        """Calls `function` with one job after the other until drain(), and confirms each when that returns.

        What it raises is logged and counts as a failed attempt. The next follows after `retry_delay` seconds.
        """
        _check_retry_delay(retry_delay)
        for job in self:
            with _attempt(job, retry_delay):
                if isinstance(result := function(job), Awaitable):
                    raise TypeError(f"{result!r} would never run; use jobs_async()")


class AsyncJobs(_Worker, _AsyncListener[Job]):
    """Jobs for asyncio; jobs_async() makes it."""

    async def receive(self, timeout: float | None = None) -> Job | None:
        """The next job; None when none comes in `timeout` seconds (None: waits for ever)."""
        job: Job | None = await self._receive(timeout, math.inf)
        return job

    async def run(self, function: Callable[[Job], Awaitable[object]], *, retry_delay: float = 1.0) -> None:
        """As Jobs.run(), with up to `limit` tasks at a time. After drain() it waits for them; if it is cancelled,
        so are they."""
        import asyncio
        _check_retry_delay(retry_delay)
        running: set[asyncio.Task[None]] = set()

        async def attempt(job: Job) -> None:
            with _attempt(job, retry_delay):
                await function(job)

        try:
            async for job in self:
                # This waits only if a task still runs whose job has timed out or was settled early.
                while len(running := {task for task in running if not task.done()}) >= self._request["limit"]:
                    await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
                running.add(asyncio.create_task(attempt(job)))
            if running:
                await asyncio.wait(running)
        finally:
            for task in running:
                task.cancel()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        import asyncio
        await asyncio.to_thread(self._end, kind is None)


def jobs(*topics: str, group: str, limit: int = 1, timeout: float | None = None, attempts: int | None = None,
         since: float | None = None, path: str | None = None) -> Jobs:
    """Joins a queue group, in which each message of these topics goes to one worker on any host.

    This worker holds up to `limit` unconfirmed jobs. One that it has not confirmed within `timeout` seconds (30),
    the time in which it waited here included, goes to another worker. A job is given up after so many `attempts`
    (5); the log says so, as it does of gaps and expired jobs. A new group begins now, or `since` so many seconds
    ago. The worker joins again when the daemon is restarted.
    """
    worker = Jobs(_join_request(topics, group, limit, timeout=timeout, attempts=attempts, since=since), path)
    worker._open()
    return worker


def jobs_async(*topics: str, group: str, limit: int = 1, timeout: float | None = None, attempts: int | None = None,
               since: float | None = None, path: str | None = None) -> AsyncJobs:
    """The same as jobs() for asyncio: `async with` joins, and `await run()` or `async for` gives the jobs."""
    return AsyncJobs(_join_request(topics, group, limit, timeout=timeout, attempts=attempts, since=since), path)


def _join_request(topics: Iterable[str], group: str, limit: int, **optional: float | None) -> dict[str, Any]:
    if not isinstance(group, str):  # the daemon would take None for a plain subscription
        raise TypeError(f"a group's name is str, not {type(group).__name__}")
    return {"op": "subscribe", "topics": _words(topics), "group": group, "limit": limit,
            **{key: value for key, value in optional.items() if value is not None}}
