"""The limits of a queue and the search by a job id, with holders and workers of both versions."""
import json
import tempfile

from durable_queues import take_jobs
from full_host import FullHost, network
from release import Build
from support.jobs import count_on, publish, queue_on
from support.waiting import eventually


def do_two_at_a_time(host: FullHost, numbers: range) -> None:
    with host.daemon.api() as worker:
        worker.call("subscribe", queue="work", limit=8)
        got = []
        while len(got) < len(numbers):
            jobs = [worker.next_event("message") for _ in range(2)]
            assert worker.is_silent(0.2), "a third job has started"
            got += [int(payload) for _, payload in jobs]
            worker.call("confirm", messages=[head["id"] for head, _ in jobs])
        assert sorted(got) == list(numbers), got
        eventually(lambda: count_on(host, "waiting") == 0, "the jobs to be done")


def limit_and_find(holder: FullHost, other: FullHost) -> None:
    """The other host gives the commands, and each host has the only worker once."""
    other.run("queue", "create", "work", "jobs/a", "--holder", holder.name, "--max-running", "2")
    eventually(lambda: all(queue_on(host).get("copies") == 1 for host in (holder, other)), "the holder")
    for host, numbers in ((holder, range(6)), (other, range(6, 12))):
        publish(other.daemon, numbers)
        do_two_at_a_time(host, numbers)
    for number in (12, 13):
        publish(holder.daemon, [number], job_id=f"order {number}")
    missing = other.command("queue", "cancel", "work", "--job-id", "order 14")
    assert missing.returncode == 1 and "no job with this id" in missing.stderr, missing
    other.run("queue", "cancel", "work", "--job-id", "order 12")
    eventually(lambda: count_on(holder, "waiting") == 1, "the job to be cancelled")
    take_jobs(holder, range(13, 14))


def select_on_old_holder(holder: FullHost, other: FullHost) -> None:
    """The release knows no filter by key or by running jobs, and must not take one for all jobs."""
    other.run("queue", "create", "work", "jobs/*", "--holder", holder.name, "--keyed")
    eventually(lambda: all(queue_on(host).get("copies") == 1 for host in (holder, other)), "the holder")
    publish(holder.daemon, range(30), job_key="large")
    publish(holder.daemon, [30], job_key="small")
    with holder.daemon.api() as worker:
        worker.call("subscribe", queue="work", limit=2)
        running = {worker.next_event("message")[0]["id"] for _ in range(2)}
        shown = json.loads(other.command("queue", "show", "work", "--state", "running", "--json").stdout)
        assert {job["id"] for job in shown["jobs"]} == running, shown
        for verb, *words in (("cancel", "--job-key", "small"), ("retry", "--job-key", "small"),
                             ("show", "--job-key", "small"), ("purge", "--state", "running", "--yes")):
            refused = other.command("queue", verb, "work", *words)
            assert refused.returncode == 1 and "upgrade a holder" in refused.stderr, refused
        other.run("queue", "show", "work")
        assert len(holder.call("queue.jobs", queue="work")["jobs"]) == 31


def queue_limits(old: Build, new: Build) -> str:
    """Each version keeps a limit that the other has set, and finds a job by its id for it."""
    for of_holder, of_other in ((old, new), (new, old)):
        with tempfile.TemporaryDirectory() as place, network(place, holder=of_holder, other=of_other) as hosts:
            limit_and_find(*hosts)
    with tempfile.TemporaryDirectory() as place, network(place, holder=old, other=new) as hosts:
        select_on_old_holder(*hosts)
    return "each version kept a limit that the other had set, and cancelled just the job whose id the other gave"
