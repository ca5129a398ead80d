"""Workers for recall_test.py, by the name in the first argument. A job prints its payload, and waits for that file."""
import asyncio
import os
import sys
import time

import hearsay


def work(job):
    print(job.text(), flush=True)
    while not os.path.exists(job.text()):
        time.sleep(0.02)


def run(**place):
    with hearsay.jobs(*TOPICS, **place, limit=8) as jobs:
        jobs.run(work)


def threads(**place):
    def confirm_first(job):  # so that the next job has to wait for its thread
        job.confirm()
        work(job)

    hearsay.Client().work(TOPICS, confirm_first, **place).wait()


async def loop(**place):
    async with hearsay.jobs_async(*TOPICS, **place, limit=8) as jobs:
        async for job in jobs:
            await asyncio.to_thread(work, job)
            job.confirm()


async def tasks(**place):
    async def confirm_first(job):  # so that the next job has to wait for its place
        job.confirm()
        await asyncio.to_thread(work, job)

    async with hearsay.jobs_async(*TOPICS, **place) as jobs:
        await jobs.run(confirm_first)


style, kind = sys.argv[1:]
TOPICS = ["jobs/*"] if kind == "group" else []
if coroutine := globals()[style](**{kind: "work"}):
    asyncio.run(coroutine)
