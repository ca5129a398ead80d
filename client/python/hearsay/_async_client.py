"""The client for asyncio."""
from __future__ import annotations

import contextlib
import contextvars
import copy
import dataclasses
import functools
import math
import time
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._ask import AnswerList
from ._ask_one import _ask_one_shared, _ask_shared
from ._async_connection import _AsyncConnection, _settle, _when_running
from ._connection import _socket_path
from ._errors import Closed, Error, _log
from ._exit_status import _unraised
from ._feed import _AsyncListener
from ._jobs import _RETRY_DELAY, AsyncJobs, Job, _checked_retry_delay, _topics_and_handler, jobs_async
from ._operations import _Operations
from ._outbox import _ANSWERED, _Outbox
from ._protocol import (_PUBLISH_OPS, ANSWER_TIMEOUT, _ask_request, _bytes_of, _check_size, _checked, _has_cut_off,
                        _request_of, _tell_warnings)
from ._records import Answer
from ._responder import Question, _AsyncQuestions
from ._subscriptions import AsyncEvents, AsyncSubscription
from ._times import Duration, _seconds
from ._tries import _Tries
from ._values import AsyncValues, _AsyncHeld, _hold_request, _values_in

if TYPE_CHECKING:
    import asyncio

_Listening = TypeVar("_Listening", bound="_AsyncListener[Any]")

# Has the service whose handler this is, until that returns. The tasks that a handler starts inherit it.
_serving: contextvars.ContextVar[Sequence[Service]] = contextvars.ContextVar("hearsay.serving", default=())


