"""The Python module of this tree as a worker on a released daemon."""
import tempfile
import unittest

from full_host import network
from release import Build
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually


def python_workers(old: Build, _: Build) -> str:
    if not old.has_queues:
        return "the release has no queues"
    if old.has_leases:
        return "nothing to show: the release has leases, and the library tests run at its daemon"
    check = unittest.TestCase()
    with tempfile.TemporaryDirectory() as place, network(place, host=old) as (host,), \
            hearsay.Client(host.socket) as client, check.assertLogs("hearsay") as log, \
            hearsay.jobs("t", queue="q", grace=5, path=host.socket) as jobs:
        for call in (lambda: client.enqueue("q", "t", ""), lambda: client.pause_queue("q"),
                     lambda: hearsay.jobs(queue="q", path=host.socket)):
            check.assertRaisesRegex(hearsay.Refused, "too old", call)
        sent = client.publish("t", "")
        jobs.receive(PATIENCE).release(0, final=True)
        job = jobs.receive(PATIENCE)
        assert (job.id, job.attempt) == (sent, 2)
        host.stop()
        eventually(lambda: job.cancelled, "the job to end with its connection")
        host.start()
        jobs.receive(PATIENCE).confirm()
        eventually(lambda: not client.queue_jobs("q"), "the job to be done")
    check.assertRegex("".join(log.output), "too old for `grace`.*too old to fail a job for good")
    return "a new Python worker worked without leases, and named what the daemon is too old for"
