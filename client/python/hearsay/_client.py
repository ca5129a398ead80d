"""The blocking client."""
from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from types import TracebackType
from typing import Any

from ._connection import _RETRY_PAUSE, _ask_all, _Connection, _socket_path
from ._errors import Closed, Error, NoAnswer, NotRunning, Refused, TooOld
from ._protocol import (_PUBLISH_OPS, ANSWER_TIMEOUT, _bytes_of, _checked, _explained, _headers, _line_of, _parts_of,
                        _selection, _tell_too_old, _tell_warnings, _topic, _words)
from ._records import Kept, Value, _kept_of, _value_of
from ._times import _deadline, _has_passed

_PROBE_TIMEOUT = 5.0      # seconds, for a daemon to say whether it holds messages back


class Client:
    """Requests and their answers.

    `path` is the daemon's socket (None: $HEARSAY_SOCKET or SOCKET), `timeout` how many seconds an
    answer may take. When the daemon has been restarted or has not answered, the next call connects again.
    While there is none, calls raise Closed; with `reconnect` they wait for it, up to `timeout`; with
    `reconnect=False` a client that has lost its daemon stays closed.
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
            if isinstance(error, (NoAnswer, Closed)) and self._reconnect is False:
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
        from . import ANSWER_TIMEOUT  # a program may have set it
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
