"""The blocking client."""
from __future__ import annotations

import contextlib
import functools
import time
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import TracebackType
from typing import Any, TypeVar

from ._ask import AnswerList
from ._ask_one import _ask_shared, _in_background, ask_one
from ._connection import _connect_within, _Connection, _holds_back, _probe, _socket_path
from ._errors import Closed, NoAnswer, NotRunning
from ._exit_status import _unraised
from ._feed import _Listener
from ._jobs import _RETRY_DELAY, Job, _checked_retry_delay, _topics_and_handler, jobs
from ._operations import _blocking, _Operations
from ._outbox import _ANSWERED, _Outbox
from ._protocol import (_PUBLISH_OPS, ANSWER_TIMEOUT, _ask_request, _bytes_of, _checked, _has_cut_off, _line_of,
                        _request_of, _tell_warnings)
from ._records import Answer
from ._responder import Question, Questions
from ._subscriptions import Events, Subscription
from ._threads import ThreadService, ThreadWorker, _Drains
from ._times import Duration, _seconds
from ._values import Values, _holding

_Listening = TypeVar("_Listening", bound="_Listener[Any]")


class Client:
    """Publishes, subscribes, asks, answers and works, with calls that block. AsyncClient does the same for asyncio.

    `path` is the daemon's socket (None: $HEARSAY_SOCKET or SOCKET), `timeout` how many seconds an
    answer may take. When the daemon has been restarted or has not answered, the next call connects again.
    While there is none, calls raise Closed; with `reconnect` they wait for it, up to `timeout`; with
    `reconnect=False` a client that has lost its daemon stays closed.
    No request is ever sent twice: after Closed or NoAnswer it may have been done or not.

    With the default `timeout` a publish waits for as long as the daemon holds it back for a slow host
    or flood.rate. `slowed` then names the host whose bandwidth has slowed the last one; "": none has.
    The daemon's warnings go to the log of `hearsay`.
    """

    def __init__(self, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                 reconnect: bool | None = None) -> None:
        self._path = _socket_path(path)
        self._timeout = timeout = _seconds(timeout)
        self._feeds: weakref.WeakSet[_Listener[Any]] = weakref.WeakSet()
        self._drains = _Drains()
        self._reconnect = reconnect
        self._is_open = True
        self.slowed = ""
        # One for each call that is under way at the same time, from threads or signal handlers.
        self._idle: list[_Connection] = []
        self._idle.append(self._connect())
        self._outbox = _Outbox(self._path, 0.0 if reconnect is False else timeout, timeout, timeout == ANSWER_TIMEOUT)

    def close(self) -> None:
        """Ends the connection and all that this client has started; harmless when it has ended. Drain workers and
        responders first to let their handlers finish. It waits for a drain that a signal handler has begun, and for
        the messages of post() as flush() does. In a handler it returns at once, and takes effect after that drain."""
        if self._drains.close_after(self._end_with_feeds):
            self.flush()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        for feed in list(self._feeds):
            if isinstance(feed, Subscription) and feed._is_open:
                feed._end(kind is None)  # as the end of its own `with`, which finishes the message at hand
        with _unraised.taking_failure() if kind else contextlib.nullcontext():
            self.close()

    def call(self, op: str, payload: bytes | str = b"", **keys: Any) -> dict[str, Any]:
        """Any operation of docs/reference/API.md, with its keys; returns the reply.

        Keys that are None are left out. The `size` of a payload is added; several in one have
        `sizes`. To put a question to hosts, use ask_all() or ask_one().
        """
        data = _bytes_of(payload)
        request = _request_of(op, data, keys)
        reply = _checked(self._ask(request, data))
        _tell_warnings(reply)
        return reply

    def subscribe(self, *topics: str, name: str | None = None, since: str | Duration | None = None,
                  ordered: bool | None = None) -> Subscription:
        """As hearsay.subscribe(), and with a `name` as hearsay.follow(). A loop gives the messages. It goes on when
        the daemon is restarted, unless this client has `reconnect=False`."""
        self._check_open()
        return self._own(Subscription(topics, self._path, self._timeout, since, ordered,
                                      self._reconnect is not False, name))

    def events(self) -> Events:
        """As hearsay.events()."""
        self._check_open()
        return self._own(Events(self._path, self._timeout, self._reconnect is not False))

    def ask_all(self, topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
                timeout: Duration | None = None, sealed: bool = False,
                headers: Mapping[str, str] | None = None) -> AnswerList:
        """As hearsay.ask(), but it returns when all hosts have answered, failed or were silent."""
        self._check_open()
        data = _bytes_of(payload)
        request = {**_ask_request(topic, data, to, timeout, sealed, headers), "while_connected": True}
        patience = 0.0 if self._reconnect is False else self._timeout
        return _in_background(_ask_shared(request, data, self._path, patience))

    def ask_one(self, topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
                timeout: Duration | None = None, sealed: bool = False, headers: Mapping[str, str] | None = None,
                retry: bool = False, wait_for_responder: bool = False) -> Answer:
        """As hearsay.ask_one()."""
        self._check_open()
        return ask_one(topic, payload, to=to, timeout=timeout, path=self._path, sealed=sealed, headers=headers,
                       retry=retry, wait_for_responder=wait_for_responder)

    def answer(self, topics: str | Iterable[str], handler: Callable[[Question], bytes | str], *,
               limit: int = 1) -> ThreadService:
        """Answers questions in the background with what `handler` returns or raises, in up to `limit` threads."""
        self._check_open()
        questions = self._own(Questions(topics, self._path, self._timeout, limit))
        return ThreadService(questions, questions.run, handler, self._drains)

    def work(self, topics: str | Iterable[str] | Callable[[Job], object] = (),
             handler: Callable[[Job], object] | None = None, *, queue: str | None = None, group: str | None = None,
             limit: int = 1, timeout: Duration | None = None, attempts: int | None = None,
             since: Duration | None = None, run_max: Duration | None = None, retry_delay: Duration = _RETRY_DELAY,
             grace: Duration | None = None, cut_off_wait: Duration | None = None) -> ThreadWorker:
        """Does jobs in the background, in up to `limit` threads, as hearsay.jobs() and Jobs.run() describe.
        The worker of a queue needs no topics: `client.work(handler, queue="billing")`."""
        self._check_open()
        patterns, function = _topics_and_handler(topics, handler)
        seconds = _checked_retry_delay(retry_delay)
        worker = self._own(jobs(*patterns, queue=queue, group=group, limit=limit, timeout=timeout, attempts=attempts,
                                since=since, run_max=run_max, path=self._path, grace=grace, cut_off_wait=cut_off_wait))
        return ThreadWorker(worker, functools.partial(worker._run_in_threads, retry_delay=seconds), function,
                            self._drains)

    def watch(self, *keys: str) -> Values:
        """As hearsay.watch()."""
        self._check_open()
        return self._own(Values(keys, self._path, self._timeout))

    @contextlib.contextmanager
    def hold(self, key: str, value: str) -> Iterator[None]:
        """As hearsay.hold(), for `with`."""
        self._check_open()
        with self._own(_holding(key, value, self._path, self._timeout)):
            yield

    publish = _blocking(_Operations.publish)
    post = _blocking(_Operations.post)
    flush = _blocking(_Operations.flush)
    recipients = _blocking(_Operations.recipients)
    select = _blocking(_Operations.select)
    runs = _blocking(_Operations.runs)
    tags = _blocking(_Operations.tags)
    set_tags = _blocking(_Operations.set_tags)
    remove_tags = _blocking(_Operations.remove_tags)
    publish_many = _blocking(_Operations.publish_many)
    kept = _blocking(_Operations.kept)
    withdraw = _blocking(_Operations.withdraw)
    set = _blocking(_Operations.set)
    unset = _blocking(_Operations.unset)
    get = _blocking(_Operations.get)
    values = _blocking(_Operations.values)
    members = _blocking(_Operations.members)
    groups = _blocking(_Operations.groups)
    links = _blocking(_Operations.links)
    rules = _blocking(_Operations.rules)
    status = _blocking(_Operations.status)
    queues = _blocking(_Operations.queues)
    create_queue = _blocking(_Operations.create_queue)
    enqueue = _blocking(_Operations.enqueue)
    set_queue = _blocking(_Operations.set_queue)
    pause_queue = _blocking(_Operations.pause_queue)
    resume_queue = _blocking(_Operations.resume_queue)
    delete_queue = _blocking(_Operations.delete_queue)
    queue_jobs = _blocking(_Operations.queue_jobs)
    queue_job = _blocking(_Operations.queue_job)
    find_job = _blocking(_Operations.find_job)
    retry_jobs = _blocking(_Operations.retry_jobs)
    cancel_jobs = _blocking(_Operations.cancel_jobs)
    purge_queue = _blocking(_Operations.purge_queue)

    async def _call(self, op: str, payload: bytes = b"", **keys: Any) -> dict[str, Any]:
        return self.call(op, payload, **keys)

    async def _sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def _await_outbox(self, until: bytes) -> None:
        self._outbox.wait(until)

    def _ask(self, request: dict[str, Any], payload: bytes) -> dict[str, Any]:
        """Sends a request and returns its reply, whether ok or not."""
        data = _line_of(request, payload) + payload
        if request["op"] in _PUBLISH_OPS and not self._outbox.is_empty():
            self._outbox.wait(_ANSWERED)
        connection = self._connection()
        before = connection.written
        try:
            connection.send(data, self._timeout, lambda: self._is_held(request))
            # A daemon that stops has taken none of it. A new connection may have been told why, so it is read.
            if 0 < before == connection.written and self._reconnect is not False:
                connection.end()
                return self._ask(request, payload)
            reply: dict[str, Any] | None = connection.receive(self._timeout)
            if reply and _has_cut_off(reply, request, payload) and self._reconnect is not False:
                connection.end()
                return self._ask(request, payload)
            was_held = False
            while reply is None and self._is_held(request):
                was_held = True
                reply = connection.receive(self._timeout)
            # It may have come while the daemon was asked, or follow a hold that has only just ended.
            reply = reply or connection.receive(self._timeout if was_held else 0)
            if reply is None:
                raise NoAnswer(f"the daemon has not answered `{request['op']}` "
                               f"in {self._timeout:g} s")
        except BaseException as error:
            # Its answer may still come, and would be taken for that to the next request.
            connection.end()
            if isinstance(error, (NoAnswer, Closed)) and self._reconnect is False:
                self._end()
            raise
        if request["op"] in _PUBLISH_OPS:
            self.slowed = reply.get("slowed", "")
        self._idle.append(connection)
        if not self._is_open:
            self._end()  # meanwhile, by another thread
        return reply

    def _is_held(self, request: dict[str, Any]) -> bool:
        """Whether to wait on for a publish, or for a change of many jobs."""
        from . import ANSWER_TIMEOUT  # a program may have set it
        if request["op"] in ("queue.retry", "queue.cancel", "queue.purge"):
            return self._timeout == ANSWER_TIMEOUT and _probe(self._path) is not None
        if request["op"] not in _PUBLISH_OPS or request.get("wait") is False or self._timeout != ANSWER_TIMEOUT:
            return False
        return _holds_back(self._path)

    def _end(self) -> None:
        self._is_open = self._outbox.is_open = False
        while (connection := self._idle_one()) is not None:
            connection.end()

    def _end_with_feeds(self) -> None:
        self._end()
        for feed in list(self._feeds):
            feed.close()

    def _check_open(self) -> None:
        if not self._is_open:
            raise Closed("this connection has been closed")

    def _own(self, feed: _Listening) -> _Listening:
        self._feeds.add(feed)
        if not self._is_open:  # another thread has closed this client while the feed was opening
            feed.close()
        self._check_open()
        return feed

    def _connection(self) -> _Connection:
        """One that no other call uses."""
        self._check_open()
        while (connection := self._idle_one()) is not None:
            if connection.is_ours() and (self._reconnect is False or not connection.has_ended()):
                return connection
        try:
            return self._connect()
        except NotRunning as error:
            if self._reconnect:
                raise
            gone = Closed(f"the daemon has gone: {error}")
            gone.retryable = True
            raise gone from None

    def _idle_one(self) -> _Connection | None:
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def _connect(self) -> _Connection:
        return _connect_within(self._path, self._timeout if self._reconnect else 0.0)
