"""What the daemon sends, as plain data."""
from __future__ import annotations

import base64
import dataclasses
import datetime
from collections.abc import Iterator
from typing import Any

from ._status import StatusCode, _take_code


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
    # An ordered subscription has already had a later one. As an argument or a field it would move those of Job.
    out_of_order = False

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
    status_code: StatusCode = dataclasses.field(default=StatusCode.OK, compare=False)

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
    # A later set has replaced it. A watch sends no event when only this changes.
    superseded: bool = dataclasses.field(default=False, compare=False)
    _is_held = False                 # only a watch sets it; it is no field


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
    fields: dict[str, Any]  # all that docs/reference/API.md lists
    sealed: bool = False    # then `to` has the recipients' keys, and only they get the payload
    user: str = ""          # as of a Message
    headers: dict[str, str] = dataclasses.field(default_factory=dict, hash=False)


@dataclasses.dataclass(frozen=True)
class Enqueued:
    """A job that a queue has accepted."""

    id: str
    copies: int      # disks that have it
    duplicate: bool  # the queue has dropped it, since it had one with its `job_id`; find_job() has that one's id


def _answer_of(line: dict[str, Any], payloads: list[bytes]) -> Answer:
    status, headers, retryable = line["status"], line.get("headers", {}), line.get("retryable", False)
    return Answer(status, b"".join(payloads), line["host"], line["name"], line["label"], line.get("took"), headers,
                  retryable, _take_code(status, headers, retryable))


def _kept_of(line: dict[str, Any]) -> Kept:
    payload = line.get("payload_base64")
    return Kept(line["id"], line["topic"], None if payload is None else base64.b64decode(payload),
                line["publisher"], line["label"], line["to"], _time_of(line["created"]),
                _time_of(line["until"]), line["waiting"], line, line.get("sealed", False), line.get("user", ""),
                line.get("headers", {}))


def _value_of(line: dict[str, Any]) -> Value:
    since, until = (line.get(key) and _time_of(line[key]) for key in ("since", "until"))
    return Value(line["key"], line["value"], line["host"], line["name"], line["label"], since, until,
                 line.get("superseded", False))


def _message_fields(entry: dict[str, Any]) -> dict[str, Any]:
    """All fields of a Message but its payload. They go into its __dict__, since the __init__ of a frozen class takes
    longer than all else for a message."""
    return {"id": entry["id"], "topic": entry["topic"], "publisher": entry["publisher"], "name": entry["name"],
            "label": entry["label"], "created": _time_of(entry["created"]), "lifetime": entry["lifetime"],
            "epoch": entry["epoch"], "seq": entry["seq"], "hops": entry["hops"], "repeat": entry["repeat"],
            "to": tuple(entry.get("to", ())), "sealed": entry.get("sealed", False), "user": entry.get("user", ""),
            "headers": entry.get("headers", {})}


def _messages_of(entries: list[dict[str, Any]], payloads: Iterator[bytes]) -> Iterator[Message]:
    """An entry stands for messages in a row that differ only in their payloads and in the indexes of their ids."""
    for entry in entries:
        shared = _message_fields(entry)
        if entry.get("out_of_order"):
            shared["out_of_order"] = True
        uid, first = entry["id"].split("/")
        for index, payload in zip(range(int(first), int(first) + entry.get("count", 1)), payloads):
            fields = (message := object.__new__(Message)).__dict__
            fields.update(shared)
            fields["id"], fields["payload"], fields["headers"] = f"{uid}/{index}", payload, shared["headers"].copy()
            yield message


def _event_of(line: dict[str, Any]) -> Event:
    return Event(line["event"], _time_of(line["at"]), line.get("member"), line.get("label", ""),
                 line.get("by"), line.get("address"), line.get("text", ""), line)


def _time_of(text: str) -> datetime.datetime:
    return datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))
