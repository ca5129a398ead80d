"""teller.py HOST FILE: publishes the transfers of its accounts as keyed jobs, and notes whether they were accepted."""
import itertools
import json
import os
import signal
import sys
import threading
import time

import hearsay

ACCOUNTS, RATE = 20, 2.5  # transfers a second
host, path = sys.argv[1:]
run = os.urandom(8).hex()
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())

with hearsay.Client(reconnect=True) as client, open(path, "a", buffering=1) as file:
    print("ready", flush=True)
    for number in itertools.count(1):
        if stopping.wait(1 / RATE):
            break
        account = f"{run}{number // 3 % ACCOUNTS}"  # three in a row, which several workers would do at once
        key, text = f"transfer-{account}-{number:x}", ""
        try:
            id = client.publish("transfers/new", key, job_key=account)
        except hearsay.Error as error:
            id, text = None, repr(error)
        file.write(json.dumps({"key": key, "host": host, "id": id, "text": text, "at": time.monotonic()}) + "\n")
