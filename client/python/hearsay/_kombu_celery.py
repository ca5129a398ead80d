"""What the transport has to know of Celery, beyond kombu's interface. Other users of kombu need no Celery."""
from __future__ import annotations

import collections
import datetime
import re
import sys
import time
from typing import Any

from ._errors import _log
from ._jobs import _DELAY_MAX

_STATE = re.compile(rb'\{"task_id": "([^"]+)", "status": "([^"]+)"')  # how a message of rpc:// begins
_FINAL_STATES = (b"SUCCESS", b"FAILURE", b"REVOKED")
_FINISHED_MAX = 4096  # a guess at the results of one thread while a lost message is repaired


def _prepare_worker(driver: str) -> None:
    # In this step a new worker learns from the others what is revoked. It needs only remote control.
    if mingle := sys.modules.get("celery.worker.consumer.mingle"):
        mingle.Mingle.compatible_transports.add(driver)
        sys.modules["celery.signals"].task_received.connect(_note_received)


def _note_received(sender: Any, request: Any, **_: Any) -> None:
    if note := getattr(request.message.channel, "note_task", None):  # the worker may have another transport
        note(request.message.delivery_tag, _Task(request, sender.pool))


def _obey_signals() -> None:
    """Raises if the worker has been told to shut down."""
    sys.modules["celery.worker.state"].maybe_shutdown()


class _Task:
    """One that a worker has received. kombu cannot tell whether it is prefetched or running."""

    def __init__(self, request: Any, pool: Any) -> None:
        self._request, self._pool = request, pool

    def has_begun(self) -> bool:
        """The prefork pool gets a task when a process is free, and hears of its start a moment later."""
        return bool(self._request.time_start or
                    self._pool.uses_semaphore and getattr(self._request, "_apply_result", None))

    def stop(self) -> None:
        """As `revoke` with `terminate`."""
        sys.modules["celery.worker.state"].revoked.add(self._request.id)
        try:
            self._request.terminate(self._pool)
        except (NotImplementedError, AttributeError):
            _log.warning("the task %s was cancelled, but this pool cannot terminate it", self._request.id)


def _is_for_results(queue: str) -> bool:
    """The queues of rpc:// are named by a UUID."""
    return re.fullmatch(r"[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}", queue) is not None


class _States:
    """Messages keep only their publisher's order, so a task's state from one host can come after the result of its
    retry on another. Celery believes the last that comes."""

    def __init__(self) -> None:
        self._finished_on: collections.OrderedDict[bytes, str] = collections.OrderedDict()

    def is_outdated(self, body: object, host: str) -> bool:
        if not isinstance(body, bytes) or not (found := _STATE.match(body)):
            return False
        task, state = found.groups()
        if state not in _FINAL_STATES:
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
