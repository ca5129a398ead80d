"""A command on many hosts.

The states and their transitions are those of docs/add-ons/REMOTE-EXECUTION.md, as in client/run/.
"""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import itertools
import math
import os
import re
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import cast

from ._ask import Answers, ask
from ._errors import _DENIALS, Error, Refused, _log
from ._protocol import _bytes_of, _to_words
from ._records import Answer
from ._run_host import _Recovery, _Rollout, _RunHost
from ._run_plan import (_KEPT_MAX, _RAN_TOPIC, _RUN_LOOK_STANDS, _RUN_LOST, _RUN_RETRY, _RUN_SERVICE_BACK, _RUN_SILENT,
                        _RUN_TOPIC, _RUN_WAIT_TIMEOUT, Result, _check_plan, _has_ended, _is_recovering, _order_of,
                        _Plan, _result_in)
from ._run_promise import _Promise, _QueuedOrder, _RunLine
from ._times import Duration, _has_passed, _seconds


class Run(Iterator[Result]):
    """One Result of each promised host, as they come; run() and run_results() make it. It goes forward only
    while it is looped over. `id` is for run_results() and `hearsay run --results`."""

    def __init__(self, run_id: str, to: str | Iterable[str] | None, path: str | None, sealed: bool = False) -> None:
        words = _to_words(to, sealed)
        self.id = run_id
        self._path = path
        self._plan = _Plan(words or [], sealed)
        self._promise = _Promise(self._plan, path)
        self._hosts = self._promise.hosts
        self._line = _RunLine(self._plan, self._promise, path)
        self._rollout: _Rollout | None = None
        self._has_begun = self._has_asked = self._is_stopped = self._has_moved = False
        self._ended: dict[str, None] = {}  # hosts whose Result has yet to be given, in order
        self._results = self._course()

    def __next__(self) -> Result:
        return next(self._results)

    def stop(self) -> None:
        """From now on the loop ends the command where it runs, and nobody begins it.

        Of run_results() with a `to` that is narrower than the run's, only on those hosts.
        """
        if not self._is_stopped and self._promise.order is not None:
            try:
                self._cancel_order(self._promise.order)
            except Refused as error:  # a full disk must not keep the running commands from being stopped
                if error.code not in ("not_saved", "cannot_write_state"):
                    raise
                self._promise.disk_error = error
                for host in self._hosts.values():
                    host.misses_cancel |= error.code == "cannot_write_state"
        elif not self._is_stopped and self._hosts:
            self._promise.await_withdrawal()
        self._is_stopped = True

    # ---- beginning and stopping

    def _begin(self) -> None:
        plan, promise = self._plan, self._promise
        self._has_begun, promise.id = True, self.id
        if plan.needs is not None:
            promise.state_needs(plan.needs)
        promise.make()
        self._adopt()
        if plan.later and not plan.is_staged():
            # Every member stores the order, so it is sealed unless it is also for hosts that are not known yet.
            is_open = promise.is_open()
            order = promise.queue(promise.audience(is_open), sealed=not is_open)
            promise.known = {key: _RunHost(key, label) for key, label in order.waiting.items()}
            for host in self._hosts.values():
                host.is_queued, host.lacks_order = not host.is_secondhand or order.is_open(), host.key in order.waiting
        elif plan.later:
            self._queue_for_offline_hosts()
        self.id = promise.id
        # With a queued order it is too late to refuse.
        self._write_record(True, may_refuse=promise.order is None)

    def _adopt(self) -> None:
        for host in self._hosts.values():
            host.refuse_at = time.monotonic() + _RUN_SERVICE_BACK

    def _queue_for_offline_hosts(self) -> None:
        """The order is addressed to no online host, because that would start at once, out of turn."""
        self._line.has_id = False  # the order, if there is one, gives the run its id
        while self._with("look"):
            collections.deque(self._round(), 0)
        offline = [host for host in self._hosts.values()
                   if host.state.status in ("off", "silent") and not host.is_secondhand]
        if offline:
            self._promise.queue([host.key for host in offline], sealed=True)
        self._line.has_id = True
        for host in offline:
            host.is_queued = True
            self._set(host, "park", host.result("later"))

    def _cancel_order(self, order: _QueuedOrder) -> None:
        promise = self._promise
        promise.refresh()
        if not promise.is_narrowed or order.is_only_for(self._hosts):
            promise.call("withdraw", message=order.id)
            return
        if not order.is_own:
            raise Refused("not_yours", "only the host that queued a run can cancel it for some of its hosts")
        if self._hosts:
            promise.call("publish", _order_of("stop", order.id), topic=f"{_RAN_TOPIC}{order.id}/stop",
                         to=list(self._hosts), lifetime=_KEPT_MAX)

    def _cancel(self, host: _RunHost) -> None:
        host.is_cancelled = True
        if host.step in ("wait", "recheck"):
            self._set(host, "done", host.result("skipped", "cancelled"))
        elif host.step == "probe" and host.recovery:
            self._set(host, "done", host.recovery.failure("stopped", "when the run was stopped"))
        elif host.step in ("start", "follow"):
            self._set(host, "stop", host.state)
        elif host.step == "look" or host.step == "done" and host.key not in self._ended:
            return  # its Result has been given
        elif host.state.status == "running":
            self._set(host, "stop", host.state)
        elif host.state.status == "later" or not self._plan.words and host.said_new:
            self._set(host, "look", host.result("asked"))

    # ---- rounds

    def _course(self) -> Iterator[Result]:
        try:
            if not self._has_begun:
                self._begin()
            for key, host in () if self._promise.is_narrowed else self._promise.known.items():
                self._promise.add(key, host.label)
            while self._ended or any(host.step != "done" for host in self._hosts.values()):
                self._let_start()
                for _ in self._round():
                    while self._ended:
                        key = next(iter(self._ended))
                        del self._ended[key]
                        yield self._hosts[key].state
            self._write_record(True)
            if self._promise.disk_error is not None:
                raise self._promise.disk_error
        finally:
            self._line.close()

    def _with(self, *steps: str) -> list[_RunHost]:
        return [host for host in self._hosts.values() if host.step in steps]

    def _round(self) -> Iterator[None]:
        """Asks each host what is due. Yields whenever one may have ended."""
        next_round = time.monotonic() + _RUN_RETRY
        yield from self._note_progress()
        self._line.read_members()
        # The record must not say "waiting" of a host that may have been told to start.
        self._write_record(bool(self._with("start")))
        self._has_moved = False
        due = {host.key: (host, host.step) for host in self._hosts.values()
               if host.step not in ("wait", "park", "done")}
        try:
            with contextlib.ExitStack() as stack:
                asked = [stack.enter_context(each) for each in self._questions([host for host, _ in due.values()])]
                self._has_asked |= bool(asked)
                for one in itertools.chain(*asked):
                    host, step = due.pop(one.host, (None, None))
                    if host is not None and host.step == step:  # else it was stopped meanwhile
                        self._take(host, one)
                        yield from self._note_progress()
        except Error as error:  # our daemon may be restarted
            if isinstance(error, Refused) and error.code in (*_DENIALS, "unknown_op", "payload_too_large"):
                raise
            # Later it may be the command itself that moves this host to another network.
            if isinstance(error, Refused) and error.code == "no_network" and self._has_begun and not self._has_asked:
                raise
        for host, step in due.values():
            if host.step == step:
                self._miss(host, "gone")
        yield from self._note_progress()
        if not self._has_moved and any(host.step != "done" for host in self._hosts.values()):
            time.sleep(max(0, next_round - time.monotonic()))

    def _note_progress(self) -> Iterator[None]:
        """The caller may leave the loop at any Result, or call stop()."""
        self._apply_stop()
        if self._ended:
            if self._line.unwritten:
                self._write_record(False)
            yield
            self._apply_stop()

    def _apply_stop(self) -> None:
        for host in self._hosts.values() if self._is_stopped else ():
            if not host.is_cancelled:
                self._cancel(host)

    def _write_record(self, waits_for_disk: bool, may_refuse: bool = False) -> None:
        try:
            self._line.write_record(waits_for_disk)
        except Error as error:
            # A full disk is no reason to refuse: the run may be meant to clean it.
            if may_refuse and not (isinstance(error, Refused) and error.code == "cannot_write_state"):
                raise
            if isinstance(error, Refused):
                self._line.unwritten.clear()
                if error.code == "not_yours":  # another user's run, which can be followed and stopped all the same
                    return
            # While the daemon is away nobody is told to start either, and the next round tries again.
            if isinstance(error, Refused) or all(host.step == "done" for host in self._hosts.values()):
                _log.warning("the record of the run %s is not up to date: %s", self.id, error)

    def _let_start(self) -> None:
        plan = self._plan
        self._apply_stop()
        if plan.at_once and self._rollout is None and not self._with("look"):
            ends_run = plan.wait_reboot or plan.mentions_reboot()  # as a reboot of this host does
            self._rollout = _Rollout(plan, self._hosts.values(), self._promise.call("key")["node"] if ends_run else "")
        is_halted = self._rollout is not None and self._rollout.is_halted()
        for host in self._with("wait"):
            if is_halted:
                self._set(host, "done", host.result("skipped", "halted"))
            elif not plan.at_once:
                self._set(host, "start", host.result("running"))
        for host in self._rollout.admit() if self._rollout else ():
            host.refuse_at = time.monotonic() + _RUN_SERVICE_BACK
            if _has_passed(host.heard_at + _RUN_LOOK_STANDS):
                self._set(host, "recheck", host.result("waiting"))
            else:
                self._set(host, "start", host.result("running"))
        if self._with("park") and (is_halted or len(self._with("park", "done")) == len(self._hosts)):
            self._release_parked(is_halted)

    def _release_parked(self, is_halted: bool) -> None:
        """A change that has halted the online hosts must not reach the others on their return."""
        is_withdrawn = False
        try:
            is_withdrawn = not self._promise.refresh()  # by another client
            if is_halted and not is_withdrawn:
                self._promise.call("withdraw", message=self.id)
                is_withdrawn = True
        except Error as error:
            if is_halted:
                _log.warning("the queued order of the run %s still stands: %s", self.id, error)
        for host in self._with("park"):
            host.is_cancelled, host.refuse_at = is_withdrawn, time.monotonic() + _RUN_SERVICE_BACK
            self._set(host, "look", host.state)

    # ---- asking

    def _questions(self, hosts: list[_RunHost]) -> Iterator[Answers]:
        due: dict[str, list[str]] = {}
        for host in hosts:
            # A host that was told to start is asked though it is offline, since that is how its return shows soonest.
            if self._line.is_online(host.key) or host.key in self._line.members and host.step != "look":
                due.setdefault("look" if host.step == "recheck" else host.step, []).append(host.key)
        for step, keys in due.items():
            # Only the answer about an unknown run says whether the host is shutting down.
            order = (self._plan.order(self.id) if step == "start" else
                     _order_of("look", os.urandom(8).hex()) if step == "probe" else
                     _order_of("wait" if step == "follow" else step, self.id))
            yield from self._questions_to(keys, order)

    def _questions_to(self, keys: list[str], order: bytes, at_once: int = 16) -> Iterator[Answers]:
        """Always sealed, since other members may relay a question and its answer."""
        for at in range(0, len(keys), at_once):
            some = keys[at:at + at_once]
            try:  # a large order may have to cross a link of 256 kbit/s
                yield ask(_RUN_TOPIC, order, to=some, timeout=_RUN_SILENT + len(order) / 32_000, path=self._path,
                          sealed=True)
            except Refused as error:
                # One that was banned or forgotten meanwhile must not cost the others. A sealed order grows with each.
                if len(some) > 1 and error.code in ("no_such_member", "payload_too_large"):
                    yield from self._questions_to(some, order, 1)
                elif error.code != "no_such_member":
                    raise

    # ---- what hosts say

    def _take(self, host: _RunHost, one: Answer) -> None:
        said = _result_in(host.key, host.label, one.payload) if one.status == "ok" else None
        if said is None:
            self._miss(host, one.status, one.text() if one.status in ("error", "nobody") else "")
            return
        host.heard_at = time.monotonic()
        if host.step == "probe":
            self._recover(host, said)
        else:
            if host.step in ("look", "recheck"):
                host.boot = str(said.fields.get("boot", ""))
                host.epoch = self._line.members.get(host.key, {}).get("epoch", 0)
            (self._hear_new if said.status == "new" else self._hear_of_command)(host, said)

    def _hear_new(self, host: _RunHost, said: Result) -> None:
        host.said_new = True
        is_looked_at, is_shutting_down = host.step in ("look", "recheck"), said.cause == "shutting_down"
        if host.is_cancelled and host.step != "stop":
            self._set(host, "stop", host.state)
        elif host.is_cancelled or not self._plan.words:
            is_deferred = host.is_queued and said.cause in ("shutting_down", "files")
            state = host.state_unheard(host.result("off" if is_deferred else "skipped"))
            if state.status == "later" and said.cause == "files" and not host.is_cancelled:
                state = host.result("later", said.cause, said.why)
            self._set(host, "done", state)
        elif is_shutting_down and (is_looked_at or host.is_queued):
            self._give_up(host, "off", said.cause, "is shutting down")
        elif host.is_queued:  # the order is on its way there
            if is_looked_at:
                self._set(host, "follow", host.result("running"))
            elif host.is_missing_for(_RUN_LOST):
                self._set(host, "done", host.result("later", "files" if said.cause == "files" else "", said.why))
        elif host.step == "start" and said.cause == "files":
            return  # it is asked again
        elif host.step == "look":
            self._set(host, "wait", host.result("waiting"))
        elif is_looked_at:
            self._set(host, "start", host.result("running"))
        else:  # it has said before that it runs: starting again might run it twice
            self._set(host, "done", host.result("lost", "", "no longer knows the run, as if it had been restored"))

    def _hear_of_command(self, host: _RunHost, said: Result) -> None:
        only_looks = not self._plan.words
        if said.status == "refused":
            if host.may_have_started:
                said = dataclasses.replace(said, status="lost")
            self._set(host, "done", host.state_unheard(said) if only_looks else said)
        elif said.status == "running":
            host.may_have_started = said.cause != "queued"
            self._set(host, "stop" if host.is_cancelled else "done" if only_looks else "follow", said)
        elif only_looks:
            self._judge_earlier(host, said)
        elif host.is_cancelled or not _Recovery.is_needed(self._plan, said, bool(self._with("wait"))):
            self._set(host, "done", said)
        else:
            host.recovery = _Recovery(self._plan, said, host.boot, host.epoch, time.monotonic())
            self._set(host, "probe", host.recovery.state())

    def _judge_earlier(self, host: _RunHost, said: Result) -> None:
        """The run's own client may have ended, or the host was offline, before its conditions were met."""
        wanted = None if self._promise.is_active or host.is_cancelled else host.open_conditions(said)
        if wanted is not None:
            has_waited = host.recorded is not None and _is_recovering(host.recorded)
            host.recovery = _Recovery(wanted, said, host.boot, host.epoch,
                                      host.recorded_at if has_waited else time.monotonic())
        self._set(host, "done" if wanted is None else "probe", host.state_heard(said))

    def _miss(self, host: _RunHost, how: str, text: str = "") -> None:
        """It has said nothing of the run. `how` is the status of an Answer."""
        plan = self._plan
        if host.step == "probe":
            self._recover(host, None)
        elif host.step not in ("look", "recheck"):
            host.may_have_started |= not host.is_queued
            # A host may reboot before it has said how the command ended.
            may_reboot = (plan.is_staged() and not host.is_cancelled and not plan.powers_off()
                          and (plan.wait_reboot or plan.mentions_reboot()))
            if host.is_missing_for(plan.wait_timeout if may_reboot else _RUN_LOST):
                self._set(host, "done", host.result("lost", "", "" if how == "nobody" else text))
        elif how == "silent":
            self._give_up(host, "silent")
        elif how == "gone":
            host.refuse_at = time.monotonic() + _RUN_RETRY + _RUN_SERVICE_BACK
            if not self._line.may_be_restarting(host.key) or host.is_missing_for(_RUN_LOST):
                self._give_up(host, "off")
        elif _has_passed(host.refuse_at):
            causes = {"stopped": ("not_running", "hearsay-handlers is not running"),
                      "no_run_table": ("no_run_table", "no file in handlers.d has a valid [[run]] table")}
            self._give_up(host, "refused", *(causes.get(text, ("", "")) if how == "nobody" else ("", text)))

    def _recover(self, host: _RunHost, said: Result | None) -> None:
        recovery = cast(_Recovery, host.recovery)
        if said is None:
            recovery.miss()
        else:
            recovery.hear(said, self._line.members.get(host.key, {}).get("epoch", 0))
        if recovery.service:
            recovery.see(*self._line.health_of(host.key, recovery.service))
        state = recovery.state()
        is_done = _has_ended(state) or not self._plan.words and not recovery.is_settling()
        self._set(host, "done" if is_done else "probe", state)

    # ---- states

    def _give_up(self, host: _RunHost, status: str, cause: str = "", why: str = "") -> None:
        self._set(host, "done", host.state_unheard(host.result(status, cause, why)))

    def _set(self, host: _RunHost, step: str, state: Result) -> None:
        is_change = host.state.status != state.status or (host.step == "done") != (step == "done")
        self._has_moved |= host.step != step
        host.step, host.state, host.missing_since = step, state, None
        if step == "done":
            self._ended[host.key] = None
        else:
            self._ended.pop(host.key, None)
        # A look at an earlier run adds only what is certain, and leaves an active run to its client.
        # A condition that is not met today may be met at the next look.
        is_final = state.status == "ok" if host.recovery else _has_ended(state) or state.cause == "cancelled"
        is_news = (host.recorded is not None and not _has_ended(host.recorded) and step == "done"
                   and not self._promise.is_active
                   and (is_final or _is_recovering(state) and not _is_recovering(host.recorded)))
        if is_change and (self._plan.words or is_news):
            self._line.unwritten.add(host.key)


