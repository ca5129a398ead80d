"""A durable queue that a host of an earlier release feeds, and in which it has no part."""
import tempfile

from full_host import network
from release import Build
from support.waiting import eventually

JOBS = 50


def addressed_job(old: Build, new: Build) -> None:
    """Only its recipient can read it from the flood, and that is no holder."""
    with tempfile.TemporaryDirectory() as place, network(place, holder=new, working=new, publisher=old) as hosts:
        holder, working, publisher = hosts
        holder.call("queue.create", queue="work", topics=["jobs"], holders=["holder"])
        eventually(lambda: working.call("queues")["queues"], "the queue to be known")
        with working.daemon.api() as worker:
            worker.call("subscribe", topics=["jobs"], queue="work")
            sent = publisher.call("publish", b"", topic="jobs", to=["working"])["message"]
            assert worker.next_event("message")[0]["id"] == sent


def durable_queues(old: Build, new: Build) -> str:
    with tempfile.TemporaryDirectory() as place, network(place, holder=new, publisher=old) as (holder, publisher):
        holder.call("queue.create", queue="work", topics=["jobs"])
        with publisher.daemon.api() as reader:
            reader.call("subscribe", topics=["*"])
            sent = [publisher.call("publish", b"%d" % number, topic="jobs", lifetime=2)["message"]
                    for number in range(JOBS)]
            sent.append(holder.call("publish", b"new", topic="jobs")["message"])
            assert {reader.next_event("message")[0]["id"] for _ in sent} == set(sent)
        eventually(lambda: (holder.call("queues")["queues"][0]["counts"] or {}).get("waiting") == len(sent),
                   "the jobs to be stored")
        publisher.stop()
        holder.stop()
        holder.start()
        with holder.daemon.api() as worker:
            worker.call("subscribe", topics=["jobs"], queue="work")
            assert {worker.next_event("message")[0]["id"] for _ in sent} == set(sent)
    if old.knows_keepers:
        addressed_job(old, new)
    return f"{JOBS} jobs of the release's publisher outlasted a stop of both hosts, and its subscriber got them too"
