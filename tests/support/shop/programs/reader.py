"""reader.py HOST PATTERN ordered|unordered FILE: a durable subscription, which notes each message and each gap."""
import json
import signal
import sys
import threading
import time

import hearsay

host, pattern, order, path = sys.argv[1:]
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())


def note(key, **more):
    file.write(json.dumps({"key": key, "by": host, **more, "at": time.monotonic()}) + "\n")


with hearsay.follow(pattern, name="reader", ordered=order == "ordered") as messages, \
        open(path, "a", buffering=1) as file:
    print("ready", flush=True)
    losses = 0
    while not stopping.is_set():
        message = messages.receive(timeout=0.2)
        if messages.gaps + messages.lagged > losses:
            losses = messages.gaps + messages.lagged
            note("gap")
        if message:
            note(message.headers.get("traceparent") or message.text().split()[0], repeat=message.repeat, id=message.id,
                 ordered=order == "ordered", out_of_order=message.out_of_order)
