"""watcher.py HOST FILE: sets stock/HOST, holds open/HOST, and notes each deletion of such a value of any host."""
import json
import signal
import sys
import time

import hearsay

host, path = sys.argv[1:]

with hearsay.Client() as client:
    client.set(f"stock/{host}", "plenty")

with hearsay.hold(f"open/{host}", "yes"), hearsay.watch("stock/*", "open/*") as values, \
        open(path, "a", buffering=1) as file:
    signal.signal(signal.SIGTERM, lambda *_: values.close())
    print("ready", flush=True)
    for value in values:
        if value.value is None:
            file.write(json.dumps({"key": value.key, "by": host, "at": time.monotonic()}) + "\n")
