"""Publish and subscribe through the hearsay daemon of this host; the standard library only.

    import hearsay

    with hearsay.Client() as client:
        client.publish("deploy", "v2 is out")
        for member in client.members():
            print(member["label"], member["state"])

    with hearsay.follow("deploy", "ci.*", name="jobs") as messages:  # each once, whatever restarts
        for message in messages:
            print(message.name, message.topic, message.payload)

    async with hearsay.subscribe_async("deploy") as messages:
        async for message in messages:
            print(message.name, message.topic, message.payload)

    with hearsay.jobs("orders/*", group="billing") as jobs:  # each goes to one worker of the group
        jobs.run(lambda job: print(job.headers, job.payload))

    print(hearsay.ask_one("price", "tea").text())  # one responder of many

    for answer in hearsay.ask("load"):  # every host's, as it comes
        print(answer.label, answer.status, answer.text())

    hearsay.answer("load", lambda question: str(os.getloadavg()[0]))  # for as long as this runs

    with hearsay.Client() as client:  # only hosts with the role db can read it
        client.publish("db/password", secret, to="@db", sealed=True)

Every call may raise an Error: Refused when the daemon says no, NotRunning when there is none,
Closed when it went away, NoAnswer when it took too long.

On a bad day:

- The daemon is restarted, as for an upgrade: a loop over messages goes on after the last one it gave,
  and the next call of a Client connects again. `reconnect=True` waits however long it takes.
- Signals: what a handler raises comes out of the call that it interrupted, and loses no message. A
  handler that returns lets the call go on. To end a loop over messages a handler calls
  `messages.close()`; it may use a Client, but not wait for messages itself.
- Threads may share a Client: their calls run side by side. Of threads that share a subscription one
  gets each message, and any may close() it.
- After a fork each process has connections of its own, and gets every message.
"""
from __future__ import annotations

import base64
import collections
import contextlib
import dataclasses
import datetime
import fcntl
import functools
import itertools
import json
import logging
import math
import os
import re
import select
import socket
import sys
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator, Mapping
from types import MethodType, TracebackType
from typing import Any, Generic, TypeVar, cast

__all__ = ["Answer", "Answers", "AsyncEvents", "AsyncSubscription", "Client", "Closed", "Error",
           "Event", "Events", "Kept", "Message", "NoAnswer", "NotRunning", "Question", "Questions", "Refused",
           "SOCKET", "Subscription", "Value", "Values", "answer", "ask", "events", "events_async",
           "follow", "follow_async", "hold", "questions", "subscribe", "subscribe_async", "watch",
           "Result", "Run", "run", "run_results", "TooOld",
           "AsyncJobs", "Job", "Jobs", "Unanswered", "ask_one", "ask_one_async", "jobs", "jobs_async"]

SOCKET = "/run/hearsay/hearsay.sock"
"""Where the daemon listens unless `[api] socket` says otherwise; $HEARSAY_SOCKET goes before it.
On a host without that service, the socket of this user's `hearsayd --user` is taken."""

ANSWER_TIMEOUT = 30.0  # seconds; not counting the time for which the daemon holds a message back
PUBLISH_MAX = 1024     # messages in one request

_PUBLISH_BYTES = 4 << 20  # in one request, unless a single message has more
_ANSWER_MAX = 1 << 20     # bytes
_LINE_MAX = 64 << 10      # of a request: the daemon reads no longer one
_READ_SIZE = 256 << 10
_RETRY_PAUSE = 0.2        # seconds between two looks whether the daemon is back
_PROBE_TIMEOUT = 5.0      # seconds, for a daemon to say whether it holds messages back
_LIFETIME_MAX = 3600.0    # seconds; no message lives longer
_UNFINISHED_MAX = 8192    # messages; the daemon sends so many and waits
_FINISHED_AT_ONCE = 256   # messages; far fewer
_FINISHED_AFTER = 0.01    # seconds, then fewer are told: it bounds the work that a crash repeats
_CONFIRMS_MAX = 768       # without an answer; the daemon hurries from 512 on, and reads none beyond 1,024
_CONFIRMS_WHEN_DUE = 8    # beyond that, each _FINISHED_AFTER: the daemon answers within a second
_KEEP_NAMED = 604800      # seconds; the daemon keeps no place longer
_KEEP_OWN = 60            # of a subscription that nobody can come back to

_PUBLISH_OPS = ("publish", "publish.sealed")
_SEALING_OPS = ("publish.sealed", "ask.sealed", "recipients")
_DENIALS = ("forbidden", "reserved")  # error codes after which a retry is of no use
_TRANSIENT = ("busy", "leaving", "too_many_clients", "no_network", "clock_skewed", "no_responders")

_GAP_TEXTS = {
    "never_came": "messages may be missing here: some of unknown topic never reached this host",
    "sealed": "a sealed message is left out here: only root, the user of hearsayd and those whom an [[api.topic]] "
              "table names in `read` may read it; to allow it, add such a table for its topic",
}

_log = logging.getLogger("hearsay")

# Which process this is; to ask the system for every message would take longer.
_process = os.getpid()


def _note_fork() -> None:
    global _process
    _process = os.getpid()


os.register_at_fork(after_in_child=_note_fork)

# What a line and its payloads mean to whoever reads them.
_Items = Callable[[dict[str, Any], list[bytes]], list[Any]]


class Error(Exception):
    """What every exception of this module is; its text is a sentence for people.

    `retryable`: it is certain that nothing was done, so it is safe to try again after a pause.
    """

    retryable = False


class Refused(Error):
    """The daemon said no. `code` is a stable word for programs (docs/API.md, Errors)."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.retryable = code in _TRANSIENT
        self._reply: dict[str, Any] = {}


class TooOld(Error):
    """The sealed message with the id `message` was sent, but the `hosts` (labels) cannot open it."""

    def __init__(self, message: str, hosts: list[str]) -> None:
        super().__init__(message, hosts)
        self.message, self.hosts = message, hosts

    def __str__(self) -> str:
        return f"hearsayd is too old to open a sealed message on {', '.join(self.hosts)}: upgrade it"


class Unanswered(Error):
    """The `answer` to ask_one() has another status than "ok". Unless it is `retryable`, as after overload, the
    responder may have started."""

    def __init__(self, answer: Answer) -> None:
        super().__init__(answer)
        self.answer = answer
        self.retryable = answer.retryable

    def __str__(self) -> str:
        return ": ".join(filter(None, (self.answer.label, self.answer.status, self.answer.text())))


class NotRunning(Error):
    """Nobody listens on the socket, or this user may not connect."""

    retryable = True


class Closed(Error):
    """The daemon has closed the connection, or this end has."""


class NoAnswer(Error):
    """The daemon has not answered in time; the connection is closed."""


@dataclasses.dataclass(frozen=True)
class Message:
    """A message that came. `publisher` is the id of the node that signed it."""

    id: str
    topic: str
    payload: bytes
    publisher: str
    name: str      # what the publisher calls itself; "" when not known
    label: str     # the name, made unique; for people
    created: datetime.datetime
    lifetime: float  # seconds
    epoch: int
    seq: int
    hops: int      # links it crossed; a hint
    repeat: bool   # this host may have delivered it before; only after a crash
    to: tuple[str, ...] = ()  # for whom it was, as its publisher wrote it; (): everybody
    sealed: bool = False      # it came encrypted end to end
    user: str = ""            # who sent it, if its host says so: for logs, not for permissions
    headers: dict[str, str] = dataclasses.field(default_factory=dict, hash=False)

    def text(self) -> str:
        """The payload as UTF-8, bytes that are none replaced."""
        return self.payload.decode("utf-8", "replace")


@dataclasses.dataclass(frozen=True)
class Event:
    """Something that happened in the network. Ignore kinds you do not know."""

    kind: str      # member_joined, member_failed, link_up, ...
    at: datetime.datetime
    member: str | None
    label: str
    by: str | None
    address: str | None
    text: str
    fields: dict[str, Any]  # the whole line, with keys of later versions


@dataclasses.dataclass(frozen=True)
class Answer:
    """What one host says to a question."""

    status: str    # "ok"; "error": the payload says why; "nobody" answers there; "gone"; "silent"
    payload: bytes
    host: str      # its id
    name: str
    label: str     # the name, made unique; for people
    took: float | None  # seconds, where something was said
    headers: dict[str, str] = dataclasses.field(default_factory=dict, hash=False)
    retryable: bool = dataclasses.field(default=False, compare=False)  # no program has started on the question

    def text(self) -> str:
        """The payload as UTF-8, bytes that are none replaced."""
        return self.payload.decode("utf-8", "replace")


@dataclasses.dataclass(frozen=True)
class Value:
    """What one host says of a key; `value` is None when it says nothing more."""

    key: str
    value: str | None
    host: str      # its id
    name: str
    label: str
    since: datetime.datetime | None
    until: datetime.datetime | None  # when it ends by itself


@dataclasses.dataclass(frozen=True)
class Kept:
    """A message that every host keeps for those that are off. `publisher` is its host's id."""

    id: str
    topic: str
    payload: bytes | None  # None: not asked for, or not for this host
    publisher: str
    label: str
    to: list[str]
    created: datetime.datetime
    until: datetime.datetime
    waiting: list[str]      # labels of the hosts that have not got it yet
    fields: dict[str, Any]  # all that docs/API.md lists
    sealed: bool = False    # then `to` has the recipients' keys, and only they get the payload
    user: str = ""          # as of a Message
    headers: dict[str, str] = dataclasses.field(default_factory=dict, hash=False)


# ---- asking and publishing -------------------------------------------------------------------

