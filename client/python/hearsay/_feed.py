"""A request that the daemon keeps answering, over restarts too: the base of subscriptions, workers and responders."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import math
import threading
import time
import weakref
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from types import MethodType, TracebackType
from typing import Any, Generic, TypeVar, cast

from ._channel import _Channel
from ._connection import _READABLE, _RETRY_PAUSE, _WRITABLE, _ask_all, _Connection, _Items, _socket_path, _this_process
from ._errors import Closed, Error, NoAnswer, NotRunning, _log
from ._followed import _FINISHED_AT_ONCE, _LIFETIME_MAX, _Followed, _who
from ._protocol import _checked, _is_transient, _line_of, _refusal_in, _tell_warnings
from ._records import Message
from ._times import Duration, _deadline, _has_passed, _patience, _seconds

_GAP_TEXTS = {
    "never_came": "messages may be missing here: some of unknown topic never reached this host",
    "sealed": "a sealed message is left out here: only root, the user of hearsayd and those whom an [[api.topic]] "
              "table names in `read` may read it; to allow it, add such a table for its topic",
}

# So many feeds of each kind have a connection of their own, which is quicker and needs no thread. Further ones share
# one, since the daemon has only 256 for all programs.
_ALONE_MAX = 8
_alone: dict[tuple[str, str], weakref.WeakSet[_Feed[Any]]] = {}  # by socket and operation
_sharing: weakref.WeakSet[_Feed[Any]] = weakref.WeakSet()
_PAUSE_OF_EACH = 0.0005  # seconds more between two tries, for each that shares: several times what a try takes
_sharing_warned_at = -math.inf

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
    number: int = 0  # by which a durable subscription confirms the gap


class _Feed(Generic[_Item]):
    """What the daemon sends a subscriber, over one connection after the other.

    Nothing here waits: that differs between the two below.
    """

    def __init__(self, request: dict[str, Any], items: _Items, path: str | None, timeout: Duration,
                 reconnect: bool | None, payload: bytes = b"") -> None:
        self.lagged = 0
        self.gaps = 0
        self.uncovered: list[str] = []
        self._request = request
        self._payload = payload
        self._items = items
        self._path = _socket_path(path)
        self._timeout = _seconds(timeout)
        self._reconnect = reconnect
        self._lock = threading.RLock()  # held for moments, never while waiting
        self._process = _this_process()
        # close() clears it without the lock, perhaps from a signal handler, so methods read it only once.
        self._connection: _Connection | None = None
        self._retry_at = 0.0
        self._trouble: Error | None = None  # why there is no connection now
        self._lost_at = 0.0
        self._is_open = True
        self._lost = ""  # how the daemon ended it
        self._began: float | None = None  # when the daemon first said yes
        # Of the host, before the first request. Only Linux has that clock.
        self._uptime = time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else -math.inf
        self._last_id: str | None = None
        self._has_overflowed = False  # then it reads from the daemon's store
        self._followed = _Followed(request["name"]) if "name" in request else None
        self._receivers: list[None] = []  # an entry for each thread or task that waits for an item
        self._peers = self._choose_peers()
        self._peers.add(self)

    def _choose_peers(self) -> weakref.WeakSet[_Feed[Any]]:
        """A channel takes no question. A user has only 16 names, and their confirmations would hold up others."""
        if self._followed is not None or self._request["op"].startswith("ask"):
            return weakref.WeakSet()
        alone = _alone.setdefault((self._path, self._request["op"]), weakref.WeakSet())
        return alone if len(alone) < _ALONE_MAX else _sharing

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
            gaps = self._followed.take_gaps()
        replies = _ask_all(self._path, requests + gaps, self._timeout) if requests or gaps else {}
        replies.pop("gaps", None)  # if that has failed the gaps come again, which is no error
        own = [replies[request["id"]] for request in requests[len(earlier):]]
        with self._lock:
            for reply in own:
                self._followed.note_reply(reply)
        for reply in [*own, *filter(_is_transient, replies.values())]:
            _checked(reply)

    def _finish(self) -> Any:
        """Somebody asks for the next one. Returns who, if that matters."""
        if self._followed is None:
            return None
        who = _who()
        with self._lock if self._process == _this_process() else self._new_lock():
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
        if not self._followed.has_finished(at_least) or not connection.wait(_WRITABLE, _deadline(0)):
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
        self._peers.discard(self)
        self._disconnect()

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.end()

    def _take(self, taken: list[Any], wants_reply: bool) -> bool:
        """Puts the next item that has come into `taken`. False: there is none yet."""
        with self._lock if self._process == _this_process() else self._new_lock():
            try:
                while (connection := self._connection) is not None and connection.take(taken):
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
        if self._is_put_off(item):
            return False
        self._note_reply(item)
        return True

    def _is_put_off(self, reply: dict[str, Any]) -> bool:
        """What the daemon has accepted once is asked again after a refusal that will pass."""
        if "id" in reply or self._began is None or self._reconnect is False or not _is_transient(reply):
            return False
        self._lose(_refusal_in(reply), self._loop_patience())
        return True

    def _loop_patience(self) -> float:
        """For how many seconds a loop waits for the daemon."""
        if self._reconnect is None:
            return math.inf if "since" in self._request else self._timeout
        return math.inf if self._reconnect else 0.0  # _patience(), without a call for each message

    def _note_missing(self, missing: _Missing) -> None:
        if missing.gaps:
            self.gaps += missing.gaps
            if self._followed is not None and missing.number:
                self._followed.gap = missing.number
            reads_only_new = "since" not in self._request and self._followed is None
            if (reads_only_new and missing.reason == "dropped"
                    or self._has_overflowed and missing.reason in ("dropped", "unknown_id")):
                self.lagged += max(1, missing.messages)
            _log.warning("%s", _GAP_TEXTS.get(missing.reason) or
                         f"messages may be missing here: the daemon no longer has all of them ({missing.reason})")
        elif self._request["op"] == "subscribe":
            # The queue of a daemon of 0.6.0 has overflowed. Its store has the messages: resume as after a restart.
            self._has_overflowed = True
            self._disconnect()
        elif missing.lagged:
            self.lagged += missing.lagged
            _log.warning("%d events are missing here: this program has read too slowly", missing.lagged)

    def _put_back(self, taken: list[Any]) -> None:
        """A signal handler of the program has raised before it could have the item."""
        with self._lock:
            connection = self._connection
            if taken and connection is not None:
                if self._followed is not None and isinstance(taken[0], Message):
                    self._followed.put_back(taken[0].id, _who())
                connection.put_back(taken.pop())

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if not reply["ok"]:
            self._lost = "the daemon has refused to go on"
            self.close()
            raise _refusal_in(reply)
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
                connection = self._connection
                if connection is not None and connection.is_ours():
                    connection.fill()
                elif time.monotonic() >= self._retry_at:
                    self._connect()
            except (Closed, NoAnswer, NotRunning) as error:
                self._lose(error, patience)

    def _look_ahead(self, connection: _Connection | None) -> bool:
        """Shows `items` what has come, while nobody reads. False: that connection has ended."""
        if connection is None or not connection.is_ours():
            return True  # after a fork only the parent can know
        with self._lock:
            if connection is not self._connection:
                return False
            # Whoever waits for an item reads them itself, and would not wake for what is read here.
            if not self._receivers:
                try:
                    connection.look_ahead()
                except Closed:
                    return False
        return True

    def _new_lock(self) -> threading.RLock:
        """After a fork: a thread that this process does not have may hold the old one."""
        self._lock = threading.RLock()
        self._process = _this_process()
        return self._lock

    def _connect(self) -> None:
        self._connection = None
        connection = _Channel(self._path, self._items) if self._peers is _sharing else self._own_connection()
        if self._followed is not None:
            self._followed.begin_anew()
        connection.send(_line_of(self._request_now(), self._payload) + self._payload,
                        self._timeout if self._payload else 0)
        self._connection = connection
        if not self._is_open:
            self.close()  # meanwhile, by another thread

    def _own_connection(self) -> _Connection:
        return _Connection(self._path, self._items)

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
        if self._trouble is None and (self._peers is not _sharing or _is_first_of_sharing()):
            _log.warning("%s; trying again until it is there", error)
        self._trouble = error
        self._disconnect()
        self._retry_at = time.monotonic() + _RETRY_PAUSE + _PAUSE_OF_EACH * len(self._peers)

    def _request_now(self) -> dict[str, Any]:
        """At first what was asked for; later on, what comes after what has been given out."""
        if self._request["op"] != "subscribe" or self._followed is not None:
            return self._request
        if self._began is None:  # with `since`, a burst for all channels waits in the store and overflows no queue
            return {"since": 0, **self._request} if self._peers is _sharing else self._request
        since: Any = self._request.get("since", 0.0)
        if isinstance(since, str):
            return {**self._request, "since": self._last_id or since}
        if self._last_id is None:
            return {**self._request, "since": min(since + time.monotonic() - self._began, _LIFETIME_MAX)}
        if since > self._uptime:
            return {**self._request, "since": self._last_id}
        return {**self._request, "since": self._last_id, "began": self._uptime - since}

    def _pause(self, deadline: float | None) -> float:
        """How long to wait while there is no connection."""
        until = self._retry_at if deadline is None else min(self._retry_at, deadline)
        return max(0.0, until - time.monotonic())

    def _give_up_opening(self) -> None:
        raise self._trouble or NoAnswer(f"the daemon has not answered `{self._request['op']}` "
                                        f"in {self._timeout:g} s")


def _is_first_of_sharing() -> bool:
    """Thousands lose the daemon together, and one warning is enough."""
    global _sharing_warned_at
    last, _sharing_warned_at = _sharing_warned_at, time.monotonic()
    return _sharing_warned_at - last > 1.0


class _Listener(_Feed[_Item], Iterator[_Item]):
    """A feed for programs that wait for it."""

    def _open(self) -> None:
        try:
            while self._receive(self._timeout, _patience(self._reconnect), wants_reply=True) is None:
                self._give_up_opening()
        except BaseException:
            self.close()
            raise

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        self._end(kind is None)

    def __next__(self) -> _Item:
        try:
            item: _Item = self._receive(None, self._loop_patience())
            return item
        except Closed as error:
            if self._lost and self._reconnect is not None:
                raise
            if self._lost:
                _log.warning("%s: nothing more comes; with reconnect=True it would go on", error)
            elif self._followed is not None:
                self._end(True)
            raise StopIteration from None

    def _receive(self, timeout: Duration | None, patience: float, wants_reply: bool = False) -> Any:
        taken: list[Any] = []
        who = self._finish()
        try:
            if self._take(taken, wants_reply):
                return self._hand(taken[0], who)
            deadline = _deadline(timeout)
            self._receivers.append(None)
            try:
                while not self._take(taken, wants_reply):
                    if not self._wait(deadline):
                        return None
                    self._read(patience)
            finally:
                self._receivers.pop()
            return self._hand(taken[0], who)
        except BaseException:
            self._put_back(taken)
            raise

    def _wait(self, deadline: float | None) -> bool:
        """Until there is something to read or to try; False: there is none before the deadline."""
        connection = self._connection
        if connection is not None:
            return not connection.is_ours() or connection.wait(_READABLE, deadline) != 0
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
            while await self._receive(self._timeout, _patience(self._reconnect), wants_reply=True) is None:
                self._give_up_opening()
        except BaseException:
            self.close()
            raise

    async def __aenter__(self: _AsyncSelf) -> _AsyncSelf:
        if self._began is None:  # AsyncClient gives it out opened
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

    async def _receive(self, timeout: Duration | None, patience: float,
                       wants_reply: bool = False, who: Any = None) -> Any:
        taken: list[Any] = []
        deadline = _deadline(timeout)
        self._receivers.append(None)
        try:
            while not self._take(taken, wants_reply):
                if not await self._wait(deadline):
                    return None
                self._read(patience)
        finally:
            self._receivers.pop()
        return self._hand(taken[0], who)

    async def _wait(self, deadline: float | None) -> bool:
        import asyncio  # not at the top: it takes longer than all else here, and most need none
        connection = self._connection
        if connection is not None:
            return not connection.is_ours() or await connection.wait_async(deadline)
        await asyncio.sleep(self._pause(deadline))
        return time.monotonic() >= self._retry_at or not _has_passed(deadline)
