"""queues: durable queues, beside a JetStream work queue with 3 replicas in files, and beside themselves.

The nodes and clients are those of `groups`. hearsay answers a publisher when two disks have synced, and JetStream
before any has. The rounds alternate.

  rate         One publisher, and on each node a worker with 256 unconfirmed jobs at most.
  one publish  The time to the answer for one job, with idle workers.
  start        The time from a publish until a worker has the job. Each has 32 places, and is idle or holds two jobs.
  topics       The rate with a request for each job, all on one topic or each on its own.
  keys         The rate with a request for each job: of a plain queue, and of a keyed one with 10,000 keys or with one.
  new key      The time from a publish until a worker has the job, behind a million jobs of another key.
  slow disk    The time of a publish for twelve publishers, with one queue or one each. strace adds 20 ms to each sync.

HEARSAY_BENCH_SCALE=0.05 makes it a short test of function. HEARSAY_BENCH_KEYS=1 runs only `keys` and `new key`."""
import concurrent.futures
import contextlib
import functools
import json
import os
import select
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from typing import Any

from groups import (NODES, PAYLOAD, ROUNDS, SCALE, WINDOW, Connect, HearsayClient, QueueClient, Row, jobs_per_second,
                    run_jobs, start_hearsay, start_nats)
from support.api import Api, connect
from support.syscalls import Trace
from support.waiting import eventually

QUEUES = 12
KEYS = 10_000
PURGE_SECONDS = 120  # for a million jobs
HAS_ONLY_KEYS = os.environ.get("HEARSAY_BENCH_KEYS") == "1"


class ManyTopicsClient(QueueClient):
    topics = ["jobs", "jobs/*"]


class KeyedClient(HearsayClient):
    def work(self, limit: int) -> None:
        self.send(op="subscribe", queue="keyed", limit=limit)


def create_queue(host: Any, name: str, *topics: str, **settings: Any) -> None:
    def holders() -> list[str]:
        return [one["state"] for queue in api.call("queues")["queues"] if queue["name"] == name
                for one in queue["holders"]]

    with Api(host.socket) as api:
        api.call("queue.create", queue=name, topics=topics, **settings)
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


def rate_of_requests(connect_to: Connect, windows: int, keys_of: Callable[[int], dict[str, str]]) -> float:
    """Each job has a request of its own, with the keys that `keys_of` gives for its number."""
    def publish() -> None:
        client = connect_to(0)
        with client.sock:
            for first in range(0, count, WINDOW):
                heads = [{"op": "publish", "size": len(PAYLOAD), **keys_of(first + n)} for n in range(WINDOW)]
                client.sock.sendall(b"".join(json.dumps(head).encode() + b"\n" + PAYLOAD for head in heads))
                replies = 0
                while replies < WINDOW:
                    replies += len(client.read())

    count = WINDOW * max(int(windows * SCALE), 1)
    return count / run_jobs(connect_to, count, 256, [0] * NODES, publish)[0]


def rate_on_topics(connect_to: Connect, topic: str) -> float:
    """`topic` is formatted with the number of the job."""
    return rate_of_requests(connect_to, 30, lambda number: {"topic": topic.format(number)})


def rate_with_keys(plain: Connect, keyed: Connect, keys: int) -> float:
    """Each of 10,000 keys gets four jobs."""
    if keys == 0:
        return rate_of_requests(plain, 160, lambda _: {"topic": "jobs"})
    return rate_of_requests(keyed, 160 if keys > 1 else 4,
                            lambda number: {"topic": "keyed", "job_key": f"account {number % keys}"})


def fill_one_key(connect_to: Connect) -> None:
    client = connect_to(0)
    with client.sock:
        for _ in range(max(int(1000 * SCALE), 1)):
            client.send(PAYLOAD * 1000, op="publish", topic="keyed", job_key="busy", sizes=[len(PAYLOAD)] * 1000)
            client.read()


def new_key_ms(connect_to: Connect) -> float:
    """One worker with one place works off the busy key meanwhile."""
    publisher, worker = connect_to(0), connect_to(1)
    with publisher.sock, worker.sock:
        worker.work(1)
        time.sleep(1)  # until all nodes know of it
        times = []
        for number in range(max(int(20 * SCALE), 1)):
            begun, key, has_started = time.monotonic(), f"new {number}", False
            publisher.send(PAYLOAD, op="publish", topic="keyed", job_key=key, size=len(PAYLOAD))
            while not has_started:
                for head, _ in worker.read():
                    if head.get("event") == "message":
                        has_started = head["headers"]["hearsay-job-key"] == key
                        worker.confirm([head["id"]])
            times.append(time.monotonic() - begun)
            publisher.read()
    return 1000 * statistics.median(times)


def compare_keys(hosts: list[Any], plain: Connect) -> Iterator[Row]:
    def keyed(node: int) -> KeyedClient:
        return KeyedClient(connect(hosts[node].socket, 5))

    create_queue(hosts[0], "keyed", "keyed", keyed=True)
    yield from compare("keys", "jobs/s", functools.partial(rate_with_keys, plain, keyed),
                       {"plain": 0, "10,000": KEYS, "one": 1}, 3)
    fill_one_key(keyed)
    yield from compare("new key", "ms", new_key_ms, {"hearsay": keyed}, 1)
    with Api(hosts[0].socket, timeout=PURGE_SECONDS) as api:
        eventually(lambda: not any(queue["workers"] for queue in api.call("queues")["queues"]), "the worker to go")
        api.call("queue.purge", queue="keyed")
        api.call("queue.delete", queue="keyed")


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
    if HAS_ONLY_KEYS:
        return list(compare_keys(hosts, connect_to))
    systems = {"hearsay": connect_to}
    if shutil.which("nats-server"):
        systems["nats"] = start_nats(lab, namespace, "file")
    rows = [*compare("rate", "jobs/s", lambda system: jobs_per_second(system, 0), systems),
            *compare("one publish", "ms", publish_ms, systems, 3),
            *compare("start", "ms", functools.partial(start_ms, connect_to), {"idle": 0, "busy": 2}, 3),
            *compare("topics", "jobs/s", functools.partial(rate_on_topics, connect_to),
                     {"one": "jobs/0", "one each": "jobs/{}"}, 3),
            *compare_keys(hosts, connect_to)]
    for number in range(QUEUES):
        create_queue(hosts[0], f"q{number}", f"q{number}")
    with Trace(lab.folder / "strace", [host.process for host in hosts], "delay_enter=20ms"):
        rows += compare("slow disk", "ms", functools.partial(parallel_publish_ms, hosts[0]),
                        {"one": "q0", "one each": "q{}"}, 3)
    return rows


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    medians = {(row["case"], row["system"]): row["median"] for row in rows}
    ratio = medians["keys", "10,000"] / medians["keys", "plain"]
    yield f"10,000 keys have at least half the rate of a plain queue: {ratio:.2f}", ratio >= 0.5
    yield f"one key does at least 100 jobs a second: {medians['keys', 'one']:.0f}", medians["keys", "one"] >= 100
    took = medians["new key", "hearsay"]
    yield f"a new key starts within 50 ms behind a million jobs of another: {took:.1f}", took <= 50
    if HAS_ONLY_KEYS:
        return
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