class Client:
    """Requests and their answers.

    `path` is the daemon's socket (None: $HEARSAY_SOCKET or SOCKET), `timeout` how many seconds an
    answer may take. When the daemon has been restarted, the next call connects again. While there is
    none, calls raise Closed; with `reconnect` they wait for it, up to `timeout`, and a daemon that did
    not answer is asked again; with `reconnect=False` a client that has lost its daemon stays closed.
    No request is ever sent twice: after Closed or NoAnswer it may have been done or not.

    With the default `timeout` a publish waits for as long as the daemon holds it back for a slow host
    or flood.rate. `slowed` then names the host whose bandwidth has slowed the last one; "": none has.
    The daemon's warnings go to the log of `hearsay`.
    """

    def __init__(self, path: str | None = None, timeout: float = ANSWER_TIMEOUT,
                 reconnect: bool | None = None) -> None:
        self._path = _socket_path(path)
        self._timeout = timeout
        self._reconnect = reconnect
        self._is_open = True
        self.slowed = ""
        # One for each call that is under way at the same time, from threads or signal handlers.
        self._idle: list[_Connection] = []
        self._idle.append(self._connect())

    def close(self) -> None:
        """Ends the connection; harmless when it has ended."""
        self._is_open = False
        while (connection := self._idle_one()) is not None:
            connection.end()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        self.close()

    def ask(self, op: str, payload: bytes | str = b"", **keys: Any) -> dict[str, Any]:
        """Any operation of docs/API.md, with its keys; returns the reply.

        Keys that are None are left out. The `size` of a payload is added; several in one have
        `sizes`.
        """
        request: dict[str, Any] = {
            "op": op, **{name: value for name, value in keys.items() if value is not None}}
        data = _bytes_of(payload)
        if data and not request.keys() & {"size", "sizes"}:
            request["size"] = len(data)
        reply = _checked(self._ask(request, data))
        _tell_warnings(reply)
        return reply

    def publish(self, topic: str, payload: bytes | str, *, lifetime: float | None = None,
                wait: bool = True, to: str | Iterable[str] | None = None, sealed: bool = False,
                headers: Mapping[str, str] | None = None) -> str:
        """Publishes a message and returns its id once the daemon has accepted it.

        `lifetime` is in seconds, up to 30 days; the daemon's default is 60. With more than an hour
        every host keeps the message, of at most 64 KiB, for those that are off. When there is no room,
        waits for up to 10 seconds, or not at all without `wait`, and raises Refused (`busy`).

        `to` sends it to some hosts only: tags ("app=web"), names, patterns ("web*", "web[01-20]"), keys or
        roles that the keeper gave. Of those, "&env=test" keeps only the hosts that match it too, and "!web3"
        leaves hosts out. The log names those whose daemon is too old for that.

        With `sealed` only the hosts of `to` can read it: up to 700 keys, roles ("@db") and names that
        the keeper has signed, no tags. Nothing is ever sent in plain text instead. If some of them are
        too old to open it, the others get it, and TooOld is raised.

        `headers`, such as "traceparent", travel with the payload: up to 16, of 2,048 bytes together, or
        12,288 with "baggage" and "tracestate". Their names arrive in lower case.
        """
        data = _bytes_of(payload)
        keys = {"topic": _topic(topic), "size": len(data), "lifetime": lifetime,
                "wait": None if wait else False, **_headers(headers)}
        reply = self._ask_newer("publish.sealed" if sealed else "publish", data, **_selection(to, sealed), **keys)
        if sealed and reply["too_old"]:
            raise TooOld(reply["message"], reply["too_old"])
        _tell_too_old(reply)
        return str(reply["message"])

    def recipients(self, to: str | Iterable[str]) -> list[dict[str, Any]]:
        """The hosts that a sealed message to `to` would be for now (docs/API.md, Sealed messages)."""
        recipients: list[dict[str, Any]] = self._ask_newer("recipients", **_selection(to))["recipients"]
        return recipients

    def select(self, to: str | Iterable[str] | None = None) -> dict[str, Any]:
        """The `hosts` that `to` means now, offline ones too, and the words that are `unmatched` (docs/API.md,
        select). It sends nothing."""
        return self._ask_newer("select", **_selection(to))

    def runs(self, run_id: str | None = None) -> list[dict[str, Any]]:
        """The runs that this host has started, newest first; or the one with this id, with its `hosts`
        (docs/API.md, runs)."""
        runs: list[dict[str, Any]] = self._ask_newer("runs", run=run_id)["runs"]
        return runs

    def tags(self) -> dict[str, str]:
        """Those of this host."""
        tags: dict[str, str] = self.ask("tags")["tags"]
        return tags

    def set_tags(self, tags: Mapping[str, str], *, persist: bool = False) -> None:
        """Adds or changes tags of this host: until the daemon is restarted, or with `persist` for good."""
        if any("=" in key for key in tags):
            raise ValueError("the key of a tag has no '='")
        self._ask_newer("tags.set", tags=[f"{key}={value}" for key, value in tags.items()], persist=persist or None)

    def remove_tags(self, *keys: str) -> None:
        """Removes these tags of this host, persistent ones too."""
        self.ask("tags.remove", tags=_words(keys))

    def publish_many(self, topic: str, payloads: Iterable[bytes | str], *,
                     lifetime: float | None = None, wait: bool = True,
                     headers: Mapping[str, str] | None = None) -> list[str | None]:
        """Publishes many messages of one topic, with the same `headers`, at little cost.

        Returns one id for each, None where it was refused; raises Refused when all were.
        """
        if isinstance(payloads, (str, bytes, bytearray, memoryview)):
            raise TypeError("publish_many() takes a list of payloads, not "
                            f"{type(payloads).__name__}; publish() takes one")
        ids: list[str | None] = []
        refusal: dict[str, Any] | None = None
        for part in _parts_of([_bytes_of(payload) for payload in payloads]):
            request: dict[str, Any] = {"op": "publish", "topic": _topic(topic),
                                       "sizes": [len(data) for data in part], **_headers(headers)}
            if lifetime is not None:
                request["lifetime"] = lifetime
            if not wait:
                request["wait"] = False
            reply = self._ask(request, b"".join(part))
            ids += reply.get("messages", [None] * len(part))
            refusal = refusal or (None if reply["ok"] else reply)
        if refusal and not any(ids):
            _checked(refusal)
        return ids

    def kept(self, *topics: str, message: str | None = None, payloads: bool = False) -> list[Kept]:
        """The messages that live for more than an hour, oldest first: all, those of these topics
        (patterns as for subscribe()), or the one with this id.

        With `payloads` up to 4 MiB of them come too; ask for the others by their id.
        """
        reply = self._ask_newer("kept", topics=_words(topics) or None, message=message,
                                payloads=payloads or None)
        return [_kept_of(line) for line in reply["kept"]]

    def withdraw(self, message: str) -> None:
        """Ends a kept message early, on every host: its publisher may, and who keeps the network."""
        self._ask_newer("withdraw", message=message)

    def set(self, key: str, value: str, *, lifetime: float | None = None) -> None:
        """This host says that `key` is `value`, and every host can get it, also one that comes later.

        Until unset(), over restarts too, or for `lifetime` seconds; hold() does it for as long as a
        program runs. Key and value have at most 900 bytes together.
        """
        self._ask_newer("set", key=key, value=value, lifetime=lifetime)

    def unset(self, key: str) -> None:
        """Takes back what this host has set; Refused (`no_such_value`) when that is nothing."""
        self._ask_newer("unset", key=key)

    def get(self, key: str) -> str | None:
        """What any host has said last of this key; None when none says anything.

        This is no lock: two hosts may say different things, and values() shows both.
        """
        return next((value.value for value in self.values(key)), None)

    def values(self, *keys: str) -> list[Value]:
        """All that hosts say of these keys, patterns as for subscribe(), or of all: by key, the newest
        first."""
        reply = self._ask_newer("get", keys=_words(keys) or None)
        return [_value_of(line) for line in reply["values"]]

    def members(self) -> list[dict[str, Any]]:
        """Every known member, this host first, then by name (docs/API.md, members and links)."""
        members: list[dict[str, Any]] = self.ask("members")["members"]
        return members

    def groups(self) -> list[dict[str, Any]]:
        """The queue groups, with their workers and counts (docs/API.md, Queue groups)."""
        groups: list[dict[str, Any]] = self._ask_newer("groups")["groups"]
        return groups

    def links(self) -> list[dict[str, Any]]:
        """The neighbours this host talks to directly."""
        links: list[dict[str, Any]] = self.ask("links")["links"]
        return links

    def rules(self) -> dict[str, Any]:
        """Who belongs to the network and who may say what, as of `network.rules`."""
        return self.ask("network.rules")

    def status(self) -> dict[str, Any]:
        """This host, its network, rates, counters and health (docs/API.md, status)."""
        return self.ask("status")

    def _ask_newer(self, op: str, payload: bytes = b"", **keys: Any) -> dict[str, Any]:
        """For what a daemon before 0.2.0 may not know."""
        try:
            return self.ask(op, payload, **keys)
        except Refused as error:
            raise _explained(error, op) from None

    def _ask(self, request: dict[str, Any], payload: bytes) -> dict[str, Any]:
        """Sends a request and returns its reply, whether ok or not."""
        data = _line_of(request, payload) + payload
        connection = self._connection()
        try:
            connection.send(data, self._timeout, lambda: self._is_held(request))
            reply: dict[str, Any] | None = connection.receive(self._timeout)
            was_held = False
            while reply is None and self._is_held(request):
                was_held = True
                reply = connection.receive(self._timeout)
            # It may have come while the daemon was asked, or follow a hold that has only just ended.
            reply = reply or connection.receive(self._timeout if was_held else 0)
            if reply is None:
                raise NoAnswer(f"the daemon has not answered `{request['op']}` "
                               f"in {self._timeout:g} s")
        except BaseException as error:
            # Its answer may still come, and would be taken for that to the next request.
            connection.end()
            if (isinstance(error, NoAnswer) and not self._reconnect or
                    isinstance(error, Closed) and self._reconnect is False):
                self.close()
            raise
        if request["op"] in _PUBLISH_OPS:
            self.slowed = reply.get("slowed", "")
        self._idle.append(connection)
        if not self._is_open:
            self.close()  # meanwhile, by another thread
        return reply

    def _is_held(self, request: dict[str, Any]) -> bool:
        """Whether to wait on for a publish. A daemon that holds it back is as silent as one that hangs,
        so it is asked on a second connection."""
        if request["op"] not in _PUBLISH_OPS or request.get("wait") is False or self._timeout != ANSWER_TIMEOUT:
            return False
        try:
            status = _ask_all(self._path, [{"op": "status", "id": "held"}], _PROBE_TIMEOUT)["held"]
        except Error:
            return False
        waiting = status.get("waiting", {})
        return bool(waiting.get("for") or waiting.get("topics"))

    def _connection(self) -> _Connection:
        """One that no other call uses."""
        if not self._is_open:
            raise Closed("this connection has been closed")
        while (connection := self._idle_one()) is not None:
            if connection.is_ours() and (self._reconnect is False or not connection.has_ended()):
                return connection
        try:
            return self._connect()
        except NotRunning as error:
            if self._reconnect:
                raise
            gone = Closed(f"the daemon has gone: {error}")
            gone.retryable = True
            raise gone from None

    def _idle_one(self) -> _Connection | None:
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def _connect(self) -> _Connection:
        deadline = _deadline(self._timeout)
        while True:
            try:
                return _Connection(self._path, lambda line, _: [line] if "ok" in line else [])
            except NotRunning:
                if not self._reconnect or _has_passed(deadline):
                    raise
            time.sleep(_RETRY_PAUSE)


# ---- listening -------------------------------------------------------------------------------

_Item = TypeVar("_Item")
_Self = TypeVar("_Self", bound="_Listener[Any]")
_AsyncSelf = TypeVar("_AsyncSelf", bound="_AsyncListener[Any]")
_Method = TypeVar("_Method", bound=Callable[..., Any])


@dataclasses.dataclass(frozen=True)
class _Missing:
    """What a subscriber is told instead of what is missing there."""

    lagged: int = 0
    gaps: int = 0
    reason: str = ""
    messages: int = 0  # in the gap: at least so many, of any topic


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
        self._asked_at = 0.0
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
        return self._untold > 0 and (self._is_due() or self._untold >= at_least and len(self._asked) < _CONFIRMS_MAX)

    def _is_due(self) -> bool:
        return time.monotonic() - self._asked_at >= _FINISHED_AFTER

    def take_finished(self, under_way_max: float = _CONFIRMS_MAX) -> list[dict[str, Any]]:
        """Requests that confirm them."""
        if self._untold == 0:
            return []
        if self._is_due():  # the answers to those under way may only be waiting behind a backlog
            under_way_max = max(under_way_max, len(self._asked) + _CONFIRMS_WHEN_DUE)
        self._asked_at = time.monotonic()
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
        # Else the daemon was restarted meanwhile, and sends them again.
        is_known = reply["ok"] or reply["error"]["code"] != "no_such_message"
        for message in self._asked.pop(reply["id"], ({}, []))[1]:
            if is_known:
                self._given.pop(message, None)
        return True


