"""Watched and held values."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import threading
from collections.abc import Iterable, Iterator
from typing import Any

from ._connection import _this_process
from ._errors import Error, _log
from ._feed import _AsyncListener, _Feed, _Listener, _Missing
from ._protocol import ANSWER_TIMEOUT, _words
from ._records import Value, _time_of, _value_of
from ._times import Duration


class _Watch(_Feed[Value]):
    """What Values and AsyncValues share. Only a complete listing shows that a value was deleted.
    A daemon that stays isolated has none, and then the held and expired ones are given up."""

    def __init__(self, keys: Iterable[str], path: str | None = None,
                 timeout: Duration = ANSWER_TIMEOUT) -> None:
        self._known: dict[tuple[str, str], Value] = {}
        self._unconfirmed: set[tuple[str, str]] = set()  # of those, by the present connection
        request: dict[str, Any] = {"op": "get", "watch": True, "sync": True}
        if wanted := _words(keys):
            request["keys"] = wanted
        super().__init__(request, _values_in, path, timeout, True)

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        with self._lock if self._process == _this_process() else self._new_lock():
            while super()._take(taken, wants_reply):
                if not isinstance(taken[0], Value) or self._note_value(taken[0]):
                    return True
                taken.clear()
        return False

    def _note_value(self, value: Value) -> bool:
        """False: it only confirms what the program knew before the daemon restarted."""
        place = value.key, value.host
        is_news = place not in self._unconfirmed or self._known[place] != value
        self._unconfirmed.discard(place)
        if value.value is None:
            self._known.pop(place, None)
        else:
            self._known[place] = value
        return is_news

    def _has_noted(self, item: _Missing | dict[str, Any]) -> bool:
        if not isinstance(item, dict) or "event" not in item:
            return super()._has_noted(item)
        if item["event"] == "isolated":
            now = _time_of(item["at"])
            missing = (self._known[place] for place in self._unconfirmed)
            self._give(self._deletions((old.key, old.host) for old in missing
                                       if old._is_held or old.until and old.until <= now))
        elif item["complete"]:
            self._give(self._deletions(self._unconfirmed))
        return False

    def _note_reply(self, reply: dict[str, Any]) -> None:
        super()._note_reply(reply)
        # The newest of a key comes last, as among changes.
        listed = sorted(map(_watched_value_of, reversed(reply["values"])), key=lambda value: value.key)
        self._unconfirmed = set(self._known)
        missing = self._unconfirmed - {(value.key, value.host) for value in listed}
        gone = [(key, host) for key, host in missing if reply["complete"] or host == reply["self"]]
        self._give(self._deletions(gone) + listed)

    def _deletions(self, places: Iterable[tuple[str, str]]) -> list[Value]:
        return [dataclasses.replace(self._known[place], value=None) for place in sorted(places)]

    def _give(self, values: list[Value]) -> None:
        if (connection := self._connection) is not None:
            for value in reversed(values):
                connection.put_back(value)


class Values(_Watch, _Listener[Value]):
    """What hosts say of some keys: first all there is, the newest of a key last, then each change; watch() makes it."""

    def __init__(self, keys: Iterable[str], path: str | None = None,
                 timeout: Duration = ANSWER_TIMEOUT) -> None:
        super().__init__(keys, path, timeout)
        self._open()

    def receive(self, timeout: Duration | None = None) -> Value | None:
        """The next one; None when none comes in `timeout` seconds (None: waits for ever)."""
        value: Value | None = self._receive(timeout, math.inf)
        return value


class AsyncValues(_Watch, _AsyncListener[Value]):
    """Values for asyncio; AsyncClient.watch() makes it."""

    async def receive(self, timeout: Duration | None = None) -> Value | None:
        """The next one; None when none comes in `timeout` seconds (None: waits for ever)."""
        value: Value | None = await self._receive(timeout, math.inf)
        return value


class _AsyncHeld(_AsyncListener[Value]):
    """As _Held."""

    async def keep(self) -> None:
        try:
            async for _ in self:
                pass
        except Error as error:
            _log.warning("%s is set no more: %s", self._request["key"], error)


class _Held(_Listener[Value]):
    """A value that is there while this connection is; it is set again on the next one."""

    def keep(self) -> None:
        try:
            for _ in self:
                pass
        except Error as error:
            _log.warning("%s is set no more: %s", self._request["key"], error)


def watch(*keys: str, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT) -> Values:
    """What hosts say of these keys, patterns as for subscribe(), or of all, and then each change.

    It goes on when the daemon is restarted.
    """
    return Values(keys, path, timeout)


@contextlib.contextmanager
def hold(key: str, value: str, *, path: str | None = None,
         timeout: Duration = ANSWER_TIMEOUT) -> Iterator[None]:
    """This host says that `key` is `value` for as long as the `with` lasts, or this process.

    Over a restart of the daemon a thread sets it again.
    """
    with _holding(key, value, path, timeout):
        yield


def _holding(key: str, value: str, path: str | None, timeout: Duration) -> _Held:
    held = _Held(_hold_request(key, value), _values_in, path, timeout, True)
    held._open()
    threading.Thread(target=held.keep, name=f"hearsay.hold({key!r})", daemon=True).start()
    return held


def _hold_request(key: str, value: str) -> dict[str, Any]:
    return {"op": "set", "key": key, "value": value, "while_connected": True}


def _watched_value_of(line: dict[str, Any]) -> Value:
    value = _value_of(line)
    if line.get("while_connected"):
        object.__setattr__(value, "_is_held", True)
    return value


def _values_in(line: dict[str, Any], _: list[bytes]) -> list[Any]:
    if line.get("event") == "value":
        return [_watched_value_of(line)]
    return [line] if "ok" in line or line.get("event") in ("listing", "isolated") else []
