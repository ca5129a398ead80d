"""A command on many hosts: those that it answers for, its queued order and its record."""
from __future__ import annotations

import base64
import dataclasses
import itertools
import math
import os
import re
import time
from collections.abc import Iterable
from typing import Any

from ._client import Client
from ._errors import Closed, Error, NoAnswer, NotRunning, Refused, _log
from ._protocol import _selection
from ._records import _time_of
from ._run_host import _recorded_host, _RunHost
from ._run_plan import (_KEPT_MIN, _KEPT_SIZE_MAX, _RAN_TOPIC, _RUN_DAEMON_BACK, _RUN_TOPIC, _SEAL_OVERHEAD,
                        _SEAL_PER_HOST, _has_ended, _head_of, _Plan, _result_in)
from ._times import _has_passed

# Seconds that a failure takes to show if a program offers its service without `notice`. That is the default interval
# and timeout of a check.
_NOTICE_DEFAULT = 8


@dataclasses.dataclass
class _QueuedOrder:
    """The kept message that makes offline hosts run a command when they return."""

    id: str
    to: list[str]
    sealed: bool
    is_own: bool
    promised: dict[str, str]  # labels by key, as the next
    waiting: dict[str, str]   # these have not acknowledged it

    def open_words(self) -> list[str]:
        """Those that are no keys. The recipients of a sealed one are listed by the beginning of theirs."""
        return [word for word in self.to if not re.fullmatch("[a-z0-9]{16,}|!.*", word)]

    def is_open(self) -> bool:
        return not self.to or bool(self.open_words())

    def is_only_for(self, keys: Iterable[str]) -> bool:
        """Keys beyond the 16th travel outside `to`."""
        return bool(self.to) and (self.sealed or len(self.to) < 16) and all(
            len(word) >= 16 and any(key.startswith(word) for key in keys) for word in self.to)

    def names(self, key: str) -> bool:
        return any(len(word) >= 16 and key.startswith(word) for word in self.to)


