"""Workers for hung_workers_test.py, which describes their jobs. The first argument names the function that works."""
import asyncio
import os
import sys
import time

import hearsay


def work(job):
    if job.text().endswith(".early"):
        job.confirm()
    print(job.text(), flush=True)
    while not (os.path.exists(job.text()) or job.text().endswith(".drop")):
        time.sleep(0.02)


def run(**options):
    with hearsay.jobs(*TOPICS, **options, limit=4) as jobs:
        jobs.run(work)


def threads(**options):
    hearsay.Client().work(TOPICS, work, **options).wait()


async def loop(**options):
    async with hearsay.jobs_async(*TOPICS, **options, limit=4) as jobs:
        async for job in jobs:
            await asyncio.to_thread(work, job)
            if not job.text().endswith(".drop"):
                job.confirm()


async def tasks(**options):
    async def outlast_cancellation(job):
        working = asyncio.ensure_future(asyncio.to_thread(work, job))
        try:
            await asyncio.shield(working)
        finally:
            await working

    async with hearsay.jobs_async(*TOPICS, **options) as jobs:
        await jobs.run(outlast_cancellation)


style, kind = sys.argv[1:]
TOPICS = ["jobs/*"] if kind == "group" else []
if coroutine := globals()[style](**{kind: "work"}, timeout=2, attempts=1, run_max=0.5 if kind == "queue" else None):
    asyncio.run(coroutine)
