"""queues: durable queues, beside a JetStream work queue with 3 replicas in files, and beside themselves.

The nodes and clients are those of `groups`. hearsay answers a publisher when two disks have synced, and JetStream
before any has. The rounds alternate.

  rate         One publisher, and on each node a worker with 256 unconfirmed jobs at most.
  one publish  The time to the answer for one job, with idle workers.
  start        The time from a publish until a worker has the job. Each has 32 places, and is idle or holds two jobs.
  topics       The rate with a request for each job, all on one topic or each on its own.
  slow disk    The time of a publish for twelve publishers, with one queue or one each. strace adds 20 ms to each sync.

HEARSAY_BENCH_SCALE=0.05 makes it a short test of function."""
import concurrent.futures
import contextlib
import functools
import json
import select
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

from groups import (NODES, PAYLOAD, ROUNDS, SCALE, WINDOW, Connect, QueueClient, Row, jobs_per_second, run_jobs,
                    start_hearsay, start_nats)
from support.api import Api
from support.syscalls import Trace
from support.waiting import eventually

QUEUES = 12


class ManyTopicsClient(QueueClient):
    topics = ["jobs", "jobs/*"]


def create_queue(host: Any, name: str, *topics: str) -> None:
    def holders() -> list[str]:
        return [one["state"] for queue in api.call("queues")["queues"] if queue["name"] == name
                for one in queue["holders"]]

    with Api(host.socket) as api:
        api.call("queue.create", queue=name, topics=topics)
        eventually(lambda: holders() == ["ok"] * NODES, "the holders")


def start_queue(lab: Any, namespace: str) -> tuple[list[Any], Connect]:
    hosts, connect_to = start_hearsay(lab, namespace, NODES, ManyTopicsClient)
    create_queue(hosts[0], "workers", *ManyTopicsClient.topics)
    return hosts, connect_to


def publish_ms(connect_to: Connect) -> float:
    times = []

    def publish() -> None:
        client = connect_to(0)
        with client.sock:
            for _ in range(count):
                begun = time.monotonic()
                client.publish(1)
                times.append(time.monotonic() - begun)
                time.sleep(0.01)

    count = max(int(100 * SCALE), 1)
    run_jobs(connect_to, count, 256, [0] * NODES, publish)
    return 1000 * statistics.median(times)


def start_ms(connect_to: Connect, held: int) -> float:
    """`held`: so many jobs for each worker are confirmed only at the end."""
    def start_one() -> tuple[float, Any, list[str]]:
        time.sleep(0.02)
        begun = time.monotonic()
        publisher.send(PAYLOAD, op="publish", topic="jobs", size=len(PAYLOAD))
        while not (ready := select.select(list(workers), [], [], 30)[0]) or not (jobs := workers[ready[0]].take()):
            if not ready:
                raise RuntimeError("a job has not started")
        took = time.monotonic() - begun
        publisher.read()
        return took, workers[ready[0]], jobs

    with contextlib.ExitStack() as stack:
        publisher, *others = [connect_to(node) for node in (0, *range(NODES))]
        workers = {worker.sock: worker for worker in others}
        for client in publisher, *others:
            stack.enter_context(client.sock)
        for worker in others:
            worker.work(32)
        time.sleep(1)  # until all nodes know of them
        running = [start_one() for _ in range(held * NODES)]
        times = []
        for _ in range(max(int(20 * SCALE), 1)):
            took, worker, jobs = start_one()
            times.append(took)
            worker.confirm(jobs)
        for _, worker, jobs in running:
            worker.confirm(jobs)
        time.sleep(0.2)  # the confirmations reach their nodes
    return 1000 * statistics.median(times)


def rate_on_topics(connect_to: Connect, topic: str) -> float:
    """`topic` is formatted with the number of the job."""
    def publish() -> None:
        client = connect_to(0)
        with client.sock:
            for first in range(0, count, WINDOW):
                heads = [{"op": "publish", "topic": topic.format(first + n), "size": len(PAYLOAD)}
                         for n in range(WINDOW)]
                client.sock.sendall(b"".join(json.dumps(head).encode() + b"\n" + PAYLOAD for head in heads))
                replies = 0
                while replies < WINDOW:
                    replies += len(client.read())

    count = WINDOW * max(int(30 * SCALE), 1)
    return count / run_jobs(connect_to, count, 256, [0] * NODES, publish)[0]


def parallel_publish_ms(host: Any, topic: str) -> float:
    """`topic` is formatted with the number of the publisher."""
    def publish(number: int) -> list[float]:
        times = []
        with Api(host.socket) as api:
            for _ in range(max(int(10 * SCALE), 1)):
                begun = time.monotonic()
                api.publish(topic.format(number), PAYLOAD)
                times.append(time.monotonic() - begun)
        return times

    with concurrent.futures.ThreadPoolExecutor(QUEUES) as pool:
        return 1000 * statistics.median(took for times in pool.map(publish, range(QUEUES)) for took in times)


def compare(case: str, unit: str, measure: Callable[[Any], float], systems: dict[str, Any],
            count: int = ROUNDS) -> Iterator[Row]:
    rounds = [{name: measure(system) for name, system in systems.items()} for _ in range(count)]
    for name in systems:
        values = [each[name] for each in rounds]
        yield {"name": "queues", "case": case, "system": name, "unit": unit, "median": statistics.median(values),
               "min": min(values), "max": max(values)}


def run(lab: Any, namespace: str) -> list[Row]:
    hosts, connect_to = start_queue(lab, namespace)
    systems = {"hearsay": connect_to}
    if shutil.which("nats-server"):
        systems["nats"] = start_nats(lab, namespace, "file")
    rows = [*compare("rate", "jobs/s", lambda system: jobs_per_second(system, 0), systems),
            *compare("one publish", "ms", publish_ms, systems, 3),
            *compare("start", "ms", functools.partial(start_ms, connect_to), {"idle": 0, "busy": 2}, 3),
            *compare("topics", "jobs/s", functools.partial(rate_on_topics, connect_to),
                     {"one": "jobs/0", "one each": "jobs/{}"}, 3)]
    for number in range(QUEUES):
        create_queue(hosts[0], f"q{number}", f"q{number}")
    with Trace(lab.folder / "strace", [host.process for host in hosts], "delay_enter=20ms"):
        rows += compare("slow disk", "ms", functools.partial(parallel_publish_ms, hosts[0]),
                        {"one": "q0", "one each": "q{}"}, 3)
    return rows


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    medians = {(row["case"], row["system"]): row["median"] for row in rows}
    if ("rate", "nats") in medians:
        ratio = medians["rate", "hearsay"] / medians["rate", "nats"]
        yield f"at least 1.2 times JetStream's jobs a second: {ratio:.2f}", ratio >= 1.2
        ratio = medians["one publish", "hearsay"] / medians["one publish", "nats"]
        yield f"one publish in at most 1.5 times JetStream's time: {ratio:.2f}", ratio <= 1.5
    yield f"a job starts within 5 ms beside others: {medians['start', 'busy']:.1f}", medians["start", "busy"] <= 5
    ratio = medians["topics", "one"] / medians["topics", "one each"]
    yield f"a topic for each job is at most 1.5 times slower than one: {ratio:.2f}", ratio <= 1.5
    ratio = medians["slow disk", "one each"] / medians["slow disk", "one"]
    yield f"twelve queues on a slow disk are at most 1.5 times slower than one: {ratio:.2f}", ratio <= 1.5
