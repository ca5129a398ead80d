"""A worker's side of the local API: the jobs that it holds, over one connection after the other."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import itertools
import math
import operator
import threading
import time
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from ._connection import _READABLE, _RETRY_PAUSE, _this_process
from ._errors import Closed, Error, Refused, _log
from ._feed import _Feed
from ._protocol import ANSWER_TIMEOUT, PUBLISH_MAX, _line_of, _refusal_in
from ._subscriptions import _messages_in
from ._times import Duration, _deadline, _has_passed, _seconds

if TYPE_CHECKING:
    from ._jobs import Job

_LEAVE_TIMEOUT = 5.0  # seconds for the daemon to answer the last confirmations
_LOOK_PAUSE = 0.005   # seconds between two looks at replies, which another thread may be reading
_RECALL_LAG = 0.001   # seconds for which a recall may lie unread; to look before each short job would slow it down
_LIMIT_MAX = 8192
_TIMEOUT_DEFAULT = 30.0  # the daemon's
_PARKING_MAX = 60.0      # seconds for which a daemon that stops has a job kept for its worker
_RUN_MAX_OF_QUEUE = 3600.0  # as in the other libraries


@dataclasses.dataclass
class _Claim:
    """One delivery of a job to a worker."""

    worker: _Worker | None
    job: str = ""  # its id
    on_stop: Callable[[], object] | None = None  # any thread may call it
    deadline: float | None = None  # of its extension, from when the program has got it
    on_recall: Callable[[], object] | None = None  # likewise, when it has been handed back
    is_settled: bool = False
    is_started: bool = False    # the program has got it, so a recall leaves it alone
    is_recalled: bool = False   # the daemon wants it back unless it has started
    is_stopped: bool = False    # by `queue cancel --stop`
    is_lost: bool = False       # the daemon no longer counts it as this worker's
    is_abandoned: bool = False  # the program has seen that it is cancelled, and may have stopped halfway

    def is_overdue(self) -> bool:
        return _has_passed(self.deadline)

    def is_cancelled(self) -> bool:
        has_lapsed = False
        if self.worker is not None and self.worker._is_ours():  # after a fork only the parent can know
            self.worker._catch_up()
            has_lapsed = self.worker._has_lapsed()
        self.is_abandoned |= has_lapsed or self.is_lost or self.is_stopped or self.is_overdue()
        return self.is_abandoned

    def postpone(self) -> None:
        """For a job that waits in a further queue of this library. It can be recalled until start() is called."""
        if self.worker is not None:
            self.worker._postpone(self)

    def start(self) -> bool:
        """False: it has been handed back or lost, and must not run."""
        with self.worker._lock if self.worker is not None else threading.RLock():
            self.is_started |= not (self.is_settled or self.is_lost)
            return self.is_started

    def send(self, request: dict[str, Any]) -> None:
        if not self.is_settled and (self.worker is None or not self.worker._send_for(self, request)):
            _log.warning("the job %s may be repeated: its connection has ended", request["message"])

    def __reduce__(self) -> tuple[Any, ...]:
        """A job can be pickled for another process, which cannot settle it."""
        return _Claim, (None, self.job, None, self.deadline)


class _Order(NamedTuple):
    """The event `job_recalled`, or `job_cancelled` if it `stops` the job."""

    job: str
    stops: bool


class _Worker(_Feed["Job"]):
    """The jobs of a queue outlive a connection. The worker names them when it joins again, and repeats the requests
    that got no reply. While the program is busy, a thread reads and connects for it."""

    def __init__(self, request: dict[str, Any], path: str | None, run_max: Duration | None = None) -> None:
        run_max = _seconds(run_max)
        if run_max is not None and not run_max >= 0:
            raise ValueError(f"`run_max` is 0 or more seconds, not {run_max}")
        self._is_queue = "queue" in request
        self._title = f"the queue {request['queue']}" if self._is_queue else f"the group {request['group']}"
        self._run_max = run_max if run_max is not None else _RUN_MAX_OF_QUEUE if self._is_queue else 0.0
        # The unsettled ones. A job that the program has dropped is neither extended nor resumed.
        self._claims: weakref.WeakValueDictionary[str, _Claim] = weakref.WeakValueDictionary()
        self._unsettled: set[str] = set()  # their ids, with the dropped ones
        self._waiting: collections.OrderedDict[str, Job] = collections.OrderedDict()  # the program has not got them
        self._unanswered: dict[int, dict[str, Any]] = {}  # by request id
        self._stopped: collections.deque[str] = collections.deque(maxlen=_LIMIT_MAX)  # no result of these matters
        self._numbers = itertools.count()
        self._to_resume: list[str] = []
        self._owner = _this_process()
        self._keeper: threading.Thread | None = None
        self._failure: Error | None = None  # what has ended it while the program was not reading
        self._on_change: Callable[[], None] = lambda: None  # it has lost the daemon, or has joined
        self._is_joined = self._is_leaving = False
        self._has_places = False  # this library starts the jobs, up to the limit at once, and answers for each
        self._starts = ""  # otherwise how the program's loop takes them (API.md); empty: the daemon's default
        self._looked_at = -math.inf  # for recalls
        self._may_repeat = False  # it has lost jobs while it was leaving
        super().__init__(request, self._jobs_in, path, ANSWER_TIMEOUT, True)

    def drain(self) -> None:
        """Takes no more jobs and ends the loop, from any thread or signal handler. Unlike after close(), the
        jobs at hand can still be confirmed, so that none is repeated."""
        if not self._is_leaving:
            self._is_leaving = True
            self._send({"op": "unsubscribe"})

    def set_limit(self, limit: int) -> None:
        """Changes how many unconfirmed jobs this worker holds. Those that it has stay."""
        if not isinstance(limit, int) or not 1 <= limit <= _LIMIT_MAX:
            raise ValueError(f"`limit` is from 1 to {_LIMIT_MAX}, not {limit}")
        with self._lock:
            self._request["limit"] = limit
            if not self._is_leaving:
                self._send({"op": "subscribe"})

    # ---- requests

    def _send_for(self, claim: _Claim, request: dict[str, Any]) -> bool:
        """False: it is too late for that."""
        if not self._is_ours():
            return False
        job = request["message"]
        with self._lock:
            # A success counts even if the job has gone to another worker.
            is_in_time = not claim.is_lost or request["op"] == "confirm" and self._is_queue and self._is_open
            if is_in_time:
                self._send(request)
            if request["op"] != "extend":
                claim.is_settled = True
                if self._claims.get(job) is claim or request["op"] == "confirm" and is_in_time and job in self._waiting:
                    self._forget(job)
        return is_in_time

    def _send(self, request: dict[str, Any]) -> None:
        """Now, or once the worker has joined."""
        if self._is_ours():
            with self._lock:
                number = next(self._numbers)
                line = self._line_for(number, request)
                self._unanswered[number] = request
                if self._is_joined:
                    self._write(line)

    def _line_for(self, number: int, request: dict[str, Any]) -> bytes:
        return _line_of({**(self._request if request["op"] == "subscribe" else {}), **request, "id": number})

    def _note_asking(self) -> None:
        """A loop that asks for a job while it has one runs both at once, or has dropped the first."""
        has_job = len(self._unsettled) > len(self._waiting)
        starts = "on_arrival" if has_job else "one_by_one"
        if self._starts not in (starts, "on_arrival", "in_order") and (has_job or self._request["limit"] > 1):
            self._starts = starts
            self._tell_starts()

    def _note_prefetching(self) -> None:
        """The program's loop only passes its jobs on, to something that starts them when it has room."""
        with self._lock:
            self._starts = "in_order"
            self._tell_starts()

    def _tell_starts(self) -> None:
        """It is a request of its own, since a daemon of 0.6.0 refuses it."""
        if self._starts and not self._is_leaving:
            self._send({"op": "subscribe", "starts": self._starts})

    def _write(self, line: bytes) -> None:
        if (connection := self._connection) is not None:
            try:
                connection.send_beside_reader(line, self._timeout)
            except BaseException:  # half of it is on its way
                connection.end()
                raise

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if "id" not in reply:
            self._note_join_reply(reply)
            return
        if self._is_queue and reply.get("error", {}).get("code") == "leaving":
            return  # the next daemon gets it
        request = self._unanswered.pop(reply["id"], None)
        if request is None or reply["ok"] or "starts" in request or request.get("message") in self._stopped:
            return
        _log.warning("a job of %s may be repeated: %s", self._title, _refusal_in(reply))

    def _await_replies(self, timeout: float) -> None:
        deadline = _deadline(timeout)
        while self._catch_up() and self._unanswered and not _has_passed(deadline):
            self._wait_briefly()

    def _wait_briefly(self) -> None:
        if self._is_joined and (connection := self._connection) is not None:
            connection.wait(_READABLE, _deadline(_LOOK_PAUSE))
        else:
            time.sleep(_RETRY_PAUSE / 4)

    # ---- joining

    def _is_ours(self) -> bool:
        """After a fork the jobs are the parent's, unless that has left its connection to this process."""
        if self._owner != _this_process() and (connection := self._connection) is not None and connection.is_ours():
            self._owner = _this_process()
        return self._owner == _this_process()

    def _connect(self) -> None:
        if not self._is_ours():
            self._owner, self._is_joined = _this_process(), False
            for claim in list(self._claims.values()):
                claim.worker = None
            self._lose_all()
        self._unanswered = self._unanswered_results()
        self._to_resume = list(dict.fromkeys([*(each["message"] for each in self._unanswered.values()), *self._claims]))
        self._unsettled = set(self._claims)
        super()._connect()
        self._tell_starts()
        if self._is_leaving:
            self._send({"op": "unsubscribe"})

    def _unanswered_results(self) -> dict[int, dict[str, Any]]:
        return {number: each for number, each in list(self._unanswered.items()) if each["op"] in ("confirm", "release")}

    def _request_now(self) -> dict[str, Any]:
        request: dict[str, Any] = {**self._request, "recall": True}
        if self._is_queue:
            request["resume"] = self._to_resume[:PUBLISH_MAX]  # more may not fit into a line
        return request

    def _is_put_off(self, reply: dict[str, Any]) -> bool:
        """Also at first, while the host cannot tell yet whether the queue exists."""
        if "id" in reply or reply.get("error", {}).get("code") != "busy":
            return super()._is_put_off(reply)
        self._lose(_refusal_in(reply), math.inf)
        return True

    def _give_up_opening(self) -> None:
        if not isinstance(self._trouble, Refused):  # a host may take any time to catch up
            super()._give_up_opening()

    def _note_join_reply(self, reply: dict[str, Any]) -> None:
        super()._note_reply(reply)
        self._lose_jobs(set(self._to_resume[:PUBLISH_MAX]).difference(reply.get("resumed", ())))
        del self._to_resume[:PUBLISH_MAX]
        if self._to_resume:
            self._write(_line_of(self._request_now()))
            return
        self._on_change()  # before anybody acts on the join
        self._is_joined = True
        for number, request in list(self._unanswered.items()):
            self._write(self._line_for(number, request))
        self._on_change()

    def _disconnect(self) -> None:
        self._is_joined = False
        super()._disconnect()
        if not (self._is_queue and self._is_open):
            self._lose_all()
        self._on_change()

    def _parking_time(self) -> float:
        return float(max(min(self._request.get("timeout", _TIMEOUT_DEFAULT), _PARKING_MAX),
                         self._request.get("grace", 0.0)))

    def _has_lapsed(self) -> bool:
        """The daemon has been away for so long that other hosts take this worker's jobs."""
        return self._trouble is not None and _has_passed(self._lost_at + self._parking_time())

    def _lose_all(self) -> None:
        self._may_repeat |= self._is_leaving and bool(self._unsettled or self._unanswered_results())
        self._unanswered = {}
        self._lose_jobs(set(self._unsettled))

    def _lose_jobs(self, jobs: set[str]) -> None:
        for job in jobs:
            if claim := self._claims.get(job):
                claim.is_lost = True
            self._forget(job)
        for number, request in list(self._unanswered.items()):  # these could hit a later delivery
            if request["op"] != "confirm" and request.get("message") in jobs:
                self._unanswered.pop(number, None)

    def _forget(self, job: str) -> None:
        self._claims.pop(job, None)
        self._waiting.pop(job, None)
        self._unsettled.discard(job)

    # ---- reading

    def _job_of(self, line: dict[str, Any], payload: bytes) -> Job:
        raise NotImplementedError

    def _jobs_in(self, line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
        kind = line.get("event")
        if kind in ("job_failed", "job_expired"):
            _log.warning("%s: %s has not done %d job(s), such as %s of %r%s",
                         kind, self._title, line.get("count", 1), line.get("message"), line.get("text"),
                         f"; {line['why']}" if "why" in line else "")
        if kind in ("job_recalled", "job_cancelled"):
            return [_Order(line["id"], kind == "job_cancelled")]
        return [self._job_of(line, payloads[0])] if kind == "message" else _messages_in(line, payloads)

    def _collect(self) -> None:
        """Handles all that has come, so that no reply or cancellation waits behind a job."""
        taken: list[Any] = []
        try:
            while super()._take(taken, False):
                if not isinstance(item := taken[0], _Order):
                    self._note_job(item)
                elif item.stops:
                    self._note_stopped(item.job)
                else:
                    self._note_recalled(item.job)
                taken.clear()
        except Error:
            raise
        except BaseException:  # of a signal handler
            super()._put_back(taken)
            raise
        while self._is_leaving and self._take_oldest(taken):
            taken.pop().release()

    def _take_oldest(self, taken: list[Any]) -> bool:
        """Moves a waiting job to `taken` in one instruction. A signal handler can run between any two, and raise
        or close this worker."""
        try:
            taken.extend(map(operator.itemgetter(1), map(self._waiting.popitem, (False,))))
        except KeyError:
            return False
        return True

    def _note_job(self, job: Job) -> None:
        if job.repeat and {"op": "confirm", "message": job.id} in self._unanswered.values():
            return  # it has crossed its confirmation
        self._claims[job.id], self._waiting[job.id] = job._claim, job
        self._unsettled.add(job.id)

    def _note_stopped(self, job: str) -> None:
        if claim := self._claims.get(job):
            claim.is_stopped = True
            self._stopped.append(job)
            if claim.on_stop is None:
                self._note_recalled(job)
            else:
                claim.on_stop()

    def _note_recalled(self, job: str) -> None:
        if claim := self._claims.get(job):
            claim.is_recalled = True
            self._hand_back_if_recalled(claim)

    def _postpone(self, claim: _Claim) -> None:
        with self._lock:
            claim.is_started = False
            self._hand_back_if_recalled(claim)

    def _hand_back_if_recalled(self, claim: _Claim) -> None:
        if claim.is_recalled and not (claim.is_started or claim.is_settled):
            self._send_for(claim, {"op": "release", "message": claim.job, "failed": False})
            if claim.on_recall is not None:
                claim.on_recall()

    def _look_for_recalls(self) -> None:
        """They come behind the jobs that wait, and nobody may have read while the program was busy."""
        if self._waiting and time.monotonic() >= self._looked_at + _RECALL_LAG:
            while (connection := self._connection) and connection.wait(_READABLE, 0.0):
                self._read(math.inf)
                self._collect()
            self._looked_at = time.monotonic()

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        with self._lock if self._process == _this_process() else self._new_lock():
            if self._failure is not None:
                raise self._failure
            if self._is_ours():
                self._collect()
                self._look_for_recalls()
            if self._is_leaving:
                raise Closed("this worker has been drained")
            if self._is_joined and self._is_ours():  # until then, the jobs that wait may be another worker's
                if not (wants_reply or self._has_places):
                    self._note_asking()
                if wants_reply:
                    taken.append(True)
                elif self._waiting and self._take_oldest(taken):
                    taken[0]._claim.is_started = True
            return bool(taken)

    def _put_back(self, taken: list[Any]) -> None:
        with self._lock:
            if taken and (job := taken.pop()) is not True and not job._claim.is_lost:
                self._waiting[job.id] = job
                with contextlib.suppress(KeyError):  # close() has forgotten it meanwhile
                    self._waiting.move_to_end(job.id, last=False)
                self._postpone(job._claim)

    def _catch_up(self) -> bool:
        """Reads or connects, without waiting, for a program that is busy. False: no reply can come."""
        with self._lock:
            # Whoever waits for a job reads itself, and would not wake for what is read here.
            if self._is_open and not self._receivers and (self._connection is not None or self._needs_daemon()):
                try:
                    self._collect()
                    self._read(math.inf)
                    self._collect()
                except Error as error:
                    self._failure = error if self._lost else None
            return self._is_open and (self._connection is not None or self._needs_daemon())

    def _needs_daemon(self) -> bool:
        return bool(self._claims or self._unanswered_results())

    # ---- while jobs run

    def _hand(self, item: Any, who: Any) -> Any:
        if item is not True and (self._run_max or self._is_queue):
            item._claim.deadline = _deadline(self._run_max or None)
            if self._keeper is None or not self._keeper.is_alive():  # as after a fork
                self._keeper = threading.Thread(target=self._keep_until_closed, name="hearsay.worker", daemon=True)
                self._keeper.start()
        return item

    def _keep_until_closed(self) -> None:
        period = min(self._request.get("timeout", _TIMEOUT_DEFAULT), _TIMEOUT_DEFAULT) / 3
        next_extension = _deadline(period)
        while self._is_open and self._is_ours():  # a green thread outlasts a fork
            self._catch_up()
            if self._is_joined and _has_passed(next_extension):
                next_extension = _deadline(period)
                with self._lock, contextlib.suppress(Error):  # whoever reads will find that
                    self._extend()
            time.sleep(min(period, _RETRY_PAUSE))

    def _extend(self) -> None:
        """Jobs that wait here behind a running one are extended too, unless that one seems to hang."""
        claims = {job: claim for job in list(self._unsettled) if (claim := self._claims.get(job))}
        running = [claim for claim in claims.values() if claim.deadline is not None]
        makes_progress = running and not any(claim.is_overdue() for claim in running)
        due = [job for job, claim in claims.items()
               if not claim.is_stopped and (makes_progress if claim.deadline is None else not claim.is_overdue())]
        for at in range(0, len(due), PUBLISH_MAX):
            self._send({"op": "extend", "messages": due[at:at + PUBLISH_MAX]})

    def _end(self, is_in_order: bool) -> None:
        """Leaves in order also after an exception, so that only the jobs at hand are repeated."""
        try:
            if not self._is_ours():
                return
            self.drain()
            self._await_replies(_LEAVE_TIMEOUT)
            if self._trouble is not None and self._unanswered_results():  # the daemon may be restarting
                self._await_replies(self._lost_at + min(self._parking_time(), _PARKING_MAX) - time.monotonic())
            if self._may_repeat or self._unsettled or self._unanswered_results():
                _log.warning("jobs of %s may be repeated: not all were confirmed", self._title)
        finally:
            self.close()
