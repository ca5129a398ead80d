"""Messages and events, as they come."""
from __future__ import annotations

import os
from collections.abc import Coroutine, Iterable
from typing import Any

from ._feed import _as_coroutine_function, _AsyncListener, _Listener, _Missing
from ._protocol import ANSWER_TIMEOUT, _topic
from ._records import Event, Message, _event_of, _messages_of
from ._times import Duration, _patience, _seconds

_KEEP_NAMED = 604800      # seconds; the daemon keeps no place longer
_KEEP_OWN = 60            # of a subscription that nobody can come back to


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
                 timeout: Duration = ANSWER_TIMEOUT, since: str | Duration | None = None,
                 ordered: bool | None = None, reconnect: bool | None = None,
                 name: str | None = None) -> None:
        super().__init__(_subscribe_request(topics, since, ordered, name), _messages_in, path,
                         timeout, reconnect)
        self._open()

    def receive(self, timeout: Duration | None = None) -> Message | None:
        """The next message; None when none comes in `timeout` seconds (None: waits for ever)."""
        message: Message | None = self._receive(timeout, _patience(self._reconnect))
        return message


class Events(_Listener[Event]):
    """What happens in the network: members that come and go, links. Ends like a Subscription.

    `lagged` counts the events that were lost because this program read too slowly, `gaps` how often
    the daemon went away with `reconnect`: what happened meanwhile is not told.
    """

    def __init__(self, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                 reconnect: bool | None = None) -> None:
        super().__init__({"op": "events"}, _events_in, path, timeout, reconnect)
        self._open()

    def receive(self, timeout: Duration | None = None) -> Event | None:
        """The next event; None when none comes in `timeout` seconds (None: waits for ever)."""
        event: Event | None = self._receive(timeout, _patience(self._reconnect))
        return event


class AsyncSubscription(_AsyncListener[Message]):
    """A Subscription for asyncio; subscribe_async() makes it."""

    def __init__(self, topics: Iterable[str], path: str | None = None,
                 timeout: Duration = ANSWER_TIMEOUT, since: str | Duration | None = None,
                 ordered: bool | None = None, reconnect: bool = True, name: str | None = None) -> None:
        super().__init__(_subscribe_request(topics, since, ordered, name), _messages_in, path,
                         timeout, reconnect)

    @_as_coroutine_function
    def receive(self, timeout: Duration | None = None) -> Coroutine[Any, Any, Message | None]:
        """The next message; None when none comes in `timeout` seconds (None: waits for ever)."""
        return self._receive(timeout, _patience(self._reconnect), who=self._finish())

    @_as_coroutine_function
    def flush(self) -> Coroutine[Any, Any, None]:
        """As confirm(), without blocking the loop."""
        import asyncio
        self._finish()
        return asyncio.to_thread(self.confirm)


class AsyncEvents(_AsyncListener[Event]):
    """Events for asyncio; events_async() makes it."""

    def __init__(self, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                 reconnect: bool = True) -> None:
        super().__init__({"op": "events"}, _events_in, path, timeout, reconnect)

    async def receive(self, timeout: Duration | None = None) -> Event | None:
        """The next event; None when none comes in `timeout` seconds (None: waits for ever)."""
        event: Event | None = await self._receive(timeout, _patience(self._reconnect))
        return event


def subscribe(*topics: str, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
              since: str | Duration | None = None, ordered: bool | None = None,
              reconnect: bool | None = None) -> Subscription:
    """Subscribes. A program may have 16,000 subscriptions: beyond the first eight they share a connection.

    In a topic `*` stands for any run of characters and `?` for one. From the return on, nothing
    that arrives is missed. With `since`, the id of the last message that was seen or a number of
    seconds, what this host got after it and has not expired comes first. With `ordered` the
    messages of each publishing connection come in the order in which it sent them. That is the
    default, unless the daemon is of 0.6.0. With False no message waits for one that is missing.

    `reconnect` says what happens when the daemon goes away, as for an upgrade. True: it is waited
    for, at the start for up to `timeout`, and what came after the last message follows. False: a
    loop over the messages raises Closed, as receive() does. None: a loop goes on like with True, but
    without `since` it ends, and the log of `hearsay` says so, when there is no daemon for `timeout`.
    """
    return Subscription(topics, path, timeout, since, ordered, reconnect)