class AsyncClient(_Operations):
    """A client for the tasks of one asyncio loop, with the methods of Client.

    `async with` raises NotRunning if there is no daemon, and closes the client at its end. After that a call waits up
    to `restart_wait` seconds for a daemon that is restarted, while subscriptions, workers, responders, watches and held
    values wait however long it takes. No request is ever sent twice: after Closed it may have been done or not. Bound
    a call by cancelling it, as asyncio.wait_for() does.
    """

    def __init__(self, path: str | None = None, *, restart_wait: Duration = ANSWER_TIMEOUT) -> None:
        self._path, self._restart_wait = _socket_path(path), _seconds(restart_wait)
        self._is_open = True
        self._outbox = _Outbox(self._path, self._restart_wait, ANSWER_TIMEOUT, True)
        # Backpressure stalls a whole connection.
        self._control, self._publishing = _Lane(self._path), _Lane(self._path, self._outbox)
        self._feeds: weakref.WeakSet[_AsyncListener[Any]] = weakref.WeakSet()
        self._services: set[Service] = set()

    async def __aenter__(self) -> AsyncClient:
        try:
            _checked(await self._control.call({"op": "ping"}, b"", patience=0.0))
        except BaseException:
            self._control.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        has_raised = any(_[:1])
        with _unraised.taking_failure() if has_raised else contextlib.nullcontext():
            await self.close()

    async def close(self) -> None:
        """Ends all that it has started, and cancels running handlers; drain them first to let them finish. The daemon
        learns which messages of durable subscriptions are finished. Calls that still wait raise Closed. It waits for
        the messages of post() as flush() does."""
        import asyncio
        self._is_open = False
        try:
            await asyncio.gather(*(service.close() for service in self._services), *(
                asyncio.to_thread(feed._end, True) for feed in self._feeds if feed._followed and feed._is_open))
        finally:
            for feed in list(self._feeds):
                feed.close()
            self._control.close()
            self._publishing.close()
            self._outbox.is_open = False
        await self.flush()

    async def call(self, op: str, payload: bytes | str = b"", **keys: Any) -> dict[str, Any]:
        """Any operation of docs/reference/API.md that has one reply, as with Client.call()."""
        data = _bytes_of(payload)
        if "sizes" not in keys:
            _check_size(data)
        lane = self._publishing if op in _PUBLISH_OPS else self._control
        reply = await lane.call(_request_of(op, data, keys), data, self._restart_wait)
        _tell_warnings(_checked(reply))
        return reply

    async def _call(self, op: str, payload: bytes = b"", **keys: Any) -> dict[str, Any]:
        return await self.call(op, payload, **keys)

    async def _sleep(self, seconds: float) -> None:
        import asyncio
        await asyncio.sleep(seconds)

    async def _await_outbox(self, until: bytes) -> None:
        await self._outbox.wait_async(until)

    async def subscribe(self, *topics: str, name: str | None = None, since: str | Duration | None = None,
                        ordered: bool | None = None) -> AsyncSubscription:
        """As hearsay.subscribe(), and with a `name` as hearsay.follow_async(). `async for` gives the messages."""
        return await self._open(AsyncSubscription(topics, self._path, self._restart_wait, since, ordered, True, name))

    async def events(self) -> AsyncEvents:
        """As hearsay.events()."""
        return await self._open(AsyncEvents(self._path, self._restart_wait))

    async def ask(self, topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
                  timeout: Duration | None = None, sealed: bool = False,
                  headers: Mapping[str, str] | None = None) -> AnswerList:
        """As hearsay.ask(), but it returns when all hosts have answered, failed or were silent."""
        self._check_open()
        data = _bytes_of(payload)
        request = {**_ask_request(topic, data, to, timeout, sealed, headers), "while_connected": True}
        return await _ask_shared(request, data, self._path, self._restart_wait)

    ask_all = ask  # its name in Client

    async def ask_one(self, topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
                      timeout: Duration | None = None, sealed: bool = False, headers: Mapping[str, str] | None = None,
                      retry: bool = False, wait_for_responder: bool = False) -> Answer:
        """As hearsay.ask_one(). If the task is cancelled, so is its request."""
        data = _bytes_of(payload)
        tries = _Tries(_ask_request(topic, data, to, timeout, sealed, headers), timeout, retry, wait_for_responder)
        return await _ask_one_shared(tries, data, self._path, self._restart_wait, self._check_open)

    async def answer(self, topics: str | Iterable[str], handler: Callable[[Question], Awaitable[bytes | str]], *,
                     limit: int = 64) -> Service:
        """Answers questions in the background with what `handler` returns or raises, in up to `limit` tasks. A task is
        cancelled when its asker has given up or its deadline has passed."""
        questions = await self._open(_AsyncQuestions(topics, self._path, self._restart_wait, limit))
        return Service(questions, questions.run, handler, self._services)

    async def work(self, topics: str | Iterable[str] | Callable[[Job], Awaitable[object]] = (),
                   handler: Callable[[Job], Awaitable[object]] | None = None, *,
                   queue: str | None = None, group: str | None = None, limit: int = 1, timeout: Duration | None = None,
                   attempts: int | None = None, since: Duration | None = None, run_max: Duration | None = None,
                   retry_delay: Duration = _RETRY_DELAY, grace: Duration | None = None,
                   cut_off_wait: Duration | None = None) -> Worker:
        """Does jobs in the background, in up to `limit` tasks, as hearsay.jobs() and AsyncJobs.run() describe.
        The worker of a queue needs no topics: `await client.work(handler, queue="billing")`."""
        patterns, function = _topics_and_handler(topics, handler)
        _checked_retry_delay(retry_delay)
        jobs = await self._open(jobs_async(*patterns, queue=queue, group=group, limit=limit, timeout=timeout,
                                           attempts=attempts, since=since, run_max=run_max, path=self._path,
                                           grace=grace, cut_off_wait=cut_off_wait))
        return Worker(jobs, functools.partial(jobs.run, retry_delay=retry_delay), function, self._services)

    async def watch(self, *keys: str) -> AsyncValues:
        """As hearsay.watch()."""
        return await self._open(AsyncValues(keys, self._path, self._restart_wait))

    @contextlib.asynccontextmanager
    async def hold(self, key: str, value: str) -> AsyncIterator[None]:
        """As hearsay.hold(), for `async with`."""
        import asyncio
        held = await self._open(_AsyncHeld(_hold_request(key, value), _values_in, self._path, self._restart_wait, True))
        keeping = asyncio.create_task(held.keep())
        try:
            yield
        finally:
            held.close()
            keeping.cancel()

    async def _open(self, feed: _Listening) -> _Listening:
        self._check_open()
        self._feeds.add(feed)
        await feed._open()
        return feed

    def _check_open(self) -> None:
        if not self._is_open:
            raise Closed("this client has been closed")


class Service:
    """A responder or worker that runs in the background; AsyncClient makes it. If the daemon refuses it for good, it
    ends, and the log says so."""

    def __init__(self, feed: AsyncJobs | _AsyncQuestions, run: Callable[[Any], Awaitable[None]],
                 handler: Callable[[Any], Awaitable[object]], running: set[Service]) -> None:
        import asyncio
        self._feed, self._running = feed, running
        self._task = asyncio.create_task(self._serve(run, handler))
        self._task.add_done_callback(self._note_end)
        running.add(self)

    async def drain(self) -> None:
        """Takes no more, and returns when the handlers have finished and the daemon has their results. Within one of
        these handlers it returns at once."""
        self._feed.drain()
        await self.wait()

    async def close(self) -> None:
        """Cancels the handlers and ends: their jobs are repeated, and their requests fail."""
        self._task.cancel()
        with contextlib.suppress(Error):
            await self.wait()

    async def wait(self) -> None:
        """Until it has ended. Raises the error that has ended it, if any."""
        import asyncio
        if self not in _serving.get():  # a handler would wait for itself
            await asyncio.wait({self._task})
            if not self._task.cancelled():
                self._task.result()

    async def _serve(self, run: Callable[[Any], Awaitable[None]], handler: Callable[[Any], Awaitable[object]]) -> None:
        async def handle(given: Question | Job) -> object:
            _serving.set(serving := [self])
            try:
                return await handler(given)
            finally:
                serving.clear()

        async with self._feed:
            await run(handle)

    def _note_end(self, task: asyncio.Task[None]) -> None:
        self._running.discard(self)
        self._feed.close()  # the task may have been cancelled before it began
        if not task.cancelled() and task.exception():
            served = self._feed._request.get("topics") or [self._feed._request["queue"]]
            _log.error("serving %s has ended: %s", ", ".join(served), task.exception())


