"""Records the file `groups.cuts` of a queue group whose first messages have misleading dates, so that only the
group's cut tells which of them are jobs."""
import json
import pathlib
import tempfile
import time

from full_host import FullHost, network
from record_stores import WEEK
from release import Build, run
from support.bad_days import set_clock
from support.waiting import eventually

AHEAD = 60  # seconds, well within `flood.clock_skew_max`


def publish_dated(publisher: FullHost, payload: bytes, ahead: int, to: FullHost) -> str:
    """Returns the message's id once that host has stored it."""
    set_clock(publisher.daemon, ahead)
    message = publisher.call("publish", payload, topic="jobs/a", lifetime=WEEK)["message"]
    set_clock(publisher.daemon, 0)
    eventually(lambda: to.call("kept", message=message)["kept"], "the message to be stored")
    return message


def record_cuts(build: Build, folder: pathlib.Path) -> None:
    """folder/beta.tar.gz has the state of a clean stop, and folder/holds.json the group's only job."""
    with tempfile.TemporaryDirectory() as place, network(place, beta=build) as (beta,), \
            FullHost(build, place, "alpha") as alpha:
        set_clock(alpha.daemon, 0)
        alpha.start().call("network.join", token=beta.call("network.token")["token"], seeds=[beta.daemon.address()])
        beta.wait_for(alpha, "alive")
        publish_dated(alpha, b"before the group, and dated after it", AHEAD, beta)
        with beta.daemon.api() as worker:
            worker.call("subscribe", topics=["jobs/*"], group="workers")
            job = publish_dated(alpha, b"the job", 0, beta)
            assert worker.next_event("message")[0]["id"] == job and worker.is_silent(0.5)
            worker.call("unsubscribe")
            worker.call("release", message=job)
        beta.stop()
        assert (beta.daemon.state / "groups.cuts").exists()
        folder.mkdir()
        # Without addresses, the host dials nobody.
        run("tar", "--create", "--gzip", "--format=posix", "--exclude=state/members", "--file", folder / "beta.tar.gz",
            "state", cwd=beta.folder)
    (folder / "holds.json").write_text(json.dumps({"job": job, "time": int(time.time())}, indent=1) + "\n")
