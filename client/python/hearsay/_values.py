"""Watched and held values."""
from __future__ import annotations

import contextlib
import dataclasses
import math
import threading
from collections.abc import Iterable, Iterator
from typing import Any

from ._errors import Error, _log
from ._feed import _AsyncListener, _Feed, _Listener
from ._protocol import ANSWER_TIMEOUT, _words
from ._records import Value, _value_of


class _Watch(_Feed[Value]):
    """What Values and AsyncValues share."""

    def __init__(self, keys: Iterable[str], path: str | None = None,
                 timeout: float = ANSWER_TIMEOUT) -> None:
        self._known: dict[tuple[str, str], Value] = {}
        request: dict[str, Any] = {"op": "get", "watch": True}
        if wanted := _words(keys):
            request["keys"] = wanted
        super().__init__(request, _values_in, path, timeout, True)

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
        news = sorted(reversed(news), key=lambda value: value.key)  # the newest of a key last, as among changes
        if self._connection is not None:
            for value in reversed(gone + news):
                self._connection.put_back(value)


class Values(_Watch, _Listener[Value]):
    """What hosts say of some keys: first all there is, the newest of a key last, then each change; watch() makes it."""

    def __init__(self, keys: Iterable[str], path: str | None = None,
                 timeout: float = ANSWER_TIMEOUT) -> None:
        super().__init__(keys, path, timeout)
        self._open()

    def receive(self, timeout: float | None = None) -> Value | None:
        """The next one; None when none comes in `timeout` seconds (None: waits for ever)."""
        value: Value | None = self._receive(timeout, math.inf)
        return value


class AsyncValues(_Watch, _AsyncListener[Value]):
    """Values for asyncio; AsyncClient.watch() makes it."""

    async def receive(self, timeout: float | None = None) -> Value | None:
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
    held = _Held(_hold_request(key, value), _values_in, path, timeout, True)
    held._open()
    with held:
        threading.Thread(target=held.keep, name=f"hearsay.hold({key!r})", daemon=True).start()
        yield


def _hold_request(key: str, value: str) -> dict[str, Any]:
    return {"op": "set", "key": key, "value": value, "while_connected": True}


def _values_in(line: dict[str, Any], _: list[bytes]) -> list[Any]:
    if line.get("event") == "value":
        return [_value_of(line)]
    return [line] if "ok" in line else []
