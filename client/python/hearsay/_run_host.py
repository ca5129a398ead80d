"""A command on many hosts: the state of one host, and whose turn it is."""
from __future__ import annotations

import base64
import dataclasses
import re
import time
from collections.abc import Iterable
from typing import Any

from ._records import _time_of
from ._run_plan import (_KEPT_MAX, _RUN_SETTLE_AFTER_MENTION, _RUN_WAIT_TIMEOUT, Result, _has_ended, _is_recovering,
                        _Plan, _quota_of, _result_in)
from ._times import _has_passed


@dataclasses.dataclass
class _RunHost:
    """A host of a run. `step` is what the initiator does next: as Step in client/run/host.h."""

    key: str
    label: str
    step: str = "look"
    word: str = ""  # that addresses a queued order to it, and after a reinstall to its new key
    # What this host knows without asking it.
    recorded: Result | None = None
    reported: Result | None = None
    has_sealed_report: bool = False  # which only the host that queued the order can read
    is_queued: bool = False    # an order that still stood is addressed to it
    lacks_order: bool = False  # it has not acknowledged that
    is_reinstalled: bool = False
    is_secondhand: bool = False  # only other hosts have seen it, so no order names its key
    conditions: dict[str, Any] = dataclasses.field(default_factory=dict)  # of the run
    recorded_at: float = 0.0
    is_cancelled: bool = False
    misses_cancel: bool = False  # the daemon could not store the cancellation of the queued order
    # What it has said.
    said_new: bool = False
    may_have_started: bool = False  # then a refusal only hides how it went
    boot: str = ""
    epoch: int = 0
    recovery: _Recovery | None = None
    heard_at: float = 0.0
    refuse_at: float = 0.0  # until then, its handlers may be restarting
    missing_since: float | None = None

    def __post_init__(self) -> None:
        self.state = self.result("asked")

    def result(self, status: str, cause: str = "", why: str = "") -> Result:
        return Result(self.key, self.label, status, why=why, cause=cause)

    def is_busy(self) -> bool:
        return self.step in ("recheck", "start", "follow", "stop", "probe")

    def is_missing_for(self, seconds: float) -> bool:
        self.missing_since = self.missing_since or time.monotonic()
        return _has_passed(self.missing_since + seconds)

    def open_conditions(self, said: Result) -> _Plan | None:
        """What it has yet to be seen to meet, after this result of an earlier run."""
        wanted = self.conditions or said.fields.get("wait")  # a host without the record has them from the report
        if not isinstance(wanted, dict) or self.recorded and _has_ended(self.recorded):
            return None
        timeout = wanted.get("timeout")
        plan = _Plan([], False, wait_reboot=wanted.get("reboot") is True, service=str(wanted.get("healthy") or ""),
                     wait_timeout=min(timeout, _KEPT_MAX) if isinstance(timeout, int) else _RUN_WAIT_TIMEOUT)
        return plan if plan.conditions() and _Recovery.is_needed(plan, said, False) else None

    def state_heard(self, said: Result) -> Result:
        """Only the record knows whether the host came back afterwards, and it outlasts the host's report."""
        known = self.recorded
        if self.reported and not said.output:
            said = dataclasses.replace(said, output=self.reported.output)
        if known and _is_recovering(known):
            return known
        if wanted := self.open_conditions(said):
            return self.result("rebooting" if wanted.wait_reboot else "checking")
        if not known or not _has_ended(known) or known.status == said.status and said.cause != "forgotten":
            return said
        return dataclasses.replace(known, output=said.output, head=said.head)

    def state_unheard(self, seen: Result) -> Result:
        """`seen` is what happened instead of an answer about the run."""
        known = self.recorded
        is_away = seen.status in ("off", "silent")
        if self.reported:
            return self.state_heard(self.reported)
        if known and known.status in ("ok", "failed", "rebooting", "checking"):
            return known
        if seen.status == "skipped" and self.is_reinstalled:
            return self.result("skipped", "replaced", "was reinstalled, and the order has not passed to its new key; "
                               "`hearsay network accept` passes on an order that has a tag or role, and a sealed one "
                               "has to be queued again")
        if seen.status == "skipped":  # the record may know why
            return known if known and known.status == "refused" and not self.is_queued else seen
        if is_away and known and known.status in ("skipped", "refused"):
            return known
        if self.is_queued and (is_away or self.is_cancelled and self.misses_cancel):
            return self._state_queued()
        if self.is_cancelled and known and known.status in ("asked", "waiting"):
            return self.result("silent", "", "could not be told to stop, and the run's client may still start it")
        if known and known.status in ("running", "lost"):
            return dataclasses.replace(known if is_away else seen, status="lost")
        return known if is_away and known and known.status == "off" else seen

    def _state_queued(self) -> Result:
        if self.has_sealed_report:
            return self.result("lost", "hidden", "has reported, but only the host that queued the run can read that")
        if not self.is_cancelled:
            return self.result("later")
        if self.misses_cancel:
            return self.result("later", "not_cancelled", "may still get the order, since its cancellation could not be "
                                                         "stored; stop the run again")
        if self.lacks_order:
            return self.result("skipped", "cancelled")
        return self.result("lost", "cancelled", "had the order when it went offline, and may have started it by then")


