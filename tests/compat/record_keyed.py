"""Records a killed holder of a keyed queue with limits, whose database has version 2, and a backup from just before."""
import contextlib
import json
import pathlib
import signal
import sqlite3
import tempfile
import time
from typing import Any

from full_host import FullHost, network
from record_queues import LABELS
from release import Build, run
from support.harness import Daemon
from support.jobs import count_on, queue_on
from support.waiting import eventually

SETTINGS = ("name", "topics", "keyed", "max_running", "max_rate")
MAX_RUNNING = 2
BLOCKED = "account 17"  # the key whose first job has failed
# The payloads of each key, in their order.
JOBS = {key: [f"{key}: {step}".encode() for step in ("create", "update", "delete")]
        for key in (BLOCKED, "é", "ü", "z")}
JOB_ID = "order 17"  # of the last job of BLOCKED


def fill_queue(holder: FullHost, publisher: FullHost) -> None:
    """The two hosts publish the jobs of each key in turn, so no publisher's numbers tell their order."""
    holder.call("queue.create", queue="work", topics=["jobs/a"], holders=[holder.name], keyed=True,
                max_running=MAX_RUNNING, max_rate=62.5)
    eventually(lambda: queue_on(publisher).get("copies") == 1, "the queue to be known")
    for key, payloads in JOBS.items():
        for host, payload in zip((publisher, holder, publisher), payloads):
            job_id = JOB_ID if payload == JOBS[BLOCKED][-1] else None
            assert not host.call("publish", payload, topic="jobs/a", job_key=key, job_id=job_id).get("unordered")
            if payload == JOBS[BLOCKED][0]:
                fail_job(holder)
    wanted = sum(map(len, JOBS.values())) - 1
    eventually(lambda: count_on(holder, "waiting") == wanted and count_on(holder, "blocked"), "the jobs to be stored")


def fail_job(holder: FullHost) -> None:
    with holder.daemon.api() as worker:
        worker.call("subscribe", queue="work", attempts=1)
        worker.call("release", message=worker.next_event("message")[0]["id"], failed=True, error="no such account")
        worker.call("unsubscribe")


def contents_of(holder: Daemon) -> dict[str, Any]:
    eventually(lambda: count_on(holder, "blocked"), "the database to be open")
    queue = queue_on(holder)
    return {"queue": {key: queue.get(key) for key in SETTINGS}, "blocked": queue["counts"]["blocked"],
            "found": holder.call("queue.find", queue="work", job_id=JOB_ID)["message"],
            "jobs": {state: [{key: value for key, value in job.items() if key not in LABELS}
                             for job in holder.call("queue.jobs", queue="work", state=state)["jobs"]]
                     for state in ("waiting", "failed")}}


def record_keyed(build: Build, folder: pathlib.Path) -> None:
    """folder/beta.tar.gz has the state, folder/beta.backup the backup, and folder/holds.json what they hold."""
    folder.mkdir()
    with tempfile.TemporaryDirectory() as place, network(place, alpha=build, beta=build) as (alpha, beta):
        fill_queue(beta, alpha)
        holds = {**contents_of(beta.daemon), "time": int(time.time())}
        # A backup takes every file along. Without addresses, the restored host dials nobody.
        alpha.stop()
        beta.stop()
        for name in ("members", "seeds"):
            (beta.daemon.state / name).unlink()
        contents_of(beta.start().daemon)
        beta.run("backup", folder / "beta.backup")
        beta.stop(signal.SIGKILL)
        run("tar", "--create", "--gzip", "--format=posix", "--file", folder / "beta.tar.gz", "state", cwd=beta.folder)
        file, = beta.daemon.state.rglob("work.db")
        with contextlib.closing(sqlite3.connect(file)) as database:
            assert database.execute("PRAGMA user_version").fetchone()[0] >= 2
    (folder / "holds.json").write_text(json.dumps(holds, indent=1) + "\n")
