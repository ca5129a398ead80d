"""No job loses an attempt without a start, whatever kind of worker hangs or dies with it.

The workers give a job one attempt, and two seconds to confirm it. A job is named by a file. Its handler prints that
name and waits for the file. It confirms a job NAME.early before that, and never answers for a job NAME.drop.
"""
import contextlib
import os
import pathlib
import signal
import sys
import tempfile
import time

from support import machine
from support.api import Refused
from support.celery_case import kill
from support.jobs import JobsCase, publish, queue_on
from support.prefetching import command_of, start_worker
from support.waiting import SLACK, eventually

with contextlib.suppress(ImportError):  # main() then skips the cases
    import celery

    import hearsay.kombu  # noqa: F401

TIMEOUT = 3.5  # seconds after which a job of these workers has timed out, with the wait for its recall


class Jobs(JobsCase):
    kind = "queue"

    def begin(self):
        self.host, = self.queue_network("a") if self.kind == "queue" else self.network_of("a")
        self.gates = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.notes = self.gates / "notes"
        self.notes.touch()

    def start(self, command):
        self.process = start_worker(command, self.host.folder / "api", self.notes)
        self.addCleanup(kill, self.process)
        eventually(lambda: self.listed().get("workers") == 1, "the worker", 60)

    def start_library(self, language):
        self.begin()
        self.start([*command_of(language, self.gates, driver="hang"), self.kind])

    def listed(self):
        return queue_on(self.host) if self.kind == "queue" else next(iter(self.host.call("groups")["groups"]), {})

    def counts(self):
        """Of the jobs that no worker has, that one has, and that have failed for good."""
        listed = self.listed()
        if self.kind == "group":
            return listed["waiting"], listed["held"], listed["failed"]
        return listed["counts"]["waiting"] - listed["running"], listed["running"], listed["counts"]["failed"]

    def await_counts(self, *counts):
        eventually(lambda: self.counts() == counts, f"the counts {counts}")

    def publish(self, *names):
        """Only the jobs that are named by a number end by themselves."""
        gates = [str(self.gates / name) for name in names]
        for name in filter(str.isdigit, names):
            (self.gates / name).touch()
        with self.host.api() as api:
            api.ask("".join(gates).encode(), op="publish", topic="jobs/a", sizes=list(map(len, gates)), lifetime=600)

    def await_starts(self, *names):
        def started():
            return sorted(pathlib.Path(line).name for line in self.notes.read_text().splitlines())
        eventually(lambda: started() == sorted(names), f"{names} to have started, each once")

    def take_elsewhere(self, count):
        """Another worker does so many jobs, each in its first attempt."""
        with self.host.api() as other:
            other.call("subscribe", topics=["jobs/*"], **{self.kind: "work"})
            for _ in range(count):
                job = other.next_event("message")[0]
                self.assertEqual(job["attempt"], 1)
                other.call("confirm", message=job["id"])

    def check_hung_job(self):
        """The worker has a job that hangs, and three more are behind it."""
        self.await_counts(3, 0, 1)
        time.sleep(TIMEOUT)
        self.assertEqual(self.counts(), (3, 0, 1))
        self.take_elsewhere(3)