class _Recovery:
    """Decides when a host is in service again after its command: `reboot` exits before anything has stopped."""

    @staticmethod
    def is_needed(plan: _Plan, result: Result, others_wait: bool) -> bool:
        if result.status == "ok":
            return not (plan.powers_off() and plan.is_power_command()) and bool(
                plan.must_reboot() or plan.service or plan.at_once and others_wait)
        if result.status != "failed" or not plan.is_staged():
            return False
        # A shutdown often kills the command that has asked for it. Any other may have been half done.
        if result.fields.get("own_shutdown"):
            return plan.must_reboot() or plan.powers_off()
        return result.cause in ("shutdown", "interrupted") and plan.is_power_command()

    def __init__(self, plan: _Plan, result: Result, boot: str, epoch: int, ended_at: float) -> None:
        self.service = plan.service
        self._plan, self._result, self._epoch = plan, result, epoch
        self._boot = result.fields.get("began_boot") or boot
        self._settle = min(_RUN_SETTLE_AFTER_MENTION, plan.wait_timeout / 2) if plan.mentions_reboot() else 0
        self._ended_at = ended_at
        self._stays_off = plan.powers_off()  # then it is done once it goes down
        self._went_down = self._stays_off and result.status != "ok"
        self._has_rebooted = self._has_restarted = self._is_shutting_down = self._is_healthy = False
        self._up_since: float | None = None
        self._up_for = 0.0
        self._first_change: str | None = None
        self._problem = "has not been checked"

    def hear(self, said: Result, epoch: int) -> None:
        self._has_rebooted |= bool(self._boot) and said.fields.get("boot", "") not in ("", self._boot)
        if not self._has_restarted and epoch not in (0, self._epoch):
            self._has_restarted, self._up_since = True, None
        if said.cause in ("shutting_down", "shutdown_scheduled"):
            self.miss()
            self._is_shutting_down = True
            self._stays_off |= bool(said.fields.get("poweroff")) and not self._plan.conditions()
            return
        self._up_since = self._up_since or time.monotonic()
        self._up_for = time.monotonic() - self._up_since

    def miss(self) -> None:
        self._went_down, self._is_shutting_down, self._is_healthy = True, False, False
        self._up_since = None

    def see(self, problem: str, change: str, notice: float) -> None:
        """A check from before the command says nothing: it has to have changed since, or `notice` to be over."""
        if self._first_change is None:
            self._first_change = change
        self._problem = problem
        self._is_healthy = not problem and self._up_since is not None and (
            self._first_change not in ("", change) or self._has_rebooted or _has_passed(self._ended_at + notice))

    def is_settling(self) -> bool:
        """Nothing is wrong with the host, and only some seconds have to pass to be sure of that."""
        return (self._up_since is not None and (self._has_rebooted or not self._plan.must_reboot())
                and not (self.service and self._problem))

    def state(self) -> Result:
        result, is_back = self._result, self._is_back()
        if self._stays_off and self._went_down or is_back and (not self._plan.service or self._is_healthy):
            why = ("powered off" if self._stays_off else "rebooted") + ", which ended the command"
            return result if result.status == "ok" else dataclasses.replace(
                result, status="ok", exit_code=None, why=why)
        if not _has_passed(self._ended_at + self._plan.wait_timeout):
            is_away = not is_back and (self._plan.must_reboot() or self._went_down and not self._up_since)
            return Result(result.host, result.label,
                          "rebooting" if is_away else "checking" if self._plan.service else "running")
        cause = "unhealthy" if is_back else "no_reboot" if self._up_since or self._is_shutting_down else "not_back"
        return self.failure(cause, f"after {self._plan.wait_timeout:g} s"
                            + (f": {self._problem}" if is_back and self._problem else ""))

    def failure(self, cause: str, when: str) -> Result:
        obstacle = (f"the service {self._plan.service} was not healthy" if self._is_back() else
                    "had not rebooted" if self._up_since or self._is_shutting_down else "was not back")
        return dataclasses.replace(self._result, status="failed", exit_code=None, cause=cause,
                                   why=f"ran it, but {obstacle} {when}")

    def _is_back(self) -> bool:
        return self._up_since is not None and (self._has_rebooted or self._up_for >= self._settle and (
            not self._plan.must_reboot() or self._has_restarted and not self._plan.wait_reboot))


