"""The operations that are one request and its reply, written once for Client and AsyncClient."""
from __future__ import annotations

import base64
import functools
import time
from collections.abc import Callable, Coroutine, Iterable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._errors import Error, Refused
from ._outbox import _ANSWERED, _TAKEN, _head_of, _Outbox, _plain_head_of
from ._protocol import _bytes_of, _check_size, _headers, _parts_of, _request_of, _selection, _topic, _words
from ._records import Enqueued, Kept, Value, _kept_of, _value_of
from ._times import Duration

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec
    _Arguments = ParamSpec("_Arguments")

_Result = TypeVar("_Result")

_JOBS_MAX = 1000  # in one request or reply
_SYNC_WAIT = 5.0  # seconds
_UNSET: Any = ...  # an argument that was left out


def _blocking(method: Callable[Concatenate[Any, _Arguments], Coroutine[Any, Any, _Result]],
              ) -> Callable[Concatenate[Any, _Arguments], _Result]:
    """The plain form of a method below, for a class whose _call() blocks and so never suspends."""
    @functools.wraps(method)
    def call(*arguments: Any, **keys: Any) -> Any:
        try:
            method(*arguments, **keys).send(None)
        except StopIteration as end:
            return end.value
    return call


class _Operations:
    """Each method uses nothing of its object but these four, since Client borrows it."""

    _outbox: _Outbox

    async def _await_outbox(self, until: bytes) -> None:
        raise NotImplementedError

    async def _sleep(self, seconds: float) -> None:
        raise NotImplementedError

    async def _call(self, op: str, payload: bytes = b"", **keys: Any) -> dict[str, Any]:
        raise NotImplementedError

    async def publish(self, topic: str, payload: bytes | str, *, lifetime: Duration | None = None,
                      wait: bool = True, to: str | Iterable[str] | None = None, sealed: bool = False,
                      headers: Mapping[str, str] | None = None, delay: Duration | None = None,
                      job_id: str | None = None, copies: int | None = None, queue: str | None = None,
                      job_key: str | None = None) -> str:
        """Publishes a message and returns its id once the daemon has accepted it.

        `lifetime` is in seconds, up to 30 days; the daemon's default is 60. With more than an hour
        every host keeps the message, of at most 64 KiB, for those that are off. When there is no room,
        waits for up to 10 seconds, or not at all without `wait`, and raises Refused (`busy`).

        `to` sends it to some hosts only: tags ("app=web"), names, patterns ("web*", "web[01-20]"), keys or
        roles that the keeper gave. Of those, "&env=test" keeps only the hosts that match it too, and "!web3"
        leaves hosts out.

        With `sealed` only the hosts of `to` can read it: up to 700 keys, roles ("@db") and names that
        the keeper has signed, no tags. Nothing is ever sent in plain text instead.

        `headers`, such as "traceparent", travel with the payload: up to 16, of 2,048 bytes together, or
        12,288 with "baggage" and "tracestate". Their names arrive in lower case.

        If a durable queue has the topic, this returns when the job is on disk. The job is due after `delay` seconds,
        and is dropped if one with its `job_id` came within 24 hours. With either, or with `copies` (1 or 2), this
        raises Refused unless there is such a queue and so many disks get the job. With `queue` it is stored in that
        one or refused.

        In a keyed queue, the jobs with one `job_key` run one at a time, in the order of their publishing. It refuses a
        job without a key (`needs_key`), and any other queue refuses a key (`not_keyed`).
        """
        reply = await _publish(self, topic, payload, to, sealed, wait, lifetime=lifetime, **_headers(headers),
                               **_job_keys(delay, job_id, copies, queue, job_key))
        return str(reply["message"])

    async def post(self, topic: str, payload: bytes | str, *, lifetime: Duration | None = None,
                   to: str | Iterable[str] | None = None, sealed: bool = False,
                   headers: Mapping[str, str] | None = None, delay: Duration | None = None, job_id: str | None = None,
                   copies: int | None = None, queue: str | None = None, job_key: str | None = None) -> None:
        """As publish(), but it puts the message into a buffer and returns. A thread sends it at once, together with
        others and in order, also before that of a later publish(). This waits only while 8,192 messages or 4 MiB are
        waiting.

        What goes wrong later is logged, and raised by flush() or close(). A program that ends without them still waits
        for its messages, and exits with 120 if one has failed, unless a signal or os._exit() ends it. In a
        process of multiprocessing, which ends that way, this waits as flush() does.
        """
        data = _bytes_of(payload)
        _check_size(data)
        if lifetime is to is headers is delay is job_id is copies is queue is job_key is None and not sealed:
            head = _plain_head_of(topic)
        else:
            head = _head_of(_request_of("publish.sealed" if sealed else "publish", b"", {
                "topic": _topic(topic), "lifetime": lifetime, **_selection(to, sealed), **_headers(headers),
                **_job_keys(delay, job_id, copies, queue, job_key)}))
        while not self._outbox.add(head, data):
            await self._await_outbox(_TAKEN)
        if self._outbox.awaits_each_answer:
            await self._await_outbox(_ANSWERED)
            self._outbox.check()

    async def flush(self) -> None:
        """Waits until the daemon has answered for all messages that have been posted so far. Raises PostFailed for
        those that have failed since it was last raised, whoever has posted them."""
        if not self._outbox.is_empty():
            await self._await_outbox(_ANSWERED)
        self._outbox.check()

    async def enqueue(self, queue: str, topic: bytes | str = _UNSET, payload: bytes | str = _UNSET, *,
                      lifetime: Duration | None = None, wait: bool = True, to: str | Iterable[str] | None = None,
                      sealed: bool = False, headers: Mapping[str, str] | None = None, delay: Duration | None = None,
                      job_id: str | None = None, copies: int | None = None, job_key: str | None = None) -> Enqueued:
        """Stores a job in the queue, or raises: enqueue("resize", payload). For a topic that the queue's patterns
        match, write enqueue("resize", topic, payload). The options are those of publish()."""
        if payload is _UNSET:
            topic, payload = _UNSET, topic
        if payload is _UNSET:
            raise TypeError("enqueue() takes the name of a queue and a payload")
        if not isinstance(queue, str):
            raise TypeError(f"the name of a queue is str, not {type(queue).__name__}")
        reply = await _publish(self, "" if topic is _UNSET else cast(str, topic), payload, to, sealed, wait,
                               lifetime=lifetime, **_headers(headers),
                               **_job_keys(delay, job_id, copies, queue, job_key))
        return Enqueued(reply["message"], reply["copies"], reply.get("duplicate", False))

    async def recipients(self, to: str | Iterable[str]) -> list[dict[str, Any]]:
        """The hosts that a sealed message to `to` would be for now (docs/reference/API.md, Sealed messages)."""
        recipients: list[dict[str, Any]] = (await self._call("recipients", **_selection(to)))["recipients"]
        return recipients

    async def select(self, to: str | Iterable[str] | None = None) -> dict[str, Any]:
        """The `hosts` that `to` means now, offline ones too, and the words that are `unmatched` (docs/reference/API.md,
        select). It sends nothing."""
        return await self._call("select", **_selection(to))

    async def runs(self, run_id: str | None = None) -> list[dict[str, Any]]:
        """The runs that this host has started, newest first; or the one with this id, with its `hosts`
        (docs/reference/API.md, runs)."""
        runs: list[dict[str, Any]] = (await self._call("runs", run=run_id))["runs"]
        return runs

    async def tags(self) -> dict[str, str]:
        """Those of this host."""
        tags: dict[str, str] = (await self._call("tags"))["tags"]
        return tags

    async def set_tags(self, tags: Mapping[str, str], *, persist: bool = True) -> None:
        """Adds or changes tags of this host. They outlast a restart, so the daemon refuses `persist=False`."""
        if any("=" in key for key in tags):
            raise ValueError("the key of a tag has no '='")
        await self._call("tags.set", tags=[f"{key}={value}" for key, value in tags.items()], persist=persist)

    async def remove_tags(self, *keys: str) -> None:
        """Removes these tags of this host. The daemon refuses a tag of its configuration."""
        await self._call("tags.remove", tags=_words(keys), persist=True)

    async def publish_many(self, topic: str, payloads: Iterable[bytes | str], *,
                           lifetime: Duration | None = None, wait: bool = True,
                           headers: Mapping[str, str] | None = None, delay: Duration | None = None,
                           copies: int | None = None, queue: str | None = None,
                           job_key: str | None = None) -> list[str]:
        """Publishes many messages of one topic, with the same options, at little cost.

        Returns their ids. If one is refused, this stops and raises Refused, whose `ids` say which were published. With
        a `job_key`, none is published after one that was refused. An error is `retryable` only if none was published.
        """
        if isinstance(payloads, (str, bytes, bytearray, memoryview)):
            raise TypeError("publish_many() takes a list of payloads, not "
                            f"{type(payloads).__name__}; publish() takes one")
        messages = [_bytes_of(payload) for payload in payloads]
        ids: list[str] = []
        try:
            for part in _parts_of(messages):
                reply = await self._call("publish", b"".join(part), topic=_topic(topic), sizes=list(map(len, part)),
                                         lifetime=lifetime, wait=None if wait else False, **_headers(headers),
                                         **_job_keys(delay, None, copies, queue, job_key))
                ids += reply["messages"]
        except Error as error:
            answered = [*ids, *(error._reply.get("messages", ()) if isinstance(error, Refused) else ())]
            if isinstance(error, Refused):
                error.ids = answered + [None] * (len(messages) - len(answered))
            if published := sum(map(bool, answered)):
                error.retryable = False  # a retry would publish those again
                error.args = (f"{error} (after {published} of {len(messages)} messages were published)",)
            raise
        return ids

    async def kept(self, *topics: str, message: str | None = None, payloads: bool = False) -> list[Kept]:
        """The messages that live for more than an hour, oldest first: all, those of these topics
        (patterns as for subscribe()), or the one with this id.

        With `payloads` up to 4 MiB of them come too; ask for the others by their id.
        """
        reply = await self._call("kept", topics=_words(topics) or None, message=message,
                                 payloads=payloads or None)
        return [_kept_of(line) for line in reply["kept"]]

    async def withdraw(self, message: str) -> None:
        """Ends a kept message early, on every host: its publisher may, and who keeps the network."""
        await self._call("withdraw", message=message)

    async def set(self, key: str, value: str, *, lifetime: Duration | None = None) -> None:
        """This host says that `key` is `value`, and every host can get it, also one that comes later.

        Until unset(), over restarts too, or for `lifetime` seconds; hold() does it for as long as a
        program runs. Key and value have at most 900 bytes together.
        """
        await self._call("set", key=key, value=value, lifetime=lifetime)

    async def unset(self, key: str) -> None:
        """Takes back what this host has set; Refused (`no_such_value`) when that is nothing."""
        await self._call("unset", key=key)

    async def get(self, key: str) -> str | None:
        """What any host has set last for this key; None if nothing is set, or only what a later set has superseded.

        It waits and fails as values() does. This is no lock: values() shows the value of each host.
        """
        return next((value.value for value in await _Operations.values(self, key) if not value.superseded), None)

    async def values(self, *keys: str) -> list[Value]:
        """All that hosts say of these keys, patterns as for subscribe(), or of all: by key, the newest
        first. Waits up to 5 seconds for this host to catch up, and then raises Refused (`not_synced`)."""
        end = time.monotonic() + _SYNC_WAIT
        while not (reply := await self._call("get", keys=_words(keys) or None))["complete"]:
            if time.monotonic() >= end:
                raise Refused("not_synced", "not known yet, as this host has not caught up with the others")
            await self._sleep(0.1)
        return [_value_of(line) for line in reply["values"]]

    async def members(self) -> list[dict[str, Any]]:
        """Every known member, this host first, then by name (docs/reference/API.md, members and links)."""
        members: list[dict[str, Any]] = (await self._call("members"))["members"]
        return members

    async def groups(self) -> list[dict[str, Any]]:
        """The queue groups, with their workers and counts (docs/reference/API.md, Queue groups)."""
        groups: list[dict[str, Any]] = (await self._call("groups"))["groups"]
        return groups

    async def links(self) -> list[dict[str, Any]]:
        """The neighbours this host talks to directly."""
        links: list[dict[str, Any]] = (await self._call("links"))["links"]
        return links

    async def rules(self) -> dict[str, Any]:
        """Who belongs to the network and who may say what, as of `network.rules`."""
        return await self._call("network.rules")

    async def status(self) -> dict[str, Any]:
        """This host, its network, rates, counters and health (docs/reference/API.md, status)."""
        return await self._call("status")

    async def queues(self) -> list[dict[str, Any]]:
        """The durable queues, with their workers, holders and counts (docs/reference/API.md, Durable queues)."""
        queues: list[dict[str, Any]] = (await self._call("queues"))["queues"]
        return queues

    async def create_queue(self, queue: str, *topics: str, since: Duration | None = None, max_jobs: int | None = None,
                           max_bytes: int | None = None, holders: str | Iterable[str] | None = None,
                           expires: Duration | None = None, max_running: int | None = None,
                           max_rate: float | None = None, keyed: bool | None = None) -> None:
        """Creates a queue. If it exists with these topics and settings, nothing happens; with others, the call is
        Refused (`queue_exists`). The queue begins now, or `since` so many seconds ago. set_queue() explains the
        settings."""
        await self._call("queue.create", queue=queue, topics=_words(topics) or None, since=since, max_jobs=max_jobs,
                         max_bytes=max_bytes, holders=None if holders is None else _words(holders), expires=expires,
                         max_running=max_running, max_rate=max_rate, keyed=keyed)

    async def set_queue(self, queue: str, *topics: str, attempts: int | None = None, max_jobs: int | None = None,
                        max_bytes: int | None = None, max_running: int | None = None,
                        max_rate: float | None = None, keyed: bool | None = None,
                        holders: str | Iterable[str] | None = None, expires: Duration | None = None,
                        force: bool = False) -> None:
        """Replaces what is given. On all hosts together, at most `max_running` jobs run at once, and at most
        `max_rate` start in a second; 0 removes such a limit. A queue that is `keyed` takes jobs with a `job_key`, and
        stays so. `holders` names the hosts that store it, and an empty list makes that choice automatic again. With
        `expires` it is deleted once it has been empty and unused for so many seconds. Topics that drop a pattern are
        Refused (`needs_force`) without `force`."""
        await self._call("queue.set", queue=queue, topics=_words(topics) or None, attempts=attempts, max_jobs=max_jobs,
                         max_bytes=max_bytes, max_running=max_running, max_rate=max_rate, keyed=keyed,
                         holders=None if holders is None else _words(holders), expires=expires, force=force or None)

    async def pause_queue(self, queue: str) -> None:
        """No job starts until resume_queue(), also over restarts. Publishing goes on."""
        await self._call("queue.pause", queue=queue)

    async def resume_queue(self, queue: str) -> None:
        """Ends a pause."""
        await self._call("queue.resume", queue=queue)

    async def delete_queue(self, queue: str, *, force: bool = False) -> None:
        """Deletes it. That is Refused while it has workers (`queue_in_use`), and without `force` while it may have
        jobs (`needs_force`)."""
        await self._call("queue.delete", queue=queue, force=force or None)

    async def queue_jobs(self, queue: str, *, state: str | None = None, limit: int = 100) -> list[dict[str, Any]]:
        """Up to `limit` jobs, without their payloads: all, or those that are "waiting", "running", "delayed" or
        "failed"."""
        jobs: list[dict[str, Any]] = []
        after = None
        while len(jobs) < limit:
            reply = await self._call("queue.jobs", queue=queue, state=state, limit=min(limit - len(jobs), _JOBS_MAX),
                                     after=after)
            jobs += reply["jobs"]
            if not (after := reply.get("next")):
                break
        return jobs

    async def queue_job(self, queue: str, job: str) -> dict[str, Any]:
        """The job with this id, with its `headers`, and its `payload` unless this user may not read it."""
        found = (await self._call("queue.jobs", queue=queue, message=job))["jobs"][0]
        payload = found.pop("payload_base64", None)
        return {"headers": {}, **found, "payload": None if payload is None else base64.b64decode(payload)}

    async def find_job(self, queue: str, job_id: str, *, topic: str | None = None) -> str:
        """The id, for queue_job(), retry_jobs() and cancel_jobs(), of the job that was published with this `job_id`.
        `topic` is needed if jobs on several topics have the id. Refused (`no_such_message`) if it has no such job."""
        return str((await self._call("queue.find", queue=queue, job_id=job_id, topic=topic))["message"])

    async def retry_jobs(self, queue: str, jobs: str | Iterable[str] | None = None, *, now: bool = False) -> int:
        """Runs the jobs with these ids again, or all that have failed; with `now` also those that wait for their next
        attempt. Returns their number."""
        if jobs is None:
            return int((await self._call("queue.retry", queue=queue, now=now or None))["count"])
        return await _count_in_parts(self, "queue.retry", queue, jobs, now=now or None)

    async def cancel_jobs(self, queue: str, jobs: str | Iterable[str], *, stop: bool = False) -> int:
        """Removes the jobs with these ids, and returns their number. A running one goes on, unless `stop` cancels its
        handler."""
        return await _count_in_parts(self, "queue.cancel", queue, jobs, stop=stop or None)

    async def purge_queue(self, queue: str, *, state: str | None = None) -> int:
        """Removes all jobs, or those in this state. Returns their number."""
        return int((await self._call("queue.purge", queue=queue, state=state))["count"])


async def _publish(client: _Operations, topic: str, payload: bytes | str, to: str | Iterable[str] | None, sealed: bool,
                   wait: bool, **keys: Any) -> dict[str, Any]:
    data = _bytes_of(payload)
    return await client._call("publish.sealed" if sealed else "publish", data, topic=_topic(topic), size=len(data),
                              wait=None if wait else False, **_selection(to, sealed), **keys)


async def _count_in_parts(client: _Operations, op: str, queue: str, jobs: str | Iterable[str], **keys: Any) -> int:
    """No ids make no request, which would mean all jobs."""
    ids, count = _words(jobs), 0
    for at in range(0, len(ids), _JOBS_MAX):
        count += (await client._call(op, queue=queue, messages=ids[at:at + _JOBS_MAX], **keys))["count"]
    return count


def _job_keys(delay: Duration | None, job_id: str | None, copies: int | None, queue: str | None,
              job_key: str | None) -> dict[str, Any]:
    """Without `copies`, a daemon whose queues lack the topic would deliver at once."""
    if copies is None and (delay or job_id is not None or job_key is not None):
        copies = 1
    return {"delay": delay or None, "job_id": job_id, "copies": copies, "to_queue": queue, "job_key": job_key}
