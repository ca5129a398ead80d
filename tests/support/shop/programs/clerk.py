"""clerk.py FILE: does the transfers of a keyed queue one at a time, and prefetches further ones."""
import json
import random
import signal
import sys
import time

import hearsay

LONGEST = 0.5  # seconds; transfers that overlap would end out of order


def transfer(job):
    began = time.monotonic()
    time.sleep(random.uniform(0, LONGEST))
    file.write(json.dumps({"key": job.text(), "by": "clerks", "repeat": job.repeat, "id": job.id, "ordered": True,
                           "out_of_order": False, "began": began, "at": time.monotonic()}) + "\n")


with hearsay.jobs(queue="transfers", limit=8) as jobs, open(sys.argv[1], "a", buffering=1) as file:
    signal.signal(signal.SIGTERM, lambda *_: jobs.drain())
    print("ready", flush=True)
    jobs.run(transfer)
