"""What the transport has to know of Celery, beyond kombu's interface. Other users of kombu need no Celery."""
from __future__ import annotations

import collections
import datetime
import re
import sys
import time
from collections.abc import Callable
from typing import Any

from kombu import serialization
from kombu.exceptions import KombuError

from ._errors import _log
from ._jobs import _DELAY_MAX
from ._worker import _Claim

_FINAL_STATES = ("SUCCESS", "FAILURE", "REVOKED")
# The formats whose decoding runs no code. Only the application may decide to load a pickle.
_DATA_FORMATS = frozenset(["application/json", "application/x-msgpack", "application/x-yaml"])
# These pools run tasks in the worker's own process, and accept them before a thread is free.
_THREAD_POOLS = ("celery.concurrency.thread", "celery.concurrency.gevent", "celery.concurrency.eventlet")
_FINISHED_MAX = 4096  # a guess at the results of one thread while a lost message is repaired
_places_to_free = 0


def _prepare_worker(driver: str) -> None:
    # In this step a new worker learns from the others what is revoked. It needs only remote control.
    if mingle := sys.modules.get("celery.worker.consumer.mingle"):
        mingle.Mingle.compatible_transports.add(driver)
        sys.modules["celery.signals"].task_received.connect(_note_received)


def _note_received(sender: Any, request: Any, **_: Any) -> None:
    if note := getattr(request.message.channel, "note_task", None):  # the worker may have another transport
        note(request.message.delivery_tag, request, sender)


def _obey_signals() -> None:
    """Raises if the worker has been told to shut down."""
    sys.modules["celery.worker.state"].maybe_shutdown()


class _Task:
    """A task that a worker has received. kombu cannot tell whether it is prefetched or running.

    Celery keeps prefetched tasks in timers, rate limits, a semaphore and its pool, and can take none of them back.
    So a recalled task stays there, and is skipped when its turn comes. Revoking it would also skip its next delivery.
    """

    def __init__(self, request: Any, consumer: Any, claim: _Claim) -> None:
        self._request, self._consumer, self._pool, self._claim = request, consumer, consumer.pool, claim
        self.channel = request.message.channel
        self._has_begun: bool | None = None  # None: its turn has not come
        request.execute_using_pool = self._execute

    def has_begun(self) -> bool:
        return self._claim.is_started

    def forget(self) -> None:
        """Removes a recalled task from the worker's lists, which may have its next delivery under the same id."""
        state = sys.modules["celery.worker.state"]
        state.reserved_requests.discard(self._request)
        if state.requests.get(self._request.id) is self._request:
            state.requests.pop(self._request.id, None)

    def _execute(self, pool: Any, **options: Any) -> Any:
        """Stands in for Request.execute_using_pool(), which the prefork and solo pools call when they have room."""
        del self._request.execute_using_pool
        if any(base.__module__ in _THREAD_POOLS for base in type(pool).__mro__):
            # The subclass that Celery makes for each task ignores the pool that it is given.
            return sys.modules["celery.worker.request"].Request.execute_using_pool(self._request, self, **options)
        if self._begin():
            return self._request.execute_using_pool(pool, **options)
        _free_place(self._consumer.controller.semaphore)
        return None

    def apply_async(self, target: Callable[..., Any], **options: Any) -> Any:
        """Stands in for a pool of threads, so that the task does nothing unless it may begin when a thread is free."""
        def guarded(function: Callable[..., Any]) -> Callable[..., Any]:
            return lambda *arguments, **keys: function(*arguments, **keys) if self._begin() else None

        callbacks = {name: guarded(options[name]) for name in ("accept_callback", "callback") if options.get(name)}
        return self._pool.apply_async(guarded(target), **{**options, **callbacks})

    def _begin(self) -> bool:
        if self._has_begun is None:
            if self._claim.is_stopped:
                self.stop()
            self._has_begun = not (self._claim.is_stopped and self._request.revoked()) and self._claim.start()
            if not self._has_begun:
                self.forget()
        return self._has_begun

    def stop(self) -> None:
        """As `revoke` with `terminate`."""
        sys.modules["celery.worker.state"].revoked.add(self._request.id)
        try:
            self._request.terminate(self._pool)
        except (NotImplementedError, AttributeError):
            _log.warning("the task %s was cancelled, but this pool cannot terminate it", self._request.id)


def _free_place(semaphore: Any) -> None:
    """Releasing the semaphore starts the next task, which may be recalled too. So this loops, and does not recurse."""
    global _places_to_free
    _places_to_free += 1
    if _places_to_free > 1:
        return
    try:
        while semaphore is not None and _places_to_free:
            semaphore.release()
            _places_to_free -= 1
    finally:
        _places_to_free = 0


def _is_for_results(queue: str) -> bool:
    """The queues of rpc:// are named by a UUID."""
    return re.fullmatch(r"[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}", queue) is not None


class _States:
    """Messages keep only their publisher's order, so a task's state from one host can come after the result of its
    retry on another. Celery believes the last that comes."""

    def __init__(self) -> None:
        self._finished_on: collections.OrderedDict[str, str] = collections.OrderedDict()

    def is_outdated(self, message: Any, host: str) -> bool:
        """`message` is one of kombu, from that host."""
        try:
            body = serialization.loads(message.body, message.content_type, message.content_encoding,
                                       accept=_DATA_FORMATS)
        except KombuError:  # Celery decodes it, or says why it cannot
            return False
        if not isinstance(body, dict) or not isinstance(task := body.get("task_id"), str):
            return False
        if body.get("status") not in _FINAL_STATES:
            return self._finished_on.get(task, host) != host
        self._finished_on[task] = host
        if len(self._finished_on) > _FINISHED_MAX:
            self._finished_on.popitem(last=False)
        return False


def _delay_of(eta: object) -> float | None:
    """A task with a countdown waits on disk, not in a worker's memory. The worker waits for whatever is left."""
    if eta is None:
        return None
    try:
        due = datetime.datetime.fromisoformat(str(eta))
    except ValueError:
        return None
    due = due if due.tzinfo else due.replace(tzinfo=datetime.timezone.utc)  # as Celery reads it
    return min(max(0.0, due.timestamp() - time.time()), _DELAY_MAX)
