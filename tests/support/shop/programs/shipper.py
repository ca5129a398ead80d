"""shipper.py queue|group FILE: ships orders by noting them in the carrier's file. A job fails if it cannot."""
import json
import signal
import sys
import time

import hearsay

kind, carrier = sys.argv[1:]


def ship(job):
    time.sleep(0.01)  # so that a fault finds jobs at hand
    with open(carrier, "a") as file:
        file.write(json.dumps({"key": job.headers["traceparent"], "by": kind, "repeat": job.repeat, "id": job.id,
                               "at": time.monotonic()}) + "\n")


with hearsay.jobs("orders/*", limit=4, **{kind: "shipping"}) as jobs:
    signal.signal(signal.SIGTERM, lambda *_: jobs.drain())
    print("ready", flush=True)
    jobs.run(ship)
