"""A transport for kombu, and so a broker for Celery (CELERY.md). Importing it registers the scheme `hearsay://`.

    import celery
    import hearsay.kombu

    app = celery.Celery("shop", broker="hearsay://", backend="rpc://", broker_transport_options={"prefix": "shop"})

A message has the topic PREFIX/EXCHANGE/ROUTING_KEY and a binding is a pattern, so hearsay does the routing. An
exclusive or auto-delete queue, as for results and remote control, is a subscription of this process, and so is that of
python-socketio. Any other is a durable queue.
"""
from __future__ import annotations

import collections
import contextlib
import fnmatch
import functools
import itertools
import math
import os
import re
import socket
import threading
import time
import urllib.parse
import uuid
import weakref
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import kombu.transport
from kombu.exceptions import EncodeError
from kombu.transport import virtual
from kombu.utils import json

from . import Client, Closed, Job, Jobs, Message, NoAnswer, NotRunning, Refused, jobs
from ._connection import _socket_path
from ._errors import _log
from ._jobs import _DELAY_MAX
from ._kombu_celery import _delay_of, _is_for_results, _prepare_worker
from ._kombu_daemon import _Daemon, _Result
from ._kombu_inboxes import _Inbox, _Polled, _Share, _Transient
from ._operations import _JOBS_MAX
from ._protocol import ANSWER_TIMEOUT
from ._times import Duration, _deadline, _seconds
from ._worker import _LIMIT_MAX, _TIMEOUT_DEFAULT

__all__ = ["Channel", "Transport"]

kombu.transport.TRANSPORT_ALIASES["hearsay"] = f"{__name__}:Transport"

_BARE_PREFIX = "kombu"  # its durable queues have kombu's names as they are, which is how 0.6.0 stored them by default
_JOB_ID = "hearsay_job_id"  # a property of a message
# A `#` stands for some words or for none, and a `*` for one or, as on Redis, for several.
_WILDCARDS: dict[str, tuple[str | None, ...]] = {"#": ("*", None), "*": ("?*",)}
# python-socketio makes one at each start, and only that process knows it. As a durable queue it would go on getting
# broadcasts, and never expire. Its options do not tell it from a queue that workers share.
_SOCKET_IO_QUEUE = re.compile(r"(python|flask)-socketio\.[0-9a-f-]{36}")

# Celery declares a queue on one connection and reads it on another, so these are the process's. By socket and prefix.
_transient: dict[tuple[str, str], dict[str, _Transient]] = collections.defaultdict(dict)
# Patterns with their durable queues, in the order of their binding.
_bindings: dict[tuple[str, str], dict[tuple[str, str], None]] = collections.defaultdict(dict)
_expiring: dict[tuple[str, str], dict[str, int]] = collections.defaultdict(dict)  # durable queues, with their seconds


def _forget_transient() -> None:
    """A child has none of their subscriptions. It may go on with its parent's channels, which refer to these tables."""
    for queues in _transient.values():
        queues.clear()


os.register_at_fork(after_in_child=_forget_transient)


@contextlib.contextmanager
def _retryable_as_closed() -> Iterator[None]:
    """A worker of Celery connects again after an error of its connection, and ends after any other."""
    try:
        yield
    except Refused as error:
        if error.retryable:
            raise Closed(str(error)) from error
        raise


class _Reader(NamedTuple):
    inbox: _Inbox
    no_ack: bool
    callback: Callable[[Any], None]
    stop_listening: Callable[[], object]


