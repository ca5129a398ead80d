"""Recalls between releases: new libraries at a released daemon, released libraries at a new one, and a released host
that gives the commands."""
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


def require_warning(host: FullHost, commanding: FullHost) -> None:
    """The worker on `host` works, and a pause says that it cannot be recalled."""
    gate, _ = add_job(host, "job")
    eventually(lambda: started_on(host) == [str(gate)], "the job to run")
    done = commanding.command("queue", "pause", "work")
    assert done.returncode == 0 and f"a worker on {host.name} cannot be recalled" in done.stderr, done
    commanding.run("queue", "resume", "work")


def recall_by_released_host(released: FullHost, current: FullHost) -> None:
    def running() -> int:
        return sum("lease" in job for job in released.call("queue.jobs", queue="work")["jobs"])

    gate, _ = add_job(released, "long", is_open=False)
    eventually(lambda: started_on(current), "the first job to start")
    (_, cancelled), (later, _) = add_job(released, "cancelled"), add_job(released, "later")
    eventually(lambda: running() == 3, "the worker to prefetch")
    released.run("queue", "cancel", "work", cancelled)
    released.run("queue", "pause", "work")
    eventually(lambda: running() == 1, "the prefetched jobs to go back")
    gate.touch()
    eventually(lambda: running() == 0, "the first job to end")
    assert started_on(current) == [str(gate)]
    released.run("queue", "resume", "work")
    eventually(lambda: started_on(current) == [str(gate), str(later)], "the job that was paused to run")


def recalls(old: Build, new: Build) -> str:
    if not old.has_leases:
        return "the release cannot pause a queue"
    with tempfile.TemporaryDirectory() as place, network(place, released=old, current=new) as (released, current):
        released.call("queue.create", queue="work", topics=["jobs/*"], holders=["released"])
        eventually(lambda: queue_on(current), "the queue to be known")
        for language in ("run", "loop", "c", "go", "node"):
            with worker(released, current, command_of(language, place, new.library), new):
                require_warning(released, current)
        for language in ("run", "loop", "c"):
            with worker(current, released, command_of(language, place, old.library), old):
                require_warning(current, current)
        with worker(current, released, command_of("run", place), new):
            recall_by_released_host(released, current)
    return "workers without recalls worked and were named, and the release's commands recalled a new worker's jobs"