class _Rollout:
    """Whose turn it is in a rolling run. Percentages are of the hosts that were ready; `last` goes alone."""

    def __init__(self, plan: _Plan, hosts: Iterable[_RunHost], last: str) -> None:
        self._hosts = sorted((host for host in hosts if host.step == "wait"), key=lambda host: (
            host.key == last, re.sub(r"\d+", lambda number: number[0].zfill(20), host.label)))  # web2 before web10
        self._at_once = max(1, _quota_of(plan.at_once or 1, len(self._hosts)))
        self._failures_max = _quota_of(plan.max_failures, len(self._hosts))
        self._pause, self._last = plan.pause, last
        # A host may power off before it has answered.
        self._no_failures = ("ok", "skipped", "lost") if plan.powers_off() else ("ok", "skipped")
        self._idle_since: float | None = None

    def is_halted(self) -> bool:
        """One that was ready and is unreachable now has failed too: the change may have taken it down."""
        return self._failures_max < sum(host.step == "done" and host.state.status not in self._no_failures
                                        for host in self._hosts)

    def admit(self) -> list[_RunHost]:
        waiting = [host for host in self._hosts if host.step == "wait"]
        busy = sum(host.is_busy() for host in self._hosts)
        if self._pause and len(waiting) < len(self._hosts):
            self._idle_since = None if busy else self._idle_since or time.monotonic()
            if self._idle_since is None or not _has_passed(self._idle_since + self._pause):
                return []
            self._idle_since = None
        return [host for place, host in enumerate(waiting, busy)
                if place < (1 if host.key == self._last else self._at_once)]


def _recorded_host(line: dict[str, Any]) -> _RunHost:
    key, label = line["id"], line["label"]
    return _RunHost(key, label, reported=_result_in(key, label, base64.b64decode(line["report_base64"] or "")),
                    recorded=Result(key, label, line["state"], line["exit"], line["why"] or "", cause=line["cause"]),
                    recorded_at=time.monotonic() - max(0, time.time() - _time_of(line["at"]).timestamp()))
