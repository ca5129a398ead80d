"""Daemons, an application and real workers for tests of Celery."""
import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

from support.documents import ROOT
from support.harness import HEARSAYD
from support.python_client import hearsay
from support.waiting import PATIENCE, SLACK, eventually

with contextlib.suppress(ImportError):  # main() then skips the cases
    import celery
    import kombu

    from support.celery_app import WORKER

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

WAIT = PATIENCE * SLACK


def kill(worker):
    with contextlib.suppress(ProcessLookupError):
        os.killpg(worker.pid, signal.SIGKILL)
    worker.wait()


class Case(unittest.TestCase):
    variables = {}

    def begin(self, hosts):
        self.hosts = self.enterContext(testing.Network(hosts)).hosts
        self.client = self.enterContext(hearsay.Client(self.hosts[0].path))
        self.use(f"hearsay://{self.hosts[0].path}")

    def application(self, prefix):
        return self.enterContext(
            celery.Celery(broker=self.url, backend="rpc://", broker_transport_options={"prefix": prefix}))

    def connect(self, host=None, **options):
        url = f"hearsay://{host.path}" if host else self.url
        return self.enterContext(kombu.Connection(url, transport_options={"prefix": "kombu", **options}))

    def use(self, url):
        self.url = url
        self.app = self.application("kombu")
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "notes").touch()

    def start_worker(self, host, name, command=None):
        command = [*(command or WORKER), "--hostname", f"{name}@test", "--include", "libraries.celery_tasks"]
        worker = subprocess.Popen(command, start_new_session=True, cwd=self.folder, env=self.environment(host))
        self.addCleanup(kill, worker)
        return worker

    def environment(self, host):
        return {**os.environ, "HEARSAY_SOCKET": host.path, "NOTES": str(self.folder / "notes"), "C_FORCE_ROOT": "1",
                "PYTHONPATH": f"{ROOT}/client/python:{ROOT}/tests", **self.variables}

    def await_workers(self, count):
        eventually(lambda: [queue["workers"] for queue in self.client.queues()] == [count], f"{count} workers")

    def await_empty_queue(self, seconds=PATIENCE):
        eventually(lambda: not self.client.queue_jobs("celery"), "all tasks to be acknowledged", seconds)

    def notes(self):
        return (self.folder / "notes").read_text().splitlines()