def run(command: Iterable[str | bytes], *, to: str | Iterable[str] | None = None, timeout: Duration | None = None,
        later: Duration | None = None, at_once: int | str | None = None, path: str | None = None, sealed: bool = False,
        pause: Duration = 0, max_failures: int | str = 0, wait_reboot: bool = False, wait_healthy: str | None = None,
        wait_timeout: Duration = _RUN_WAIT_TIMEOUT, stdin: bytes | str = b"", script: bytes | str = b"",
        chdir: str | None = None, env: Mapping[str, str] | None = None, needs: Iterable[str] | None = None) -> Run:
    """Runs a program with its words, without a shell, once on each host that allows it: on all, or on
    those that `to` names as for Client.publish(). Loop over what it returns, or make a list of it. Every
    selected host has one Result, also if it is offline, and the daemon records them for Client.runs().

    It is ended after `timeout` seconds. Hosts that are off run it if they are back within `later`
    seconds, an hour to 30 days. The command and its output are encrypted end to end, except a command for later
    whose `to` is all hosts or has a tag or role. With `sealed`, `to` is as for Client.publish(), no host logs the
    arguments, and only this host gets the results. It gets `stdin`, starts in `chdir` and has `env` too; a `script`
    runs in place of the first word.

    It runs only with the versions of the shared files `needs` that this host offers now. Without `needs`, a run for
    later depends on all that this host offers; with an empty list, on none.

    With `at_once`, a number or "25%", so many run it at a time, with a `pause` of seconds between batches,
    until more than `max_failures` have failed. With `wait_reboot` a host is done when it has rebooted, and
    with `wait_healthy` when that service is healthy; it has failed if that takes `wait_timeout` seconds.
    """
    if isinstance(command, (str, bytes)):
        raise TypeError(f'run() takes a list of words; with a shell: ["sh", "-c", {command!r}]')
    timeout, later, pause, wait_timeout = _seconds(timeout), _seconds(later), _seconds(pause), _seconds(wait_timeout)
    begun = Run(os.urandom(8).hex(), to, path, sealed)
    plan = begun._plan
    if needs is not None:
        plan.needs = [needs] if isinstance(needs, str) else [os.fspath(name) for name in needs]
    plan.words = [os.fsencode(word) for word in command]
    plan.script, plan.input = _bytes_of(script), _bytes_of(stdin)
    plan.later, plan.at_once, plan.max_failures, plan.pause = later, at_once, max_failures, pause
    plan.wait_reboot, plan.service, plan.wait_timeout = wait_reboot, wait_healthy or "", wait_timeout
    plan.head = {key: value for key, value in {
        "timeout": math.ceil(timeout or 0), "script": len(plan.script), "stdin": len(plan.input),
        "chdir": chdir and os.fspath(chdir), "env": dict(env or {}), "reboots": wait_reboot,
        "wait": plan.conditions(), "sealed_by_default": not sealed}.items() if value}
    if any(limit is not None and limit <= 0 for limit in (timeout, wait_timeout)):
        raise ValueError("`timeout` and `wait_timeout` are more than 0")
    _check_plan(plan)
    if later or sealed:  # the id of the one, and the recipients of the other, are fixed on return
        try:
            begun._begin()
        finally:
            begun._line.close()
    return begun


def run_results(run_id: str, *, to: str | Iterable[str] | None = None, path: str | None = None,
                sealed: bool = False) -> Run:
    """How an earlier run stands now, on all of its hosts or on those of `to`. One that another host has
    started needs its `to` again, unless it was for later.

    With `sealed`, `to` is resolved as for Client.publish(). A sealed run is found without it too.
    """
    if not re.fullmatch("[0-9a-f/]{6,40}", run_id):
        raise ValueError(f"{run_id!r} is not the id of a run")
    found = Run(run_id, to, path)
    found._plan.sealed = sealed
    found._promise.find(run_id)
    found.id, found._has_begun = found._promise.id, True
    found._adopt()
    return found
