"""The daemon's socket: where it is, and lines and payloads over it."""
from __future__ import annotations

import _socket
import errno
import fcntl
import os
import select
import socket
import sys
import time
import weakref
from collections.abc import Callable, Iterable
from typing import Any

from ._errors import Closed, Error, NoAnswer, NotRunning
from ._protocol import _checked, _line_of, _object_in
from ._times import _deadline, _has_passed

SOCKET = "/run/hearsay/hearsay.sock"
"""Where the daemon listens unless `[api] socket` says otherwise; $HEARSAY_SOCKET goes before it.
On a host without that service, the socket of this user's `hearsayd --user` is taken."""

_READ_SIZE = 256 << 10
_CUT_AHEAD = 256          # items, then no further batch is cut: to take the first of a long list moves all others
_RETRY_PAUSE = 0.2        # seconds between two looks whether the daemon is back
_PROBE_TIMEOUT = 5.0      # seconds, for a daemon to say whether it holds messages back
# Seconds for which an idle connection waits for the next call. To connect after a longer pause costs under 1% of it.
_LINGER = 0.02

# Some builds for macOS have neither poll() nor its constants, and _poll() then takes any two bits.
_READABLE: int = getattr(select, "POLLIN", 1)
_WRITABLE: int = getattr(select, "POLLOUT", 4)
# Where this flag is missing, a write to a daemon that has gone is harmless as long as Python ignores SIGPIPE.
_NO_SIGPIPE: int = getattr(socket, "MSG_NOSIGNAL", 0)

# Which process this is; to ask the system for every message would take longer.
_process = os.getpid()

_SHORT = _line_of({"op": "short", "id": "short"})
_IGNORED_ID = "client.name"  # of the requests whose replies nobody waits for, such as the one that names a connection
_WAKING_PING = _line_of({"id": _IGNORED_ID, "op": "ping"})
_naming = b""  # that request; empty: this program has no name


def set_program_name(name: str | None) -> None:
    """Names this program in `hearsay clients` and the web console: 1 to 64 bytes without control characters.

    It applies to all connections that this process opens from now on, so call it first.
    """
    global _naming
    if name is not None and not isinstance(name, str):
        raise TypeError(f"a program's name is a str, not {type(name).__name__}")
    if name is not None and (not 0 < len(name.encode()) <= 64 or any(c < " " or c == "\x7f" for c in name)):
        raise ValueError("a program's name has 1 to 64 bytes without control characters")
    _naming = b"" if name is None else _line_of({"id": _IGNORED_ID, "op": "client.name", "name": name})


def _this_process() -> int:
    return _process


def _note_fork() -> None:
    global _process
    _process = os.getpid()
    # That runs only in the processes of multiprocessing and of Celery's billiard.
    if pools := sys.modules.get("multiprocessing.util"):
        pools.register_after_fork(_connections, _drop_inherited)


def _drop_inherited(connections: Iterable[_Connection]) -> None:
    """A pool may outlive its program, and would keep that program's values, jobs and names with these."""
    for connection in connections:
        connection._socket.close()


_connections: weakref.WeakSet[_Connection] = weakref.WeakSet()
_reached: set[str] = set()  # sockets at which a daemon has been; if it is gone now, it is taken to be restarting
os.register_at_fork(after_in_child=_note_fork)

# What a line and its payloads mean to whoever reads them.
_Items = Callable[[dict[str, Any], list[bytes]], list[Any]]


