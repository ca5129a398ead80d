"""A transport for kombu, and so a broker for Celery (docs/CELERY.md). Importing it registers the scheme `hearsay://`.

    import celery
    import hearsay.kombu

    app = celery.Celery("shop", broker="hearsay://", backend="rpc://")

A message has the topic PREFIX/EXCHANGE/ROUTING_KEY and a binding is a pattern, so hearsay does the routing. An
exclusive or auto-delete queue, as for results and remote control, is a subscription of this process. Any other is a
durable queue.
"""
from __future__ import annotations

import collections
import contextlib
import datetime
import fnmatch
import itertools
import math
import os
import select
import socket
import sys
import threading
import time
import urllib.parse
import uuid
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import kombu.transport
from kombu.exceptions import EncodeError
from kombu.transport import virtual
from kombu.utils import json

from . import Client, Closed, Error, Job, Jobs, Message, NoAnswer, NotRunning, Refused, Subscription, jobs, subscribe
from ._errors import _log
from ._jobs import _DELAY_MAX, _LIMIT_MAX
from ._times import _deadline

__all__ = ["Channel", "Transport"]

kombu.transport.TRANSPORT_ALIASES["hearsay"] = f"{__name__}:Transport"

_PREFIX = "kombu"
_JOB_ID = "hearsay_job_id"  # a property of a message
_REPEAT_WINDOW = 120.0      # seconds: twice the lifetime of a message


class _Inbox:
    """What has come for one queue. Threads read it at once, so that it neither expires nor waits for kombu to ask."""

    def __init__(self) -> None:
        self.items: collections.deque[Message | Error] = collections.deque()
        self.listeners: list[Callable[[], None]] = []

    def read(self, feed: Jobs | Subscription) -> None:
        threading.Thread(target=self._fill, args=(feed,), name="hearsay.kombu", daemon=True).start()

    def _fill(self, feed: Jobs | Subscription) -> None:
        try:
            for message in feed:
                self._receive(message)
        except Error as error:
            self._fail(error)

    def _receive(self, message: Message) -> None:
        self.add(message)

    def _fail(self, error: Error) -> None:
        self.add(error)

    def add(self, item: Message | Error) -> None:
        self.items.append(item)
        for wake in list(self.listeners):
            wake()

    def take(self) -> Message | None:
        try:
            item = self.items.popleft()
        except IndexError:
            return None
        if isinstance(item, Error):
            raise item
        return item


class _Share(_Inbox):
    """One consumer's jobs of a durable queue."""

    def __init__(self, worker: Jobs) -> None:
        super().__init__()
        self.worker = worker
        # The jobs end with their connection. Celery has to hear of that, or it runs those that it has prefetched while
        # other workers run them too.
        worker._reconnect = False
        self.read(worker)

    def _fail(self, error: Error) -> None:
        self.items.clear()
        self.add(error)

    def drain(self) -> None:
        self.listeners.append(self._release_all)  # its thread may be adding one more
        self.worker.drain()
        self._release_all()

    def _release_all(self) -> None:
        with contextlib.suppress(Error):
            for job in iter(self.take, None):
                if isinstance(job, Job):
                    job.release()


class _Transient(_Inbox):
    """A queue of this process. It has each message once, and for `lifetime` seconds if nobody takes it."""

    def __init__(self, name: str, auto_delete: bool, lifetime: float) -> None:
        super().__init__()
        self.name, self.auto_delete = name, auto_delete
        self.subscriptions: dict[str, Subscription] = {}  # by pattern
        self._lifetime = lifetime
        self._began = time.time()
        self._seen: collections.OrderedDict[str, float] = collections.OrderedDict()  # when each id came
        self._lock = threading.RLock()

    def _receive(self, message: Message) -> None:
        """Two bindings may match one message. A daemon that has crashed gives earlier ones again, even a command to
        shut down that was meant for this worker's predecessor."""
        now = time.time()
        with self._lock:
            if message.id in self._seen or message.repeat and message.created.timestamp() < self._began:
                return
            self._seen[message.id] = now
            while next(iter(self._seen.values())) < now - _REPEAT_WINDOW:
                self._seen.popitem(last=False)
            while self.items and isinstance(oldest := self.items[0], Message) and (
                    oldest.created.timestamp() < now - self._lifetime):
                self.items.popleft()
        self.add(message)

    def take(self) -> Message | None:
        with self._lock:
            return super().take()


