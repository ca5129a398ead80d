"""The messages of post(), and the thread that sends them."""
from __future__ import annotations

import collections
import contextlib
import functools
import itertools
import operator
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from ._async_connection import _settle
from ._connection import _LINGER, _RETRY_PAUSE, _connect_within, _Connection, _holds_back
from ._errors import Closed, NoAnswer, PostFailed, Refused, _log
from ._exit_status import _unraised
from ._protocol import _LINE_MAX, _checked, _line_of, _parts_of, _tell_warnings, _topic

# post() waits while so many messages or bytes are waiting. As many again can be under way.
_WAITING_MAX = 8192
_WAITING_BYTES_MAX = 4 << 20
_KEYS_OF_ONE = len(b'{"id":1,"size":1048576,')
# Linux takes a write of this size whole or not at all (unix_stream_sendmsg), so a daemon that stops never gets half of
# such a request.
_WHOLE_WRITE_MAX = 32 << 10
_SIZES_MAX = 6 << 10  # of that, for the id and the list of sizes

# In the place of a message's head, these wake a caller: when all before them have been taken, or answered.
_TAKEN, _ANSWERED = b"taken", b"answered"

_THREAD_NAME = "hearsay.post"

_Request = tuple[int, bytes]  # with the number of its messages

_outboxes: weakref.WeakSet[_Outbox] = weakref.WeakSet()


def _head_of(request: dict[str, Any]) -> bytes:
    """The line of a publish without its opening brace, id and sizes."""
    head = _line_of(request)[1:]
    if len(head) + _KEYS_OF_ONE > _LINE_MAX:
        raise Refused("line_too_long", "a request has at most 64 KiB without its payload")
    return head


@functools.lru_cache(maxsize=1024)
def _plain_head_of(topic: str) -> bytes:
    return _head_of({"op": "publish", "topic": _topic(topic)})


