"""Durable queues and queue groups: each message of some topics goes to one worker, on whatever host."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterable, Iterator
from typing import Any

from ._connection import _RETRY_PAUSE
from ._errors import PermanentFailure, _log
from ._feed import _AsyncListener, _Listener
from ._protocol import _words
from ._records import Message, _message_fields
from ._threads import _Pool
from ._times import Duration, _Default, _seconds
from ._worker import _Claim, _Worker

_DELAY_MAX = 30 * 24 * 3600.0
_RETRY_DELAY = _Default(1.0)


@dataclasses.dataclass(frozen=True)
class Job(Message):
    """A message that a queue or a queue group has given to this worker. Any thread may confirm or release it, once.

    After a fault another worker may get it too (`repeat`), so doing it twice must be harmless.
    """

    group: str = ""
    attempt: int = 1
    _claim: _Claim = dataclasses.field(default_factory=lambda: _Claim(None), compare=False, repr=False)
    queue: str = ""

    @property
    def job_key(self) -> str | None:
        """The key under which a keyed queue runs it in order, if it has one."""
        return self.headers.get("hearsay-job-key") if self.queue else None

    @property
    def cancelled(self) -> bool:
        """It has run for `run_max` seconds, somebody has cancelled it with `stop`, or this worker has lost it to
        another. Look at this now and then during long work. A handler that has found it true has failed, however it
        returns."""
        return self._claim.is_cancelled()

    def confirm(self) -> None:
        """It is done."""
        claim = self._claim
        if claim.is_abandoned and (claim.is_lost or not claim.is_overdue()):  # it was left to another worker
            self.release(0, failed=True, error="its worker had lost the daemon")
        else:
            claim.send({"op": "confirm", "message": self.id})

    def release(self, delay: Duration | None = None, *, failed: bool = False, error: str = "",
                final: bool = False) -> None:
        """Hands it back, to be offered again after `delay` seconds. With `failed` that counts as an attempt; a queue
        then keeps the `error`, and without a `delay` waits longer after each. With `final` it has failed for good."""
        delay = _seconds(delay)
        request = {"op": "release", "message": self.id, "failed": failed or final,
                   "delay": delay if self.queue else delay or None}
        if error:
            request["error"] = error.encode(errors="replace")[:200].decode(errors="ignore")
        if final:
            request["final"] = True
        self._claim.send(request)

    def extend(self) -> None:
        """Starts its time to confirm again."""
        self._claim.send({"op": "extend", "message": self.id})


class _Runner(_Worker):
    """What Jobs and AsyncJobs share."""

    def _job_of(self, line: dict[str, Any], payload: bytes) -> Job:
        job = object.__new__(Job)
        job.__dict__.update(_message_fields(line), payload=payload, group=self._request.get("group", ""),
                            queue=self._request.get("queue", ""), attempt=line["attempt"],
                            _claim=_Claim(self, line["id"]))
        return job

    @contextlib.contextmanager
    def _attempt(self, job: Job, retry_delay: float) -> Iterator[None]:
        claim = job._claim
        try:
            yield
            if claim.is_abandoned and not claim.is_settled:  # the handler may have stopped halfway
                raise TimeoutError("its worker had lost the daemon")
        except Exception as error:
            if claim.is_stopped:
                _log.info("the job %s of %r was cancelled", job.id, job.topic)
                job.release()
                return
            why = (f"cancelled after {self._run_max:g} s (run_max)" if claim.is_overdue() else
                   f"{type(error).__name__}: {error}")
            _log.exception("attempt %d at the job %s of %r has failed: %s", job.attempt, job.id, job.topic, why)
            job.release(None if job.queue and retry_delay is _RETRY_DELAY else retry_delay, failed=True, error=why,
                        final=isinstance(error, PermanentFailure))
        else:
            job.confirm()


def _checked_retry_delay(delay: Duration) -> float:
    """The daemon would refuse it only when a job has failed."""
    seconds = _seconds(delay)
    if not 0 <= seconds <= _DELAY_MAX:
        raise ValueError(f"`retry_delay` is from 0 seconds to 30 days, not {seconds}")
    return seconds


class Jobs(_Runner, _Listener[Job]):
    """This worker's share of a queue or a group; jobs() makes it. Call run(), or loop over it in one thread and
    confirm or release each Job. Leaving the `with` drains it."""

    _pool: _Pool[Job] | None = None  # of Client.work()

    def set_limit(self, limit: int) -> None:
        """Changes how many unconfirmed jobs this worker holds. Those that it has stay."""
        super().set_limit(limit)
        if self._pool is not None:
            self._pool.dispatch()

    def receive(self, timeout: Duration | None = None) -> Job | None:
        """The next job; None when none comes in `timeout` seconds (None: waits for ever)."""
        job: Job | None = self._receive(timeout, math.inf)
        return job

    def run(self, function: Callable[[Job], object], *, retry_delay: Duration = _RETRY_DELAY) -> None:
        """Calls `function` with one job after the other until drain(), and confirms each when that returns.

        What it raises is logged and counts as a failed attempt. The next follows after `retry_delay` seconds; by
        default a queue waits longer after each. After a PermanentFailure there is none.
        """
        seconds = _checked_retry_delay(retry_delay)
        for job in self:
            self._do(job, function, seconds)

    def _run_in_threads(self, function: Callable[[Job], object], retry_delay: float) -> None:
        """As run(), with a thread for each job that this worker may hold."""
        def postponed() -> Iterator[Job]:
            for job in self:
                job._claim.postpone()
                yield job

        self._has_places = True
        self._pool = _Pool(lambda job: self._do(job, function, retry_delay), lambda: int(self._request["limit"]),
                           "hearsay.work")
        self._pool.run(postponed(), self.close)

    def _do(self, job: Job, function: Callable[[Job], object], retry_delay: float) -> None:
        if job._claim.start():
            with self._attempt(job, retry_delay):
                if isinstance(result := function(job), Awaitable):
                    raise TypeError(f"{result!r} would never run; use jobs_async()")
                if isinstance(result, (Generator, AsyncGenerator)):
                    raise TypeError(f"{result!r} would never run; a handler cannot yield")


class AsyncJobs(_Runner, _AsyncListener[Job]):
    """Jobs for asyncio; jobs_async() makes it."""

    async def receive(self, timeout: Duration | None = None) -> Job | None:
        """The next job; None when none comes in `timeout` seconds (None: waits for ever)."""
        job: Job | None = await self._receive(timeout, math.inf)
        return job

    async def run(self, function: Callable[[Job], Awaitable[object]], *, retry_delay: Duration = _RETRY_DELAY) -> None:
        """As Jobs.run(), with up to `limit` tasks at a time. After drain() it waits for them; if it is cancelled,
        so are they. A task is also cancelled after `run_max`, and if its job is cancelled with `stop`."""
        import asyncio
        seconds = _checked_retry_delay(retry_delay)
        running: set[asyncio.Task[None]] = set()
        is_ending = False
        self._has_places = True

        async def attempt(job: Job) -> None:
            if not job._claim.start():
                return
            with self._attempt(job, seconds):
                handler = asyncio.ensure_future(function(job))
                job._claim.on_stop = functools.partial(handler.get_loop().call_soon_threadsafe, handler.cancel)
                if job._claim.is_stopped:
                    handler.cancel()
                try:
                    await asyncio.wait_for(handler, self._run_max if 0 < self._run_max < math.inf else None)
                except asyncio.CancelledError as error:
                    # Task.cancelling() is new in Python 3.11.
                    if is_ending or getattr(asyncio.current_task(), "cancelling", bool)():
                        raise
                    raise RuntimeError("the handler has awaited something that was cancelled") from error
                finally:
                    job._claim.on_stop = None

        try:
            async for job in self:
                job._claim.postpone()
                # This waits only if a task still runs whose job has timed out or was settled early.
                while len(running) >= self._request["limit"]:
                    # With a timeout, since set_limit() may make room too.
                    await asyncio.wait(running, timeout=_RETRY_PAUSE, return_when=asyncio.FIRST_COMPLETED)
                    self._catch_up()  # the job may have been recalled meanwhile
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


def jobs(*topics: str, group: str | None = None, queue: str | None = None, limit: int = 1,
         timeout: Duration | None = None, attempts: int | None = None, since: Duration | None = None,
         run_max: Duration | None = None, path: str | None = None, grace: Duration | None = None,
         cut_off_wait: Duration | None = None) -> Jobs:
    """Works on a durable `queue`, which keeps each job on disk until it is done, or in a `group`, which has it for the
    message's lifetime. Each job goes to one worker on any host.

    jobs(queue="billing") serves a queue, which has to exist: see Client.create_queue(). With topics it takes only
    their jobs. A group needs topics.

    This worker holds up to `limit` unconfirmed jobs. One that it has not confirmed within `timeout` seconds (30),
    the time in which it waited here included, goes to another worker. A thread extends that time while the job runs,
    for up to `run_max` seconds: an hour in a queue, and 0 in a group. Then the job is `cancelled`.

    A job has failed after so many `attempts` (35 in a queue, 5 in a group); the log says so, as it does of gaps and
    expired jobs. A new group begins now, or `since` so many seconds ago. The worker joins again when the
    daemon is restarted, and keeps the jobs of a queue meanwhile.

    If this host vanishes, the others leave its jobs of a queue alone for `grace` seconds. If it is suddenly cut off
    from most others, this worker leaves the backlog alone for `cut_off_wait` seconds: 300 by default, or math.inf.
    """
    worker = Jobs(_join_request(topics, group, queue, limit, timeout=timeout, attempts=attempts, since=since,
                                grace=grace, cut_off_wait=cut_off_wait), path, run_max)
    worker._open()
    return worker


def jobs_async(*topics: str, group: str | None = None, queue: str | None = None, limit: int = 1,
               timeout: Duration | None = None, attempts: int | None = None, since: Duration | None = None,
               run_max: Duration | None = None, path: str | None = None, grace: Duration | None = None,
               cut_off_wait: Duration | None = None) -> AsyncJobs:
    """The same as jobs() for asyncio: `async with` joins, and `await run()` or `async for` gives the jobs."""
    return AsyncJobs(_join_request(topics, group, queue, limit, timeout=timeout, attempts=attempts, since=since,
                                   grace=grace, cut_off_wait=cut_off_wait), path, run_max)


def _topics_and_handler(topics: Any, handler: Any) -> tuple[list[str], Any]:
    """The first two arguments of a client's work(), of which the topics may be left out."""
    if handler is None:
        topics, handler = (), topics
    if not callable(handler):
        raise TypeError(f"work() takes a function as its handler, not {type(handler).__name__}")
    return _words(topics), handler


def _join_request(topics: Iterable[str], group: str | None, queue: str | None, limit: int,
                  **optional: Duration | str | None) -> dict[str, Any]:
    optional = {key: _seconds(value) for key, value in optional.items()}
    key, name = ("group", group) if queue is None else ("queue", queue)
    # The daemon would take None for a plain subscription.
    if not isinstance(name, str) or None not in (group, queue):
        raise TypeError("a worker takes the name of either a `queue` or a `group`, as a str")
    if optional["cut_off_wait"] == math.inf:
        optional["cut_off_wait"] = "forever"
    request: dict[str, Any] = {"op": "subscribe", "topics": _words(topics) or None, key: name, "limit": limit}
    return {key: value for key, value in {**request, **optional}.items() if value is not None}