class _ShortLines:
    """The `items` of a connection that begins with _SHORT. It puts the host of each line back in."""

    def __init__(self, items: _Items) -> None:
        self.is_agreed = False  # until the daemon has answered _SHORT
        self._items = items
        self._peers: dict[int, dict[str, Any]] = {}

    def __call__(self, line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
        if line.get("event") == "peer":
            self._peers[line["peer"]] = {"host": line["host"], "publisher": line["host"], "name": line["name"],
                                         "label": line["label"], "roles": line.get("roles", ())}
        elif line.get("id") == "short":
            _checked(line)
            self.is_agreed = True
        else:
            if "peer" in line:
                line.update(self._peers[line["peer"]])
            return self._items(line, payloads)
        return []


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
        self.written = 0  # bytes; a daemon that stops takes no more, and what lies beyond can go to the next one
        self._process = _process
        try:
            # gevent and eventlet replace socket.socket by a class whose methods are no single calls into C.
            self._socket = _socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            _connections.add(self)
            self._socket.setblocking(False)
            self._socket.connect(path)
        except OSError as error:
            if not _is_of_call(error):
                raise
            self.__del__()  # the error's traceback would keep the descriptor, for each of thousands that try
            raise NotRunning(f"cannot reach the daemon at {path}: {error.strerror or error}; "
                             "`hearsay status` says more") from None
        fcntl.fcntl(self._socket, fcntl.F_SETOWN, self._process)
        _reached.add(path)
        if naming := _naming:  # nobody waits for its reply
            self.send_some(memoryview(naming))

    def __del__(self) -> None:
        # Not in end(): another thread may still wait for this descriptor, and its number be given
        # to another file.
        if hasattr(self, "_socket"):
            self._socket.close()

    def end(self) -> None:
        """Wakes whoever waits for it. The descriptor goes with its last user."""
        try:
            if self._process == _process:  # else it is another process's too
                self._socket.shutdown(socket.SHUT_RDWR)
        except OSError as error:
            if error.errno != errno.ENOTCONN:  # macOS says that once the other end has closed
                raise

    def is_ours(self) -> bool:
        """Not after a fork: two processes would take each other's replies. It passes on to one that
        is left alone with it, as when a program puts itself into the background."""
        if self._process == _process:
            return True
        if self.fileno() < 0 or _exists(fcntl.fcntl(self._socket, fcntl.F_GETOWN)):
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
            ready = self.wait(_READABLE | _WRITABLE, _deadline(patience))
            if not ready and not is_held():
                raise NoAnswer(f"the daemon has read nothing for {patience:g} s")
            # It reads no further while its replies are not read.
            if ready & _READABLE and self.has_ended():
                return

    def send_beside_reader(self, data: bytes, patience: float | None) -> None:
        """Like send(), while another thread may be waiting for input. If send() has taken that input from the socket,
        the reply to a ping wakes the thread."""
        while True:
            parts = len(self._came)
            self.send(data, patience)
            if len(self._came) == parts or self._came[-1:] == [b""]:  # the end of the input wakes it too
                return
            data = _WAKING_PING

    def send_some(self, data: memoryview) -> memoryview:
        """Without waiting. Returns what there was no room for."""
        try:
            while data:
                count = self._socket.send(data, _NO_SIGPIPE)
                self.written += count
                data = data[count:]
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
            if not self.wait(_READABLE, deadline):
                return None
            self.fill()
        return taken[0]

    def wait(self, events: int, deadline: float | None) -> int:
        """Those of the events that have happened; 0: none before the deadline."""
        while True:
            left = 3600.0 if deadline is None else min(3600.0, deadline - time.monotonic())
            ready = _poll(self.fileno(), events, max(0.0, left))
            if ready or _has_passed(deadline):
                return ready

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
            if line.get("id") != _IGNORED_ID:
                items += self._items(line, payloads)
            at = next_at
            if len(sizes) > 1 and len(items) >= _CUT_AHEAD:
                break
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


def _connect_within(path: str, patience: float) -> _Connection:
    """One whose items are the replies. It tries for so many seconds while there is no daemon."""
    deadline = _deadline(patience)
    while True:
        try:
            return _Connection(path, lambda line, _: [line] if "ok" in line else [])
        except NotRunning:
            if _has_passed(deadline):
                raise
        time.sleep(_RETRY_PAUSE)


def _probe(path: str) -> dict[str, Any] | None:
    """The daemon's status, or None if it does not answer. A daemon that holds messages back, or changes many jobs, is
    as silent as one that hangs, so it is asked on a second connection."""
    try:
        return _ask_all(path, [{"op": "status", "id": "held"}], _PROBE_TIMEOUT)["held"]
    except Error:
        return None


def _holds_back(path: str) -> bool:
    waiting = (_probe(path) or {}).get("waiting", {})
    return bool(waiting.get("for") or waiting.get("topics"))


def _poll(descriptor: int, events: int, seconds: float) -> int:
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(descriptor, events)
        ready = poll.poll(seconds * 1000)
        return ready[0][1] if ready else 0
    # eventlet has only select() too, and lets only one green thread wait for a descriptor.
    own = os.dup(descriptor)
    try:
        readable, writable, _ = select.select([own] if events & _READABLE else [],
                                              [own] if events & _WRITABLE else [], [], seconds)
    finally:
        os.close(own)
    return (_READABLE if readable else 0) | (_WRITABLE if writable else 0)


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


def _socket_path(path: str | None) -> str:
    return os.fspath(path or os.environ.get("HEARSAY_SOCKET") or _usual_socket())


def _usual_socket() -> str:
    """SOCKET, or on a host without that service the one of this user's `hearsayd --user`: as libhearsay does."""
    from . import SOCKET  # a program may have set it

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