class _Feed(Generic[_Item]):
    """What the daemon sends a subscriber, over one connection after the other.

    Nothing here waits: that differs between the two below.
    """

    def __init__(self, request: dict[str, Any], items: _Items, path: str | None, timeout: float,
                 reconnect: bool | None, payload: bytes = b"") -> None:
        self.lagged = 0
        self.gaps = 0
        self.uncovered: list[str] = []
        self._request = request
        self._payload = payload
        self._items = items
        self._path = _socket_path(path)
        self._timeout = timeout
        self._reconnect = reconnect
        self._lock = threading.RLock()  # held for moments, never while waiting
        self._process = _process
        self._connection: _Connection | None = None
        self._retry_at = 0.0
        self._trouble: Error | None = None  # why there is no connection now
        self._lost_at = 0.0
        self._is_open = True
        self._lost = ""  # how the daemon ended it
        self._began: float | None = None  # when the daemon first said yes
        self._last_id: str | None = None
        self._has_overflowed = False  # then it reads from the daemon's store
        self._followed = _Followed(request["name"]) if "name" in request else None

    def confirm(self) -> None:
        """Of follow(): the message that came last is finished, and when this returns the daemon has
        noted it. Asking for the next one says so too, and so does leaving a `with` in order."""
        if self._followed is None:
            raise ValueError("only follow() has something to confirm")
        with self._lock:
            self._followed.finish(_who())
            # Those too: the daemon may not read them any more if the subscription ends now.
            earlier = self._followed.under_way()
            requests = earlier + self._followed.take_finished(math.inf)
        replies = _ask_all(self._path, requests, self._timeout) if requests else {}
        own = [replies[request["id"]] for request in requests[len(earlier):]]
        with self._lock:
            for reply in own:
                self._followed.note_reply(reply)
        for reply in own:
            _checked(reply)

    def _finish(self) -> Any:
        """Somebody asks for the next one. Returns who, if that matters."""
        if self._followed is None:
            return None
        who = _who()
        with self._lock if self._process == _process else self._new_lock():
            self._followed.finish(who)
        return who

    def _hand(self, item: Any, who: Any) -> Any:
        if self._followed is not None and isinstance(item, Message):
            self._followed.hand(item.id, who)
        return item

    def _end(self, is_in_order: bool) -> None:
        if self._followed is not None and is_in_order:
            with contextlib.suppress(Error):  # then it comes again
                self.confirm()
        self.close()

    def _tell_finished(self, at_least: int) -> None:
        connection = self._connection  # another thread may close this subscription meanwhile
        if self._followed is None or connection is None or not connection.is_ours():
            return
        # Without room it is told later: the answers to what fills the socket wake this reader.
        if not self._followed.has_finished(at_least) or not connection.wait(select.POLLOUT, _deadline(0)):
            return
        if requests := self._followed.take_finished():
            try:
                connection.send(b"".join(map(_line_of, requests)), 0)
            except NoAnswer:  # half of it is on its way
                self._connection = None

    def close(self) -> None:
        """Ends it, from any thread or signal handler; harmless when it has ended.

        Whoever waits for what comes stops waiting: a loop ends, receive() raises Closed.
        """
        self._is_open = False
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.end()

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        """Puts the next item that has come into `taken`. False: there is none yet."""
        with self._lock if self._process == _process else self._new_lock():
            try:
                while self._connection is not None and self._connection.take(taken):
                    item = taken[0]
                    if isinstance(item, Message):
                        if self._followed is not None and not self._followed.receive(item.id):
                            taken.clear()
                            continue
                        self._last_id = item.id
                        self._tell_finished(_FINISHED_AT_ONCE)
                        return True
                    if not isinstance(item, (_Missing, dict)) or self._has_noted(item) and wants_reply:
                        return True
                    taken.clear()
                self._tell_finished(1)
            except Closed as error:  # not what a daemon says: no use to try again
                self._lose(error, patience=0.0)
        return False

    def _has_noted(self, item: _Missing | dict[str, Any]) -> bool:
        """Whether it was the reply."""
        if isinstance(item, _Missing):
            self._note_missing(item)
            return False
        if self._followed is not None and self._followed.note_reply(item):
            return False
        self._note_reply(item)
        return True

    def _note_missing(self, missing: _Missing) -> None:
        if missing.gaps:
            self.gaps += missing.gaps
            if self._has_overflowed and missing.reason in ("dropped", "unknown_id"):
                self.lagged += max(1, missing.messages)
            _log.warning("%s", _GAP_TEXTS.get(missing.reason) or
                         f"messages may be missing here: the daemon no longer has all of them ({missing.reason})")
        elif self._request["op"] == "subscribe":
            # The daemon's queue has overflowed. Its store has the messages: resume as after a restart.
            self._has_overflowed = True
            connection, self._connection = self._connection, None
            if connection is not None:
                connection.end()
        elif missing.lagged:
            self.lagged += missing.lagged
            _log.warning("%d events are missing here: this program has read too slowly", missing.lagged)

    def _put_back(self, taken: list[Any]) -> None:
        """A signal handler of the program has raised before it could have the item."""
        with self._lock:
            if taken and self._connection is not None:
                if self._followed is not None and isinstance(taken[0], Message):
                    self._followed.put_back(taken[0].id, _who())
                self._connection.put_back(taken.pop())

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if not reply["ok"]:
            self._lost = "the daemon has refused to go on"
            self.close()
            try:
                _checked(reply)
            except Refused as error:
                raise _explained(error, self._request["op"]) from None
        _tell_warnings(reply)
        known, self.uncovered = self.uncovered, reply.get("uncovered", [])
        if self.uncovered and self.uncovered != known:
            _log.warning("this host is a leaf, and flood.topics does not cover %s", ", ".join(self.uncovered))
        if self._began is None:
            self._began = time.monotonic()
        elif self._request["op"] != "subscribe":
            self.gaps += 1  # of messages the daemon itself tells
        self._trouble = None

    def _read(self, patience: float) -> None:
        """Takes in what is there, or connects. A daemon may be away for `patience` seconds."""
        with self._lock:
            if not self._is_open:
                raise Closed(self._lost or "this connection has been closed")
            try:
                if self._connection is not None and self._connection.is_ours():
                    self._connection.fill()
                elif time.monotonic() >= self._retry_at:
                    self._connect()
            except (Closed, NoAnswer, NotRunning) as error:
                self._lose(error, patience)

    def _new_lock(self) -> threading.RLock:
        """After a fork: a thread that this process does not have may hold the old one."""
        self._lock = threading.RLock()
        self._process = _process
        return self._lock

    def _connect(self) -> None:
        self._connection = None
        connection = _Connection(self._path, self._items)
        if self._followed is not None:
            self._followed.begin_anew()
        connection.send(_line_of(self._request_now(), self._payload) + self._payload,
                        self._timeout if self._payload else 0)
        self._connection = connection
        if not self._is_open:
            self.close()  # meanwhile, by another thread

    def _lose(self, error: Error, patience: float) -> None:
        if not self._is_open:
            raise Closed("this connection has been closed")
        if self._trouble is None:
            self._lost_at = time.monotonic()
        if time.monotonic() - self._lost_at >= patience:
            if self._trouble is not None:  # it was there once
                error = Closed(str(self._trouble))
            self._lost = str(error)
            self.close()
            raise error
        if self._trouble is None:
            _log.warning("%s; trying again until it is there", error)
        self._trouble = error
        self._connection = None
        self._retry_at = time.monotonic() + _RETRY_PAUSE

    def _request_now(self) -> dict[str, Any]:
        """At first what was asked for; later on, what comes after what has been given out."""
        if self._began is None or self._request["op"] != "subscribe" or self._followed is not None:
            return self._request
        since: Any = self._last_id or self._request.get("since", 0.0)
        if not isinstance(since, str):
            since = min(since + time.monotonic() - self._began, _LIFETIME_MAX)
        return {**self._request, "since": since}

    def _pause(self, deadline: float | None) -> float:
        """How long to wait while there is no connection."""
        until = self._retry_at if deadline is None else min(self._retry_at, deadline)
        return max(0.0, until - time.monotonic())

    def _no_answer(self) -> Error:
        return self._trouble or NoAnswer(f"the daemon has not answered `{self._request['op']}` "
                                         f"in {self._timeout:g} s")


class _Listener(_Feed[_Item], Iterator[_Item]):
    """A feed for programs that wait for it."""

    def _open(self) -> None:
        try:
            if self._receive(self._timeout, _patience(self._reconnect), wants_reply=True) is None:
                raise self._no_answer()
        except BaseException:
            self.close()
            raise

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        self._end(kind is None)

    def __next__(self) -> _Item:
        patience = _patience(self._reconnect)
        if self._reconnect is None:
            patience = math.inf if "since" in self._request else self._timeout
        try:
            item: _Item = self._receive(None, patience)
            return item
        except Closed as error:
            if self._lost and self._reconnect is not None:
                raise
            if self._lost:
                _log.warning("%s: nothing more comes; with reconnect=True it would go on", error)
            elif self._followed is not None:
                self._end(True)
            raise StopIteration from None

    def _receive(self, timeout: float | None, patience: float, wants_reply: bool = False) -> Any:
        taken: list[Any] = []
        who = self._finish()
        try:
            if self._take(taken, wants_reply):
                return self._hand(taken[0], who)
            deadline = _deadline(timeout)
            while not self._take(taken, wants_reply):
                if not self._wait(deadline):
                    return None
                self._read(patience)
            return self._hand(taken[0], who)
        except BaseException:
            self._put_back(taken)
            raise

    def _wait(self, deadline: float | None) -> bool:
        """Until there is something to read or to try; False: there is none before the deadline."""
        connection = self._connection
        if connection is not None:
            return not connection.is_ours() or connection.wait(select.POLLIN, deadline) != 0
        time.sleep(self._pause(deadline))
        return time.monotonic() >= self._retry_at or not _has_passed(deadline)


class _CoroutineMethod:
    """A method that returns a coroutine, and is an `async def` to inspect, asyncio and mock: what
    inspect.markcoroutinefunction() does from Python 3.12 on."""

    def __init__(self, method: Callable[..., Any]) -> None:
        @functools.wraps(method)
        async def model(*arguments: Any, **keys: Any) -> Any:
            return await method(*arguments, **keys)
        functools.update_wrapper(self, method)
        self._method, self._model = method, model
        self.__code__, self.__defaults__, self.__kwdefaults__ = model.__code__, None, None

    def __get__(self, instance: Any, _: Any = None) -> Any:
        return self._model if instance is None else MethodType(self, instance)

    def __call__(self, *arguments: Any, **keys: Any) -> Any:
        return self._method(*arguments, **keys)


def _as_coroutine_function(method: _Method) -> _Method:
    """For methods that have to know which task calls them: the body of an `async def` runs in another
    one under wait_for() or create_task()."""
    return cast(_Method, _CoroutineMethod(method))


class _AsyncListener(_Feed[_Item], AsyncIterator[_Item]):
    """A feed for tasks of asyncio. Nothing is connected before the first await."""

    async def _open(self) -> None:
        try:
            if await self._receive(self._timeout, _patience(self._reconnect), wants_reply=True) is None:
                raise self._no_answer()
        except BaseException:
            self.close()
            raise

    async def __aenter__(self: _AsyncSelf) -> _AsyncSelf:
        await self._open()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None,
                        trace: TracebackType | None) -> None:
        if self._followed is not None and kind is None:
            import asyncio
            self._finish()
            await asyncio.to_thread(self._end, True)
        self.close()

    @_as_coroutine_function
    def __anext__(self) -> Coroutine[Any, Any, _Item]:
        return self._next(self._finish())

    async def _next(self, who: Any) -> _Item:
        try:
            item: _Item = await self._receive(None, _patience(self._reconnect), who=who)
            return item
        except Closed:
            if self._lost:
                raise
            raise StopAsyncIteration from None

    async def _receive(self, timeout: float | None, patience: float,
                       wants_reply: bool = False, who: Any = None) -> Any:
        taken: list[Any] = []
        deadline = _deadline(timeout)
        while not self._take(taken, wants_reply):
            if not await self._wait(deadline):
                return None
            self._read(patience)
        return self._hand(taken[0], who)

    async def _wait(self, deadline: float | None) -> bool:
        import asyncio  # not at the top: it takes longer than all else here, and most need none
        connection = self._connection
        if connection is not None:
            return not connection.is_ours() or await connection.wait_async(deadline)
        await asyncio.sleep(self._pause(deadline))
        return time.monotonic() >= self._retry_at or not _has_passed(deadline)


