"""Where the messages of a queue wait until kombu takes them, and then until they are acknowledged."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import fnmatch
import functools
import math
import threading
import time
from collections.abc import Callable
from typing import Any

from ._background import _background_loop
from ._errors import Closed, Error, Refused
from ._jobs import Job, Jobs
from ._kombu_celery import _is_for_results, _obey_signals, _States, _Task
from ._protocol import ANSWER_TIMEOUT
from ._records import Message
from ._subscriptions import AsyncSubscription, subscribe_async
from ._times import _deadline, _has_passed

_REPEAT_WINDOW = 120.0  # seconds: twice the lifetime of a message
_LOOK_PAUSE = 0.05      # seconds between two looks whether there is still a reason to wait
_POLL_MAX = 2.0         # seconds for which a poll waits for a message that is known to exist


class _Inbox:
    """What has come for one queue. It is read at once, so that it neither expires nor waits for kombu to ask."""

    def __init__(self) -> None:
        self.items: collections.deque[Message | Error] = collections.deque()
        self.listeners: list[Callable[[], None]] = []
        self._changed = threading.Condition()

    def add(self, item: Message | Error) -> None:
        self.items.append(item)
        self._wake()

    def _wake(self) -> None:
        with self._changed:
            self._changed.notify_all()
        for wake in list(self.listeners):
            wake()

    def wait_for(self, condition: Callable[[], object], seconds: float) -> bool:
        with self._changed:
            return bool(self._changed.wait_for(condition, seconds))

    def take(self) -> Message | None:
        try:
            item = self.items.popleft()
        except IndexError:
            return None
        if isinstance(item, Error):
            raise item
        return item

    def hand_over(self, tag: str, message: Message, for_kombu: Any) -> bool:
        """False: kombu is not to get it."""
        raise NotImplementedError

    def settle(self, tag: str, message: Message, requeue: bool) -> None:
        raise NotImplementedError


class _Share(_Inbox):
    """One consumer's jobs of a durable queue. They outlive a restart of the daemon without kombu hearing of it."""

    def __init__(self, queue: str, worker: Jobs) -> None:
        super().__init__()
        self.queue, self.worker = queue, worker
        self.held: dict[str, Job] = {}     # what kombu has, by delivery tag
        self.tasks: dict[str, _Task] = {}  # likewise, in a worker of Celery
        self._stopped: collections.deque[str] = collections.deque()
        self._recalled: collections.deque[str] = collections.deque()
        self._may_have_lost = False
        worker._on_change = self._note_change
        worker._has_places = True
        threading.Thread(target=self._read, name="hearsay.kombu", daemon=True).start()

    def _read(self) -> None:
        worker = self.worker
        try:
            while True:
                job = worker._receive(None, worker._parking_time())
                job._claim.postpone()
                self.add(job)
        except Error as error:
            if worker._lost:
                self.items.clear()
                # Celery then connects again, and declares a queue that has been deleted meanwhile.
                self.add(error if isinstance(error, Refused) and error.code == "forbidden" else Closed(str(error)))

    def _note_change(self) -> None:
        self._may_have_lost = True
        self._wake()

    def _note_stopped(self, tag: str) -> None:
        self._stopped.append(tag)
        self._wake()

    def _note_recalled(self, tag: str) -> None:
        self._recalled.append(tag)
        self._wake()

    def _is_away(self) -> bool:
        return self.worker._is_open and not self.worker._is_joined

    def _hold_prefetched_tasks(self) -> None:
        """Keeps Celery's loop from starting them until it is known that no other worker has got them."""
        while self._is_away() and not all(task.has_begun() for task in list(self.tasks.values())):
            _obey_signals()
            time.sleep(_LOOK_PAUSE)

    def take(self) -> Message | None:
        while self._stopped:
            if task := self.tasks.get(self._stopped.popleft()):
                task.stop()
        while self._recalled:
            if task := self.tasks.get(tag := self._recalled.popleft()):
                task.forget()
                task.channel.basic_ack(tag)  # only for kombu's accounts, as the job has been released
        self._hold_prefetched_tasks()
        if self._is_away():
            return None
        if self._may_have_lost:
            self._may_have_lost = False
            if any(job._claim.is_lost and not (tag in self.tasks and self.tasks[tag].has_begun())
                   for tag, job in list(self.held.items())):
                # Celery has to hear of that, or it runs prefetched tasks that other workers run too.
                raise Closed("the daemon has taken back this consumer's messages")
        return super().take()

    def poll(self, has_waiting_jobs: Callable[[], bool]) -> None:
        """Returns when a job is here, or none is to be expected."""
        deadline = _deadline(_POLL_MAX)
        self.worker._await_replies(_POLL_MAX)
        while not self.wait_for(lambda: self.items, _LOOK_PAUSE) and not _has_passed(deadline) and has_waiting_jobs():
            pass
        if not self.items:  # a job that was listed as running may be on its way here
            self.worker._send({"op": "ping"})
            self.worker._await_replies(_POLL_MAX)
            self.wait_for(lambda: self.items or len(self.worker._unsettled) <= len(self.held), _POLL_MAX)

    def hand_over(self, tag: str, message: Message, for_kombu: Any) -> bool:
        assert isinstance(message, Job)
        if not message._claim.start():
            return False
        self.held[tag] = message
        message._claim.on_stop = functools.partial(self._note_stopped, tag)
        return True

    def add_task(self, tag: str, request: Any, consumer: Any) -> None:
        """A worker of Celery has received that message, which has not started after all."""
        claim = self.held[tag]._claim
        self.tasks[tag] = _Task(request, consumer, claim)
        claim.on_recall = functools.partial(self._note_recalled, tag)
        claim.postpone()

    def settle(self, tag: str, message: Message, requeue: bool) -> None:
        self.tasks.pop(tag, None)
        if job := self.held.pop(tag, None):
            # Only a failed attempt shows in the next delivery, and a task whose process was lost has begun to run.
            job.release(0, failed=True, error="requeued") if requeue else job.confirm()

    def drain(self) -> None:
        if self.worker._is_ours():
            self.listeners.append(self._release_unread)  # its thread may be adding one more
            self.worker.drain()
            self._release_unread()

    def _release_unread(self) -> None:
        with contextlib.suppress(Error):
            while isinstance(job := super().take(), Job):
                if not job._claim.is_lost:
                    job.release()

    def close(self) -> None:
        """A job that was still held at the end of the connection would be suspected of having crashed its worker."""
        if self.worker._is_ours():
            self.drain()
            for tag, job in list(self.held.items()):
                if not job._claim.is_lost:
                    may_have_run = tag not in self.tasks or self.tasks[tag].has_begun()
                    job.release(0, failed=may_have_run, error="its consumer was closed" if may_have_run else "")
            self.worker.__exit__(None, None, None)