# Celery declares a queue on one connection and reads it on another, so these are the process's. By socket and prefix.
_transient: dict[tuple[str, str], dict[str, _Transient]] = collections.defaultdict(dict)
_durable_patterns: dict[tuple[str, str], set[str]] = collections.defaultdict(set)


def _forget_transient() -> None:
    """A child has none of their threads. It may go on with its parent's channels, which refer to these tables."""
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


class Channel(virtual.Channel):
    """The operations of AMQP that Celery uses."""

    do_restore = False  # the daemon takes back what a worker has not confirmed
    supports_fanout = True
    prefix = _PREFIX
    copies = 1
    from_transport_options = (*virtual.Channel.from_transport_options, "prefix", "copies")

    def __init__(self, connection: Transport, **options: Any) -> None:
        super().__init__(connection, **options)
        self._client, self._path = connection.hearsay, connection.path
        self._transient = _transient[self._path, self.prefix]
        self._patterns = _durable_patterns[self._path, self.prefix]
        self._readers: dict[str, tuple[_Inbox, bool, Callable[[Any], None]]] = {}  # by consumer tag
        self._workers: list[Jobs] = []  # cancelled ones too, whose jobs can still be acknowledged
        self._unacknowledged: dict[str, tuple[_Inbox, Message]] = {}
        self._prefetch = _LIMIT_MAX

    # ---- queues

    def prepare_queue_arguments(self, arguments: dict[str, Any], expires: float | None = None,
                                message_ttl: float | None = None, **_: Any) -> dict[str, Any]:
        return {**arguments, "lifetime": max(expires or 0, message_ttl or 0) or math.inf}

    @_retryable_as_closed()
    def queue_declare(self, queue: str | None = None, passive: bool = False, **options: Any) -> Any:
        return super().queue_declare(queue, passive, **options)

    def _new_queue(self, queue: str, auto_delete: bool = False, exclusive: bool = False,
                   arguments: dict[str, Any] | None = None, **_: Any) -> None:
        if (auto_delete or exclusive) and queue not in self._transient:
            lifetime = (arguments or {}).get("lifetime", math.inf)
            self._transient.setdefault(queue, _Transient(queue, auto_delete, lifetime))
        self._bind(queue, self._topic("", queue))

    @_retryable_as_closed()
    def queue_bind(self, queue: str, exchange: str = "", routing_key: str = "", **_: Any) -> None:
        kind = self.state.exchanges.get(exchange, {}).get("type", "direct")
        if kind == "direct":
            self._bind(queue, self._topic(exchange, routing_key))
            return
        words = ["#"] if kind == "fanout" else routing_key.split(".")
        if kind not in ("fanout", "topic") or "*" in words:
            raise NotImplementedError(f"hearsay cannot bind {routing_key!r} of a {kind} exchange; it has only #")
        # A `#` stands for some words or for none. Alone, the first covers the second.
        choices = [("*", None) if word == "#" else (_quoted(word),) for word in words]
        for chosen in [("*",)] if words == ["#"] else itertools.product(*choices):
            self._bind(queue, self._topic(exchange, "") + ".".join(filter(None, chosen)))

    def _bind(self, queue: str, pattern: str) -> None:
        if inbox := self._transient.get(queue):
            if pattern not in inbox.subscriptions:
                inbox.subscriptions[pattern] = subscribe(pattern, path=self._path, reconnect=True)
                inbox.read(inbox.subscriptions[pattern])
            return
        if pattern not in self._described(queue).get("topics", ()):  # only a change needs the right `manage`
            self._client.create_queue(self._name(queue), pattern)
        self._patterns.add(pattern)

    def queue_unbind(self, queue: str, *_: Any, **__: Any) -> None:
        raise NotImplementedError("hearsay cannot remove a binding; delete the queue")

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: Any) -> None:
        if if_empty and self._size(queue):
            return
        if inbox := self._transient.pop(queue, None):
            for subscription in inbox.subscriptions.values():
                subscription.close()
        elif described := self._described(queue):
            self._client.delete_queue(self._name(queue))
            self._patterns.difference_update(described["topics"])

    def _has_queue(self, queue: str, **_: Any) -> bool:
        return queue in self._transient or bool(self._described(queue))

    def _size(self, queue: str) -> int:
        if inbox := self._transient.get(queue):
            return len(inbox.items)
        counts = self._described(queue).get("counts") or {}
        return int(counts.get("waiting", 0) + counts.get("delayed", 0))

    def _purge(self, queue: str) -> int:
        if inbox := self._transient.get(queue):
            return sum(1 for _ in iter(inbox.take, None))
        return self._client.purge_queue(self._name(queue)) if self._described(queue) else 0

    def _described(self, queue: str) -> dict[str, Any]:
        return next((each for each in self._client.queues() if each["name"] == self._name(queue)), {})

    def _name(self, queue: str) -> str:
        """Of the durable queue. Every application has one that Celery calls `celery`."""
        return queue if self.prefix == _PREFIX else f"{self.prefix.replace('/', '.')}.{queue}"

    def _topic(self, exchange: str, routing_key: str) -> str:
        return f"{self.prefix}/{_quoted(exchange)}/{_quoted(routing_key)}"

    # ---- publishing

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **_: Any) -> None:
        self._inplace_augment_message(message, exchange, routing_key)
        topic, keys = self._topic(exchange, routing_key), {}
        if any(fnmatch.fnmatchcase(topic, pattern) for pattern in list(self._patterns)):
            # With `copies` a task is refused, and not lost, if its queue has been deleted. kombu publishes again after
            # an error that may have left the job stored, and then with the same properties.
            keys = {"copies": self.copies, "delay": _delay_of(message["headers"].get("eta")),
                    "job_id": message["properties"].setdefault(_JOB_ID, message["properties"]["delivery_tag"])}
        try:
            self._client.publish(topic, json.dumps(message), **keys)
        except Refused as error:
            if error.code == "payload_too_large":  # kombu does not retry this one, and Celery fails a task with it
                raise EncodeError(str(error)) from None
            raise

    # ---- consuming

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = min(prefetch_count or _LIMIT_MAX, _LIMIT_MAX)
        for worker in self._workers:
            worker.set_limit(self._prefetch)

    @_retryable_as_closed()
    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], None], consumer_tag: str,
                      **_: Any) -> None:
        inbox = self._transient.get(queue) or self._join(queue)
        self._readers[consumer_tag] = inbox, no_ack, callback
        inbox.listeners.append(self.connection.wake)
        self.connection.wake()

    def _join(self, queue: str) -> _Share:
        """As in AMQP, a job is held for as long as its process lives. Celery has time limits of its own."""
        patterns = self._described(queue).get("topics") or [self._topic("", queue)]
        worker = jobs(*patterns, queue=self._name(queue), limit=self._prefetch, run_max=math.inf, path=self._path)
        self._workers.append(worker)
        return _Share(worker)

    def basic_cancel(self, consumer_tag: str) -> None:
        if consumer_tag not in self._readers:
            return
        inbox = self._readers.pop(consumer_tag)[0]
        inbox.listeners.remove(self.connection.wake)
        if isinstance(inbox, _Share):
            inbox.drain()
            if all(source is not inbox for source, _ in list(self._unacknowledged.values())):
                self._workers.remove(inbox.worker)
                inbox.worker.__exit__(None, None, None)
        elif isinstance(inbox, _Transient):
            if inbox.auto_delete and not inbox.listeners and self._transient.get(inbox.name) is inbox:
                self.queue_delete(inbox.name)

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        if queue not in self._transient:
            raise NotImplementedError("hearsay cannot poll a durable queue; consume it")
        return self._take(self._transient[queue], no_ack)

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        self.basic_reject(delivery_tag, requeue=False)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        inbox, message = self._unacknowledged.pop(delivery_tag)
        if isinstance(message, Job):
            # Only a failed attempt shows in the next delivery, and a task whose process was lost has begun to run.
            message.release(0, failed=True, error="requeued") if requeue else message.confirm()
        elif requeue:
            inbox.add(message)

    def deliver(self) -> bool:
        """One message to each consumer. False: there was none."""
        has_delivered = False
        for inbox, no_ack, callback in list(self._readers.values()):
            if message := self._take(inbox, no_ack):
                has_delivered = True
                callback(message)
        return has_delivered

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
                    message.release(failed=True, error="no message of kombu")
                continue
            self._unacknowledged[tag] = inbox, message
            if no_ack:
                self.basic_ack(tag)
            return taken
        return None

    def close(self) -> None:
        for tag in list(self._readers):
            self.basic_cancel(tag)
        while self._workers:
            self._workers.pop().__exit__(None, None, None)
        super().close()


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
        super().__init__(client, **options)
        path = (client.virtual_host or "").strip("/")
        self.path = f"/{path}" if path else ""
        self._woken, self._waker = socket.socketpair(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        for end in self._woken, self._waker:
            weakref.finalize(self, end.close)
        self._hub: Any = None
        # In this step a new worker learns from the others what is revoked. It needs only remote control.
        if mingle := sys.modules.get("celery.worker.consumer.mingle"):
            mingle.Mingle.compatible_transports.add(self.driver_type)

    def establish_connection(self) -> Transport:
        self.hearsay = Client(self.path, reconnect=True)
        super().establish_connection()
        return self

    def close_connection(self, connection: Transport) -> None:
        if self._hub is not None:
            self._hub.remove(self._woken)
        super().close_connection(connection)
        self.hearsay.close()

    def wake(self) -> None:
        with contextlib.suppress(BlockingIOError):  # then it is readable already
            self._waker.send(b".")

    def register_with_event_loop(self, connection: Transport, loop: Any) -> None:
        self._hub = loop
        loop.add_reader(self._woken, self._deliver_some)

    def drain_events(self, connection: Transport, timeout: float | None = None) -> None:
        deadline = _deadline(timeout)
        poll = select.poll()
        poll.register(self._woken, select.POLLIN)
        while not self._deliver_some():
            if not poll.poll(None if deadline is None else max(0.0, deadline - time.monotonic()) * 1000):
                raise socket.timeout

    def _deliver_some(self) -> bool:
        with contextlib.suppress(BlockingIOError):
            self._woken.recv(4096)
        has_delivered = True
        try:
            has_delivered = any([channel.deliver() for channel in list(self.channels)])
        finally:
            if has_delivered:  # there may be more
                self.wake()
        return has_delivered


def _quoted(name: str | None) -> str:
    """So that it has neither a wildcard nor a slash."""
    return urllib.parse.quote(name or "", safe="@")


def _is_redelivered(message: Message) -> bool:
    return message.repeat or isinstance(message, Job) and message.attempt > 1


def _delay_of(eta: object) -> float | None:
    """A task with a countdown waits on disk, not in a worker's memory. The worker waits for whatever is left."""
    try:
        due = datetime.datetime.fromisoformat(str(eta))
    except ValueError:
        return None
    due = due if due.tzinfo else due.replace(tzinfo=datetime.timezone.utc)  # as Celery reads it
    return min(max(0.0, due.timestamp() - time.time()), _DELAY_MAX)