class Subscription(_Listener[Message]):
    """The messages of some topics, as they come; subscribe() tells the options.

    A program that falls behind catches up from the daemon's store. Every loss goes to the log of
    `hearsay`. `gaps` counts the times when messages never reached this host, or the daemon no longer
    had all of them, or a sealed message is left out because this user may not read it. `lagged` is
    above 0 once messages have left the store because this program read too slowly: it is a lower
    bound that counts all topics.
    On a leaf, `uncovered` lists the patterns that flood.topics does not cover.
    """

    def __init__(self, topics: Iterable[str], path: str | None = None,
                 timeout: float = ANSWER_TIMEOUT, since: str | float | None = None,
                 ordered: bool = False, reconnect: bool | None = None,
                 name: str | None = None) -> None:
        super().__init__(_subscribe_request(topics, since, ordered, name), _messages_in, path,
                         timeout, reconnect)
        self._open()

    def receive(self, timeout: float | None = None) -> Message | None:
        """The next message; None when none comes in `timeout` seconds (None: waits for ever)."""
        message: Message | None = self._receive(timeout, _patience(self._reconnect))
        return message


class Events(_Listener[Event]):
    """What happens in the network: members that come and go, links. Ends like a Subscription.

    `lagged` counts the events that were lost because this program read too slowly, `gaps` how often
    the daemon went away with `reconnect`: what happened meanwhile is not told.
    """

    def __init__(self, path: str | None = None, timeout: float = ANSWER_TIMEOUT,
                 reconnect: bool | None = None) -> None:
        super().__init__({"op": "events"}, _events_in, path, timeout, reconnect)
        self._open()

    def receive(self, timeout: float | None = None) -> Event | None:
        """The next event; None when none comes in `timeout` seconds (None: waits for ever)."""
        event: Event | None = self._receive(timeout, _patience(self._reconnect))
        return event


class AsyncSubscription(_AsyncListener[Message]):
    """A Subscription for asyncio; subscribe_async() makes it."""

    def __init__(self, topics: Iterable[str], path: str | None = None,
                 timeout: float = ANSWER_TIMEOUT, since: str | float | None = None,
                 ordered: bool = False, reconnect: bool = True, name: str | None = None) -> None:
        super().__init__(_subscribe_request(topics, since, ordered, name), _messages_in, path,
                         timeout, reconnect)

    @_as_coroutine_function
    def receive(self, timeout: float | None = None) -> Coroutine[Any, Any, Message | None]:
        """The next message; None when none comes in `timeout` seconds (None: waits for ever)."""
        return self._receive(timeout, _patience(self._reconnect), who=self._finish())


class AsyncEvents(_AsyncListener[Event]):
    """Events for asyncio; events_async() makes it."""

    def __init__(self, path: str | None = None, timeout: float = ANSWER_TIMEOUT,
                 reconnect: bool = True) -> None:
        super().__init__({"op": "events"}, _events_in, path, timeout, reconnect)

    async def receive(self, timeout: float | None = None) -> Event | None:
        """The next event; None when none comes in `timeout` seconds (None: waits for ever)."""
        event: Event | None = await self._receive(timeout, _patience(self._reconnect))
        return event


def subscribe(*topics: str, path: str | None = None, timeout: float = ANSWER_TIMEOUT,
              since: str | float | None = None, ordered: bool = False,
              reconnect: bool | None = None) -> Subscription:
    """Subscribes on a connection of its own.

    In a topic `*` stands for any run of characters and `?` for one. From the return on, nothing
    that arrives is missed. With `since`, the id of the last message that was seen or a number of
    seconds, what this host got after it and has not expired comes first. With `ordered` each
    publisher's messages come in the order it published them.

    `reconnect` says what happens when the daemon goes away, as for an upgrade. True: it is waited
    for, at the start for up to `timeout`, and what came after the last message follows. False: a
    loop over the messages raises Closed, as receive() does. None: a loop goes on like with True, but
    without `since` it ends, and the log of `hearsay` says so, when there is no daemon for `timeout`.
    """
    return Subscription(topics, path, timeout, since, ordered, reconnect)


def follow(*topics: str, name: str | None = None, path: str | None = None,
           timeout: float = ANSWER_TIMEOUT, since: float | None = None,
           ordered: bool = False) -> Subscription:
    """The ordinary way to subscribe in a service: each message comes once and none is missed while the
    network still holds it, however often the daemon, the host or, with a `name`, this program is
    restarted or crashes.

    A message is finished when the next one is asked for, by the same thread, or a `with` is left in
    order; what is not finished comes again when the program is started again. A name that nobody has
    used begins now, or `since` so many seconds ago. One program at a time reads under a name.
    """
    return Subscription(topics, path, timeout, since, ordered, True, name or "")


def follow_async(*topics: str, name: str | None = None, path: str | None = None,
                 timeout: float = ANSWER_TIMEOUT, since: float | None = None,
                 ordered: bool = False) -> AsyncSubscription:
    """The same as follow() for asyncio, where each task finishes its own messages.

    A message is of the task that called receive() or anext(), also under wait_for() or create_task().
    What a task had that has returned is finished when anybody asks for the next one; what one had that
    failed or was cancelled comes again when the program is started again.
    """
    return AsyncSubscription(topics, path, timeout, since, ordered, True, name or "")


def events(path: str | None = None, timeout: float = ANSWER_TIMEOUT,
           reconnect: bool | None = None) -> Events:
    """Listens to events on a connection of its own. `reconnect` is as for subscribe()."""
    return Events(path, timeout, reconnect)


def subscribe_async(*topics: str, path: str | None = None, timeout: float = ANSWER_TIMEOUT,
                    since: str | float | None = None, ordered: bool = False,
                    reconnect: bool = True) -> AsyncSubscription:
    """The same as subscribe() for asyncio: `async with` connects, `async for` gives the messages.

    Goes on when the daemon is restarted; without `reconnect` it then raises Closed. To publish
    from a task: `await asyncio.to_thread(client.publish, topic, payload)`, also with `to` and `sealed`.
    """
    return AsyncSubscription(topics, path, timeout, since, ordered, reconnect)


def events_async(path: str | None = None, timeout: float = ANSWER_TIMEOUT,
                 reconnect: bool = True) -> AsyncEvents:
    """The same as events() for asyncio."""
    return AsyncEvents(path, timeout, reconnect)


# ---- asking hosts ----------------------------------------------------------------------------

class Answers(_Listener[Answer]):
    """What hosts say to a question, as it comes; ask() puts it. The loop ends when no more comes.

    `hosts` is how many living hosts were asked, `too_old` names those whose daemon cannot be asked, and
    `missing`, at the end, those that were silent, have failed, left while they were asked, or answered with an
    error. `left`, at the end, names those that had left before: they give no Answer and are not missing.
    """

    def __init__(self, request: dict[str, Any], payload: bytes, path: str | None) -> None:
        self.hosts = 0
        self.too_old: list[str] = []
        self.missing: list[str] = []
        self.left: list[str] = []
        super().__init__(request, _answers_in, path, ANSWER_TIMEOUT, False, payload)
        self._open()

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if reply.get("event") == "asked":
            self.missing = reply["missing"]
            if self._request["op"] == "ask.sealed":
                self.missing += [label for label in self.too_old if label not in self.missing]
            self.left = reply.get("left", [])
            self.close()
            return
        super()._note_reply(reply)
        self.hosts, self.too_old = reply["hosts"], reply["too_old"]
        _tell_too_old(reply)


def ask(topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
        timeout: float | None = None, path: str | None = None, sealed: bool = False,
        headers: Mapping[str, str] | None = None) -> Answers:
    """Puts a question to all hosts, or to those that `to` names as for Client.publish().

    Gives each host's Answer as it comes, and ends when all have answered, failed or were silent for
    `timeout` seconds (10). With `sealed`, as for Client.publish(), the answers are sealed too, and
    recipients that are too old count as `missing`.
    """
    data = _bytes_of(payload)
    return Answers(_ask_request(topic, data, to, timeout, sealed, headers), data, path)


def _ask_request(topic: str, data: bytes, to: str | Iterable[str] | None, timeout: float | None, sealed: bool,
                 headers: Mapping[str, str] | None) -> dict[str, Any]:
    return {"op": "ask.sealed" if sealed else "ask", "topic": _topic(topic), "size": len(data),
            **_selection(to, sealed), **({} if timeout is None else {"timeout": timeout}), **_headers(headers)}


# ---- values ----------------------------------------------------------------------------------

class Values(_Listener[Value]):
    """What hosts say of some keys: first all there is, then each change; watch() makes it."""

    def __init__(self, keys: Iterable[str], path: str | None = None,
                 timeout: float = ANSWER_TIMEOUT) -> None:
        self._known: dict[tuple[str, str], Value] = {}
        request: dict[str, Any] = {"op": "get", "watch": True}
        if wanted := _words(keys):
            request["keys"] = wanted
        super().__init__(request, _values_in, path, timeout, True)
        self._open()

    def receive(self, timeout: float | None = None) -> Value | None:
        """The next one; None when none comes in `timeout` seconds (None: waits for ever)."""
        value: Value | None = self._receive(timeout, math.inf)
        return value

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        has_one = super()._take(taken, wants_reply)
        if has_one and isinstance(taken[0], Value):
            self._known[taken[0].key, taken[0].host] = taken[0]
        return has_one

    def _note_reply(self, reply: dict[str, Any]) -> None:
        """Gives what is new: after a restart of the daemon that is what has changed meanwhile."""
        super()._note_reply(reply)
        now = {(value.key, value.host): value for value in map(_value_of, reply["values"])}
        gone = [dataclasses.replace(old, value=None) for place, old in self._known.items()
                if old.value is not None and place not in now]
        news = [value for place, value in now.items() if self._known.get(place) != value]
        if self._connection is not None:
            for value in reversed(gone + news):
                self._connection.put_back(value)


class _Held(_Listener[Value]):
    """A value that is there while this connection is; it is set again on the next one."""

    def keep(self) -> None:
        try:
            for _ in self:
                pass
        except Error as error:
            _log.warning("%s is set no more: %s", self._request["key"], error)


def watch(*keys: str, path: str | None = None, timeout: float = ANSWER_TIMEOUT) -> Values:
    """What hosts say of these keys, patterns as for subscribe(), or of all, and then each change.

    It goes on when the daemon is restarted.
    """
    return Values(keys, path, timeout)


@contextlib.contextmanager
def hold(key: str, value: str, *, path: str | None = None,
         timeout: float = ANSWER_TIMEOUT) -> Iterator[None]:
    """This host says that `key` is `value` for as long as the `with` lasts, or this process.

    Over a restart of the daemon a thread sets it again.
    """
    held = _Held({"op": "set", "key": key, "value": value, "while_connected": True}, _values_in, path,
                 timeout, True)
    held._open()
    with held:
        threading.Thread(target=held.keep, name=f"hearsay.hold({key!r})", daemon=True).start()
        yield


# ---- a command on many hosts -----------------------------------------------------------------
# The states and their transitions are those of docs/REMOTE-EXECUTION.md, as in client/run/.

