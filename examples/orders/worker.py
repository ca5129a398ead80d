"""Ships its share of the orders."""
import json
import signal
import time

import hearsay


def ship(job: hearsay.Job) -> None:
    order = json.loads(job.payload)
    time.sleep(0.2)  # the work
    # One write with the newline, as the other worker prints to the same terminal.
    line = f"python ships {order['item']} for {order['price']}, trace {job.headers.get('traceparent')}\n"
    print(line, end="", flush=True)


hearsay.set_program_name("orders-python")
with hearsay.jobs(queue="shipping") as jobs:
    signal.signal(signal.SIGTERM, lambda *_: jobs.drain())
    print("python is ready", flush=True)
    jobs.run(ship)
