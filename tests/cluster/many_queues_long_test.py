"""64 hosts start a worker for each of 20 queues at once, and then restart one after another under load.
No job is repeated, and no host is taken for failed.

HEARSAY_HOSTS, HEARSAY_QUEUES and HEARSAY_RATE (jobs a second) choose other sizes."""
import collections
import concurrent.futures
import json
import os
import resource
import time

from support import jobs, turnover
from support.lab import require_neighbour_entries, start_hosts
from support.topologies import counter, run_tests
from support.waiting import eventually

HOSTS = int(os.environ.get("HEARSAY_HOSTS", 64))
QUEUES = int(os.environ.get("HEARSAY_QUEUES", 20))
RATE = float(os.environ.get("HEARSAY_RATE", 20))
LIMIT = 2  # jobs of one worker
JOB_SECONDS = 0.05
LOAD_SECONDS = 0.5  # before each stop and each start


class ResumingWorker(jobs.Worker):
    """Like a library, it confirms on a new connection what its daemon may not have read on the last one."""

    def __init__(self, host, queue):
        super().__init__(host, lambda _: time.sleep(JOB_SECONDS), queue=queue, topics=[f"{queue}/*"], limit=LIMIT)

    def connect(self):
        self.options["resume"] = [start.head["id"] for start in self.starts[-LIMIT:]]
        api = super().connect()
        for job in self.options["resume"]:
            api.sock.sendall(json.dumps({"op": "confirm", "message": job}).encode() + b"\n")
        return api


class Load:
    def __init__(self, queues):
        self.queues = queues
        self.count = 0

    def publish_for(self, host, seconds):
        began = time.monotonic()
        with host.api(timeout=30) as api:
            for turn in range(round(seconds * RATE)):
                time.sleep(max(began + turn / RATE - time.monotonic(), 0))
                api.publish(f"{self.queues[self.count % len(self.queues)]}/job", b"%d" % self.count)
                self.count += 1


def start_workers(hosts, queues):
    with concurrent.futures.ThreadPoolExecutor(len(hosts)) as pool:
        by_host = pool.map(lambda host: [ResumingWorker(host, queue) for queue in queues], hosts)
        return [worker for workers in by_host for worker in workers]


def failures_logged_by(hosts):
    """Each of them is false, since a host that is stopped says that it leaves."""
    return [f"{host.name}: {line}" for host in hosts for line in host.log.splitlines() if ") has failed" in line]


def a_rolling_restart_repeats_no_job(lab):
    if HOSTS > 30:
        require_neighbour_entries(2 * HOSTS * HOSTS)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    hosts = list(turnover.form_lan(lab, HOSTS, turnover.add_hearsay))
    queues = [f"q{number}" for number in range(QUEUES)]
    for queue in queues:
        hosts[0].call("queue.create", queue=queue, topics=[f"{queue}/*"])

    def all_show(claim):
        return all(sum(map(claim, host.call("queues")["queues"])) == QUEUES for host in hosts)

    eventually(lambda: all_show(lambda queue: queue["copies"] == 3), "each queue has three copies", 60)
    workers = start_workers(hosts, queues)
    eventually(lambda: all_show(lambda queue: queue["workers"] == HOSTS), "all hosts know all workers", 60)

    load = Load(queues)
    for number, host in enumerate(hosts):
        publisher = hosts[(number + HOSTS // 2) % HOSTS]
        load.publish_for(publisher, LOAD_SECONDS)
        assert host.stop(timeout=10) == 0, host.name
        load.publish_for(publisher, LOAD_SECONDS)
        start_hosts([host])
        eventually(lambda: len(set(jobs.done_by(*workers))) == load.count, "all jobs are done", 90)
    time.sleep(2)  # for a late repeat

    starts = [start for worker in workers for start in worker.starts]
    repeated = [number for number, count in collections.Counter(start.number for start in starts).items() if count > 1]
    failures = failures_logged_by(hosts)
    print(f"{load.count} jobs, {len(repeated)} repeated, {len(failures)} false failures; the first host has verified "
          f"{counter(hosts[0], 'batches_verified')} batches since its restart")
    for worker in workers:
        worker.stop()
    assert not repeated, repeated
    assert not failures, failures[:20]


if __name__ == "__main__":
    run_tests(a_rolling_restart_repeats_no_job)