_RUN_TOPIC = "hearsay/run"
_RAN_TOPIC = "hearsay/ran/"
# Seconds; client/run/ has the same, with their reasons.
_RUN_RETRY, _RUN_SERVICE_BACK, _RUN_DAEMON_BACK, _RUN_SILENT, _RUN_LOST = 0.4, 1.5, 5, 5, 30
_RUN_LOOK_STANDS, _RUN_SETTLE_OF_OLDER, _RUN_SETTLE_AFTER_MENTION, _RUN_NOTICE_OF_OLDER = 1, 2, 10, 8
_RUN_WAIT_TIMEOUT = 900.0
_KEPT_MIN, _KEPT_MAX = 3601, 30 * 86400  # seconds
_KEPT_SIZE_MAX = 64 << 10
_POWER_WORDS = (b"reboot", b"poweroff", b"halt", b"kexec", b"soft-reboot", b"shutdown")


@dataclasses.dataclass(frozen=True)
class Result:
    """How a command went on one host."""

    host: str      # its id
    label: str
    status: str    # "ok", "failed", "refused", "off", "later", ...: docs/REMOTE-EXECUTION.md
    exit_code: int | None = None
    why: str = ""  # of a failure, for people
    output: bytes = b""  # errors too
    cause: str = dataclasses.field(default="", compare=False)  # `why` for programs
    head: bytes = dataclasses.field(default=b"", compare=False, repr=False)  # the first line of the host's report

    @property
    def fields(self) -> dict[str, Any]:
        """All that the host has reported, such as `size` and `capped_timeout`: docs/RUN-PROTOCOL.md."""
        return _head_of(self.head)

    def text(self) -> str:
        """The output as UTF-8, bytes that are none replaced."""
        return self.output.decode("utf-8", "replace")


@dataclasses.dataclass
class _Plan:
    """What the caller of run() has asked for; without `words` it only looks at an earlier run."""

    to: list[str]
    sealed: bool
    words: list[bytes] = dataclasses.field(default_factory=list)
    head: dict[str, Any] = dataclasses.field(default_factory=dict)  # more keys of the order
    script: bytes = b""
    input: bytes = b""
    later: float | None = None
    at_once: int | str | None = None
    max_failures: int | str = 0
    pause: float = 0
    wait_reboot: bool = False
    service: str = ""
    wait_timeout: float = _RUN_WAIT_TIMEOUT
    needs: list[str] | None = None  # files; None: not stated

    def step(self) -> str:
        if self.needs:
            return "needs"
        return "exec" if self.head.keys() & {"script", "stdin", "chdir", "env"} else "start"

    def order(self, run_id: str, **more: Any) -> bytes:
        words = b"".join(word + b"\0" for word in self.words)
        return _order_of(self.step(), run_id, **self.head, **more) + words + self.script + self.input

    def is_staged(self) -> bool:
        """Whether each online host is told individually when to start, also with `later`."""
        return bool(self.at_once or self.wait_reboot or self.service)

    def is_power_command(self) -> bool:
        """Whether the program itself takes its host down."""
        return not self.script and _power_action(self.words) is not None

    def mentions_reboot(self) -> bool:
        return self.is_power_command() or any(word in text for word in _POWER_WORDS
                                              for text in (self.script, *self.words))

    def conditions(self) -> dict[str, Any]:
        """As "wait" of an order, a report or a record. Empty: there are none."""
        if not self.wait_reboot and not self.service:
            return {}
        return {"reboot": self.wait_reboot, "healthy": self.service, "timeout": math.ceil(self.wait_timeout)}

    def powers_off(self) -> bool:
        """Whether the command takes its host down for good, and no option waits for a return."""
        if self.conditions():
            return False
        words = _without_wrappers(self.words)
        is_shell = len(words) > 2 and words[0].endswith(b"sh") and re.fullmatch(rb"-.*c", words[1])
        if not self.script and not is_shell:
            return _power_action(words) == "off"
        text = self.script or words[2]
        actions = {_power_action([word for word in command.split() if word not in (b"then", b"else", b"do", b"exec")])
                   for command in re.split(rb"[;&|()\n]", text)}
        return "off" in actions and "reboot" not in actions and b"reboot" not in text

    def must_reboot(self) -> bool:
        return self.wait_reboot or self.is_staged() and self.is_power_command() and not self.powers_off()


def _without_wrappers(words: list[bytes]) -> list[bytes]:
    """Without programs that only start another, and their options, numbers and variables."""
    while words and os.path.basename(words[0]) in (b"sudo", b"doas", b"env", b"nice", b"nohup", b"setsid", b"timeout"):
        words = list(itertools.dropwhile(lambda word: re.match(rb"[-0-9]|.*=", word), words[1:]))
    return words


def _power_action(command: list[bytes]) -> str | None:
    """"reboot" or "off" if the program itself does that, as in api/power.h."""
    words = _without_wrappers(command)
    program, rest = os.path.basename(words[0]) if words else b"", set(words[1:])
    if rest & {b"--help", b"--version", b"--dry-run", b"--when=cancel", b"--when=show"}:
        return None
    if program in (b"reboot", b"poweroff", b"halt") and not rest & {b"-w", b"--wtmp-only"}:
        reboots = (program == b"reboot" or b"--reboot" in rest) and not rest & {b"-p", b"--poweroff", b"--halt"}
        return "reboot" if reboots else "off"
    if program == b"shutdown" and not rest & {b"-c", b"-k", b"--show"}:
        return "reboot" if any(re.match(rb"-.*r", word) for word in rest - {b"--poweroff"}) else "off"
    if program in (b"init", b"telinit"):
        return "reboot" if b"6" in rest else "off" if b"0" in rest else None
    verb = next((word for word in words[1:] if not word.startswith(b"-")), None)
    if program != b"systemctl" or verb not in _POWER_WORDS:
        return None
    return "off" if verb in (b"poweroff", b"halt") else "reboot"


@dataclasses.dataclass
class _QueuedOrder:
    """The kept message that makes offline hosts run a command when they return."""

    id: str
    to: list[str]
    sealed: bool
    is_own: bool
    promised: dict[str, str]  # labels by key, as the next
    waiting: dict[str, str]   # these have not acknowledged it
    too_old: list[str]        # labels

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


@dataclasses.dataclass
class _RunHost:
    """A host of a run. `step` is what the initiator does next: as Step in client/run/host.h."""

    key: str
    label: str
    sealed: bool = False
    step: str = "look"
    word: str = ""  # that addresses a queued order to it, and after a reinstall to its new key
    # What this host knows without asking it.
    recorded: Result | None = None
    reported: Result | None = None
    is_queued: bool = False    # an order that still stood is addressed to it
    lacks_order: bool = False  # it has not acknowledged that
    is_reinstalled: bool = False
    is_secondhand: bool = False  # only other hosts have seen it, so no order names its key
    conditions: dict[str, Any] = dataclasses.field(default_factory=dict)  # of the run
    recorded_at: float = 0.0
    is_cancelled: bool = False
    obeys_cancel: bool = True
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
                               "a keeper passes it on with `hearsay network accept`")
        if seen.status == "skipped":  # the record may know why
            return known if known and known.status == "refused" and not self.is_queued else seen
        if is_away and known and known.status in ("skipped", "refused"):
            return known
        if self.is_queued and (is_away or self.is_cancelled and not self.obeys_cancel):
            return self._state_queued()
        if self.is_cancelled and known and known.status in ("asked", "waiting"):
            return self.result("silent", "", "could not be told to stop, and the run's client may still start it")
        if known and known.status in ("running", "lost"):
            return dataclasses.replace(known if is_away else seen, status="lost")
        return known if is_away and known and known.status == "off" else seen

    def _state_queued(self) -> Result:
        if not self.is_cancelled:
            return self.result("later")
        if not self.obeys_cancel:
            return self.result("later", "not_cancelled", "may be too old to skip an order that stands for other "
                                                         "hosts; stop the run without `to`")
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
        is_cut_off = (result.cause in ("shutdown", "interrupted")
                      or not result.cause and result.why.startswith("was cut off"))
        return is_cut_off and plan.is_power_command()

    def __init__(self, plan: _Plan, result: Result, boot: str, epoch: int, ended_at: float) -> None:
        self.service = plan.service
        self._plan, self._result, self._epoch = plan, result, epoch
        self._boot = result.fields.get("began_boot") or boot
        settle = _RUN_SETTLE_AFTER_MENTION if plan.mentions_reboot() else 0 if boot else _RUN_SETTLE_OF_OLDER
        self._settle = min(settle, plan.wait_timeout / 2)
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


