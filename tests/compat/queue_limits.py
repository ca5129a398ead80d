"""The limits of a queue, and the search by a job id, beside a release that knows neither."""
import tempfile

from durable_queues import take_jobs
from full_host import FullHost, network
from queue_settings import require_refusal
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


def holders_on(host: FullHost) -> set[str]:
    return {one["label"] for one in queue_on(host).get("holders", [])}


def limits_beside_release(old: Build, new: Build) -> str:
    if not old.has_queues:
        return "nothing to show: the release has no durable queues"
    with tempfile.TemporaryDirectory() as place, network(place, a=new, b=new, elder=old) as (a, b, elder):
        a.call("queue.create", queue="work", topics=["jobs/*"])
        eventually(lambda: all(len(holders_on(host)) == 3 for host in (a, b, elder)), "the holders")
        require_refusal(a, "upgrade elder", "queue", "set", "work", "--max-running", "2")
        assert "max_running" not in queue_on(a)
        assert elder.command("queue", "set", "work", "--max-rate", "1/s", build=new).returncode != 0
        a.run("queue", "create", "work", "--holder", "a,b", "--max-running", "2")
        require_refusal(a, "upgrade elder", "queue", "create", "work", "--holder", "a,elder")
        a.run("queue", "create", "work", "--auto-holders")

        # The only host with a worker would be the coordinator.
        with elder.daemon.api() as worker:
            worker.call("subscribe", topics=["jobs/*"], queue="work", limit=8)
            eventually(lambda: queue_on(b).get("old_hosts") == ["elder"], "the old worker to be named")
            checked = b.command("check")
            assert checked.returncode == 1 and "workers on elder" in checked.stdout, checked
            publish(elder.daemon, range(6))
            assert worker.is_silent(1)
            do_two_at_a_time(b, range(6))
            assert worker.is_silent(0.1) and holders_on(elder) == {"a", "b"}

            a.run("queue", "set", "work", "--max-running", "0")
            publish(a.daemon, [6])
            head, _ = worker.next_event("message")
            worker.call("confirm", message=head["id"])
        eventually(lambda: queue_on(a)["workers"] == 0 and count_on(a, "done") == 7, "the old worker to go")

        a.run("queue", "create", "work", "--holder", "a,b", "--max-running", "2")
        a.run("queue", "create", "work", "--auto-holders")
        publish(a.daemon, range(7, 11))
        b.stop()
        b.build = old
        b.start()
        eventually(lambda: holders_on(a) == {"a"}, "the downgraded holder to be dropped")
        do_two_at_a_time(a, range(7, 11))
    return "the release was named, held no queue with limits and got none of its jobs, while its publisher fed it"


def lookup_beside_release(old: Build, new: Build) -> str:
    if not old.has_queues:
        return "nothing to show: the release has no durable queues"
    with tempfile.TemporaryDirectory() as place, network(place, a=new, b=new, elder=old) as (a, b, elder):
        a.call("queue.create", queue="work", topics=["jobs/a"], holders=["elder"])
        eventually(lambda: queue_on(elder) and all(queue_on(host).get("copies") == 1 for host in (a, b)), "the holder")
        for number in range(2):
            publish(elder.daemon, [number], job_id=f"order {number}")
        require_refusal(a, "0.6.0", "queue", "cancel", "work", "--job-id", "order 0")
        a.call("queue.create", queue="work", holders=["elder", "b"])
        eventually(lambda: queue_on(a)["copies"] == 2, "the second holder")
        require_refusal(a, "no job with this id", "queue", "cancel", "work", "--job-id", "order 2")
        a.run("queue", "cancel", "work", "--job-id", "order 0")
        eventually(lambda: count_on(elder, "waiting") == 1, "the release to hear of it")
        take_jobs(elder, range(1, 2))
    return "one holder of this tree was enough to cancel a job of the release by its id, and no other job went"


def key_for_old_daemon(old: Build, new: Build) -> str:
    """No daemon may take the job without its key."""
    with tempfile.TemporaryDirectory() as place, network(place, elder=old) as (elder,):
        if old.has_queues:
            elder.call("queue.create", queue="work", topics=["jobs/*"])
        with elder.daemon.api() as subscriber:
            subscriber.call("subscribe", topics=["jobs/*"])
            for words in (("1",), ("1", "--queue", "work")):
                assert elder.command("publish", "jobs/a", *words, "--job-key", "k", build=new).returncode == 1
            assert subscriber.is_silent(0.3)
    return "the release's daemon refused a job with a key, and published nothing"