class Worker(Service):
    """The Service of AsyncClient.work()."""

    def set_limit(self, limit: int) -> None:
        """Changes how many jobs it does at a time. Those that run go on."""
        cast(AsyncJobs, self._feed).set_limit(limit)


@dataclasses.dataclass(eq=False)
class _Call:
    request: dict[str, Any]
    payload: bytes
    outcome: asyncio.Future[Any]  # its reply or an error; None if it has to be sent again, with a new future
    deadline: float  # until which it waits for a daemon
    offset: float = 0  # where it begins in the connection; infinite if the daemon has dropped it

    def take_reply(self, reply: dict[str, Any]) -> None:
        if _has_cut_off(reply, self.request, self.payload):
            self.offset = math.inf  # the connection ends next
        else:
            _settle(self.outcome, reply)


class _Lane:
    """One connection after the other for calls, which go out in the order in which they were made, and after the
    messages of `outbox`. Those that a stopping daemon has not taken go to the next, ahead of later ones."""

    def __init__(self, path: str, outbox: _Outbox | None = None) -> None:
        self._path, self._outbox = path, outbox
        self._is_open = True
        self._connection: _AsyncConnection | None = None
        self._turn: asyncio.Lock | None = None  # Python 3.9 can make one only within its loop
        self._calls: dict[_Call, None] = {}  # those without a reply, in order
        self._unsent: dict[_Call, None] = {}  # likewise, some of those

    async def call(self, request: dict[str, Any], payload: bytes, patience: float) -> dict[str, Any]:
        import asyncio
        self._turn = self._turn or asyncio.Lock()
        call = _Call(request, payload, asyncio.get_running_loop().create_future(), time.monotonic() + patience)
        try:
            async with self._turn:
                if self._outbox is not None and not self._outbox.is_empty():
                    await self._outbox.wait_async(_ANSWERED)
                self._send(call, await self._resumed(call.deadline))
            outcome: dict[str, Any] | Error | None
            while (outcome := await call.outcome) is None:
                async with self._turn:
                    if call in self._unsent:
                        await self._resumed(call.deadline)
        finally:
            self._calls.pop(call, None)
            self._unsent.pop(call, None)
        if isinstance(outcome, Error):
            raise outcome
        return outcome

    def close(self) -> None:
        self._is_open = False
        if self._connection is not None:
            self._connection.close()
        self._fail_all(Closed("this client has been closed"))

    async def _resumed(self, deadline: float) -> _AsyncConnection:
        """A connection that has been given what the last one did not take."""
        connection = await _when_running(self._connected, deadline - time.monotonic())
        for call in list(self._unsent):
            self._send(call, connection)
        return connection

    def _send(self, call: _Call, connection: _AsyncConnection) -> None:
        call.offset = connection.offset
        connection.send(call.request, call.payload, call.take_reply)
        self._calls[call] = None
        self._unsent.pop(call, None)

    def _connected(self) -> _AsyncConnection:
        import asyncio
        if not self._is_open:
            raise Closed("this client has been closed")
        if self._connection is None or not self._connection.is_open():
            self._connection = _AsyncConnection(asyncio.get_running_loop(), self._path, lambda *_: None, self._fail_all)
        return self._connection

    def _fail_all(self, error: Error) -> None:
        # If nothing was written, the daemon may close each connection at once.
        written = self._connection.written if self._connection and self._is_open and isinstance(error, Closed) else 0
        for call in self._calls:
            if call.outcome.done() or call in self._unsent:
                continue
            if 0 < written <= call.offset and time.monotonic() < call.deadline:
                call.outcome.set_result(None)
                call.outcome = call.outcome.get_loop().create_future()
                self._unsent[call] = None
            else:
                call.outcome.set_result(copy.copy(error))  # each raises an exception of its own