class _Promise:
    """The hosts that a run answers for, and what this host's daemon knows of them before any is asked."""

    def __init__(self, plan: _Plan, path: str | None) -> None:
        self.id = ""
        self.hosts: dict[str, _RunHost] = {}
        self.known: dict[str, _RunHost] = {}  # all that the record and kept messages name
        self.order: _QueuedOrder | None = None
        self.disk_error: Refused | None = None  # is raised when the run is over
        self.to_discover: list[list[str]] = []  # by questions, as the daemon is too old to select
        self.too_old: set[str] = set()
        self.is_narrowed = False  # to other hosts than the run's own
        self.is_recorded = self.is_active = False
        self.sealed = plan.sealed
        self.conditions: dict[str, Any] = {}
        self._former_keys: set[str] = set()
        self._plan, self._path = plan, path
        self._had_daemon = False  # once it has answered, a missing daemon is taken to be restarting

    def call(self, op: str, payload: bytes = b"", **keys: Any) -> dict[str, Any]:
        with Client(self._path, reconnect=self._had_daemon) as client:
            self._had_daemon = True
            return client._ask_newer(op, payload, **keys)

    def call_if_known(self, op: str, **keys: Any) -> dict[str, Any] | None:
        try:
            return self.call(op, **keys)
        except Refused as error:
            if error.code not in ("unknown_op", "no_such_run"):
                raise
        return None

    def make(self) -> None:
        """For a new run. It selects once, so that who gets a tag or a role meanwhile is sent nothing."""
        self.is_recorded = self.call_if_known("runs", brief=True) is not None
        self.conditions = self._plan.conditions()
        self._add_selected(self._plan.to)

    def find(self, run_id: str) -> None:
        to = self._plan.to
        record = (self.call_if_known("runs", run=run_id, payloads=True) or {"runs": [None]})["runs"][0]
        self.id = record["id"] if record else run_id
        if record:
            self.is_recorded, self.is_active = True, record["active"]
            self.conditions = record.get("wait", {})
            self.known = {one["id"]: _recorded_host(one) for one in record["hosts"]}
        self._read_kept(adds_reporters=not record)  # anybody can report: a record has those who were selected
        self._learn_replacements()
        self.sealed |= bool(record and record["sealed"] or self.order and self.order.sealed)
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
            self.hosts[key] = _RunHost(key, label or key[:16], self.sealed)
            self._inform(self.hosts[key])
        return self.hosts[key]

    def audience(self) -> list[str]:
        """The words for the order: it has to reach every promised host, whatever becomes of its tags, and those
        that match later."""
        to = self._plan.to
        if self.to_discover or not to:
            return to
        words = [] if self.sealed or any(word.startswith(("&", "!")) for word in to) else to
        return words + [host.word or key for key, host in self.hosts.items() if not host.is_secondhand] or to

    def queue(self, to: list[str]) -> _QueuedOrder:
        promised = {key: host.label for key, host in self.hosts.items()}
        more: dict[str, Any] = {"recorded": self.is_recorded}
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
        try:
            reply = self.call("publish.sealed" if self.sealed else "publish", order, topic=_RUN_TOPIC,
                              lifetime=max(self._plan.later or 0, _KEPT_MIN), **_selection(to or None, self.sealed))
        except Refused as error:
            if error.code != "not_saved":
                raise
            reply, self.disk_error = error._reply, error  # the order has been sent all the same
        self.id = reply["message"]
        self.order = _QueuedOrder(self.id, to, self.sealed, True, promised, dict(zip(reply["away_ids"], reply["away"])),
                                  reply["too_old"])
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

    def _add_selected(self, words: list[str], may_be_gone: bool = False) -> None:
        try:
            if self._plan.sealed and words is self._plan.to:
                reply = self.call("recipients", **_selection(words, sealed=True))
            else:
                reply = self.call_if_known("select", **_selection(words or None),
                                           lifetime=_KEPT_MIN if self._plan.later else None) or {}
        except Refused as error:  # a host that was forgotten long ago must not hide the others
            if not may_be_gone or error.code != "no_such_member":
                raise
            return
        if not reply:
            self.to_discover.append(words)
        if reply.get("mistake") and self._plan.words:
            raise Refused("no_such_member", reply["mistake"])
        for one in reply.get("recipients", reply.get("hosts", ())):
            host = self.add(one["id"], one["label"])
            host.word, host.is_secondhand = "" if self.sealed else one.get("word", ""), one.get("secondhand", False)
            if self._plan.sealed and one["too_old"]:
                self.too_old.add(one["id"])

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
                    promised if isinstance(promised, dict) else {}, dict(zip(kept["waiting_ids"], kept["waiting"])),
                    kept["too_old"])
                for key, label in {**self.order.waiting, **self.order.promised}.items():
                    self.known.setdefault(key, _RunHost(key, str(label)))
        for kept in self.call("kept", topics=[_RAN_TOPIC + self.id], payloads=True)["kept"]:
            if not adds_reporters and kept["publisher"] not in self.known:
                continue
            host = self.known.setdefault(kept["publisher"], _RunHost(kept["publisher"], kept["label"]))
            report = _result_in(host.key, host.label, base64.b64decode(kept["payload_base64"] or ""))
            if report and (not host.reported or host.reported.fields.get("receipt")):
                host.reported = report

    def _learn_replacements(self) -> None:
        """A host that was reinstalled before it ran a queued order answers for it under its new key."""
        owing = {key for key, host in self.known.items()
                 if not host.reported and not (host.recorded and _has_ended(host.recorded))}
        everybody = owing and self.call_if_known("select") or {}
        labels = {one["id"]: one["label"] for one in everybody.get("hosts", ())}
        for one in everybody.get("replaced", ()):
            if one["id"] in owing and one["by"] and (self.order or one["by"] in self.known):
                old = self.known.pop(one["id"])
                heir = self.known.setdefault(one["by"], _RunHost(one["by"], labels.get(one["by"], old.label)))
                heir.is_reinstalled = True
                self._former_keys.add(old.key)

    def _inform(self, host: _RunHost) -> None:
        known, order = self.known.get(host.key), self.order
        if known:
            host.recorded, host.reported, host.is_reinstalled = known.recorded, known.reported, known.is_reinstalled
            host.recorded_at = known.recorded_at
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
            return self._client.ask(op, **keys)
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
                notice / 1000 if isinstance(notice, int) and notice > 0 else _RUN_NOTICE_OF_OLDER)

    def _write_conditions(self) -> None:
        try:
            if conditions := self._plan.conditions():
                self._call("run.record", run=self._promise.id, wait=False,
                           **{"wait_" + key: value for key, value in conditions.items()})
        except Refused as error:
            if error.code != "bad_request":  # an older daemon does not know these keys
                raise

    def write_record(self, waits_for_disk: bool) -> None:
        plan, promise = self._plan, self._promise
        if not promise.is_recorded or not self.has_id or not (promise.hosts or promise.order):
            return
        if plan.words and not self._is_driving:
            command = [word.decode("utf-8", "replace") for word in plan.words[:1 if plan.sealed else None]]
            self._call("run.record", run=promise.id, command=_storable(command), to=_storable(plan.to),
                       sealed=plan.sealed, wait=False)
            self._write_conditions()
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


class Run(Iterator[Result]):
    """One Result of each promised host, as they come; run() and run_results() make it. It goes forward only
    while it is looped over. `id` is for run_results() and `hearsay run --results`."""

    def __init__(self, run_id: str, to: str | Iterable[str] | None, path: str | None, sealed: bool = False) -> None:
        words = _to_words(to, sealed)
        if words == []:
            raise ValueError("`to` is empty; None is all hosts")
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
                    host.obeys_cancel &= error.code == "not_saved"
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
            order = promise.queue(promise.audience())
            promise.known = {key: _RunHost(key, label) for key, label in order.waiting.items()}
            for host in self._hosts.values():
                host.is_queued, host.lacks_order = not host.is_secondhand or order.is_open(), host.key in order.waiting
                if host.label in order.too_old:
                    self._set(host, "done", host.result("too_old"))
        elif plan.later:
            self._queue_for_offline_hosts()
        self.id = promise.id
        # With a queued order it is too late to refuse.
        self._write_record(True, may_refuse=promise.order is None)

    def _adopt(self) -> None:
        for host in self._hosts.values():
            host.refuse_at = time.monotonic() + _RUN_SERVICE_BACK
            if host.key in self._promise.too_old:
                self._give_up(host, "too_old")

    def _queue_for_offline_hosts(self) -> None:
        """The order is addressed to no online host, because that would start at once, out of turn."""
        self._discover()
        self._line.has_id = False  # the order, if there is one, gives the run its id
        while self._with("look"):
            collections.deque(self._round(), 0)
        offline = [host for host in self._hosts.values()
                   if host.state.status in ("off", "silent") and not host.is_secondhand]
        too_old = self._promise.queue([host.word or host.key for host in offline]).too_old if offline else []
        self._line.has_id = True
        for host in offline:
            host.is_queued = host.label not in too_old
            self._set(host, *(("park", host.result("later")) if host.is_queued else ("done", host.result("too_old"))))

    def _cancel_order(self, order: _QueuedOrder) -> None:
        promise = self._promise
        if promise.is_narrowed:
            self._discover()
        promise.refresh()
        if not promise.is_narrowed or order.is_only_for(self._hosts):
            promise.call("withdraw", message=order.id)
            return
        if not order.is_own:
            raise Refused("not_yours", "only the host that queued a run can cancel it for some of its hosts")
        selected = (promise.call_if_known("select") or {}).get("hosts", ())
        obeying = {one["id"] for one in selected if one["takes_lists"]}  # both came with the same release
        for key, host in self._hosts.items():
            host.obeys_cancel = key in obeying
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
            self._discover()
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
        too_old: list[str] = []
        try:
            with contextlib.ExitStack() as stack:
                asked = [stack.enter_context(each) for each in self._questions([host for host, _ in due.values()])]
                self._has_asked |= bool(asked)
                too_old = [label for answers in asked for label in answers.too_old]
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
            if host.step == step == "look" and host.label in too_old:
                self._give_up(host, "too_old")
            elif host.step == step:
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

    def _discover(self) -> None:
        """With a daemon that cannot select: who answers a question to the words is meant."""
        promise = self._promise
        while promise.to_discover:
            try:
                with ask(_RUN_TOPIC, _order_of("look", self.id), to=promise.to_discover[-1] or None,
                         timeout=_RUN_SILENT, path=self._path) as asked:
                    for one in asked:
                        if one.host not in self._hosts:
                            promise.add(one.host, one.label).refuse_at = time.monotonic() + _RUN_SERVICE_BACK
                            if one.status == "silent":
                                self._give_up(self._hosts[one.host], "silent")
                for member in promise.call("members")["members"]:
                    if member["label"] in asked.too_old and member["id"] not in self._hosts:
                        self._give_up(promise.add(member["id"], member["label"]), "too_old")
            except (Closed, NotRunning, Refused) as error:
                if not isinstance(error, Refused) or error.code == "leaving":
                    promise.call("ping")  # raises NotRunning if the daemon stays away
                    time.sleep(_RUN_DAEMON_BACK)  # it has to meet the other hosts first
                    continue
                if promise.order is None or error.code != "no_such_member":
                    raise
            promise.to_discover.pop()
        for key, host in () if promise.is_narrowed else promise.known.items():
            promise.add(key, host.label)

    def _questions(self, hosts: list[_RunHost]) -> Iterator[Answers]:
        due: dict[tuple[str, bool], list[str]] = {}
        for host in hosts:
            # A host that was told to start is asked though it is offline, since that is how its return shows soonest.
            if self._line.is_online(host.key) or host.key in self._line.members and host.step != "look":
                due.setdefault(("look" if host.step == "recheck" else host.step, host.sealed), []).append(host.key)
        for (step, sealed), keys in due.items():
            # Only the answer about an unknown run says whether the host is shutting down.
            order = (self._plan.order(self.id) if step == "start" else
                     _order_of("look", os.urandom(8).hex()) if step == "probe" else
                     _order_of("wait" if step == "follow" else step, self.id))
            yield from self._questions_to(keys, order, sealed)

    def _questions_to(self, keys: list[str], order: bytes, sealed: bool, at_once: int = 16) -> Iterator[Answers]:
        for at in range(0, len(keys), at_once):
            some = keys[at:at + at_once]
            try:  # a large order may have to cross a link of 256 kbit/s
                yield ask(_RUN_TOPIC, order, to=some, timeout=_RUN_SILENT + len(order) / 32_000, path=self._path,
                          sealed=sealed)
            except Refused as error:
                if error.code != "no_such_member":
                    raise
                if len(some) > 1:  # one that was banned or forgotten meanwhile must not cost the others
                    yield from self._questions_to(some, order, sealed, 1)

    # ---- what hosts say

    def _take(self, host: _RunHost, one: Answer) -> None:
        said = _result_in(host.key, host.label, one.payload) if one.status == "ok" else None
        if said is None:
            self._miss(host, one.status, one.text() if one.status in ("error", "nobody") else "")
            return
        host.heard_at = time.monotonic()
        member = self._line.members.get(host.key, {})
        if host.step == "probe":
            self._recover(host, said)
        elif said.status == "refused" and not self._plan.words and not host.sealed and member.get("opens_sealed"):
            host.sealed = self._has_moved = True  # it tells of a sealed run only when it is asked sealed
        else:
            if host.step in ("look", "recheck"):
                host.boot, host.epoch = str(said.fields.get("boot", "")), member.get("epoch", 0)
            (self._hear_new if said.status == "new" else self._hear_of_command)(host, said)

    def _hear_new(self, host: _RunHost, said: Result) -> None:
        host.said_new = True
        is_looked_at, is_shutting_down = host.step in ("look", "recheck"), said.cause == "shutting_down"
        features = said.fields.get("features")
        features = features if isinstance(features, list) else []
        if host.is_cancelled and host.step != "stop":
            self._set(host, "stop", host.state)
        elif host.is_cancelled or not self._plan.words:
            is_deferred = host.is_queued and said.cause in ("shutting_down", "files")
            state = host.state_unheard(host.result("off" if is_deferred else "skipped"))
            if state.status == "later" and said.cause == "files" and not host.is_cancelled:
                state = host.result("later", said.cause, said.why)
            self._set(host, "done", state)
        elif self._plan.needs and "needs" not in features:
            self._set(host, "done", host.result(
                "too_old", "", "its hearsay-handlers cannot check the files that a command needs"))
        elif self._plan.step() == "exec" and "exec" not in features:
            self._set(host, "done", host.result(
                "too_old", "", "its hearsay-handlers takes no input, script, directory or variables"))
        elif self._plan.wait_reboot and "reboot" not in features:
            self._set(host, "done", host.result(
                "too_old", "", "its hearsay-handlers cannot tell whether it has rebooted"))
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
            repeats_start = host.step == "start" == self._plan.step()  # older handlers know no more
            self._set(host, "stop" if host.is_cancelled else "done" if only_looks else
                      "start" if repeats_start else "follow", said)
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
        is_old = self._line.members.get(host.key, {}).get("keeps_messages") is False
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
                self._give_up(host, "too_old" if is_old and host.is_queued else "off")
        elif is_old:
            self._give_up(host, "too_old")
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