class _Promise:
    """The hosts that a run answers for, and what this host's daemon knows of them before any is asked."""

    def __init__(self, plan: _Plan, path: str | None) -> None:
        self.id = ""
        self.hosts: dict[str, _RunHost] = {}
        self.known: dict[str, _RunHost] = {}  # all that the record and kept messages name
        self.order: _QueuedOrder | None = None
        self.disk_error: Refused | None = None  # is raised when the run is over
        self.is_narrowed = False  # to other hosts than the run's own
        self.is_recorded = self.is_active = False
        self.conditions: dict[str, Any] = {}
        self._former_keys: set[str] = set()
        self._plan, self._path = plan, path
        self._had_daemon = False  # once it has answered, a missing daemon is taken to be restarting

    def call(self, op: str, payload: bytes = b"", **keys: Any) -> dict[str, Any]:
        with Client(self._path, reconnect=self._had_daemon) as client:
            self._had_daemon = True
            return client.call(op, payload, **keys)

    def make(self) -> None:
        """For a new run. It selects once, so that who gets a tag or a role meanwhile is sent nothing."""
        self.is_recorded = True
        self.conditions = self._plan.conditions()
        self._add_selected(self._plan.to)

    def find(self, run_id: str) -> None:
        to = self._plan.to
        record = self._record_of(run_id)
        self.id = record["id"] if record else run_id
        if record:
            self.is_recorded, self.is_active = True, record["active"]
            self.conditions = record.get("wait", {})
            self.known = {one["id"]: _recorded_host(one) for one in record["hosts"]}
        self._read_kept(adds_reporters=not record)  # anybody can report: a record has those who were selected
        self._learn_replacements()
        repeats_selection = bool(record) and sorted(to) == sorted(record["to"])
        self.is_narrowed = bool(to) and not repeats_selection
        if not self.is_narrowed:
            for key, host in self.known.items():
                self.add(key, host.label)
            self._add_audience()
        if to or not (record or self.order):
            self._add_selected(to, may_be_gone=repeats_selection)

    def add(self, key: str, label: str) -> _RunHost:
        if key not in self.hosts:
            self.hosts[key] = _RunHost(key, label or key[:16])
            self._inform(self.hosts[key])
        return self.hosts[key]

    def is_open(self) -> bool:
        """Whether a host that gets a tag or a role later, or joins, can come to be a target."""
        to = self._plan.to
        if self._plan.sealed or any(word.startswith(("&", "!")) for word in to):
            return False
        roles = {role for host in self.call("network.rules")["hosts"] for role in host["roles"]}  # "@" is optional
        return not to or any(word.startswith("@") or "=" in word or word in roles for word in to)

    def audience(self, is_open: bool) -> list[str]:
        """The words for the order: it has to reach every promised host, whatever becomes of its tags. An open order
        also reaches those that match later, and any other has only keys."""
        to = self._plan.to
        if is_open and not to:
            return to
        # The key of a host that has yet to join is not dropped: the daemon refuses to seal for it.
        words = [word for word in to if is_open or re.fullmatch("[a-z0-9]{52}", word) and word not in self.hosts]
        words += [is_open and host.word or key for key, host in self.hosts.items() if not host.is_secondhand]
        if not words:
            raise Refused("no_such_member", "no host is selected")
        return words

    def queue(self, to: list[str], sealed: bool) -> _QueuedOrder:
        # A sealed order lists its recipients anyway.
        promised = {} if sealed else {key: host.label for key, host in self.hosts.items()}
        more: dict[str, Any] = {"recorded": True}
        if self._plan.needs is None:
            files = more["files"] = [file for file, _ in self._standing_offers()]
            offered = len(files)
            while len(files) > 16 and len(self._plan.order("", files=files)) > _KEPT_SIZE_MAX // 2:  # room to seal it
                del files[0]
            if len(files) < offered:
                _log.warning("the order has no room for the oldest %d of this host's shares, so it may run with a "
                             "later version of those; state them with `needs`", offered - len(files))
        order = self._plan.order("", hosts=promised, **more)
        if len(order) > _KEPT_SIZE_MAX:  # the record still has them
            order = self._plan.order("", **more)
        if sealed and len(order) + _SEAL_OVERHEAD + (len(to) - 1) * _SEAL_PER_HOST > _KEPT_SIZE_MAX:
            raise Refused("payload_too_large", "a command for later has at most 64 KiB, of which sealing takes 88 "
                          "bytes for each host: shorten it, or queue it for fewer hosts at a time")
        try:
            reply = self.call("publish.sealed" if sealed else "publish", order, topic=_RUN_TOPIC,
                              lifetime=max(self._plan.later or 0, _KEPT_MIN), **_selection(to or None, sealed))
        except Refused as error:
            if error.code != "not_saved":
                raise
            reply, self.disk_error = error._reply, error  # the order has been sent all the same
        self.id = reply["message"]
        self.order = _QueuedOrder(self.id, to, sealed, True, promised, dict(zip(reply["away_ids"], reply["away"])))
        return self.order

    def state_needs(self, names: list[str]) -> None:
        """Puts the versions that this host offers of these files into the order."""
        offers = self._standing_offers() if names else []
        files = []
        for need, typed in enumerate(names, 1):
            wanted = os.path.basename(typed.rstrip("/"))
            versions = [{**file, "need": need} for file, name in offers
                        if typed == file["id"] or wanted and name == wanted]
            if not versions:
                raise Refused("no_such_file", f"the command needs {typed!r}, which this host does not offer: share it "
                              "first, or again; for a sealed file, only root may give the name in place of the id")
            files += versions
        self._plan.head.update(needs=len(names), files=files)

    def _standing_offers(self) -> list[tuple[dict[str, Any], str]]:
        """This host's file offers, oldest first: a target has to know of those that have ended by its return. Each
        comes with its name, which an order must not have of a sealed one."""
        own_key = self.call("key")["node"]
        files = []
        for kept in self.call("kept", topics=["hearsay/files"], payloads=True)["kept"]:
            if kept["publisher"] != own_key:
                continue
            offer = _head_of(base64.b64decode(kept["payload_base64"] or ""))
            ends = _time_of(kept["created"]).timestamp() + offer.get("lifetime_ms", math.inf) / 1000
            if not offer.get("remove") and ends > time.time():
                to = kept["to"]
                file = {"id": kept["id"], "created": kept["created"]}
                if not kept.get("sealed"):
                    file.update(name=offer.get("name", ""), hash=offer.get("root", ""))
                    to = to + kept["waiting_ids"] if len(to) >= 16 else to  # further keys travel outside `to`
                if offer.get("held_for") and len(to) > 1:  # it does not land on this host
                    to = [word for word in to if len(word) < 16 or not own_key.startswith(word)]
                files.append(({**file, "to": to}, offer.get("name", "")))
        return files

    def await_withdrawal(self) -> None:
        """If the order has been withdrawn, returns when this is on disk: an earlier try may have failed."""
        try:
            if "/" in self.id and not self.call("kept", message=self.id)["kept"]:
                self.call("withdraw", message=self.id)
        except Refused as error:
            if error.code == "not_saved":
                self.disk_error = error

    def refresh(self) -> bool:
        """False: the order stands no more."""
        before = self.order
        self._read_kept()
        for host in self.hosts.values():
            self._inform(host)
        return self.order is not before

    def _record_of(self, run_id: str) -> Any:
        """Returns None if this host has no record of the run, as when another host has started it."""
        try:
            return self.call("runs", run=run_id, payloads=True)["runs"][0]
        except Refused as error:
            if error.code != "no_such_run":
                raise
        return None

    def _add_selected(self, words: list[str], may_be_gone: bool = False) -> None:
        try:
            if self._plan.sealed and words is self._plan.to:
                reply = self.call("recipients", **_selection(words, sealed=True))
            else:
                reply = self.call("select", **_selection(words or None),
                                  lifetime=_KEPT_MIN if self._plan.later else None)
        except Refused as error:  # a host that was forgotten long ago must not hide the others
            if not may_be_gone or error.code != "no_such_member":
                raise
            return
        if reply.get("mistake") and self._plan.words:
            raise Refused("no_such_member", reply["mistake"])
        for one in reply.get("recipients", reply.get("hosts", ())):
            host = self.add(one["id"], one["label"])
            host.word, host.is_secondhand = one.get("word", ""), one.get("secondhand", False)

    def _add_audience(self) -> None:
        if self.order is None:
            return
        for member in self.call("members")["members"]:
            if self.order.names(member["id"]) and member["id"] not in self._former_keys:
                self.add(member["id"], member["label"])
        for words in [[word] for word in self.order.open_words()] if self.order.to else [[]]:
            self._add_selected(words, may_be_gone=True)

    def _read_kept(self, adds_reporters: bool = True) -> None:
        for kept in self.call("kept", message=self.id, payloads=True)["kept"][:1]:
            if kept["topic"] == _RUN_TOPIC:
                head = _head_of(base64.b64decode(kept["payload_base64"] or ""))
                promised, self.conditions = head.get("hosts"), self.conditions or head.get("wait", {})
                self.id = kept["id"]
                self.order = _QueuedOrder(
                    self.id, kept["to"], kept.get("sealed", False), kept["publisher"] == self.call("key")["node"],
                    promised if isinstance(promised, dict) else {}, dict(zip(kept["waiting_ids"], kept["waiting"])))
                for key, label in {**self.order.waiting, **self.order.promised}.items():
                    self.known.setdefault(key, _RunHost(key, str(label)))
        for kept in self.call("kept", topics=[_RAN_TOPIC + self.id], payloads=True)["kept"]:
            if not adds_reporters and kept["publisher"] not in self.known:
                continue
            host = self.known.setdefault(kept["publisher"], _RunHost(kept["publisher"], kept["label"]))
            report = _result_in(host.key, host.label, base64.b64decode(kept["payload_base64"] or ""))
            host.has_sealed_report |= kept.get("sealed", False) and not report
            if report and (not host.reported or host.reported.fields.get("receipt")):
                host.reported = report

    def _learn_replacements(self) -> None:
        """A host that was reinstalled before it ran a queued order answers for it under its new key."""
        owing = {key for key, host in self.known.items()
                 if not host.reported and not (host.recorded and _has_ended(host.recorded))}
        if not owing:
            return
        everybody = self.call("select")
        labels = {one["id"]: one["label"] for one in everybody["hosts"]}
        for one in everybody["replaced"]:
            if one["id"] in owing and one["by"] and (self.order or one["by"] in self.known):
                old = self.known.pop(one["id"])
                heir = self.known.setdefault(one["by"], _RunHost(one["by"], labels.get(one["by"], old.label)))
                heir.is_reinstalled = True
                self._former_keys.add(old.key)

    def _inform(self, host: _RunHost) -> None:
        known, order = self.known.get(host.key), self.order
        if known:
            host.recorded, host.reported, host.is_reinstalled = known.recorded, known.reported, known.is_reinstalled
            host.recorded_at, host.has_sealed_report = known.recorded_at, known.has_sealed_report
        host.conditions = self.conditions
        if order:
            host.lacks_order = host.key in order.waiting
            host.is_queued |= (host.lacks_order or order.names(host.key)
                               or order.is_open() and (known is not None or not self.is_narrowed))


