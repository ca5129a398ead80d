"""logger.py HOST RATE FILE: publishes so many lines a second on logs/HOST, and notes whether they were accepted."""
import itertools
import json
import os
import signal
import sys
import threading
import time

import hearsay

AT_ONCE = 5
host, rate, path = sys.argv[1:]
run, numbers = os.urandom(8).hex(), itertools.count(1)
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

with hearsay.Client(reconnect=True) as client, open(path, "ab", buffering=0) as file:
    print("ready", flush=True)
    while not stopping.wait(AT_ONCE / float(rate)):
        keys, text = [f"log-{run}-{next(numbers):x}" for _ in range(AT_ONCE)], ""
        try:
            ids = client.publish_many(f"logs/{host}", [f"{key} {'all is well ' * 15}" for key in keys])
        except hearsay.Error as error:
            ids, text = getattr(error, "ids", [None] * AT_ONCE), repr(error)
        file.write("".join(json.dumps({"key": key, "host": host, "id": id, "text": text, "at": time.monotonic()}) + "\n"
                           for key, id in zip(keys, ids)).encode())