def run(command: Iterable[str | bytes], *, to: str | Iterable[str] | None = None, timeout: float | None = None,
        later: float | None = None, at_once: int | str | None = None, path: str | None = None, sealed: bool = False,
        pause: float = 0, max_failures: int | str = 0, wait_reboot: bool = False, wait_healthy: str | None = None,
        wait_timeout: float = _RUN_WAIT_TIMEOUT, stdin: bytes | str = b"", script: bytes | str = b"",
        chdir: str | None = None, env: Mapping[str, str] | None = None, needs: Iterable[str] | None = None) -> Run:
    """Runs a program with its words, without a shell, once on each host that allows it: on all, or on
    those that `to` names as for Client.publish(). Loop over what it returns, or make a list of it. Every
    selected host has one Result, also if it is offline, and the daemon records them for Client.runs().

    It is ended after `timeout` seconds. Hosts that are off run it if they are back within `later`
    seconds, an hour to 30 days. With `sealed`, as for Client.publish(), the command and its output are
    encrypted end to end. It gets `stdin`, starts in `chdir` and has `env` too; a `script` runs in place of
    the first word.

    It runs only with the versions of the shared files `needs` that this host offers now. Without `needs`, a run for
    later depends on all that this host offers; with an empty list, on none.

    With `at_once`, a number or "25%", so many run it at a time, with a `pause` of seconds between batches,
    until more than `max_failures` have failed. With `wait_reboot` a host is done when it has rebooted, and
    with `wait_healthy` when that service is healthy; it has failed if that takes `wait_timeout` seconds.
    """
    if isinstance(command, (str, bytes)):
        raise TypeError(f'run() takes a list of words; with a shell: ["sh", "-c", {command!r}]')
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
        "wait": plan.conditions()}.items() if value}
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

    A sealed run is found without `sealed` too, but the id of another host's may then be sent in plain text.
    """
    if not re.fullmatch("[0-9a-f/]{6,40}", run_id):
        raise ValueError(f"{run_id!r} is not the id of a run")
    found = Run(run_id, to, path)
    found._plan.sealed = found._promise.sealed = sealed
    found._promise.find(run_id)
    found.id, found._has_begun = found._promise.id, True
    found._adopt()
    return found


def _check_plan(plan: _Plan) -> None:
    size = len(plan.order("0" * 40))
    variables = plan.head.get("env", {})
    for is_wrong, sentence in (
            (not plan.words or any(b"\0" in word for word in plan.words),
             "a command has at least one word, and no zero byte"),
            (plan.at_once is not None and _quota_of(plan.at_once, 100) <= 0, "`at_once` is more than 0"),
            (plan.pause < 0 or _quota_of(plan.max_failures, 100) < 0, "`pause` and `max_failures` are not negative"),
            (not plan.at_once and (plan.pause or plan.max_failures), "`pause` and `max_failures` need `at_once`"),
            (plan.later is not None and plan.later < 3600, "a run for later waits 1 hour to 30 days"),
            (size - len(plan.script) - len(plan.input) > _KEPT_SIZE_MAX, "a command has at most 64 KiB"),
            (size > _ANSWER_MAX, "a command with its script and input has at most 1 MiB"),
            (plan.later and size > _KEPT_SIZE_MAX, "a command for later has at most 64 KiB, with its script and input"),
            (not all(re.fullmatch(r"(?!HEARSAY_)[A-Za-z_]\w*", name, re.ASCII) and isinstance(value, str)
                     for name, value in variables.items()),
             "a variable has a name as in a shell that is not HEARSAY_*, and a str as its value"),
            # Both hosts log the program.
            (plan.sealed and not plan.script and re.search(rb"[ \t\n=]", b"".join(plan.words[:1])),
             "the first word of a sealed command is logged, so it may have no space or '='; "
             "begin with env, or with sh -c")):
        if is_wrong:
            raise ValueError(sentence)


def _quota_of(quota: int | str, hosts: int) -> int:
    if not isinstance(quota, str):
        return quota
    if not re.fullmatch("([0-9]{1,2}|100)%", quota):
        raise ValueError(f'{quota!r} is neither a number nor a percentage such as "25%"')
    return hosts * int(quota[:-1]) // 100


def _order_of(step: str, run_id: str, **more: Any) -> bytes:
    return json.dumps({"step": step, "run": run_id, "timeout": 0, **more}, separators=(",", ":")).encode() + b"\n"


def _head_of(text: bytes) -> dict[str, Any]:
    """The object in its first line, or an empty one: another host wrote it."""
    with contextlib.suppress(ValueError, RecursionError):
        if isinstance(head := json.loads(text.partition(b"\n")[0]), dict):
            return head
    return {}


def _result_in(host: str, label: str, report: bytes) -> Result | None:
    head = _head_of(report)
    if head.get("status") not in ("new", "running", "ok", "failed", "refused", "skipped"):
        return None
    code, (line, _, output) = head.get("exit"), report.partition(b"\n")
    why = str(head.get("why", "")).encode("utf-8", "replace").decode()  # JSON can have half of a character
    return Result(host, label, head["status"], code if type(code) is int and 0 <= code <= 255 else None, why,
                  output, str(head.get("cause", "")), line)


def _recorded_host(line: dict[str, Any]) -> _RunHost:
    key, label = line["id"], line["label"]
    return _RunHost(key, label, reported=_result_in(key, label, base64.b64decode(line["report_base64"] or "")),
                    recorded=Result(key, label, line["state"], line["exit"], line["why"] or "", cause=line["cause"]),
                    recorded_at=time.monotonic() - max(0, time.time() - _time_of(line["at"]).timestamp()))


def _is_recovering(result: Result) -> bool:
    return result.status in ("rebooting", "checking")


def _has_ended(result: Result) -> bool:
    return result.status in ("ok", "failed")


def _storable(words: list[str]) -> list[str]:
    """A little more than the daemon stores, so that it knows when they were cut."""
    sizes = itertools.accumulate((len(word) + 1 for word in words), initial=0)
    return [word[:1028] for word, before in zip(words, sizes) if before <= 1024]


# ---- the socket ------------------------------------------------------------------------------

class _Connection:
    """Lines and payloads over one socket, cut into items by `items`.

    A signal handler may raise between any two steps of this code, and its program may go on. So
    `_came`, items and behind them the bytes that are no whole line yet, changes by single calls
    into C, during which no handler runs, and loses nothing that is not in it again.
    """

    def __init__(self, path: str, items: _Items) -> None:
        self._items = items
        self._came: list[Any] = []
        self._needed = 0  # bytes that the first line and its payloads have, if that is known
        self._readable: Any = None  # a future, while a task waits
        self._process = _process
        try:
            self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            self._socket.setblocking(False)
            self._socket.connect(path)
        except OSError as error:
            if not _is_of_call(error):
                raise
            raise NotRunning(f"cannot reach the daemon at {path}: {error.strerror or error}; "
                             "`hearsay status` says more") from None
        fcntl.fcntl(self._socket, fcntl.F_SETOWN, self._process)

    def __del__(self) -> None:
        # Not in end(): another thread may still wait for this descriptor, and its number be given
        # to another file.
        if hasattr(self, "_socket"):
            self._socket.close()

    def end(self) -> None:
        """Wakes whoever waits for it. The descriptor goes with its last user."""
        if self._process == _process:  # else it is another process's too
            self._socket.shutdown(socket.SHUT_RDWR)

    def is_ours(self) -> bool:
        """Not after a fork: two processes would take each other's replies. It passes on to one that
        is left alone with it, as when a program puts itself into the background."""
        if self._process == _process:
            return True
        if _exists(fcntl.fcntl(self._socket, fcntl.F_GETOWN)):
            return False
        fcntl.fcntl(self._socket, fcntl.F_SETOWN, _process)
        self._process = _process
        return True

    def has_ended(self) -> bool:
        try:
            self.fill()
        except Closed:
            return True
        return False

    def send(self, data: bytes, patience: float | None, is_held: Callable[[], bool] = lambda: False) -> None:
        """All of it; NoAnswer when the daemon reads nothing for so long, unless `is_held()`."""
        rest = memoryview(data)
        while rest := self.send_some(rest):
            ready = self.wait(select.POLLIN | select.POLLOUT, _deadline(patience))
            if not ready and not is_held():
                raise NoAnswer(f"the daemon has read nothing for {patience:g} s")
            # It reads no further while its replies are not read.
            if ready & select.POLLIN and self.has_ended():
                return

    def send_some(self, data: memoryview) -> memoryview:
        """Without waiting. Returns what there was no room for."""
        try:
            while data:
                data = data[self._socket.send(data, socket.MSG_NOSIGNAL):]
        except OSError as error:
            if not _is_of_call(error):
                raise
            if not isinstance(error, BlockingIOError):
                return data[:0]  # it may have said why before it closed: who reads finds that
        return data

    def fileno(self) -> int:
        return self._socket.fileno()

    def receive(self, timeout: float | None) -> Any:
        """The next item, None if none comes in time."""
        taken: list[Any] = []
        deadline = _deadline(timeout)
        while not self.take(taken):
            if not self.wait(select.POLLIN, deadline):
                return None
            self.fill()
        return taken[0]

    def wait(self, events: int, deadline: float | None) -> int:
        """Those of the events that have happened; 0: none before the deadline."""
        poll = select.poll()
        poll.register(self._socket, events)
        while True:
            left = 3600.0 if deadline is None else min(3600.0, deadline - time.monotonic())
            ready = poll.poll(max(0.0, left) * 1000)
            if ready:
                return ready[0][1]
            if _has_passed(deadline):
                return 0

    async def wait_async(self, deadline: float | None) -> bool:
        """The same for reading. Several tasks may wait."""
        import asyncio
        if self._readable is None:
            loop = asyncio.get_running_loop()
            self._readable = loop.create_future()
            loop.add_reader(self._socket, self._note_readable)
        left = None if deadline is None else max(0.0, deadline - time.monotonic())
        done, _ = await asyncio.wait({self._readable}, timeout=left)
        return bool(done)

    def _note_readable(self) -> None:
        readable, self._readable = self._readable, None
        readable.get_loop().remove_reader(self._socket)
        readable.set_result(None)

    def fill(self) -> None:
        """Takes in what there is."""
        try:
            self._came.extend(map(self._socket.recv, (_READ_SIZE,)))
        except BlockingIOError as error:
            if not _is_of_call(error):
                raise
            return
        except OSError as error:
            if not _is_of_call(error):
                raise
            raise Closed(f"the connection to the daemon broke: {error}") from None
        if self._came[-1] == b"":
            raise Closed("the daemon has closed the connection")

    def take(self, taken: list[Any]) -> bool:
        """Moves the next item to `taken`. False: it has not come whole."""
        while not self._came or isinstance(self._came[0], bytes):
            if not self._cut():
                return False
        taken.extend(map(self._came.pop, (0,)))
        return True

    def put_back(self, item: Any) -> None:
        self._came.insert(0, item)

    def look_ahead(self) -> None:
        """Shows `items` all lines that are there, also behind items that have not been taken."""
        self.fill()
        self._cut(sum(not isinstance(item, bytes) for item in self._came))

    def _cut(self, first: int = 0) -> bool:
        """Makes items of the bytes that have come, which begin at `first`. False: no line is whole."""
        parts: list[bytes] = self._came[first:]
        if not any(b"\n" in part for part in parts) or sum(map(len, parts)) < self._needed:
            return False
        data = b"".join(parts)
        items: list[Any] = []
        at = needed = 0
        while (end := data.find(b"\n", at)) >= 0:
            line = _object_in(data[at:end])
            sizes: list[int] = [line["size"]] if "size" in line else line.get("sizes", [])
            begin, next_at = end + 1, end + 1 + sum(sizes)
            if next_at > len(data):
                needed = next_at - at
                break
            payloads = []
            for size in sizes:
                payloads.append(data[begin:begin + size])
                begin += size
            items += self._items(line, payloads)
            at = next_at
        self._needed = 0  # whatever happens between here and the end of the next line
        self._came[first:] = [*items, data[at:]]
        self._needed = needed
        return at > 0


def _ask_all(path: str, requests: list[dict[str, Any]], timeout: float) -> dict[str, dict[str, Any]]:
    """Sends them at once, over a connection of their own. The replies, by the ids of their requests."""
    connection = _Connection(path, lambda line, _: [line])
    try:
        connection.send(b"".join(map(_line_of, requests)), timeout)
        replies = {}
        for request in requests:
            if (reply := connection.receive(timeout)) is None:
                raise NoAnswer(f"the daemon has not answered `{request['op']}` in {timeout:g} s")
            if "id" not in reply:  # the connection itself is refused
                _checked(reply)
            replies[reply["id"]] = reply
        return replies
    finally:
        connection.end()


def _is_of_call(error: BaseException) -> bool:
    """Whether the call in the `try` has failed itself. What a signal handler of the program raises
    meanwhile, be it a TimeoutError, has the handler in its traceback."""
    return error.__traceback__ is not None and error.__traceback__.tb_next is None


def _exists(process: int) -> bool:
    try:
        os.kill(process, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return process != 0


# ---- texts and bytes -------------------------------------------------------------------------

def _socket_path(path: str | None) -> str:
    return os.fspath(path or os.environ.get("HEARSAY_SOCKET") or _usual_socket())


def _usual_socket() -> str:
    """SOCKET, or on a host without that service the one of this user's `hearsayd --user`: as libhearsay does."""
    def may_exist(path: str) -> bool:
        try:
            os.lstat(path)
        except OSError as error:
            return not isinstance(error, FileNotFoundError)
        return True

    def is_private(folder: str) -> bool:
        try:
            about = os.stat(folder + "/")
        except OSError:
            return False
        return os.path.isabs(folder) and about.st_uid == os.geteuid() and not about.st_mode & 0o022

    if may_exist(SOCKET) or (os.path.exists("/run/systemd/system")
                             and os.path.exists("/etc/systemd/system/multi-user.target.wants/hearsay.service")):
        return SOCKET
    state = os.environ.get("XDG_STATE_HOME", "")
    if not os.path.isabs(state):
        state = os.path.join(os.environ.get("HOME", ""), ".local/state")
    runs = [*filter(is_private, [os.environ.get("XDG_RUNTIME_DIR", ""), f"/run/user/{os.geteuid()}"]),
            state + "/hearsay-run"]
    sockets = [run + "/hearsay/hearsay.sock" for run in runs]
    return next((each for each in sockets if is_private(os.path.dirname(each)) and may_exist(each)),
                sockets[0] if is_private(state + "/hearsay") else SOCKET)


