"""A release keeps a parked job, as its coordinator and as its only holder."""
import os
import signal
import subprocess
import sys
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Api
from support.jobs import count_on, publish, queue_on
from support.waiting import PATIENCE, eventually

LONG_JOB = 0
WORKER = """
import hearsay
with hearsay.jobs("jobs/*", queue="work", limit=1) as jobs:
    jobs.run(lambda job: print(int(job.payload), flush=True))
"""


def start_released_worker(host: FullHost, old: Build) -> None:
    environment = {**os.environ, "PYTHONPATH": str(old.python), "HEARSAY_LIBRARY": str(old.library),
                   "HEARSAY_SOCKET": str(host.socket)}
    with (host.folder / "done").open("a") as done:
        worker = subprocess.Popen([sys.executable, "-c", WORKER], stdout=done, env=environment)
    host.callback(worker.wait, PATIENCE)
    host.callback(worker.kill)


def done_on(host: FullHost) -> list[int]:
    return [int(line) for line in (host.folder / "done").read_text().split()]


def resume(host: FullHost, jobs: list[str], grace: int = 0) -> Api:
    worker = host.enter_context(host.daemon.api())
    reply = worker.call("subscribe", topics=["jobs/*"], queue="work", limit=1, resume=jobs, timeout=600, grace=grace)
    assert reply["resumed"] == jobs, reply
    return worker


def require_still_kept(holder: FullHost, number: int) -> None:
    """The release hands out a later job, so it would have handed out the long one."""
    publish(holder.daemon, [number])
    eventually(lambda: number in done_on(holder), "the release to do a job")
    assert LONG_JOB not in done_on(holder), f"the release has repeated the job before step {number}"


def await_held(holder: FullHost, host: FullHost) -> None:
    eventually(lambda: any(one["label"] == host.name and one["held"] == 1 for one in queue_on(holder)["hosts"]),
               "the release to list the job as held")


def park_over_restarts(holder: FullHost, working: FullHost, job: str) -> None:
    """While the worker's host is down, the release is the only member, and so the coordinator."""
    working.stop()
    holder.wait_for(working, "left")
    require_still_kept(holder, 1)
    eventually(lambda: count_on(holder, "done") == 1, "the release to store that")
    holder.stop()
    require_still_kept(holder.start(), 2)
    resume(working.start(), [job], grace=600)
    await_held(holder, working)
    require_still_kept(holder, 3)


def park_over_outage(holder: FullHost, working: FullHost, witness: FullHost, job: str) -> None:
    """The new member that parks the job has no worker, so the release coordinates."""
    holder.call("queue.create", queue="work", holders=[holder.name, witness.name])
    eventually(lambda: any(one.get("lease", {}).get("worker")
                           for one in witness.call("queue.jobs", queue="work")["jobs"]), "the lease to be known")
    working.stop(signal.SIGKILL)
    holder.wait_for(working, "failed")
    eventually(lambda: holder.call("queue.jobs", queue="work")["jobs"][0]["attempts"] == 1, "the job to be parked")
    require_still_kept(holder, 4)
    worker = resume(working.start(), [job])
    await_held(holder, working)
    worker.call("confirm", message=job)
    worker.close()
    eventually(lambda: count_on(holder, "done") == 5, "the release to have the job as done")


def parked_jobs(old: Build, new: Build) -> str:
    """The release keeps a job for its worker over a stop and a crash."""
    with tempfile.TemporaryDirectory() as place, network(place, witness=new, holder=old, working=new) as hosts:
        witness, holder, working = hosts
        holder.call("queue.create", queue="work", topics=["jobs/*"], holders=[holder.name])
        eventually(lambda: queue_on(working), "the queue to be known")
        publish(holder.daemon, [LONG_JOB])
        job = resume(working, []).next_event("message")[0]["id"]
        start_released_worker(holder, old)
        park_over_restarts(holder, working, job)
        park_over_outage(holder, working, witness, job)

        start_released_worker(working, old)
        eventually(lambda: queue_on(holder)["workers"] == 2, "both released workers")
        publish(witness.daemon, range(5, 100), size=2000)
        eventually(lambda: count_on(holder, "done") == 100, "all jobs")
        assert sorted(done_on(holder) + done_on(working)) == list(range(1, 100))
    return "the release kept a job for its worker over a stop, its own restart and a crash; its library worked beside"