class InQueue(Jobs):
    def check_hang(self, language):
        self.start_library(language)
        self.publish("hang", "1", "2", "3")
        self.check_hung_job()
        (self.gates / "hang").touch()
        self.publish("4")
        self.await_starts("hang", "4")

    def check_early_confirmation(self):
        """The daemon cannot know that this handler still has its place."""
        self.publish("hang.early", "5")
        self.await_starts("hang", "4", "hang.early")
        time.sleep(TIMEOUT)
        (self.gates / "hang.early").touch()
        self.await_starts("hang", "4", "hang.early", "5")
        self.assertEqual(self.host.log.count("was given up"), 1, "only the job that hung")

    def check_dropped_jobs(self):
        """They take all its places."""
        dropped = [f"{number}.drop" for number in range(4)]
        self.publish(*dropped, "5")
        self.await_starts("hang", "4", *dropped, "5")

    def check_crash(self, language):
        self.start_library(language)
        self.publish("hang", "1", "2", "3")
        self.await_starts("hang")
        kill(self.process)
        self.await_counts(3, 0, 1)
        self.take_elsewhere(3)

    def test_go(self):
        self.check_hang("go")
        self.check_early_confirmation()

    def test_node(self):
        self.check_hang("node")
        self.check_early_confirmation()

    def test_python_threads(self):
        self.check_hang("threads")
        self.check_early_confirmation()

    def test_asyncio_tasks(self):
        self.check_hang("tasks")
        self.check_early_confirmation()

    def test_python(self):
        self.check_hang("run")

    def test_asyncio_loop(self):
        self.check_hang("loop")
        self.check_dropped_jobs()

    def test_c(self):
        self.check_hang("c")
        self.check_dropped_jobs()

    def test_python_crashes(self):
        self.check_crash("run")

    def test_c_crashes(self):
        self.check_crash("c")

    def start_command(self, places):
        self.begin()
        script = self.gates / "work.sh"
        script.write_text('gate=$(cat); echo "$gate"; until test -e "$gate"; do sleep 0.02; done')
        self.start(self.host.command_line("subscribe", "jobs/*", f"--{self.kind}", "work", "--exec", f"sh {script}",
                                          "--exec-jobs", str(places), "--confirm-timeout", "2s", "--attempts", "1"))

    def check_frozen_while_idle(self):
        """The jobs wait in its socket. It gets no further one, until it reads again."""
        self.publish("1")
        self.await_starts("1")
        self.await_counts(0, 0, 0)
        self.process.send_signal(signal.SIGSTOP)
        self.publish("2")
        self.await_counts(0, 1, 0)
        self.await_counts(1, 0, 0)
        self.publish("3")
        self.await_counts(2, 0, 0)
        self.take_elsewhere(2)
        self.process.send_signal(signal.SIGCONT)
        self.publish("4")
        eventually(lambda: str(self.gates / "4") in self.notes.read_text(), "the worker to go on")

    def test_a_command_that_freezes_while_it_is_idle(self):
        self.start_command(places=4)
        self.check_frozen_while_idle()

    def test_go_freezes_while_it_is_idle(self):
        self.start_library("go")
        self.check_frozen_while_idle()

    def test_node_freezes_while_it_is_idle(self):
        self.start_library("node")
        self.check_frozen_while_idle()

    def test_python_freezes_while_it_is_idle(self):
        self.start_library("run")
        self.check_frozen_while_idle()

    def test_c_freezes_while_it_is_idle(self):
        self.start_library("c")
        self.check_frozen_while_idle()

    def test_a_job_that_blocks_its_program_is_charged_although_later_ones_are_unread(self):
        self.start_library("c")
        self.publish("hang")
        self.await_starts("hang")
        self.publish("1", "2", "3")
        self.check_hung_job()

    def test_a_frozen_command(self):
        self.start_command(places=1)
        self.publish("hang", "1", "2", "3")
        self.await_starts("hang")
        self.process.send_signal(signal.SIGSTOP)
        self.check_hung_job()

    def test_a_program_without_a_library(self):
        self.begin()
        with self.host.api() as worker:
            worker.call("subscribe", topics=["jobs/*"], limit=1, timeout=0.5, attempts=1, **{self.kind: "work"})
            self.publish("hang", "1", "2", "3")
            job = worker.next_event("message")[0]["id"]
            self.check_hung_job()
            self.assertRaisesRegex(Refused, "no_such_message", worker.call, "release", message=job)
            self.publish("4")
            self.assertEqual(worker.next_event("message")[1].decode(), str(self.gates / "4"))
            with self.assertRaisesRegex(Refused, "one_by_one"):
                worker.call("subscribe", topics=["jobs/*"], starts="later", **{self.kind: "work"})

    def test_a_frozen_program_that_prefetches(self):
        self.begin()
        with self.host.api() as worker:
            worker.call("subscribe", topics=["jobs/*"], limit=4, timeout=0.5, attempts=1, starts="in_order",
                        **{self.kind: "work"})
            self.publish("hang", "1", "2", "3")
            for _ in range(4):
                worker.next_event("message")
            self.await_counts(4, 0, 0)
            self.take_elsewhere(4)


class InGroup(InQueue):
    kind = "group"

    def test_only_the_running_job_of_a_host_that_fails_loses_its_attempt(self):
        self.host, failing = self.network_of("a", "b")
        self.worker(self.host, group="work").stop()
        with failing.api() as worker, self.host.api() as other:
            worker.call("subscribe", topics=["jobs/*"], group="work", limit=4, timeout=600, starts="one_by_one")
            eventually(lambda: self.listed().get("workers") == 1, "the worker")
            publish(self.host, range(4), lifetime=600)
            running = worker.next_event("message")[1]
            self.await_counts(0, 4, 0)
            time.sleep(0.5 * SLACK)  # a host tells who runs a job once that is 100 ms old
            failing.kill()
            other.call("subscribe", topics=["jobs/*"], group="work")
            jobs = [other.next_event("message") for _ in range(4)]
        self.assertEqual([head["attempt"] for head, _ in jobs], [2 if job == running else 1 for _, job in jobs])


class Celery(Jobs):
    def start_hung_worker(self):
        """Returns a function that sends a task."""
        self.begin()
        self.start([sys.executable, "-m", "celery", "--quiet", "-A", "support.celery_app", "worker", "--queues", "work",
                    "--pool", "prefork", "--concurrency", "1", "--include", "libraries.celery_tasks",
                    "--without-mingle"])
        app = self.enterContext(celery.Celery(broker=f"hearsay://{self.host.folder}/api",
                                              broker_transport_options={"prefix": "kombu"}))

        def send(name):
            app.send_task("wait_late", (name, str(self.gates / name)), queue="work", ignore_result=True)

        send("hang")
        self.await_starts("hang")
        return send

    def test_prefetched_tasks_keep_their_attempts_when_the_worker_is_killed(self):
        send = self.start_hung_worker()
        self.host.call("queue.set", queue="work", attempts=1)
        for name in "123":
            send(name)
        self.await_counts(0, 4, 0)
        kill(self.process)
        self.await_counts(4, 0, 0)
        jobs = self.host.call("queue.jobs", queue="work")["jobs"]
        self.assertEqual([job["attempts"] for job in jobs], [0] * 4)

    def test_the_processes_of_the_pool_end_with_a_killed_worker(self):
        self.start_hung_worker()

        def living():
            found = []
            for stat in pathlib.Path("/proc").glob("[0-9]*/stat"):
                with contextlib.suppress(OSError):
                    state, _, group = stat.read_text().rpartition(")")[2].split()[:3]
                    found += [stat] if int(group) == self.process.pid and state != "Z" else []
            return found

        self.assertGreater(len(living()), 1)
        os.kill(self.process.pid, signal.SIGKILL)
        eventually(lambda: not living(), "the pool to end")


if __name__ == "__main__":
    machine.main("gcc", "go", "node", machine.module("celery"))