class Channel(virtual.Channel):
    """The operations of AMQP that Celery uses."""

    do_restore = False  # the daemon takes back what a worker has not confirmed
    supports_fanout = True
    prefix: str  # the application's name, which Transport demands
    copies = 1
    grace: float | None = None
    cut_off_wait: float | None = 300.0
    visibility_timeout = 3600.0  # as on Redis
    from_transport_options = (*virtual.Channel.from_transport_options, "prefix", "copies", "grace", "cut_off_wait",
                              "visibility_timeout")

    def __init__(self, connection: Transport, **options: Any) -> None:
        super().__init__(connection, **options)
        self._call, self._path, self._wake = connection.call, connection.path, connection.waker.wake
        self._transient = _transient[self._path, self.prefix]
        self._bindings = _bindings[self._path, self.prefix]
        self._expiring = _expiring[self._path, self.prefix]
        self._readers: dict[str, _Reader] = {}  # by consumer tag
        self._shares: list[_Share] = []  # cancelled ones too, whose jobs can still be acknowledged
        self._polled: dict[str, _Polled] = {}
        self._unacknowledged: dict[str, tuple[_Inbox, Message]] = {}
        self._last_sent: tuple[str, str, float] | None = None  # topic, id and time
        self._prefetch = _LIMIT_MAX

    # ---- queues

    def prepare_queue_arguments(self, arguments: dict[str, Any], expires: float | None = None,
                                message_ttl: float | None = None, **_: Any) -> dict[str, Any]:
        return {**arguments, **({"x-expires": expires * 1000} if expires else {}),
                "lifetime": max(expires or 0, message_ttl or 0) or math.inf}

    @_retryable_as_closed()
    def queue_declare(self, queue: str | None = None, passive: bool = False, **options: Any) -> Any:
        return super().queue_declare(queue, passive, **options)

    def _new_queue(self, queue: str, auto_delete: bool = False, exclusive: bool = False, durable: bool = False,
                   arguments: dict[str, Any] | None = None, **_: Any) -> None:
        arguments = arguments or {}
        expires = float(arguments.get("x-expires") or math.inf) / 1000
        is_of_socket_io = not durable and _SOCKET_IO_QUEUE.fullmatch(queue) is not None
        auto_delete = auto_delete or is_of_socket_io
        if (auto_delete or exclusive) and queue not in self._transient:
            for name, other in list(self._transient.items()):
                if other.has_expired() and self._transient.pop(name, None) is not None:
                    other.close()
            # Packets and a task's states need their order. Elsewhere it would do harm: it can hold a command back for
            # longer than remote control waits, and then give it to a worker that has started since.
            is_ordered = is_of_socket_io or _is_for_results(queue)
            self._transient.setdefault(
                queue, _Transient(queue, auto_delete, is_ordered, arguments.get("lifetime", math.inf), expires))
        if inbox := self._transient.get(queue):
            inbox.used_at = time.monotonic()
        elif expires < math.inf:  # first, since only an administrator may add it to a queue that exists
            self._let_expire(queue, math.ceil(expires))
        self._bind(queue, self._topic("", queue))

    def _let_expire(self, queue: str, seconds: int) -> None:
        self._expiring[queue] = seconds
        if self._described(queue).get("expires") != seconds:
            try:
                self._call(lambda client: client.create_queue(self._name(queue), self._topic("", queue),
                                                              expires=seconds))
            except Refused as error:  # the queue works, also without the right to change it
                if error.retryable:
                    raise
                _warn_once(f"a queue with x-expires will not expire: {error}")

    def _renew(self, queue: str) -> None:
        """Creates a queue again that has expired since this process declared it, as kombu may declare only once."""
        seconds = self._expiring.get(queue)
        if seconds is None or self._described(queue):
            return
        self._let_expire(queue, seconds)
        for pattern, bound in list(self._bindings):
            if bound == queue:
                self._bind(queue, pattern)

    @_retryable_as_closed()
    def queue_bind(self, queue: str, exchange: str = "", routing_key: str = "", **_: Any) -> None:
        kind = self.state.exchanges.get(exchange, {}).get("type", "direct")
        if kind == "direct":
            self._bind(queue, self._topic(exchange, routing_key))
            return
        words = ["#"] if kind == "fanout" else routing_key.split(".")
        if kind not in ("fanout", "topic"):
            raise NotImplementedError(f"hearsay has no {kind} exchanges")
        choices = [_WILDCARDS.get(word, (_quoted(word),)) for word in words]
        for chosen in [("*",)] if words == ["#"] else itertools.product(*choices):
            self._bind(queue, self._topic(exchange, "") + ".".join(filter(None, chosen)))

    def _bind(self, queue: str, pattern: str) -> None:
        """The daemon adds patterns to a queue that exists only if it has the name and the first binding that _name()
        and _new_queue() give it (daemon/messaging/queues/redeclaration.cc)."""
        if inbox := self._transient.get(queue):
            inbox.bind(pattern, self._path)
            return
        if pattern not in self._described(queue).get("topics", ()):  # only a change needs a right
            self._call(lambda client: client.create_queue(self._name(queue), pattern))
        self._bindings[pattern, queue] = None

    def queue_unbind(self, queue: str, *_: Any, **__: Any) -> None:
        raise NotImplementedError("hearsay cannot remove a binding; delete the queue")

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: Any) -> None:
        if inbox := self._transient.get(queue):
            if not (if_empty and self._size(queue)) and self._transient.pop(queue, None) is not None:
                inbox.close()
            return
        if self._described(queue):
            if if_empty and self._listed(queue, limit=1):  # its counts lag
                return
            try:
                self._call(lambda client: client.delete_queue(self._name(queue)), is_idempotent=False)
            except Refused as error:  # a daemon of 0.6.0 neither needs nor takes `force`
                if error.code != "needs_force" or if_empty:
                    raise
                self._call(lambda client: client.delete_queue(self._name(queue), force=True), is_idempotent=False)
        self._expiring.pop(queue, None)
        for binding in [binding for binding in list(self._bindings) if binding[1] == queue]:
            self._bindings.pop(binding, None)

    def _has_queue(self, queue: str, **_: Any) -> bool:
        return queue in self._transient or bool(self._described(queue))

    def _size(self, queue: str) -> int:
        if inbox := self._caught_up(queue):
            return len(inbox.items)
        counts = self._described(queue).get("counts") or {}
        return int(counts.get("waiting", 0) + counts.get("delayed", 0))

    def _purge(self, queue: str) -> int:
        if inbox := self._caught_up(queue):
            return sum(1 for _ in iter(inbox.take, None))
        if not self._described(queue):
            return 0
        return self._call(lambda client: client.purge_queue(self._name(queue)), is_idempotent=False)

    def _caught_up(self, queue: str) -> _Transient | None:
        inbox = self._transient.get(queue)
        if inbox and self._last_sent:
            inbox.await_message(*self._last_sent)
        return inbox

    def _described(self, queue: str) -> dict[str, Any]:
        queues = self._call(lambda client: client.queues())
        return next((each for each in queues if each["name"] == self._name(queue)), {})

    def _listed(self, queue: str, **options: Any) -> list[dict[str, Any]]:
        return self._call(lambda client: client.queue_jobs(self._name(queue), **options))

    def _name(self, queue: str) -> str:
        """Of the durable queue. Every application has one that Celery calls `celery`."""
        return queue if self.prefix == _BARE_PREFIX else f"{self.prefix.replace('/', '.')}.{queue}"

    def _topic(self, exchange: str, routing_key: str) -> str:
        return f"{self.prefix}/{_quoted(exchange)}/{_quoted(routing_key)}"

    # ---- publishing

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **_: Any) -> None:
        self._inplace_augment_message(message, exchange, routing_key)
        if message["properties"].get("priority"):
            _warn_once("hearsay has no priorities, and ignores `priority`; give urgent messages a queue of their own")
        topic = self._topic(exchange, routing_key)
        bindings = [binding for binding in list(self._bindings) if fnmatch.fnmatchcase(topic, binding[0])]
        for _pattern, queue in bindings:
            self._renew(queue)
        keys = self._job_keys(topic, message, bindings) if bindings else {}
        try:
            self._last_sent = topic, self._publish(topic, json.dumps(message), keys), time.monotonic()
        except Refused as error:
            if error.code == "payload_too_large":  # kombu does not retry this one, and Celery fails a task with it
                raise EncodeError(str(error)) from None
            raise

    def _publish(self, topic: str, text: str, keys: dict[str, Any]) -> str:
        try:
            return self._call(lambda client: client.publish(topic, text, **keys), is_idempotent=bool(keys))
        except Refused as error:
            if error.code != "shared_topic":
                raise
        return self._publish(topic, text, {**keys, "queue": None})  # as in AMQP, every bound queue gets it

    def _job_keys(self, topic: str, message: dict[str, Any], bindings: list[tuple[str, str]]) -> dict[str, Any]:
        """With them a task is refused, and not lost, if its queue has been deleted. It is published again after an
        error that may have left it stored, and then with the same properties."""
        pattern, queue = bindings[0]
        is_for_one = len(bindings) == 1 and pattern == topic
        return {"copies": self.copies, "queue": self._name(queue) if is_for_one else None,
                "delay": _delay_of(message["headers"].get("eta")),
                "job_id": message["properties"].setdefault(_JOB_ID, message["properties"]["delivery_tag"])}

    # ---- consuming

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = min(prefetch_count or _LIMIT_MAX, _LIMIT_MAX)
        for share in self._shares:
            share.worker.set_limit(self._prefetch)

    @_retryable_as_closed()
    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], None], consumer_tag: str,
                      **_: Any) -> None:
        inbox: _Inbox | None = self._transient.get(queue)
        if inbox is None:
            self._shares.append(inbox := _Share(queue, self._join(queue, self._prefetch)))
        inbox.listeners.append(self._wake)
        # Celery drops the connection of a thread that has ended without closing it.
        stop_listening = weakref.finalize(self, inbox.listeners.remove, self._wake)
        stop_listening.atexit = False
        self._readers[consumer_tag] = _Reader(inbox, no_ack, callback, stop_listening)
        self._wake()

    def _join(self, queue: str, limit: int) -> Jobs:
        """A job is extended for as long as its process runs, since Celery has time limits of its own. The timeout has
        to outlast a task that holds the GIL."""
        self._renew(queue)
        if not self._described(queue):
            self._bind(queue, self._topic("", queue))
        timeout = min(max(float(_seconds(self.visibility_timeout) or math.inf), _TIMEOUT_DEFAULT), _DELAY_MAX)
        worker = jobs(queue=self._name(queue), limit=limit, timeout=timeout, run_max=math.inf,
                      grace=_duration(self.grace), cut_off_wait=_duration(self.cut_off_wait), path=self._path)
        worker._note_prefetching()
        return worker

    def basic_cancel(self, consumer_tag: str) -> None:
        if consumer_tag not in self._readers:
            return
        inbox, _, _, stop_listening = self._readers.pop(consumer_tag)
        stop_listening()
        if isinstance(inbox, _Share) and inbox.held:
            inbox.drain()
        elif isinstance(inbox, _Share):
            self._shares.remove(inbox)
            inbox.close()
        elif isinstance(inbox, _Transient):
            if inbox.auto_delete and not inbox.listeners and self._transient.get(inbox.name) is inbox:
                self.queue_delete(inbox.name)

    @_retryable_as_closed()
    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        if inbox := self._caught_up(queue):
            return self._take(inbox, no_ack)
        for share in self._shares:
            if share.queue == queue and not share.worker._is_leaving and len(share.held) < self._prefetch:
                return self._poll(share, no_ack)  # that consumer gets the jobs before any poll
        if (polled := self._polled.get(queue)) and polled.held and polled.worker._is_open:
            polled.limit_to(len(polled.held) + 1)
        elif self._described(queue):
            polled = self._polled[queue] = _Polled(queue, self._join(queue, 1))
        else:
            return None
        try:
            return self._poll(polled, no_ack)
        finally:
            polled.limit_to(len(polled.held)) if polled.held else polled.close()

    def _poll(self, share: _Share, no_ack: bool) -> Any:
        share.poll(lambda: any("lease" not in job and job["id"] not in share.worker._unsettled
                               for job in self._listed(share.queue, state="waiting", limit=_JOBS_MAX)))
        return self._take(share, no_ack)

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        self.basic_reject(delivery_tag, requeue=False)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        if delivery := self._unacknowledged.pop(delivery_tag, None):  # there is none with `no_ack`
            inbox, message = delivery
            inbox.settle(delivery_tag, message, requeue)

    def note_task(self, delivery_tag: str, request: Any, consumer: Any) -> None:
        for share in self._shares:
            if delivery_tag in share.held:
                share.add_task(delivery_tag, request, consumer)

    def deliver(self) -> bool:
        """One message to each consumer. False: there was none."""
        has_delivered = False
        for inbox, no_ack, callback, _ in list(self._readers.values()):
            if message := self._take(inbox, no_ack):
                has_delivered = True
                callback(message)
        return has_delivered

    def has_messages(self) -> bool:
        return any(reader.inbox.items for reader in list(self._readers.values()))

    def _take(self, inbox: _Inbox, no_ack: bool) -> Any:
        while message := inbox.take():
            tag = uuid.uuid4().hex  # the publisher's would not tell a repeat from the first delivery
            try:
                raw = json.loads(message.payload)
                raw["properties"]["delivery_tag"] = tag
                raw["properties"]["delivery_info"]["redelivered"] = _is_redelivered(message)
                raw["properties"].pop(_JOB_ID, None)  # or a message that is forwarded would be taken for a retry
                taken = self.Message(raw, channel=self)
            except (ValueError, LookupError, TypeError, AttributeError) as error:
                # It must not end one worker after the other.
                _log.warning("%s of %r is no message of kombu: %r", message.id, message.topic, error)
                if isinstance(message, Job):
                    message.release(final=True, error="no message of kombu")
                continue
            if not inbox.hand_over(tag, message, taken):
                continue
            self._unacknowledged[tag] = inbox, message
            if no_ack:
                self.basic_ack(tag)
            return taken
        return None

    def close(self) -> None:
        for tag in list(self._readers):
            self.basic_cancel(tag)
        while self._shares:
            self._shares.pop().close()
        while self._polled:
            self._polled.popitem()[1].close()
        super().close()


