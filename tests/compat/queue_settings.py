"""A queue whose holders are upgraded one by one, while it is set and paused."""
import tempfile

from durable_queues import JOBS, take_jobs
from full_host import FullHost, network
from release import Build
from support.jobs import count_on, publish, queue_on
from support.waiting import eventually


def upgrade(host: FullHost, build: Build, waiting: int) -> None:
    host.restart_as(build)
    eventually(lambda: queue_on(host).get("copies") == 3 and count_on(host, "waiting") == waiting, "three copies")


def settings_of_release(old: Build, new: Build) -> None:
    """The release makes settings, obeys those of this tree, and keeps them over the upgrade."""
    with tempfile.TemporaryDirectory() as place, network(place, first=old, second=old, third=old) as hosts:
        first, second, third = hosts
        first.call("queue.create", queue="work", topics=["jobs/*", "extra"])
        eventually(lambda: len(queue_on(second).get("holders", [])) == 3, "the holders")
        publish(second.daemon, range(JOBS))
        second.run("queue", "set", "work", "--attempts", "3")
        upgrade(first, new, JOBS)
        first.run("queue", "set", "work", "jobs/*", "--max-jobs", "1000", "--yes")
        first.run("queue", "pause", "work")
        wanted = {"topics": ["jobs/*"], "attempts": 3, "max_jobs": 1000, "paused": True}
        for host in second, third:
            eventually(lambda: wanted.items() <= queue_on(host).items(), "the settings")
            with host.daemon.api() as worker:
                worker.call("subscribe", queue="work")
                assert worker.is_silent(0.5)
            upgrade(host, new, JOBS)
        assert all(wanted.items() <= queue_on(host).items() for host in hosts)
        second.run("queue", "resume", "work")
        take_jobs(third, range(JOBS))


def handover_to_release(old: Build, new: Build) -> None:
    with tempfile.TemporaryDirectory() as place, network(place, a=new, b=new, c=new, heir=old) as (*holders, heir):
        holders[0].call("queue.create", queue="work", topics=["jobs/*"], holders=["a", "b", "c"])
        holders[0].call("queue.set", queue="work", holders=[])
        publish(holders[0].daemon, range(JOBS))
        eventually(lambda: all(queue_on(host).get("copies") == 3 for host in holders), "three copies")
        for host in holders:
            host.stop()
        take_jobs(heir, range(JOBS))


def upgraded_queue(old: Build, new: Build) -> str:
    """Three holders are upgraded one by one, while their queue is set and paused. The release takes a handover."""
    settings_of_release(old, new)
    handover_to_release(old, new)
    return "no job, setting or pause was lost while the holders were upgraded, and the release took a handover"
