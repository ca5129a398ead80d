"""Records what a killed holder of durable queues leaves behind: the file `queues`, the databases in `jobs/` with
their write-ahead logs, and the record of delivered requests."""
import json
import pathlib
import shutil
import signal
import tempfile
import time
from typing import Any

from full_host import FullHost, network
from record_stores import WEEK
from release import Build, run
from support.harness import Daemon
from support.jobs import count_on, queue_on
from support.waiting import eventually

JOB_ID = "order 17"
WAITING = [b"plain", b"with headers", b"large ".ljust(100_000, b"."), b"sealed"]
SETTINGS = ("name", "topics", "max_jobs", "max_bytes", "named_holders")
LABELS = ("publisher", "host")  # of a job; they depend on which members are known


def fill_queue(holder: FullHost, publisher: FullHost) -> None:
    """A queue with a job that is done, one that has failed, a delayed one and WAITING; and a deleted queue."""
    holder.call("queue.create", queue="deleted", topics=["nothing"])
    holder.call("queue.delete", queue="deleted")
    holder.call("queue.create", queue="work", topics=["jobs/*"], max_jobs=500, max_bytes=5 << 20, holders=[holder.name])
    eventually(lambda: queue_on(publisher).get("name") == "work", "the queue to be known")
    with holder.daemon.api() as worker:
        worker.call("subscribe", topics=["jobs/*"], queue="work", attempts=1)
        publisher.call("publish", b"done", topic="jobs/a", job_id=JOB_ID)
        worker.call("confirm", message=worker.next_event("message")[0]["id"])
        publisher.call("publish", b"failed", topic="jobs/a")
        worker.call("release", message=worker.next_event("message")[0]["id"], failed=True, error="é: no disk")
        worker.call("unsubscribe")
    publisher.call("publish", b"delayed", topic="jobs/a", delay=WEEK)
    options = [{}, {"headers": {"note": "é = ü"}}, {}, {"sealed": True, "to": [holder.call("key")["node"]]}]
    for payload, keys in zip(WAITING, options):
        publisher.call("publish", payload, topic="jobs/b", **keys)
    wanted = {"waiting": len(WAITING), "delayed": 1, "failed": 1, "done": 1}
    eventually(lambda: {key: count_on(holder, key) for key in wanted} == wanted, "the jobs to be stored")


def contents_of(holder: Daemon) -> dict[str, Any]:
    eventually(lambda: count_on(holder, "waiting"), "the database to be open")
    return {"queues": [{key: queue[key] for key in SETTINGS} for queue in holder.call("queues")["queues"]],
            "jobs": {state: [{key: value for key, value in job.items() if key not in LABELS}
                             for job in holder.call("queue.jobs", queue="work", state=state)["jobs"]]
                     for state in ("waiting", "delayed", "failed")}}


def require_work_goes_on(holder: Daemon) -> None:
    """After fill_queue(), a worker gets the jobs that wait and the retried one, and no duplicate of the done one."""
    holder.call("publish", b"duplicate", topic="jobs/a", job_id=JOB_ID)
    assert holder.call("queue.retry", queue="work")["count"] == 1
    holder.call("publish", b"last", topic="jobs/a")
    wanted = [*WAITING, b"failed", b"last"]
    with holder.api() as worker:
        worker.call("subscribe", topics=["jobs/*"], queue="work", limit=16)
        jobs = {payload: head for head, payload in (worker.next_event("message") for _ in wanted)}
        assert jobs.keys() == set(wanted), [payload[:20] for payload in jobs]
        assert jobs[b"with headers"]["headers"] == {"note": "é = ü"} and jobs[b"sealed"]["sealed"], jobs.values()
        worker.call("confirm", messages=[head["id"] for head in jobs.values()])
        eventually(lambda: (count_on(holder, "waiting"), count_on(holder, "delayed")) == (0, 1),
                   "only the delayed job to be left")


def record_queues(build: Build, folder: pathlib.Path) -> None:
    """folder/beta.tar.gz has the state, and folder/holds.json what it must give back."""
    with tempfile.TemporaryDirectory() as place, network(place, alpha=build, beta=build) as (alpha, beta):
        fill_queue(beta, alpha)
        alpha.run("ask", "hearsay/links")
        holds = {**contents_of(beta.daemon), "time": int(time.time())}
        beta.stop(signal.SIGKILL)
        folder.mkdir()
        record, = beta.daemon.memory_files()
        shutil.move(record, folder)
        # Without addresses, the host dials nobody.
        run("tar", "--create", "--gzip", "--format=posix", "--exclude=state/members", "--exclude=state/seeds",
            "--file", folder / "beta.tar.gz", "state", cwd=beta.folder)
    (folder / "holds.json").write_text(json.dumps(holds, indent=1) + "\n")
