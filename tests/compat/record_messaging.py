"""Records a mixed batch with headers as it travels, and the state folder of a host that has work left: a durable
subscription has finished some messages of that batch (the file `readers`), and a queue group some of its jobs (the
file `groups`)."""
import json
import pathlib
import tempfile
import time

from full_host import network
from record_bundles import BundlePeer
from record_stores import WEEK
from release import run
from support.waiting import PATIENCE

# Each is padded, so that the batch has several chunks and travels as a bundle.
MESSAGES = [{"topic": f"mixed/{number // 2}", "payload": f"{number:<200}",
             "headers": {"number": str(number), "note": "é = ü"} if number % 3 else {}} for number in range(24)]
FINISHED = [1, 2, 7, 23]
JOBS = ["confirmed", "failed once", "waiting"]


def publish_together(host):
    """In one write, so that they share a batch. Their ids."""
    requests = [{"op": "publish", "id": number, "topic": one["topic"], "headers": one["headers"], "lifetime": 3600,
                 "size": len(one["payload"])} for number, one in enumerate(MESSAGES)]
    with host.daemon.api() as api:
        api.sock.sendall("".join(f"{json.dumps(request)}\n{one['payload']}"
                                 for request, one in zip(requests, MESSAGES)).encode())
        replies = sorted((api.read()[0] for _ in MESSAGES), key=lambda reply: reply["id"])
    return [reply["message"] for reply in replies]


def record_batch(publisher, reading):
    peer = BundlePeer(publisher.call("network.token")["token"], publisher.daemon)
    publisher.callback(peer.close)
    peer.ask_for_bundles()  # takes the second for which a new daemon does not mix
    with reading.daemon.api() as reader:
        reader.call("subscribe", topics=["mixed/*"], name="reader")
        ids = publish_together(publisher)
        assert len({message.split("/")[0] for message in ids}) == 1, f"not one batch: {ids}"
        assert peer.run_until(peer.whole_bundles, PATIENCE), "no bundle came"
        for _ in ids:
            reader.next_event("message")
        for number in FINISHED:
            reader.call("confirm", message=ids[number], alone=True)
    return {"fragments": [fragment.hex() for fragment in peer.fragments],
            "messages": [{"id": message, **one} for message, one in zip(ids, MESSAGES)],
            "finished": [ids[number] for number in FINISHED]}


def record_jobs(publisher, working):
    """The attempt with which each unfinished job comes next."""
    with working.daemon.api() as worker:
        worker.call("subscribe", topics=["jobs/*"], group="workers")
        confirmed, failed, waiting = [
            publisher.call("publish", text.encode(), topic="jobs/1", lifetime=WEEK, headers={"job": text})["message"]
            for text in JOBS]
        for _ in JOBS:
            worker.next_event("message")
        worker.call("unsubscribe")
        worker.call("confirm", message=confirmed)
        worker.call("release", message=failed, failed=True)
        worker.call("release", message=waiting)
    return [{"id": failed, "attempt": 2, "headers": {"job": JOBS[1]}},
            {"id": waiting, "attempt": 1, "headers": {"job": JOBS[2]}}]


def record_messaging(build, folder: pathlib.Path) -> None:
    """folder/beta.tar.gz has the state of a clean stop, folder/holds.json the batch and what is left to do."""
    with tempfile.TemporaryDirectory() as place, network(place, alpha=build, beta=build) as (alpha, beta):
        holds = {"jobs": record_jobs(alpha, beta), **record_batch(alpha, beta)}
        beta.stop()
        holds.update(time=int(time.time()), token=alpha.call("network.token")["token"])
        folder.mkdir()
        # Without addresses, the host dials nobody.
        run("tar", "--create", "--gzip", "--format=posix", "--exclude=state/members", "--exclude=state/seeds",
            "--file", folder / "beta.tar.gz", "state", cwd=beta.folder)
    (folder / "holds.json").write_text(json.dumps(holds, indent=1) + "\n")
