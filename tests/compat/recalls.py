"""Recalls of prefetched jobs: the libraries of each version at the daemon of the other, which a host of their own
version tells to cancel and to pause."""
import contextlib
import pathlib
import tempfile
from collections.abc import Iterator

from full_host import FullHost, network
from release import Build
from support.celery_case import kill
from support.jobs import queue_on
from support.prefetching import command_of, start_worker
from support.waiting import eventually


def started_on(host: FullHost) -> list[str]:
    return (host.folder / "notes").read_text().splitlines()


def add_job(host: FullHost, name: str, is_open: bool = True) -> tuple[pathlib.Path, str]:
    """Returns the file that the job waits for, and its id."""
    gate = host.folder / name
    if is_open:
        gate.touch()
    return gate, host.call("publish", bytes(gate), topic="jobs/a")["message"]


@contextlib.contextmanager
def worker(host: FullHost, witness: FullHost, command: list, library: Build) -> Iterator[None]:
    (host.folder / "notes").write_text("")
    process = start_worker([*command, "queue"], host.socket, host.folder / "notes", library.python)
    try:
        eventually(lambda: queue_on(witness)["workers"] == 1, f"the worker {command}")
        yield
        eventually(lambda: not witness.call("queue.jobs", queue="work")["jobs"], "all jobs to be done")
    finally:
        kill(process)
    eventually(lambda: queue_on(witness)["workers"] == queue_on(host)["workers"] == 0, "the worker to have gone")


def recall(commanding: FullHost, working: FullHost) -> None:
    def running() -> int:
        return sum("lease" in job for job in commanding.call("queue.jobs", queue="work")["jobs"])

    gate, _ = add_job(commanding, "long", is_open=False)
    eventually(lambda: started_on(working), "the first job to start")
    (_, cancelled), (later, _) = add_job(commanding, "cancelled"), add_job(commanding, "later")
    eventually(lambda: running() == 3, "the worker to prefetch")
    commanding.run("queue", "cancel", "work", cancelled)
    commanding.run("queue", "pause", "work")
    eventually(lambda: running() == 1, "the prefetched jobs to go back")
    gate.touch()
    eventually(lambda: running() == 0, "the first job to end")
    assert started_on(working) == [str(gate)]
    commanding.run("queue", "resume", "work")
    eventually(lambda: started_on(working) == [str(gate), str(later)], "the job that was paused to run")


def recalls(old: Build, new: Build) -> str:
    """Each version recalls the jobs that a worker has prefetched at the other's daemon."""
    for library, daemon in ((old, new), (new, old)):
        with tempfile.TemporaryDirectory() as place, \
                network(place, commanding=library, working=daemon) as (commanding, working):
            commanding.call("queue.create", queue="work", topics=["jobs/*"], holders=[commanding.name])
            eventually(lambda: queue_on(working), "the queue to be known")
            with worker(working, commanding, command_of("run", place), library):
                recall(commanding, working)
    return "each version's commands recalled the jobs that a worker had prefetched at the other's daemon"
