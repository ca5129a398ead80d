"""A responder's daemon is killed, and comes back as the other version with the record of delivered requests."""
import signal
import tempfile
import time

from full_host import FullHost, network
from release import Build
from support.waiting import eventually


def crash_and_replace(asking: FullHost, answering: FullHost, build: Build) -> None:
    with asking.daemon.api() as asker:
        with answering.daemon.api() as responder:
            responder.call("answer", topics=["price"])
            asker.call("ask", b"started", topic="price", timeout=60)
            responder.next_event("question")
            answering.stop(signal.SIGKILL)
        asker.call("ask", b"meanwhile", topic="price", timeout=60)
        time.sleep(0.01)  # by the clock, both are older than the next start
        # The hosts must not meet before the responder is back.
        for name in ("members", "seeds"):
            (answering.daemon.state / name).unlink(missing_ok=True)
        answering.build = build
        with answering.start().daemon.api() as responder:
            responder.call("answer", topics=["price"])
            answering.call("connect", address=asking.daemon.address())
            got = responder.next_event("question")[1]
            assert got == b"meanwhile" and responder.is_silent(0.5), "a request was handed out twice"


def crashed_responder(old: Build, new: Build) -> str:
    """Each version reads the other's record of delivered requests, so none runs twice and a new one is not refused."""
    for before, after in ((old, new), (new, old)):
        with tempfile.TemporaryDirectory() as place, network(place, asking=old, answering=before) as hosts:
            eventually(hosts[1].daemon.memory_files, "the record")
            crash_and_replace(*hosts, after)
    return "after a crash, each version ran the request that was asked meanwhile, and not the one that had started"
