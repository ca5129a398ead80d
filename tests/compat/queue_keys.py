"""A keyed queue beside a release that knows no keys."""
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Refused
from support.jobs import count_on, publish, queue_on
from support.waiting import eventually


def restart_with(host: FullHost, build: Build) -> None:
    host.stop()
    host.build = build
    host.start()


def downgraded_keys(old: Build, new: Build) -> str:
    if not old.has_queues:
        return "nothing to show: the release has no durable queues"
    with tempfile.TemporaryDirectory() as place, network(place, a=new, elder=old) as (a, elder):
        a.call("queue.create", queue="work", topics=["jobs/*"])
        eventually(lambda: len(queue_on(a)["holders"]) == 2, "the holders")
        try:
            a.call("queue.create", queue="work", keyed=True)
            raise AssertionError("the queue became keyed while the release held it")
        except Refused as refusal:
            assert refusal.code == "old_hosts", refusal
        a.call("queue.create", queue="work", holders=["a"], keyed=True)
        publish(a.daemon, range(10), job_key="k")
        elder.stop()

        restart_with(a, old)
        with a.daemon.api() as worker:
            worker.call("subscribe", topics=["jobs/*"], queue="work", limit=8)
            eventually(lambda: "newer" in queue_on(a).get("problem", ""), "the release to report the database")
            assert worker.is_silent(2) and a.command("check").returncode == 1
        a.call("queue.create", queue="work", max_jobs=500)  # so that the release writes the record

        restart_with(a, new)
        eventually(lambda: queue_on(a).get("keyed") and count_on(a, "waiting") == 10, "the queue to be keyed again")
        with a.daemon.api() as worker:
            worker.call("subscribe", queue="work", limit=8)
            for number in range(10):
                head, payload = worker.next_event("message")
                assert int(payload) == number and worker.is_silent(0.05), payload
                worker.call("confirm", message=head["id"])
    return "the release held no keyed queue, and left its database unopened and whole after a downgrade"
