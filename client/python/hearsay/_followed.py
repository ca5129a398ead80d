"""What a durable subscription has given out, and which of that is finished."""
from __future__ import annotations

import collections
import itertools
import sys
import threading
import time
from typing import Any

from ._errors import _log
from ._protocol import _is_transient

_LIFETIME_MAX = 3600.0    # seconds; no message lives longer
_UNFINISHED_MAX = 8192    # messages; the daemon sends so many and waits
_FINISHED_AT_ONCE = 256   # messages; far fewer
_FINISHED_AFTER = 0.01    # seconds, then fewer are told: it bounds the work that a crash repeats
_CONFIRMS_MAX = 768       # without an answer; the daemon hurries from 512 on, and reads none beyond 1,024
_CONFIRMS_WHEN_DUE = 8    # beyond that, each _FINISHED_AFTER: the daemon answers within a second


class _Followed:
    """What a reader with a name has got, so that the daemon hears what is finished and nothing is
    given out twice, whatever the daemon remembers."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._given: dict[str, tuple[bool, float]] = {}  # whether it is finished, and since when
        self._received: collections.deque[str] = collections.deque()  # and not confirmed
        self._untold = 0  # how many of those are finished, at most
        self._asked: dict[str, tuple[dict[str, Any], list[str]]] = {}  # under way, by their ids
        self._requests = 0
        self._due_at = 0.0  # from then on even a few finished messages are confirmed
        self.gap = 0  # the number of the last gap that the program has had, until it is confirmed
        self._in_hand: dict[Any, list[str]] = {}  # of each thread or task
        self._last_task: Any = None  # that has asked, until it has ended
        self._handed_on: list[str] = []  # by tasks that have returned

    def begin_anew(self) -> None:
        """The daemon sends again what it does not know to be finished."""
        self._received.clear()
        self._asked.clear()
        oldest = time.monotonic() - _LIFETIME_MAX
        self._given = {message: known for message, known in self._given.items()
                       if not known[0] or known[1] > oldest}

    def receive(self, message: str) -> bool:
        """False: it has been given out before."""
        self._received.append(message)
        if message in self._given:
            self._untold += 1
            return False
        self._given[message] = False, 0.0
        if len(self._received) - self._untold == _UNFINISHED_MAX:
            _log.warning("%d messages of %s are not finished, and no more come until they are or "
                         "this program is started again", _UNFINISHED_MAX, self.name)
        return True

    def take_gaps(self) -> list[dict[str, Any]]:
        """The request that confirms the gaps, if one has come since the last call."""
        gap, self.gap = self.gap, 0
        return [{"op": "confirm", "id": "gaps", "gap": gap, "name": self.name}] if gap else []

    def hand(self, message: str, who: Any) -> None:
        if not isinstance(who, int):
            self._last_task = who
            if who not in self._in_hand:
                who.add_done_callback(self._note_end)
        self._in_hand.setdefault(who, []).append(message)

    def _note_end(self, task: Any) -> None:
        """What a task had that failed or was cancelled stays unfinished."""
        messages = self._in_hand.pop(task, [])
        if self._last_task is task:
            self._last_task = None
        if _has_returned(task):
            self._handed_on += messages

    def put_back(self, message: str, who: Any) -> None:
        if self._received and self._received[-1] == message:
            self._given.pop(self._received.pop(), None)
        self._in_hand.get(who, []).clear()

    def finish(self, who: Any) -> None:
        """What this thread or task has, and what tasks had that have returned."""
        task = self._last_task
        if task is not None and task.done():  # whoever awaits it may run before its callbacks
            self._note_end(task)
        for messages in self._in_hand.get(who), self._handed_on:
            while messages:
                self._given[messages[-1]] = True, time.monotonic()
                self._untold += 1
                messages.pop()

    def has_finished(self, at_least: int) -> bool:
        """Whether there are so many to confirm, or any some time after the last."""
        return self._untold > 0 and (time.monotonic() >= self._due_at
                                     or self._untold >= at_least and len(self._asked) < _CONFIRMS_MAX)

    def take_finished(self, under_way_max: float = _CONFIRMS_MAX) -> list[dict[str, Any]]:
        """Requests that confirm them."""
        if self._untold == 0:
            return []
        if time.monotonic() >= self._due_at:  # the answers to those under way may only be waiting behind a backlog
            under_way_max = max(under_way_max, len(self._asked) + _CONFIRMS_WHEN_DUE)
        self._due_at = time.monotonic() + _FINISHED_AFTER
        in_row = list(itertools.takewhile(self._is_finished, self._received))
        requests = [self._request_for(in_row)] if in_row else []
        rest: collections.deque[str] = collections.deque()
        # One that takes long must not hold up what the daemon sends.
        for message in itertools.islice(self._received, len(in_row), None):
            if len(self._asked) < under_way_max and self._is_finished(message):
                requests.append(self._request_for([message], alone=True))
            else:
                rest.append(message)
        self._received = rest
        self._untold = sum(map(self._is_finished, rest))
        return requests

    def under_way(self) -> list[dict[str, Any]]:
        return [request for request, _ in self._asked.values()]

    def _is_finished(self, message: str) -> bool:
        return self._given.get(message, (True,))[0]

    def _request_for(self, messages: list[str], **keys: bool) -> dict[str, Any]:
        self._requests += 1
        request: dict[str, Any] = {"op": "confirm", "id": f"confirm-{self._requests}",
                                   "message": messages[-1], "name": self.name, **keys}
        self._asked[request["id"]] = request, messages
        return request

    def note_reply(self, reply: dict[str, Any]) -> bool:
        """False: it answers something else."""
        if not str(reply.get("id", "")).startswith("confirm-"):
            return False
        if _is_transient(reply):  # it stays under way, for the next confirm() or connection
            return True
        # Else the daemon was restarted meanwhile, and sends them again.
        is_known = reply["ok"] or reply["error"]["code"] != "no_such_message"
        for message in self._asked.pop(reply["id"], ({}, []))[1]:
            if is_known:
                self._given.pop(message, None)
        return True


def _who() -> Any:
    """The task that runs, or else the number of the thread."""
    asyncio = sys.modules.get("asyncio")
    try:
        return asyncio and asyncio.current_task() or threading.get_ident()
    except RuntimeError:
        return threading.get_ident()


def _has_returned(task: Any) -> bool:
    """Of one that is done. Only one that has raised has a stack then; to ask for its exception would
    keep asyncio from reporting it."""
    was_cancelled = task.cancelled() or hasattr(task, "cancelling") and task.cancelling()
    return not was_cancelled and not task.get_stack(limit=1)
