"""logger.py HOST FILE: publishes 25 lines a second on logs/HOST, and notes those that were accepted."""
import json
import os
import signal
import sys
import threading
import time

import hearsay

host, path = sys.argv[1:]
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

with hearsay.Client(reconnect=True) as client, open(path, "ab", buffering=0) as file:
    print("ready", flush=True)
    while not stopping.wait(0.2):
        keys = [os.urandom(8).hex() for _ in range(5)]
        try:
            ids = client.publish_many(f"logs/{host}", [f"{key} {'all is well ' * 15}" for key in keys])
        except hearsay.Error as error:
            print(error, file=sys.stderr)
            continue
        file.write("".join(json.dumps({"key": key, "host": host, "id": id, "at": time.monotonic()}) + "\n"
                           for key, id in zip(keys, ids) if id).encode())
