"""Queue groups and requests with one reply, with workers and responders on hosts of both versions."""
import contextlib
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Api
from support.waiting import eventually

JOBS = 20


def group_on(host: FullHost) -> dict[str, object]:
    return next(iter(host.call("groups")["groups"]), {})


def join(host: FullHost) -> Api:
    worker = host.enter_context(host.daemon.api())
    worker.call("subscribe", topics=["jobs"], group="workers", limit=1)
    return worker


def share_jobs(first: FullHost, second: FullHost) -> None:
    """Each worker has room for one job, so both must get one in each round."""
    workers = [join(first), join(second)]
    eventually(lambda: group_on(first)["workers"] == group_on(second)["workers"] == 2, "both workers on both hosts")
    sent = [(first, second)[number % 2].call("publish", b"", topic="jobs")["message"] for number in range(JOBS)]
    done = []
    for _ in range(JOBS // 2):
        jobs = [worker.next_event("message")[0] for worker in workers]
        for worker, job in zip(workers, jobs):
            worker.call("confirm", message=job["id"])
            done.append((job["id"], job["repeat"]))
    assert sorted(done) == sorted((job, False) for job in sent), done
    eventually(lambda: group_on(first)["confirmed"] == group_on(second)["confirmed"] == JOBS, "both to count all jobs")

    workers[1].close()
    eventually(lambda: group_on(first)["workers"] == 1, "the second worker to be gone")
    held = first.call("publish", b"", topic="jobs")["message"]
    assert workers[0].next_event("message")[0]["id"] == held
    successor = join(second)
    workers[0].close()
    job, _ = successor.next_event("message")
    assert (job["id"], job["repeat"]) == (held, True), job


def queue_groups(old: Build, new: Build) -> str:
    """Workers on both versions share jobs without a repeat, and take over each other's jobs."""
    for first, second in ((old, new), (new, old)):
        with tempfile.TemporaryDirectory() as place, network(place, first=first, second=second) as hosts:
            share_jobs(*hosts)
    return f"workers on both versions shared {JOBS} jobs without a repeat, and each took over a job of the other"


def one_reply(old: Build, new: Build) -> str:
    """`ask --one` gets its reply from a responder of the other version."""
    for asking, answering in ((new, old), (old, new)):
        with tempfile.TemporaryDirectory() as place, network(place, asking=asking, answering=answering) as hosts, \
                contextlib.ExitStack() as stack:
            asker, responder = (stack.enter_context(host.daemon.api()) for host in hosts)
            responder.call("answer", topics=["price"])
            eventually(lambda: hosts[0].call("get", keys=["hearsay/answers"])["values"],
                       "the responder to be announced")
            asker.call("ask", b"tea", topic="price", one=True)
            question, _ = responder.next_event("question")
            responder.call("reply", b"3.50", question=question["question"])
            answer, payload = asker.next_event("answer")
            assert (answer["status"], payload) == ("ok", b"3.50"), answer
    return "a responder on the old host gave the one reply, and the other way round"
