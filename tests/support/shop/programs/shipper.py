"""shipper.py queue|group STARTS FILE: ships orders by noting them in the carrier's file. A job fails if it cannot.

The item `piano:SECONDS` takes so long. Its start is noted too, so that a run which is cut off also counts.
"""
import asyncio
import json
import signal
import sys
import time

import hearsay

kind, starts, carrier = sys.argv[1:]


def note(path, job):
    with open(path, "a") as file:
        file.write(json.dumps({"key": job.headers["traceparent"], "by": kind, "repeat": job.repeat, "id": job.id,
                               "at": time.monotonic()}) + "\n")


async def ship(job):
    if seconds := json.loads(job.payload)["item"].partition(":")[2]:
        note(starts, job)
    await asyncio.sleep(float(seconds or 0.01))  # so that a fault finds jobs at hand
    note(carrier, job)


async def main():
    async with hearsay.jobs_async("orders/*", limit=8, **{kind: "shipping"}) as jobs:
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, jobs.drain)
        print("ready", flush=True)
        await jobs.run(ship)

asyncio.run(main())