class _RunLine:
    """A run's own connection to the daemon: by it the record knows that the run has a client."""

    def __init__(self, plan: _Plan, promise: _Promise, path: str | None) -> None:
        self.members: dict[str, dict[str, Any]] = {}
        self.unwritten: set[str] = set()
        self.has_id = True
        self._plan, self._promise, self._path = plan, promise, path
        self._client: Client | None = None
        self._is_driving = False
        self._missed_at = -math.inf

    def close(self) -> None:
        client, self._client, self._is_driving = self._client, None, False
        if client is not None:
            client.close()

    def _call(self, op: str, **keys: Any) -> dict[str, Any]:
        try:
            self._client = self._client or Client(self._path, reconnect=False)
            return self._client.call(op, **keys)
        except (Closed, NoAnswer, NotRunning):
            self._missed_at = time.monotonic()
            self.close()
            raise

    def read_members(self) -> None:
        try:
            self.members = {member["id"]: member for member in self._call("members")["members"]}
        except Error:  # all hosts are unknown for now; each is reported when its deadline passes
            self.members, self._missed_at = {}, time.monotonic()

    def is_online(self, key: str) -> bool:
        return self.members.get(key, {}).get("state", "failed") not in ("failed", "left")

    def may_be_restarting(self, key: str) -> bool:
        member = self.members.get(key, {})
        return (self.is_online(key) or member.get("state") == "left" and member["age"] < _RUN_DAEMON_BACK
                or not _has_passed(self._missed_at + _RUN_DAEMON_BACK))

    def health_of(self, key: str, service: str) -> tuple[str, str, float]:
        """Of that service there: its problem, what differs once that has changed, and how long that takes."""
        name = "service/" + service
        try:
            values = {one["key"]: one for one in self._call("get", keys=[name, "services"])["values"]
                      if one["host"] == key}
        except Error as error:
            return str(error), "", 0
        if name not in values:
            return "the host does not offer it", "", 0
        offer, checker = (_head_of(values.get(each, {}).get("value", "").encode()) for each in (name, "services"))
        problem, notice = str(offer.get("why") or ""), offer.get("notice")
        # A record outlives its checker, and the checker's may be left over from before a reboot.
        if not values[name].get("while_connected") and (
                not checker or checker.get("run") != offer.get("run")
                or checker.get("epoch", 0) not in (0, self.members.get(key, {}).get("epoch"))):
            problem = "hearsay-services does not run there"
        return (problem, f"{offer.get('run')} {offer.get('since')}",
                notice / 1000 if isinstance(notice, int) and notice > 0 else _NOTICE_DEFAULT)

    def write_record(self, waits_for_disk: bool) -> None:
        plan, promise = self._plan, self._promise
        if not promise.is_recorded or not self.has_id or not (promise.hosts or promise.order):
            return
        if plan.words and not self._is_driving:
            command = [word.decode("utf-8", "replace") for word in plan.words[:1 if plan.sealed else None]]
            offers = [file["id"] for file in plan.head.get("files", ())]
            self._call("run.record", run=promise.id, command=_storable(command), to=_storable(plan.to),
                       sealed=plan.sealed, needs=_storable(offers) if plan.later and plan.needs is not None else None,
                       wait=False,
                       **{"wait_" + key: value for key, value in plan.conditions().items()})
            self._is_driving = True
            self.unwritten |= promise.hosts.keys()  # it may have crashed before writing
        by_state: dict[tuple[str, int | None, str, str], list[_RunHost]] = {}
        for host in map(promise.hosts.__getitem__, self.unwritten):
            # The daemon must not take such a host for one that the queued order will reach.
            is_rolled = plan.is_staged() and not host.is_queued and host.step != "done"
            state = host.state
            cause = "rolling" if is_rolled else state.cause if re.fullmatch("[a-z_]{1,24}", state.cause) else ""
            by_state.setdefault((state.status, state.exit_code, state.why[:256], cause), []).append(host)
        parts = [(said, hosts[at:at + 256]) for said, hosts in by_state.items() for at in range(0, len(hosts), 256)]
        for number, ((status, code, why, cause), hosts) in enumerate(parts, 1):
            self._call("run.record", run=promise.id, state=status, exit=code, why=why, cause=cause,
                       hosts=[host.key for host in hosts], labels=[host.label for host in hosts],
                       wait=waits_for_disk and number == len(parts))
        self.unwritten.clear()


def _storable(words: list[str]) -> list[str]:
    """A little more than the daemon stores, so that it knows when they were cut."""
    sizes = itertools.accumulate((len(word) + 1 for word in words), initial=0)
    return [word[:1028] for word, before in zip(words, sizes) if before <= 1024]
