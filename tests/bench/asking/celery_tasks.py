"""celery: Celery's tasks a second on hearsay, beside Redis.

hearsay has 3 nodes with default settings, and syncs each task to two disks before the sender goes on. There are three
workers with two processes each. The rounds alternate.

  redis         One server with default settings, which has a task only in memory.
  redis synced  A server and two replicas, all with `appendfsync always`. The sender waits for the disk of the first
                server alone, since Redis replicates in the background.

  throughput  Four processes send tasks with late acknowledgement. It ends when all have run.
  round trip  One task after the other, each waiting for its result: by rpc:// on hearsay, and in Redis on Redis.

HEARSAY_BENCH_SCALE=0.02 makes it a short test of function."""
import multiprocessing
import os
import signal
import statistics
import subprocess
import time

from support.documents import ROOT
from support.waiting import eventually
from systems import Hearsay

SCALE = float(os.environ.get("HEARSAY_BENCH_SCALE", "1"))
NODES = 3
SENDERS = 4
ROUNDS = 3
REDIS_PORT = 6379  # in the benchmark's namespace; a replica can only connect by TCP
FORK = multiprocessing.get_context("fork")


def pool_of(size):
    """A pool ends its processes with SIGTERM. The inherited handler raises an error, which a destructor can lose."""
    return FORK.Pool(size, signal.signal, (signal.SIGTERM, signal.SIG_DFL))


def application(broker, backend):
    import celery
    from support import python_client, celery_app  # noqa: F401
    return celery.Celery(broker=broker, backend=backend, broker_transport_options={"prefix": "kombu"})


def send(urls, count):
    app = application(*urls)
    for _ in range(count):
        app.send_task("note", ("x",), ignore_result=True)


def throughput(urls, notes):
    each = int(2_500 * SCALE)
    notes.write_text("")
    began = time.monotonic()
    with pool_of(SENDERS) as senders:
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
    with pool_of(1) as process:
        return process.apply(function, (urls,))


def start_redis(lab, namespace, name, *settings):
    """Returns its socket."""
    folder = lab.folder / name
    folder.mkdir()
    lab.start_program(namespace, "redis-server", "--port", "0", "--unixsocket", folder / "sock", "--dir", folder,
                      *settings)
    eventually((folder / "sock").exists, name)
    return folder / "sock"


def start_synced_redis(lab, namespace):
    syncs = "--appendonly", "yes", "--appendfsync", "always"
    primary = start_redis(lab, namespace, "primary", *syncs, "--bind", "127.0.0.1", "--port", str(REDIS_PORT))
    for number in range(1, NODES):
        start_redis(lab, namespace, f"replica{number}", *syncs, "--replicaof", "127.0.0.1", str(REDIS_PORT))
    command = ["redis-cli", "-s", primary, "info", "replication"]
    eventually(lambda: subprocess.check_output(command).count(b"state=online") == NODES - 1, "the replicas", 60)
    return primary


def run(lab, namespace):
    from support import python_client, celery_app  # noqa: F401
    network = Hearsay(lab, namespace, NODES)
    network.start()
    notes = lab.folder / "notes"
    servers = {"redis": start_redis(lab, namespace, "redis"), "redis synced": start_synced_redis(lab, namespace)}
    systems = {"hearsay": [(f"hearsay://{host.socket}", "rpc://") for host in network.hosts],
               **{name: [(f"redis+socket://{path}",) * 2] * NODES for name, path in servers.items()}}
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
    for name in ("redis", "redis synced"):
        ratio = rates["hearsay"] / rates[name]
        yield f"at least 0.75 times the tasks a second of {name}: {ratio:.2f}", ratio >= 0.75