class _Polled(_Share):
    """The jobs of basic_get(). Its worker has room only during a poll, so that it keeps no job from other consumers."""

    def settle(self, tag: str, message: Message, requeue: bool) -> None:
        self.limit_to(len(self.held) - 1)
        super().settle(tag, message, requeue)
        if not self.held:
            self.close()

    def limit_to(self, count: int) -> None:
        self.worker.set_limit(count) if count else self.drain()


class _Transient(_Inbox):
    """A queue of this process. It has each message once, and for `lifetime` seconds if nobody takes it. A web server
    has one for each of its threads, so the background loop reads them all."""

    def __init__(self, name: str, auto_delete: bool, is_ordered: bool, lifetime: float, expires: float) -> None:
        super().__init__()
        self.name, self.auto_delete = name, auto_delete
        self.used_at = time.monotonic()
        self._subscriptions: dict[str, AsyncSubscription] = {}  # by pattern
        self._readers: list[asyncio.Task[None]] = []
        self._is_ordered, self._lifetime, self._expires = is_ordered, lifetime, expires
        self._began = time.time()
        self._seen: collections.OrderedDict[str, float] = collections.OrderedDict()  # when each id came
        self._states = _States() if _is_for_results(name) else None

    def bind(self, pattern: str, path: str) -> None:
        if pattern not in self._subscriptions:
            asyncio.run_coroutine_threadsafe(self._subscribe(pattern, path), _background_loop()).result()

    async def _subscribe(self, pattern: str, path: str) -> None:
        """Without a daemon it goes on trying in the background, and then reads from now on. rpc:// would repeat a
        failed declaration for ever, whatever the retry policy."""
        feed = subscribe_async(pattern, path=path, ordered=self._is_ordered)
        feed._read(math.inf)  # which subscribes, if there is a daemon
        feed._began, deadline = time.monotonic(), _deadline(ANSWER_TIMEOUT)
        while not await feed._receive(_LOOK_PAUSE, math.inf, wants_reply=True):
            if feed._trouble is not None or _has_passed(deadline):
                break
        if self._subscriptions.setdefault(pattern, feed) is not feed:  # another thread was quicker
            feed.close()
            return
        self._readers.append(reader := asyncio.create_task(self._read(pattern, feed)))
        setattr(reader, "_log_destroy_pending", False)  # it is pending at every exit and fork

    async def _read(self, pattern: str, feed: AsyncSubscription) -> None:
        try:
            async for message in feed:
                self._receive(message)
        except Error as error:
            del self._subscriptions[pattern]
            self.add(error)

    def _receive(self, message: Message) -> None:
        """Two bindings may match one message. A daemon that has crashed gives earlier ones again, even a command to
        shut down that was meant for this worker's predecessor."""
        now = time.time()
        with self._changed:
            if message.id in self._seen or message.repeat and message.created.timestamp() < self._began:
                return
            self._seen[message.id] = now
            while next(iter(self._seen.values())) < now - _REPEAT_WINDOW:
                self._seen.popitem(last=False)
            while self.items and isinstance(oldest := self.items[0], Message) and (
                    oldest.created.timestamp() < now - self._lifetime):
                self.items.popleft()
            self.items.append(message)
        self._wake()

    def await_message(self, topic: str, message: str, sent_at: float) -> None:
        """So that a poll finds what its own channel has just published."""
        if any(fnmatch.fnmatchcase(topic, pattern) and (feed._began or 0) < sent_at
               for pattern, feed in list(self._subscriptions.items())):
            self.wait_for(lambda: message in self._seen, sent_at + _POLL_MAX - time.monotonic())

    def take(self) -> Message | None:
        self.used_at = time.monotonic()
        with self._changed:
            return super().take()

    def hand_over(self, tag: str, message: Message, for_kombu: Any) -> bool:
        return self._states is None or not self._states.is_outdated(for_kombu, message.publisher)

    def settle(self, tag: str, message: Message, requeue: bool) -> None:
        """rpc:// requeues a task's last state, which must stay ahead of a later one."""
        if requeue:
            with self._changed:
                self.items.appendleft(message)
            self._wake()

    def has_expired(self) -> bool:
        return self.auto_delete and not self.listeners and _has_passed(self.used_at + self._expires)

    def close(self) -> None:
        for feed in list(self._subscriptions.values()):
            feed.close()
