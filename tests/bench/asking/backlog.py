"""backlog: a million jobs of 1 kB wait in a durable queue on three hosts, and are then done.

It measures the most memory that a daemon gains, a restart until the first job reaches a worker, the rate against that
of a tenth of the jobs, and the disk space that is left. HEARSAY_BENCH_SCALE=0.01 makes it a short test of function."""
import pathlib
import re
import time
from collections.abc import Iterator
from typing import Any

from groups import NODES, SCALE, Connect, Row, run_jobs
from queues import start_queue
from support.api import Api
from support.waiting import eventually

JOBS = int(1_000_000 * SCALE)
PAYLOAD = bytes(1000)
PER_REQUEST = 250
PATIENCE = 600  # seconds


def waiting_on(host: Any) -> Any:
    with Api(host.socket) as api:
        return (api.call("queues")["queues"][0]["counts"] or {}).get("waiting")


def memory_mb(host: Any, key: str) -> float:
    status = pathlib.Path(f"/proc/{host.process.pid}/status").read_text()
    return int(re.findall(rf"{key}:\s*(\d+)", status)[0]) / 1000


def disk_mb(host: Any) -> float:
    return sum(file.stat().st_size for file in pathlib.Path(host.folder).glob("**/workers.db*")) / 1e6


def fill(hosts: list[Any], count: int) -> None:
    with Api(hosts[0].socket, PATIENCE) as api:
        for _ in range(count // PER_REQUEST):
            api.ask(PAYLOAD * PER_REQUEST, op="publish", topic="jobs", sizes=[len(PAYLOAD)] * PER_REQUEST)
    eventually(lambda: all(waiting_on(host) == count for host in hosts), "all holders to have all", PATIENCE)


def work_off(hosts: list[Any], connect_to: Connect, count: int) -> float:
    """Jobs a second."""
    began = time.monotonic()
    ended = run_jobs(connect_to, count, 256, [0] * NODES, lambda: None, PATIENCE)[2]
    eventually(lambda: all(waiting_on(host) == 0 for host in hosts), "all holders to be empty", PATIENCE)
    return count / (ended - began)


def restart_seconds(host: Any, connect_to: Connect) -> float:
    began = time.monotonic()
    host.stop()
    host.start()
    host.wait_ready()
    worker = connect_to(0)
    with worker.sock:
        worker.work(1)
        while not (jobs := worker.take()):
            pass
        took = time.monotonic() - began
        worker.send(op="unsubscribe")
        worker.send(op="release", messages=jobs)
        worker.read()
    return took


def run(lab: Any, namespace: str) -> list[Row]:
    hosts, connect_to = start_queue(lab, namespace)
    before = [memory_mb(host, "VmRSS") for host in hosts]
    fill(hosts, JOBS // 10)
    figures = {("a tenth is done", "jobs/s"): work_off(hosts, connect_to, JOBS // 10)}
    began = time.monotonic()
    fill(hosts, JOBS)
    figures["all are published", "jobs/s"] = JOBS / (time.monotonic() - began)
    figures["more memory", "MB"] = max(memory_mb(host, "VmHWM") - idle for host, idle in zip(hosts, before))
    figures["disk while they wait", "MB"] = max(map(disk_mb, hosts))
    figures["restart", "s"] = restart_seconds(hosts[0], connect_to)
    figures["all are done", "jobs/s"] = work_off(hosts, connect_to, JOBS)
    time.sleep(10)  # pages are freed a step at a time
    figures["disk afterwards", "MB"] = max(map(disk_mb, hosts))
    return [{"name": "backlog", "case": case, "system": "hearsay", "unit": unit, "median": value}
            for (case, unit), value in figures.items()]


def targets(rows: list[Row]) -> Iterator[tuple[str, bool]]:
    figures = {row["case"]: row["median"] for row in rows}
    ratio = figures["all are done"] / figures["a tenth is done"]
    yield f"at most 100 MB more memory: {figures['more memory']:.0f}", figures["more memory"] <= 100
    yield f"a restart within 5 s: {figures['restart']:.1f}", figures["restart"] <= 5
    yield f"done at the rate of a tenth of them: {ratio:.2f} times", ratio >= 0.9
    yield f"the disk space returns: {figures['disk afterwards']:.0f} MB left", figures["disk afterwards"] <= 20
