"""Talks to a daemon as docs/reference/API.md says, with the standard library alone."""
import json
import select
import selectors
import socket
import time


class Refused(Exception):
    """A reply with ok = false."""

    def __init__(self, error):
        super().__init__(f"{error['code']}: {error['message']}")
        self.code = error["code"]
        self.message = error["message"]


def connect(path, timeout, retry=True):
    """A connection to the daemon's socket, which may take up to `timeout` seconds to be there."""
    deadline = time.monotonic() + timeout
    while True:
        sock = socket.socket(socket.AF_UNIX)
        sock.settimeout(max(0.1, deadline - time.monotonic()))
        try:
            sock.connect(str(path))
            return sock
        except OSError:
            sock.close()
            if not retry or time.monotonic() >= deadline:
                raise
            time.sleep(0.005)


class Api:
    """Requests and their replies, one at a time. Events that arrive before a reply wait in `events`."""

    def __init__(self, path, timeout=5.0, retry=True):
        self.sock = connect(path, timeout, retry)
        self.sock.settimeout(timeout)
        self.file = self.sock.makefile("rb")
        self.events = []
        self.last_id = 0

    def read(self):
        """The next line as (object, payload)."""
        line = self.file.readline()
        if line.endswith(b"\n"):
            head = json.loads(line)
            payload = self.file.read(size := head.get("size", 0))
            if len(payload) == size:
                return head, payload
        raise ConnectionError("the daemon closed the connection")

    def ask(self, payload=b"", **request):
        """Sends exactly this request."""
        self.sock.sendall(json.dumps(request).encode() + b"\n" + payload)
        while True:
            reply, data = self.read()
            if "event" in reply:
                self.events.append((reply, data))
            elif reply.get("id") == request.get("id"):
                if not reply["ok"]:
                    raise Refused(reply["error"])
                return reply

    def call(self, op, payload=None, **keys):
        """ask() with the id and the size filled in."""
        self.last_id += 1
        if payload is not None:
            keys["size"] = len(payload)
        return self.ask(payload or b"", op=op, id=self.last_id, **keys)

    def publish(self, topic, payload, **options):
        reply = self.ask(payload, op="publish", topic=topic, size=len(payload), **options)
        return reply["message"]

    def read_event(self):
        """The next event and its payload; None when the daemon has ended."""
        try:
            return self.events.pop(0) if self.events else self.read()
        except ConnectionError:
            return None

    def next_event(self, kind):
        """The next event of that kind; others before it are dropped."""
        while True:
            head, data = self.events.pop(0) if self.events else self.read()
            if head.get("event") == kind:
                return head, data

    def is_silent(self, seconds):
        """Whether nothing at all comes for so long."""
        timeout = self.sock.gettimeout()
        self.sock.setblocking(False)  # a timeout would leave `file` unusable
        try:
            if self.events or self.file.peek():
                return False
            if not select.select([self.sock], [], [], seconds)[0]:
                return True
            if not self.file.peek():
                raise ConnectionError("the daemon closed the connection")
            return False
        finally:
            self.sock.settimeout(timeout)

    def close(self):
        self.file.close()
        self.sock.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Listener:
    """Subscribes and reads without blocking; `pump` feeds many of them."""

    def __init__(self, name, path, topics, timeout=5.0, events=False):
        self.name = name
        self.buffer = bytearray()
        self.messages = []   # (event, payload)
        self.events = []
        self.lagged = 0
        self.is_open = True
        self.sock = connect(path, timeout)
        self.sock.settimeout(timeout)
        requests = [{"op": "subscribe", "topics": topics}] if topics else []
        if events:
            requests.append({"op": "events"})
        for request in requests:
            self.sock.sendall(json.dumps(request).encode() + b"\n")
        self.awaited = len(requests)
        deadline = time.monotonic() + timeout
        while self.awaited:  # from the replies on, nothing is missed
            if time.monotonic() > deadline:
                raise TimeoutError(f"{name}: no reply to subscribe")
            self.receive()
        self.sock.setblocking(False)

    def fileno(self):
        return self.sock.fileno()

    def receive(self):
        try:
            part = self.sock.recv(1 << 18)
        except BlockingIOError:
            return
        except ConnectionError:
            part = b""
        if not part:
            self.is_open = False
            if self.awaited:
                raise ConnectionError(f"{self.name}: closed before it subscribed")
            return
        self.buffer += part
        while self.take_line():
            pass

    def take_line(self):
        end = self.buffer.find(b"\n")
        if end < 0:
            return False
        line = json.loads(self.buffer[:end])
        size = line.get("size", 0)
        if len(self.buffer) < end + 1 + size:
            return False
        payload = bytes(self.buffer[end + 1:end + 1 + size])
        del self.buffer[:end + 1 + size]
        kind = line.get("event")
        if kind is None:
            if not line["ok"]:
                raise Refused(line["error"])
            self.awaited -= 1
        elif kind == "message":
            self.messages.append((line, payload))
        elif kind == "lagged":
            self.lagged += line["messages"]
        else:
            self.events.append(line)
        return True

    def close(self):
        self.sock.close()


def pump(listeners, is_done, timeout):
    """Reads from all listeners until is_done(): true. False after `timeout` seconds without."""
    with selectors.DefaultSelector() as selector:
        for listener in listeners:
            if listener.is_open:
                selector.register(listener, selectors.EVENT_READ)
        deadline = time.monotonic() + timeout
        while not is_done():
            left = deadline - time.monotonic()
            if left <= 0:
                return False
            for key, _ in selector.select(min(left, 0.1)):
                key.fileobj.receive()
                if not key.fileobj.is_open:
                    selector.unregister(key.fileobj)
    return True