class _Outbox:
    """A thread sends all messages that wait, and takes the next when the daemon has answered. So a lone message leaves
    at once, and a loop fills its requests. The thread and its connection end when nothing is left. It is no daemon
    thread, so a program that ends waits for it. From then on it makes one more round, and each caller sends its own
    message, or a daemon thread that keeps posting would keep the program for ever.

    The thread does not log, since a handler of the log may post, or hold its lock while it waits for the thread.

    Callers only append to a deque and take no lock, since a signal handler may interrupt them anywhere.
    """

    def __init__(self, path: str, restart_wait: float, timeout: float, waits_while_held: bool) -> None:
        self._path, self._restart_wait, self._timeout = path, restart_wait, timeout
        self._waits_while_held = waits_while_held
        self.is_open = True
        self._reset()
        _outboxes.add(self)

    def _reset(self) -> None:
        """Also in the child of a fork: what waits is the parent's to send."""
        self._waiting: collections.deque[tuple[bytes, Any]] = collections.deque()
        self._bytes = 0
        self._is_sending = self._is_exiting = False
        self.awaits_each_answer = False
        self._remarks: collections.deque[Callable[[], None]] = collections.deque()  # each writes to the log
        self._running = threading.Lock()  # held by the thread
        self._alarm = threading.Lock()    # is released to wake it
        self._connection: _Connection | None = None
        self._failures: list[PostFailed] = []  # at most one
        self._failures_lock = threading.RLock()

    # ---- for callers

    def add(self, head: bytes, payload: bytes) -> bool:
        """False: there is no room."""
        if not self.is_open:
            raise Closed("this client has been closed")
        if len(self._waiting) >= _WAITING_MAX or self._bytes >= _WAITING_BYTES_MAX:
            return False
        self._bytes += len(head) + len(payload)
        self._waiting.append((head, payload))
        if not self._is_sending:
            self._rouse()
        if self._is_exiting and not self.is_empty():
            self.wait(_ANSWERED)
        return True

    def is_empty(self) -> bool:
        return not self._waiting and not self._is_sending

    def wait(self, until: bytes) -> None:
        woken = threading.Lock()
        woken.acquire()
        self._waiting.append((until, woken.release))
        self._rouse()
        while not woken.acquire(timeout=_LINGER):
            self._rouse()  # the last round may have begun before this call

    async def wait_async(self, until: bytes) -> None:
        import asyncio
        woken = asyncio.get_running_loop().create_future()
        self._waiting.append((until, functools.partial(woken.get_loop().call_soon_threadsafe, _settle, woken, None)))
        self._rouse()
        if self._is_exiting:
            self.wait(until)
        await woken

    def check(self) -> None:
        """Raises for the messages that have failed since it last did."""
        with self._failures_lock:
            if self._failures:
                _unraised.discard(failure := self._failures.pop())
                raise failure

    def _rouse(self) -> None:
        if self._running.locked():
            if self._alarm.locked():
                with contextlib.suppress(RuntimeError):  # another caller was quicker
                    self._alarm.release()
            return
        self.awaits_each_answer = _is_multiprocessing_child()
        self._is_exiting |= _has_program_ended()  # then nobody would wait for a new thread
        if self._is_exiting or not _start_thread(self._run):
            self._run()

    # ---- the thread

    def _run(self) -> None:
        while self._waiting and self._running.acquire(blocking=False):
            try:
                while self._waiting or self.is_open and self._alarm.acquire(timeout=_LINGER):
                    is_last = self._is_exiting = self._is_exiting or _has_program_ended()
                    self._is_sending = True
                    self._send_waiting()
                    self._is_sending = False
                    if is_last:
                        break
                    if self._remarks:
                        _start_thread(self._log_remarks)
            finally:
                self._disconnect()
                self._running.release()
            self._log_remarks()
            if self._is_exiting:
                return

    def _send_waiting(self) -> None:
        self._bytes = 0
        taken = list(itertools.starmap(self._waiting.popleft, [()] * len(self._waiting)))
        requests: list[_Request] = []
        wakers: dict[bytes, list[Callable[[], object]]] = {_TAKEN: [], _ANSWERED: []}
        for head, group in itertools.groupby(taken, operator.itemgetter(0)):
            entries = list(map(operator.itemgetter(1), group))
            if head in wakers:
                wakers[head] += entries
            else:
                requests += _requests_of(head, entries)
        redial_until = time.monotonic() + self._restart_wait
        try:
            while requests:
                requests = self._exchange(requests, wakers[_TAKEN], redial_until)
        finally:
            _wake(wakers[_TAKEN] + wakers[_ANSWERED])

    def _exchange(self, requests: list[_Request], takers: list[Callable[[], object]],
                  redial_until: float) -> list[_Request]:
        """Returns those that are for the next daemon, since this one has stopped before it had a message of them."""
        unsent: list[_Request] = []
        is_new = has_taken_nothing = False
        unanswered = sum(count for count, _ in requests)
        try:
            if self._connection is None or self._connection.has_ended():
                self._connection = _connect_within(self._path, self._restart_wait)
                is_new = True
            connection = self._connection
            begin = connection.written
            end = begin + sum(len(data) for _, data in requests)
            for data in _writes_of(requests):
                connection.send(data, self._timeout, self._is_held)
            _wake(takers)  # not earlier, or the caller would keep the GIL from this thread
            has_taken_nothing = connection.written == begin
            # On a new connection one stays, to read why the daemon may have refused it.
            while len(requests) > is_new and (end := end - len(requests[-1][1])) >= connection.written:
                unanswered -= requests[-1][0]
                unsent.append(requests.pop())
            while unanswered:
                reply = self._receive_reply(connection)
                if _is_cut_off(reply):
                    unsent.append(requests.pop())
                else:
                    self._note_reply(reply)
                unanswered -= reply["id"]  # the number of its messages
        except Exception as error:
            self._disconnect()
            if has_taken_nothing and isinstance(error, Closed) and time.monotonic() < redial_until:
                time.sleep(_RETRY_PAUSE)
                return requests + unsent[::-1]
            self._note_failure(unanswered, error)
        if unsent:
            self._disconnect()
        return unsent[::-1]

    def _receive_reply(self, connection: _Connection) -> Any:
        while (reply := connection.receive(self._timeout)) is None and self._is_held():
            pass
        if not (reply := reply or connection.receive(0)):  # it may have come while the daemon was asked
            raise NoAnswer(f"the daemon has not answered `publish` in {self._timeout:g} s")
        return reply

    def _note_reply(self, reply: Any) -> None:
        try:
            if _checked(reply).get("warnings"):
                self._remarks.append(functools.partial(_tell_warnings, reply))
        except Refused as error:
            if "id" not in reply:  # the connection itself is refused
                raise
            self._note_failure(reply.get("refused") or reply["id"], error)

    def _is_held(self) -> bool:
        return self._waits_while_held and _holds_back(self._path)

    def _disconnect(self) -> None:
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.end()

    def _note_failure(self, count: int, error: Exception) -> None:
        with self._failures_lock:
            if self._failures:
                self._failures[0].count += count
                return
            self._failures.append(failure := PostFailed(error, count))
            _unraised.add(failure)
        # A flush may be far off.
        self._remarks.append(functools.partial(_log.warning, "posted messages may not have been published: %s", error))

    def _log_remarks(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._remarks.popleft()()


def _has_program_ended() -> bool:
    """Only exit handlers, daemon threads and those of outboxes still run."""
    main = threading.main_thread()
    return not main.is_alive() and (threading.current_thread() is main or all(
        thread is main or thread.daemon or thread.name == _THREAD_NAME for thread in threading.enumerate()))


def _is_multiprocessing_child() -> bool:
    """Such a process cannot report a failure at its exit: it ends by os._exit(), or in a pool by SIGTERM. Celery's
    billiard marks its processes as daemonic, but sets no parent."""
    module = sys.modules.get("multiprocessing")
    return bool(module and (module.parent_process() or module.current_process().daemon))


def _start_thread(target: Callable[[], None]) -> bool:
    try:
        threading.Thread(target=target, name=_THREAD_NAME, daemon=False).start()
    except RuntimeError:  # there can be no further thread
        return False
    return True


def _requests_of(head: bytes, payloads: list[bytes]) -> Iterator[_Request]:
    """A job id is for one message. A request with several fits into a whole write."""
    room = _WHOLE_WRITE_MAX - _SIZES_MAX - len(head)
    for part in ([payload] for payload in payloads) if b'"job_id":' in head else _parts_of(payloads, room):
        # With `brief` the reply does not list the ids of the messages.
        sizes = f'"brief":true,"sizes":{list(map(len, part))}' if len(part) > 1 else f'"size":{len(part[0])}'
        yield len(part), b"".join([f'{{"id":{len(part)},{sizes},'.encode(), head, *part])


def _writes_of(requests: list[_Request]) -> Iterator[bytes]:
    """As many as fit into a whole write, or one that is larger."""
    together = bytearray()
    for _, data in requests:
        if together and len(together) + len(data) > _WHOLE_WRITE_MAX:
            yield bytes(together)
            together = bytearray()
        together += data
    yield bytes(together)


def _is_cut_off(reply: Any) -> bool:
    """In the payload of a single message. Of several, those before the cut would be published twice."""
    return bool(reply.get("id") == 1 and reply.get("error", {}).get("code") == "bad_size")


def _wake(wakers: list[Callable[[], object]]) -> None:
    while wakers:
        with contextlib.suppress(RuntimeError):  # its loop has ended
            wakers.pop(0)()


def _reset_all() -> None:
    for outbox in _outboxes:
        outbox._reset()


os.register_at_fork(after_in_child=_reset_all)