def follow(*topics: str, name: str | None = None, path: str | None = None,
           timeout: Duration = ANSWER_TIMEOUT, since: Duration | None = None,
           ordered: bool | None = None) -> Subscription:
    """The ordinary way to subscribe in a service: no message is missed while the network still holds
    it, however often the daemon, the host or, with a `name`, this program is restarted or crashes.
    Each message comes once, except after a crash.

    A message is finished when the next one is asked for, by the same thread, or a `with` is left in
    order; what is not finished comes again when the program is started again. A name that nobody has
    used begins now, or `since` so many seconds ago. One program at a time reads under a name.
    """
    return Subscription(topics, path, timeout, since, ordered, True, name or "")


def follow_async(*topics: str, name: str | None = None, path: str | None = None,
                 timeout: Duration = ANSWER_TIMEOUT, since: Duration | None = None,
                 ordered: bool | None = None) -> AsyncSubscription:
    """The same as follow() for asyncio, where each task finishes its own messages.

    A message is of the task that called receive() or anext(), also under wait_for() or create_task().
    What a task had that has returned is finished when anybody asks for the next one; what one had that
    failed or was cancelled comes again when the program is started again.
    """
    return AsyncSubscription(topics, path, timeout, since, ordered, True, name or "")


def events(path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
           reconnect: bool | None = None) -> Events:
    """Listens to events. `reconnect` is as for subscribe()."""
    return Events(path, timeout, reconnect)


def subscribe_async(*topics: str, path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                    since: str | Duration | None = None, ordered: bool | None = None,
                    reconnect: bool = True) -> AsyncSubscription:
    """The same as subscribe() for asyncio: `async with` connects, `async for` gives the messages.

    Goes on when the daemon is restarted; without `reconnect` it then raises Closed. AsyncClient has the rest.
    """
    return AsyncSubscription(topics, path, timeout, since, ordered, reconnect)


def events_async(path: str | None = None, timeout: Duration = ANSWER_TIMEOUT,
                 reconnect: bool = True) -> AsyncEvents:
    """The same as events() for asyncio."""
    return AsyncEvents(path, timeout, reconnect)


def _subscribe_request(topics: Iterable[str], since: str | Duration | None,
                       ordered: bool | None, name: str | None) -> dict[str, Any]:
    wanted = [topics] if isinstance(topics, str) else [_topic(topic) for topic in topics]
    request: dict[str, Any] = {"op": "subscribe", "topics": wanted, "runs": True}
    if since is not None:
        request["since"] = since.strip() if isinstance(since, str) else _seconds(since)
    if ordered is not None:
        request["ordered"] = bool(ordered)
    if name is not None:
        request["name"] = name or f"follow-{os.getpid()}-{os.urandom(6).hex()}"
        request["keep"] = _KEEP_NAMED if name else _KEEP_OWN
    return request


def _messages_in(line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
    kind = line.get("event")
    if kind in ("messages", "message"):
        return list(_messages_of(line.get("messages", [line]), iter(payloads)))
    if kind == "lagged":
        return [_Missing(lagged=line["messages"])]
    if kind == "gap":
        return [_Missing(gaps=1, reason=line["reason"], messages=line["messages"], number=line.get("number", 0))]
    return [line] if "ok" in line else []


def _events_in(line: dict[str, Any], _: list[bytes]) -> list[Any]:
    if line.get("event") == "lagged":
        return [_Missing(lagged=line["events"])]
    if "event" in line:
        return [_event_of(line)]
    return [line] if "ok" in line else []