class _Waker:
    """Tells a transport that something has come. Only an event loop needs descriptors for that."""

    def __init__(self) -> None:
        self.event = threading.Event()
        self._ends: tuple[socket.socket, socket.socket] | None = None

    def readable(self) -> socket.socket:
        if self._ends is None:
            ends = socket.socketpair()
            for end in ends:
                end.setblocking(False)
                weakref.finalize(self, end.close).atexit = False
            self._ends = ends
        return self._ends[0]

    def wake(self) -> None:
        self.event.set()
        if self._ends is not None:
            with contextlib.suppress(BlockingIOError):  # then it is readable already
                self._ends[1].send(b".")

    def clear(self) -> None:
        self.event.clear()
        if self._ends is not None:
            with contextlib.suppress(BlockingIOError):
                self._ends[0].recv(4096)


class Transport(virtual.Transport):
    """`hearsay://` for the usual socket, or `hearsay:///path/to/socket`."""

    Channel = Channel
    driver_type = driver_name = "hearsay"
    default_connection_params: dict[str, str] = {}  # or kombu warns that there is no host
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))
    connection_errors = (*virtual.Transport.connection_errors, Closed, NoAnswer, NotRunning)
    channel_errors = (*virtual.Transport.channel_errors, Refused)

    def __init__(self, client: Any, **options: Any) -> None:
        _check_prefix(client.transport_options.get("prefix"))
        super().__init__(client, **options)
        path = (client.virtual_host or "").strip("/")
        self.path = _socket_path(f"/{path}" if path else None)
        self.waker = _Waker()
        self._patience = ANSWER_TIMEOUT if client.connect_timeout is None else float(client.connect_timeout)
        self._hub: Any = None
        _prepare_worker(self.driver_type)

    def call(self, function: Callable[[Client], _Result], is_idempotent: bool = True) -> _Result:
        return _Daemon.at(self.path).call(function, self._patience, is_idempotent)

    def establish_connection(self) -> Transport:
        _Daemon.at(self.path).open(self._patience)
        super().establish_connection()
        return self

    def close_connection(self, connection: Transport) -> None:
        if self._hub is not None:
            self._hub.remove(self.waker.readable())
        super().close_connection(connection)
        _Daemon.at(self.path).close()

    def register_with_event_loop(self, connection: Transport, loop: Any) -> None:
        self._hub = loop
        loop.add_reader(self.waker.readable(), self._deliver_some)
        self.waker.wake()

    def drain_events(self, connection: Transport, timeout: float | None = None) -> None:
        deadline = _deadline(timeout)
        while not self._deliver_some():
            if not self.waker.event.wait(None if deadline is None else deadline - time.monotonic()):
                raise socket.timeout

    def _deliver_some(self) -> bool:
        self.waker.clear()
        has_more = True
        try:
            has_delivered = any([channel.deliver() for channel in list(self.channels)])
            has_more = has_delivered and any(channel.has_messages() for channel in list(self.channels))
        finally:
            if has_more:  # otherwise Celery's loop would make a turn for nothing after each task
                self.waker.wake()
        return has_delivered


def _check_prefix(prefix: object) -> None:
    """Applications with one prefix take each other's tasks, and Celery discards those that it does not know. The
    error is none of a connection, which Celery would retry for ever."""
    if not isinstance(prefix, str) or not prefix:
        raise ValueError(
            "hearsay:// needs the transport option `prefix`, which keeps the applications of a network apart. In "
            'Celery, set broker_transport_options = {"prefix": "NAME"} with the name of your application. If it has '
            f'run on hearsay without a prefix, use "{_BARE_PREFIX}", which finds its stored tasks.')


@functools.lru_cache(maxsize=256)
def _quoted(name: str | None) -> str:
    """So that it has neither a wildcard nor a slash."""
    return urllib.parse.quote(name or "", safe="@")


def _is_redelivered(message: Message) -> bool:
    return message.repeat or isinstance(message, Job) and message.attempt > 1


def _duration(option: Duration | str | None) -> Duration | None:
    """Options from a URL or the environment are text."""
    return float(option.replace("forever", "inf")) if isinstance(option, str) else option


@functools.lru_cache(maxsize=64)
def _warn_once(text: str) -> None:
    _log.warning("%s", text)
