"""A connection with channels, as docs/reference/API.md describes them."""
import collections
import io
import json
import threading

from support.api import Api, Refused


class Channels(Api):
    """What comes on a channel waits in `lines[NUMBER]`, and its bytes are counted in `owed[NUMBER]`."""

    def __init__(self, path):
        super().__init__(path, timeout=30)
        self.lines = collections.defaultdict(collections.deque)
        self.owed = collections.Counter()

    def read(self):
        head, data = super().read()
        if head.get("event") == "data":
            self.owed[head["channel"]] += len(data)
            stream = io.BytesIO(data)
            while line := stream.readline():
                inner = json.loads(line)
                self.lines[head["channel"]].append((inner, stream.read(inner.get("size", 0))))
        return head, data

    def send(self, op, payload=None, **keys):
        size = {} if payload is None else {"size": len(payload)}
        self.sock.sendall(json.dumps({"op": op, **size, **keys}).encode() + b"\n" + (payload or b""))

    def send_meanwhile(self, requests):
        """From a thread, since the daemon reads on only while its replies are read."""
        text = "".join(json.dumps(request) + "\n" for request in requests)
        threading.Thread(target=self.sock.sendall, args=(text.encode(),), daemon=True).start()

    def next_on(self, channel):
        while not self.lines[channel]:
            if (line := self.read())[0].get("event") not in (None, "data"):
                self.events.append(line)
        return self.lines[channel].popleft()

    def call_on(self, channel, op, payload=None, **keys):
        """Precondition: nothing else comes on the channel before the reply."""
        self.send(op, payload, channel=channel, **keys)
        reply, _ = self.next_on(channel)
        if not reply["ok"]:
            raise Refused(reply["error"])
        return reply

    def open(self, channel, op, window=None, **keys):
        self.call("channel.open", channel=channel, window=window)
        return self.call_on(channel, op, **keys)

    def credit(self, channel):
        self.call("channel.credit", channel=channel, bytes=self.owed.pop(channel, 0))
