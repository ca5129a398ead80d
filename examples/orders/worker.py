"""Ships its share of the orders."""
import json
import signal
import time

import hearsay


def ship(job: hearsay.Job) -> None:
    order = json.loads(job.payload)
    time.sleep(0.2)  # the work
    print(f"python ships {order['item']} for {order['price']}, trace {job.headers.get('traceparent')}", flush=True)


with hearsay.jobs("orders/*", queue="shipping") as jobs:
    signal.signal(signal.SIGTERM, lambda *_: jobs.drain())
    print("python is ready", flush=True)
    jobs.run(ship)
