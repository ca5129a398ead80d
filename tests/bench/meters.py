"""What a load costs the daemons of a system, without what connecting and warming up cost."""
import contextlib
import dataclasses
import pathlib
import time

from load import load

CALM_SECONDS = 0.2  # for the copies and acknowledgements that follow the last warm-up message


def processor_seconds(pids):
    nanoseconds = 0
    for task in [task for pid in pids for task in pathlib.Path(f"/proc/{pid}/task").iterdir()]:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            nanoseconds += int((task / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9


@dataclasses.dataclass
class Cost:
    found: dict  # what hearsay_load prints
    cpu_us: float  # of all daemons
    counted: int  # by how much the caller's counter rose


def cost_of(system, namespace, plans, counter=lambda: 0, **options):
    """Until all is delivered, and at least for `seconds` of the options: the last message of a slow plan leaves early.
    The counter is read outside the span of the processor time, because reading may keep daemons busy."""
    before, after = {}, {}

    def begin():
        time.sleep(CALM_SECONDS)
        before.update(counted=counter(), cpu=processor_seconds(system.pids()), at=time.monotonic())

    def end():
        time.sleep(max(0, before["at"] + options["seconds"] - time.monotonic()))
        after.update(cpu=processor_seconds(system.pids()), counted=counter())

    found = load(system, namespace, plans, at_pauses=(begin, end), **options)
    if not found["received"]:
        raise RuntimeError(f"{system.name} delivered nothing: {found['accepted']} accepted, {found['refused']} refused")
    return Cost(found, 1e6 * (after["cpu"] - before["cpu"]), after["counted"] - before["counted"])
