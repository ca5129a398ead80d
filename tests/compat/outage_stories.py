"""Stories of stops and outages, told once with hosts of a release and once with hosts of this tree.

Other scenarios show that something still works. These measure how long it takes and how often a job is repeated,
and fail if this tree is clearly worse than the release.
"""
import contextlib
import json
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from full_host import FullHost, network
from release import Build
from support.jobs import Worker, count_on, done_by, publish, queue_on
from support.waiting import PATIENCE, SLACK, eventually

ROUNDS = 40
WAIT_MAX = 20.0  # seconds: a job that has not moved by then is counted as if it had just done so
# A worker without a thread, as in C, that takes one job and allows it half an hour.
LONG_WORKER = """
import socket, sys, time
connection = socket.socket(socket.AF_UNIX)
connection.connect(sys.argv[1])
connection.sendall(sys.argv[2].encode() + b"\\n")
time.sleep(300)
"""


@dataclass(frozen=True)
class Figure:
    """A measurement in which less is better. This tree may exceed the release's value by `tolerance`."""
    what: str
    value: float
    tolerance: float


Story = Callable[[list[FullHost]], list[Figure]]


@contextlib.contextmanager
def queue_hosts(*builds: Build) -> Iterator[list[FullHost]]:
    with tempfile.TemporaryDirectory() as place, network(place, **dict(zip("abc", builds))) as hosts:
        hosts[0].call("queue.create", queue="work", topics=["jobs/*"])
        await_holders(hosts)
        yield hosts


def await_holders(hosts: list[FullHost]) -> None:
    eventually(lambda: all([one["state"] for one in queue_on(host).get("holders", [])] == ["ok"] * 3 for host in hosts),
               "three complete holders")


def add_worker(host: FullHost) -> Worker:
    worker = Worker(host.daemon)
    host.callback(worker.stop)
    return worker


def start_long_job(hosts: list[FullHost]) -> tuple[subprocess.Popen[bytes], Worker]:
    """Returns the process that has the job on the last host, and an idle worker on the first."""
    request = json.dumps({"op": "subscribe", "queue": "work", "topics": ["jobs/*"], "timeout": 1800, "resume": [],
                          "blocking": True})
    process = subprocess.Popen([sys.executable, "-c", LONG_WORKER, hosts[-1].socket, request])
    hosts[-1].callback(process.wait, PATIENCE)
    hosts[-1].callback(process.kill)
    publish(hosts[0].daemon, [1])
    eventually(lambda: any(one["held"] for one in queue_on(hosts[0])["hosts"]), "the job to start")
    idle = add_worker(hosts[0])
    eventually(lambda: queue_on(hosts[-1])["workers"] == 2, "both workers")
    return process, idle


def seconds_until_moved(idle: Worker, tolerance: float) -> list[Figure]:
    began = time.monotonic()
    while not idle.starts and time.monotonic() - began < WAIT_MAX:
        time.sleep(0.02)
    return [Figure("seconds until the job moves", time.monotonic() - began, min(tolerance + SLACK, WAIT_MAX * 0.75))]


def switch_off(hosts: list[FullHost], worker: subprocess.Popen[bytes]) -> None:
    hosts[-1].stop()
    worker.kill()
    hosts[0].wait_for(hosts[-1], "left")


def crash(hosts: list[FullHost]) -> list[Figure]:
    _, idle = start_long_job(hosts)
    hosts[-1].stop(signal.SIGKILL)
    return seconds_until_moved(idle, 2)


def decommissioning(hosts: list[FullHost]) -> list[Figure]:
    worker, idle = start_long_job(hosts)
    switch_off(hosts, worker)
    hosts[0].call("member.forget", member=hosts[-1].name)
    return seconds_until_moved(idle, 2)


def reboot(hosts: list[FullHost]) -> list[Figure]:
    worker, idle = start_long_job(hosts)
    switch_off(hosts, worker)
    hosts[-1].start()
    return seconds_until_moved(idle, 5 + 2)  # workers have five seconds to reconnect


def count_repeats(hosts: list[FullHost], workers: list[Worker], jobs: int) -> int:
    eventually(lambda: len(set(done_by(*workers))) == jobs and all(count_on(host, "waiting") == 0 for host in hosts),
               "all jobs to be done", 30)
    return len(done_by(*workers)) - jobs


def twins(hosts: list[FullHost]) -> list[Figure]:
    workers = [add_worker(host) for host in hosts]
    eventually(lambda: all(queue_on(host)["workers"] == 3 for host in hosts), "all workers")
    publishers = [host.enter_context(host.daemon.api()) for host in hosts]
    for number in range(ROUNDS):
        request = {"op": "publish", "topic": "jobs/a", "job_id": str(number), "size": 4}
        # The daemons are held, so that on a busy machine too each finds its own job before any other.
        for host in hosts:
            host.daemon.process.send_signal(signal.SIGSTOP)
        for publisher in publishers:
            publisher.sock.sendall(json.dumps(request).encode() + b"\n%-4d" % number)
        for host in hosts:
            host.daemon.process.send_signal(signal.SIGCONT)
        assert all(publisher.read()[0]["ok"] for publisher in publishers)
    return [Figure(f"extra runs of {ROUNDS} ids", count_repeats(hosts, workers, ROUNDS), 2)]


def restarts(hosts: list[FullHost]) -> list[Figure]:
    """The two hosts without the worker restart in turn, while jobs are published one by one."""
    worker = add_worker(hosts[0])

    def restart_others() -> None:
        for host in hosts[1:]:
            host.stop()
            host.start()
            await_holders(hosts)

    published: list[float] = []
    with ThreadPoolExecutor(1) as thread:
        restarting = thread.submit(restart_others)
        while not restarting.done():
            published.append(time.monotonic())
            publish(hosts[0].daemon, [len(published) - 1], job_id=str(len(published)))
            time.sleep(0.05)
        restarting.result()
    repeats = count_repeats(hosts, [worker], len(published))
    longest = max(start.at - published[start.number] for start in worker.starts)
    return [Figure("repeated jobs", repeats, 0), Figure("seconds that a job waits at most", longest, 2 + SLACK)]


def compare(old: Build, new: Build, *stories: Story) -> str:
    seen, worse = [], []
    for story in stories:
        with queue_hosts(old, old, old) as hosts:
            before = story(hosts)
        with queue_hosts(new, new, new) as hosts:
            now = story(hosts)
        for was, figure in zip(before, now):
            seen.append(f"{story.__name__}: {figure.value:.3g} {figure.what} (the release: {was.value:.3g})")
            if figure.value > was.value + figure.tolerance:
                worse.append(seen[-1])
    assert not worse, "worse than the release: " + "; ".join(worse)
    return "; ".join(seen)


def times_of_outages(old: Build, new: Build) -> str:
    """A running job moves no later than on the release when its host crashes, is decommissioned, or reboots."""
    return compare(old, new, crash, decommissioning, reboot)


def counts_of_repeats(old: Build, new: Build) -> str:
    """Twins and restarts in turn repeat no more jobs than on the release, and delay none much longer."""
    return compare(old, new, twins, restarts)


def twins_in_mixed_network(old: Build, new: Build) -> str:
    """With holders of both versions, a job id that three hosts publish at once runs once."""
    for builds in ((old, new, new), (old, old, new)):
        with queue_hosts(*builds) as hosts:
            extra, = twins(hosts)
        assert extra.value == 0, extra
    return f"each of {ROUNDS} ids that three hosts published at once ran once, beside one released holder and two"