def _line_of(request: dict[str, Any], payload: bytes = b"") -> bytes:
    """Refuses what the daemon could not read: it would take the payload for further requests."""
    line = json.dumps(request, ensure_ascii=False, separators=(",", ":"), allow_nan=False).encode()
    if len(line) > _LINE_MAX:
        raise Refused("line_too_long", "a request has at most 64 KiB without its payload")
    sizes = request.get("sizes", [request.get("size", 0)])
    if payload and sum(sizes) != len(payload):
        raise ValueError(f"the payload has {len(payload)} bytes, not {sum(sizes)}")
    return line + b"\n"


def _bytes_of(payload: bytes | str) -> bytes:
    if isinstance(payload, str):
        return payload.encode("utf-8")
    if isinstance(payload, bytes) or hasattr(payload, "__bytes__"):
        return bytes(payload)
    try:
        return bytes(memoryview(payload))
    except TypeError:  # bytes() would make 7 zero bytes of 7
        raise TypeError(f"a payload is str or bytes, not {type(payload).__name__}") from None


def _parts_of(payloads: list[bytes]) -> Iterator[list[bytes]]:
    """What goes into one request each."""
    part: list[bytes] = []
    size = 0
    for payload in payloads:
        if part and (len(part) == PUBLISH_MAX or size + len(payload) > _PUBLISH_BYTES):
            yield part
            part, size = [], 0
        part.append(payload)
        size += len(payload)
    if part:
        yield part


def _topic(topic: str) -> str:
    if not isinstance(topic, str):
        raise TypeError(f"a topic is str, not {type(topic).__name__}")
    return topic


def _words(words: str | Iterable[str]) -> list[str]:
    return [words] if isinstance(words, str) else [_topic(word) for word in words]


def _to_words(to: str | Iterable[str] | None, sealed: bool) -> list[str] | None:
    words = None if to is None else _words(to)
    if sealed and not words:
        raise ValueError("`sealed` needs its recipients in `to`")
    return words


def _selection(to: str | Iterable[str] | None, sealed: bool = False) -> dict[str, Any]:
    """The keys of a request. A daemon that knows no `where` or `except` refuses them, and never selects more."""
    words = _to_words(to, sealed)
    keys: dict[str, Any] = {"to": []} if words == [] else {}
    for word in words or ():
        key = {"&": "where", "!": "except"}.get(word[:1], "to")
        keys.setdefault(key, []).append(word if key == "to" else word[1:])
    return keys


def _headers(headers: Mapping[str, str] | None) -> dict[str, Any]:
    """The key of a request. It is left out if there are none, since an older daemon refuses it."""
    return {"headers": dict(headers)} if headers else {}


def _tell_warnings(reply: dict[str, Any]) -> None:
    for warning in reply.get("warnings", ()):
        _log.warning("%s", warning)


def _tell_too_old(reply: dict[str, Any]) -> None:
    if reply.get("too_old"):
        _log.warning("too old for this, and left out: %s", ", ".join(reply["too_old"]))


def _explained(error: Refused, op: str) -> Refused:
    """For people, what a daemon says that does not know an operation or a key yet."""
    if error.code == "unknown_op" and op in _SEALING_OPS:
        return Refused(error.code, "hearsayd of this host is too old to seal, and has not sent this: "
                                   "upgrade and restart it")
    if error.code == "unknown_op" or any(
            f'"{key}" is not a key' in str(error)
            for key in ("keep", "to", "where", "except", "persist", "group", "limit", "one", "retry", "headers")):
        return Refused(error.code, "hearsayd is older than this program: restart it")
    return error


def _subscribe_request(topics: Iterable[str], since: str | float | None,
                       ordered: bool, name: str | None) -> dict[str, Any]:
    wanted = [topics] if isinstance(topics, str) else [_topic(topic) for topic in topics]
    request: dict[str, Any] = {"op": "subscribe", "topics": wanted, "batch": True}
    if since is not None:
        request["since"] = since.strip() if isinstance(since, str) else since
    if ordered:
        request["ordered"] = True
    if name is not None:
        request["name"] = name or f"follow-{os.getpid()}-{os.urandom(6).hex()}"
        # Always there: a daemon that knows no readers with names refuses this key, and not the name.
        request["keep"] = _KEEP_NAMED if name else _KEEP_OWN
    return request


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


def _object_in(line: bytes) -> dict[str, Any]:
    try:
        head = json.loads(line)
    except (json.JSONDecodeError, UnicodeDecodeError):
        head = None
    if not isinstance(head, dict):
        raise Closed("what answers there does not speak the API of hearsay")
    return head


def _checked(reply: dict[str, Any]) -> dict[str, Any]:
    if not reply.get("ok"):
        error = reply.get("error", {})
        refused = Refused(error.get("code", ""), error.get("message", "the daemon refused"))
        refused._reply = reply
        raise refused
    return reply


def _messages_in(line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
    kind = line.get("event")
    if kind == "message":
        return [_message_of(line, payloads[0])]
    if kind == "messages":
        return list(map(_message_of, line["messages"], payloads))
    if kind == "lagged":
        return [_Missing(lagged=line["messages"])]
    if kind == "gap":
        return [_Missing(gaps=1, reason=line.get("reason", ""), messages=line.get("messages", 0))]
    return [line] if "ok" in line else []


def _events_in(line: dict[str, Any], _: list[bytes]) -> list[Any]:
    if line.get("event") == "lagged":
        return [_Missing(lagged=line["events"])]
    if "event" in line:
        return [_event_of(line)]
    return [line] if "ok" in line else []


def _answers_in(line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
    if line.get("event") == "answer":
        return [_answer_of(line, payloads)]
    return [line] if "ok" in line or line.get("event") == "asked" else []


def _values_in(line: dict[str, Any], _: list[bytes]) -> list[Any]:
    if line.get("event") == "value":
        return [_value_of(line)]
    return [line] if "ok" in line else []


def _answer_of(line: dict[str, Any], payloads: list[bytes]) -> Answer:
    return Answer(line["status"], b"".join(payloads), line["host"], line["name"], line["label"], line.get("took"),
                  line.get("headers", {}), line.get("retryable", line["status"] == "nobody"))


def _kept_of(line: dict[str, Any]) -> Kept:
    payload = line.get("payload_base64")
    return Kept(line["id"], line["topic"], None if payload is None else base64.b64decode(payload),
                line["publisher"], line["label"], line["to"], _time_of(line["created"]),
                _time_of(line["until"]), line["waiting"], line, line.get("sealed", False), line.get("user", ""),
                line.get("headers", {}))


def _value_of(line: dict[str, Any]) -> Value:
    since, until = (line.get(key) and _time_of(line[key]) for key in ("since", "until"))
    return Value(line["key"], line["value"], line["host"], line["name"], line["label"], since, until)


def _message_of(line: dict[str, Any], payload: bytes) -> Message:
    return Message(line["id"], line["topic"], payload, line["publisher"], line["name"],
                   line["label"], _time_of(line["created"]), line["lifetime"], line["epoch"],
                   line["seq"], line["hops"], line["repeat"], tuple(line.get("to", ())),
                   line.get("sealed", False), line.get("user", ""), line.get("headers", {}))


def _event_of(line: dict[str, Any]) -> Event:
    return Event(line["event"], _time_of(line["at"]), line.get("member"), line.get("label", ""),
                 line.get("by"), line.get("address"), line.get("text", ""), line)


# ---- times -----------------------------------------------------------------------------------

def _time_of(text: str) -> datetime.datetime:
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))


def _patience(reconnect: bool | None) -> float:
    """For how many seconds a daemon may be away."""
    return math.inf if reconnect else 0.0


def _deadline(timeout: float | None) -> float | None:
    return None if timeout is None else time.monotonic() + timeout


def _has_passed(deadline: float | None) -> bool:
    return deadline is not None and time.monotonic() >= deadline


# They build on all of the above.
from ._ask_one import ask_one, ask_one_async  # noqa: E402
from ._jobs import AsyncJobs, Job, Jobs, jobs, jobs_async  # noqa: E402
from ._responder import Question, Questions, answer, questions  # noqa: E402
