"""celery: Celery's tasks a second on hearsay, beside Redis.

hearsay has 3 nodes and Redis one server, both with default settings: hearsay syncs each task to two disks before the
sender goes on, and Redis has it in memory. There are three workers with two processes each. The rounds alternate.

  throughput  Four processes send tasks with late acknowledgement. It ends when all have run.
  round trip  One task after the other, each waiting for its result: by rpc:// on hearsay, and in Redis on Redis.

HEARSAY_BENCH_SCALE=0.02 makes it a short test of function."""
import multiprocessing
import os
import statistics
import time

from support.documents import ROOT
from support.waiting import eventually
from systems import Hearsay

SCALE = float(os.environ.get("HEARSAY_BENCH_SCALE", "1"))
NODES = 3
SENDERS = 4
ROUNDS = 3
FORK = multiprocessing.get_context("fork")


def application(broker, backend):
    import celery
    from support import python_client, celery_app  # noqa: F401
    return celery.Celery(broker=broker, backend=backend)


def send(urls, count):
    app = application(*urls)
    for _ in range(count):
        app.send_task("note", ("x",), ignore_result=True)


def throughput(urls, notes):
    each = int(2_500 * SCALE)
    notes.write_text("")
    began = time.monotonic()
    with FORK.Pool(SENDERS) as senders:
        senders.starmap(send, [(urls, each)] * SENDERS)
    while notes.stat().st_size < SENDERS * each * len("x 0\n"):
        if time.monotonic() > began + 300:
            raise RuntimeError("not all tasks have run")
        time.sleep(0.01)
    return SENDERS * each / (time.monotonic() - began)


def median_round_trip(urls):
    app, times = application(*urls), []
    for _ in range(int(500 * SCALE)):
        began = time.monotonic()
        app.send_task("add", (1, 2)).get(30)
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times)


def count_workers(urls):
    return len(application(*urls).control.ping(timeout=1))


def apart(function, urls):
    """Celery keeps connections and threads, which later senders must not inherit."""
    with FORK.Pool(1) as process:
        return process.apply(function, (urls,))


def run(lab, namespace):
    from support import python_client, celery_app  # noqa: F401
    network = Hearsay(lab, namespace, NODES)
    network.start()
    notes, redis = lab.folder / "notes", lab.folder / "redis.sock"
    lab.start_program(namespace, "redis-server", "--port", "0", "--unixsocket", redis, "--dir", lab.folder)
    eventually(redis.exists, "Redis")
    systems = {"hearsay": [(f"hearsay://{host.socket}", "rpc://") for host in network.hosts],
               "redis": [(f"redis+socket://{redis}",) * 2] * NODES}
    for nodes in systems.values():
        for number, (broker, backend) in enumerate(nodes):
            lab.start_program(namespace, "env", f"BROKER={broker}", f"BACKEND={backend}", f"NOTES={notes}",
                              f"PYTHONPATH={ROOT}/client/python:{ROOT}/tests", "C_FORCE_ROOT=1", *celery_app.WORKER,
                              "--hostname", f"n{number}@bench")
        eventually(lambda urls=nodes[0]: apart(count_workers, urls) == NODES, "the workers", 90)
    rows = []
    for case, unit, measure in (("throughput", "tasks/s", lambda urls: throughput(urls, notes)),
                                ("round trip", "ms", lambda urls: apart(median_round_trip, urls))):
        rounds = [{name: measure(nodes[0]) for name, nodes in systems.items()} for _ in range(ROUNDS)]
        for name in systems:
            values = [each[name] for each in rounds]
            rows.append({"name": "celery", "case": case, "system": name, "unit": unit,
                         "median": statistics.median(values), "min": min(values), "max": max(values)})
    return rows


def targets(rows):
    rates = {row["system"]: row["median"] for row in rows if row["case"] == "throughput"}
    ratio = rates["hearsay"] / rates["redis"]
    yield f"at least 0.75 times the tasks a second of Redis: {ratio:.2f}", ratio >= 0.75
