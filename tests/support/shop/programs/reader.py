"""reader.py PATTERN FILE: a durable subscription, which notes each message and each gap."""
import json
import signal
import sys
import threading
import time

import hearsay

pattern, path = sys.argv[1:]
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

with hearsay.follow(pattern, name="reader") as messages, open(path, "a", buffering=1) as file:
    print("ready", flush=True)
    gaps = 0
    while not stopping.is_set():
        message = messages.receive(timeout=0.2)
        if messages.gaps > gaps:
            gaps = messages.gaps
            file.write(json.dumps({"key": "gap", "at": time.monotonic()}) + "\n")
        if message:
            key = message.headers.get("traceparent") or message.text().split()[0]
            file.write(json.dumps({"key": key, "repeat": message.repeat, "id": message.id,
                                   "at": time.monotonic()}) + "\n")
