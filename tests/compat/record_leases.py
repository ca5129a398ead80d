"""Records a holder that was stopped cleanly while a worker had a job: the file `leases`, the settings of its queues,
the marks beside their databases, and a backup from just before the stop."""
import json
import pathlib
import tempfile
import time
from typing import Any

from full_host import network
from record_stores import WEEK
from release import Build, run
from support.harness import Daemon
from support.jobs import count_on
from support.waiting import eventually

SETTINGS = ("name", "topics", "attempts", "max_jobs", "max_bytes", "expires", "paused")
RUNNING, WAITING = b"running", b"waiting"


def settings_of(holder: Daemon) -> list[dict[str, Any]]:
    eventually(lambda: count_on(holder, "waiting"), "the database to be open")
    return [{key: queue.get(key) for key in SETTINGS} for queue in holder.call("queues")["queues"]]


def record_leases(build: Build, folder: pathlib.Path) -> None:
    """folder/alpha.tar.gz has the state, folder/alpha.backup the backup, and folder/holds.json what they hold."""
    folder.mkdir()
    with tempfile.TemporaryDirectory() as place, network(place, alpha=build) as (alpha,):
        alpha.call("queue.create", queue="work", topics=["jobs/*"])
        alpha.call("queue.set", queue="work", topics=["jobs/*", "extra"], attempts=7, max_jobs=500, expires=4 * WEEK)
        alpha.call("queue.create", queue="yearly", topics=["later/*"])
        alpha.call("queue.pause", queue="yearly")
        with alpha.daemon.api() as worker:
            worker.call("subscribe", queue="work", limit=1, resume=[], timeout=3600, blocking=True)
            alpha.call("publish", RUNNING, topic="jobs/a")
            job = worker.next_event("message")[0]["id"]
            alpha.call("publish", WAITING, topic="jobs/a")
            holds = {"job": job, "queues": settings_of(alpha.daemon), "node": alpha.call("key")["node"]}
            alpha.run("backup", folder / "alpha.backup")
            alpha.stop()
        assert any(alpha.daemon.state.rglob("leases")) and any(alpha.daemon.state.rglob("work.db-mark"))
        run("tar", "--create", "--gzip", "--format=posix", "--file", folder / "alpha.tar.gz", "state", cwd=alpha.folder)
    (folder / "holds.json").write_text(json.dumps({**holds, "time": int(time.time())}, indent=1) + "\n")
