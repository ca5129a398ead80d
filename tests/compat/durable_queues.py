"""Durable queues with publishers, holders and workers of both versions."""
import signal
import tempfile

from full_host import FullHost, network
from golden import as_recorded
from record_queues import contents_of, fill_queue, require_work_goes_on
from release import Build
from support.jobs import count_on, publish, queue_on
from support.waiting import eventually

JOBS = 50


def durable_queues(old: Build, new: Build) -> str:
    """The release's publisher feeds a queue, whose jobs outlast a stop of both hosts."""
    with tempfile.TemporaryDirectory() as place, network(place, holder=new, publisher=old) as (holder, publisher):
        holder.call("queue.create", queue="work", topics=["jobs"])
        with publisher.daemon.api() as reader:
            reader.call("subscribe", topics=["*"])
            sent = [publisher.call("publish", b"%d" % number, topic="jobs")["message"] for number in range(JOBS)]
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
    return f"{JOBS} jobs of the release's publisher outlasted a stop of both hosts, and its subscriber got them too"


def downgrade_and_upgrade(holder: FullHost, old: Build, new: Build, number: signal.Signals) -> None:
    """Each version adds two jobs and cancels one, in what the other has left."""
    left = []
    for build in (old, new):
        before = contents_of(holder.daemon)
        holder.stop(number)
        holder.build = build
        assert contents_of(holder.start().daemon) == before
        jobs = publish(holder.daemon, range(2), delay=3600)["messages"]
        assert holder.call("queue.cancel", queue="work", messages=jobs[:1])["count"] == 1
        left.append(jobs[1])
    assert holder.call("queue.cancel", queue="work", messages=left)["count"] == 2


def queue_upgrade(old: Build, new: Build) -> str:
    """The publisher has gone, so the database has the only copy of each job."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        with tempfile.TemporaryDirectory() as place, network(place, holder=old, publisher=old) as (holder, publisher):
            fill_queue(holder, publisher)
            before = contents_of(holder.daemon)
            publisher.stop()
            holder.stop(number)
            holder.build = new
            after = as_recorded(contents_of(holder.start().daemon), before)
            assert after == before, f"{before} has become {after}"
            downgrade_and_upgrade(holder, old, new, number)
            require_work_goes_on(holder.daemon)
            assert "damaged" not in holder.daemon.log
    return "after a stop and after a crash, this tree had the release's settings, jobs of every state, and used ids"


def take_jobs(host: FullHost, numbers: range) -> None:
    with host.daemon.api() as worker:
        worker.call("subscribe", topics=["jobs/*"], queue="work", limit=len(numbers))
        jobs = [worker.next_event("message") for _ in numbers]
        got = sorted(int(payload) for _, payload in jobs)
        assert got == list(numbers), f"{host.name} got {got}"
        worker.call("confirm", messages=[head["id"] for head, _ in jobs])
        eventually(lambda: count_on(host, "waiting") == 0, "the jobs to be done")


def hand_queue_over(first: FullHost, second: FullHost, changing: str) -> None:
    """`changing` is the operation with which the second host's version changes the holders."""
    first.call("queue.create", queue="work", topics=["jobs/*"], holders=[first.name])
    eventually(lambda: queue_on(second), "the queue to be known")
    publish(second.daemon, range(JOBS))
    take_jobs(second, range(JOBS))
    publish(first.daemon, range(JOBS, 2 * JOBS))
    second.call(changing, queue="work", holders=[first.name, second.name])
    for turn, host in enumerate((first, second), 2):
        eventually(lambda: [one["state"] for one in queue_on(host)["holders"]] == ["ok", "ok"], "both holders")
        assert publish(host.daemon, range(turn * JOBS, (turn + 1) * JOBS), copies=2)["copies"] == 2
    first.stop(signal.SIGKILL)
    second.stop()
    take_jobs(second.start(), range(JOBS, 4 * JOBS))


def mixed_holders(old: Build, new: Build) -> str:
    """Holders of both versions fill each other."""
    for first, second, changing in ((old, new, "queue.set"), (new, old, "queue.create")):
        with tempfile.TemporaryDirectory() as place, network(place, first=first, second=second) as hosts:
            hand_queue_over(*hosts, changing)
    return "each version worked from the other's database, was filled by it, and then alone had just the open jobs"
