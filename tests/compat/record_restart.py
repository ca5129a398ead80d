"""Records the state folders of two hosts that stopped at different times: the files `progress`, `trust`, `runs`
and `tags`, sealed kept messages, and a summary of withdrawals."""
import json
import pathlib
import tempfile
import time

from full_host import network
from record_stores import WEEK, results_in
from release import run
from support.uids import note_untrusted_change
from support.waiting import eventually

USER = 54321  # has no account
WITHDRAWALS = 100  # a store of 1 MiB is summarised at 85
MISSED = 3
SEALED = "for your eyes"


def delivered(host):
    return host.call("status")["counters"]["messages_delivered"]


def suspend_grants(host, seed):
    """As after a user who may not move grants has taken the host out of its network and back in."""
    host.stop()
    note_untrusted_change(host.daemon.state, USER)
    host.start()
    host.call("connect", address=seed.daemon.address())
    host.wait_for(seed, "alive")
    assert str(USER) in host.call("network.rules")["untrusted"]


def record_runs(host, target):
    key = target.call("key")["node"]
    target.start_runs(host.call("key")["node"])
    ids = [results_in(host.command("run", "--json", "--to", key, *options, "--", "sh", "-c", "date +%N; exit 3"))[0]
           ["run"] for options in ([], ["--later", "7d"], ["--sealed"])]
    eventually(lambda: host.call("runs", run=ids[1], payloads=True)["runs"][0]["hosts"][0]["report_base64"],
               "the report")
    return [host.call("runs", run=run_id, payloads=True)["runs"][0] for run_id in ids]


def summarise(publisher, other, first):
    """Withdraws `first`, and so many more that a summary takes the place of its withdrawal."""
    with publisher.daemon.api() as api:
        api.call("withdraw", message=first)
        for _ in range(WITHDRAWALS):
            api.call("withdraw", message=api.publish("withdrawn", b"x", lifetime=WEEK))

    def stored(host):
        return host.call("status")["kept"]["bytes"]
    eventually(lambda: stored(other) == stored(publisher) < WITHDRAWALS * 1024 // 2, "the summary on both")


def record_restart(build, folder: pathlib.Path) -> None:
    """folder/NAME.tar.gz has the state of a clean stop, folder/holds.json what it must give back."""
    with tempfile.TemporaryDirectory() as place, network(place, alpha=build, late=build, early=build) as hosts:
        alpha, late, early = hosts
        alpha.stop()
        alpha.daemon.write_config('[limits]\nstore = "1MiB"\n')
        alpha.start()
        for host in (late, early):
            alpha.call("connect", address=host.daemon.address())
        alpha.wait_for_links(2)
        suspend_grants(late, alpha)
        tags = late.call("tags.set", tags=["role=db", "note=é = ü"], persist=True)["tags"]
        runs = record_runs(late, alpha)

        before = delivered(early)
        alpha.call("publish", b"", topic="first")
        stale = alpha.call("publish", b"never mind", topic="withdrawn", lifetime=WEEK)["message"]
        eventually(lambda: delivered(early) >= before + 2 and early.call("kept", message=stale)["kept"], "both")
        keys = [host.call("key")["node"] for host in (late, early)]
        early.stop()
        alpha.wait_for(early, "left")

        summarise(alpha, late, stale)
        sealed = alpha.call("publish.sealed", SEALED.encode(), topic="sealed", to=keys, lifetime=WEEK)["message"]
        eventually(lambda: late.call("kept", message=sealed)["kept"], "the sealed message")
        with late.daemon.api() as api:
            api.call("subscribe", topics=["missed"])
            for _ in range(MISSED):
                alpha.call("publish", b"", topic="missed")
                api.next_event("message")
        late.stop()

        folder.mkdir()
        for host in (late, early):  # without addresses, they dial nobody
            run("tar", "--create", "--gzip", "--format=posix", "--exclude=state/members", "--exclude=state/seeds",
                "--file", folder / f"{host.name}.tar.gz", "state", cwd=host.folder)
        holds = {"time": int(time.time()), "untrusted_by": USER, "tags": tags, "runs": runs, "withdrawn": stale,
                 "sealed": {"message": sealed, "text": SEALED}, "missed": MISSED}
        (folder / "holds.json").write_text(json.dumps(holds, indent=1) + "\n")
