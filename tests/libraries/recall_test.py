"""A job that has not started obeys: every command that stops or removes work, against every kind of worker.

Each worker is busy with one job while it holds others. The commands are given on its own host and on another.

    queue pause, drain            its other jobs go back, and run once after `resume` or `--undo`, as a first attempt
    queue cancel [--stop], purge  its other jobs never start
    queue delete                  is refused while it works, and recalls the jobs of a worker that is leaving
    network leave                 its other jobs do not start

`queue set`, `retire` and `withdraw` stop no job. A daemon that stops parks its workers' jobs: see the tests of leases.
"""
import contextlib
import itertools
import os
import pathlib
import signal
import sys
import tempfile

from support import machine
from support.celery_case import kill
from support.handlers import Handlers
from support.jobs import JobsCase, publish, queue_on
from support.prefetching import command_of, start_worker
from support.waiting import eventually

with contextlib.suppress(ImportError):  # main() then skips the cases
    import celery

    import hearsay.kombu  # noqa: F401

SCRIPT = 'gate=$(cat); echo "$gate" >> "{notes}"; until test -e "$gate"; do sleep 0.02; done'


class Table(JobsCase):
    """A job is named by the file that it waits for."""

    def begin(self):
        self.own, self.other = self.queue_network("own", "other")
        self.gates = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.notes = self.gates / "notes"
        self.notes.touch()
        self.numbers = itertools.count()
        self.expected = []

    def start(self, command):
        self.process = start_worker(command, self.own.folder / "api", self.notes)
        self.addCleanup(kill, self.process)

    def publish(self, gate):
        self.other.call("publish", gate.encode(), topic="jobs/a")

    def add_jobs(self, count, is_open=True):
        gates = [str(self.gates / str(next(self.numbers))) for _ in range(count)]
        for gate in gates:
            if is_open:
                pathlib.Path(gate).touch()
            self.publish(gate)
        return gates

    def started(self):
        return self.notes.read_text().splitlines()

    def expect(self, gates):
        """These have started since the last call, each once, and no others."""
        self.expected += gates
        eventually(lambda: set(self.expected) <= set(self.started()), f"{gates} to start")
        self.assertCountEqual(self.started(), self.expected)

    def listed(self):
        return self.own.call("queue.jobs", queue="work")["jobs"]

    def held(self):
        programs = self.own.call("clients", local=True)["hosts"][0]["clients"]
        return sum(each["open"] for each in programs if each["kind"] == "worker")

    @contextlib.contextmanager
    def busy(self):
        gates = self.add_jobs(1, is_open=False)
        self.expect(gates)
        yield
        pathlib.Path(gates[0]).touch()

    @contextlib.contextmanager
    def prefetched(self):
        """Gives the names and the ids of three jobs, of which the worker holds at least one."""
        with self.busy():
            earlier = [job["id"] for job in self.listed()]
            gates = self.add_jobs(3)

            def jobs():
                return [job for job in self.listed() if job["id"] not in earlier]

            eventually(lambda: len(jobs()) == 3 and any("lease" in job for job in jobs()), "the worker to prefetch")
            yield gates, [job["id"] for job in jobs()]
        eventually(lambda: self.held() == 0, "the worker to hold no job")

    def command(self, host, *words, code=0):
        done = host.command(*words)
        self.assertEqual(done.returncode, code, done)
        self.assertNotIn("cannot be recalled", done.stderr)
        return done

    def check_handed_back(self, gates, undo):
        self.expect([])
        self.assertEqual([job["attempts"] for job in self.listed() if "lease" not in job][-3:], [0, 0, 0])
        undo()
        self.expect(gates)
        eventually(lambda: not self.listed(), "the queue to be empty")

    def check_pause(self, host):
        with self.prefetched() as (gates, _):
            self.command(host, "queue", "delete", "work", "--yes", code=1)
            self.command(host, "queue", "pause", "work")
            eventually(lambda: queue_on(self.own).get("paused"), "the pause to arrive")
        self.check_handed_back(gates, lambda: self.command(host, "queue", "resume", "work"))

    def check_drain(self):
        with self.prefetched() as (gates, _):
            self.command(self.own, "drain", "--timeout", "1ms", code=1)
        self.check_handed_back(gates, lambda: self.command(self.own, "drain", "--undo"))

    def check_removal(self, host, verb, *words):
        with self.prefetched() as (_, ids):
            self.command(host, "queue", verb, "work", *(ids if verb == "cancel" else ()), *words)
            eventually(lambda: queue_on(self.own)["running"] <= 1 and not {job["id"] for job in self.listed()} & {*ids},
                       "the removal to arrive")
        self.expect(self.add_jobs(1))
        eventually(lambda: not self.listed(), "the queue to be empty")

    def check_table(self):
        eventually(lambda: queue_on(self.other)["workers"] == 1, "the worker", 60)
        for host in (self.own, self.other):
            self.check_pause(host)
            self.check_removal(host, "cancel")
            self.check_removal(host, "cancel", "--stop")
            self.check_removal(host, "purge", "--yes")
        self.check_drain()


class Libraries(Table):
    def check(self, language):
        self.begin()
        command = command_of(language, self.gates)
        self.start([*command, "queue"])
        self.check_table()
        self.check_group(command)

    def check_group(self, command):
        """Only `drain` stops the work of a group, and only while another host can take it."""
        kill(self.process)
        eventually(lambda: queue_on(self.own)["workers"] == 0, "the worker to have gone")
        self.own.call("queue.delete", queue="work", force=True)
        eventually(lambda: not queue_on(self.other), "the queue to have gone")
        self.start([*command, "group"])
        eventually(lambda: self.other.call("groups")["groups"], "the group")
        with self.other.api() as successor:
            with self.busy():
                before = self.held()
                gates = self.add_jobs(1)
                eventually(lambda: self.held() > before or self.own.call("groups")["groups"][0]["confirmed"] == 1
                           and self.held() == 1, "the worker to prefetch")
                successor.call("subscribe", topics=["jobs/*"], group="work")
                eventually(lambda: self.own.call("groups")["groups"][0]["workers"] == 2, "the successor")
                self.command(self.own, "drain", "--timeout", "1ms", code=1)
            job, payload = successor.next_event("message")
            self.expect([])  # once the successor has gone, the job rightly comes back
        self.assertEqual((payload.decode(), job["attempt"], job["repeat"]), (gates[0], 1, False))

    def test_python(self):
        self.check("run")

    def test_python_threads(self):
        self.check("threads")

    def test_asyncio_loop(self):
        self.check("loop")

    def test_asyncio_tasks(self):
        self.check("tasks")

    def test_c(self):
        self.check("c")

    def test_go(self):
        self.check("go")

    def test_node(self):
        self.check("node")


class Commands(Table):
    """`--exec` and handlers, which use the C++ library, take no more jobs than they can run. So in the table their jobs
    wait in the socket of a frozen process."""

    @contextlib.contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def start_exec(self):
        self.begin()
        script = self.gates / "work.sh"
        script.write_text(SCRIPT.format(notes=self.notes))
        self.start(self.own.command_line("subscribe", "--queue", "work", "--exec", f"sh {script}", "--exec-jobs", "1"))

    def start_handler(self):
        self.begin()
        self.handlers = Handlers(self.own)
        self.write_handler()
        self.handlers.begin()
        self.process = self.handlers.process
        self.addCleanup(self.handlers.stop, signal.SIGKILL)

    def write_handler(self, more=""):
        self.handlers.write("work", SCRIPT.format(notes=self.notes), f'queue = "work"\n{more}', topic="jobs/*")

    def check_frozen(self):
        self.busy = self.frozen
        self.check_table()

    def check_waiting_job(self, let_next_job_in):
        """The worker gets a second job while the command of the first is still running."""
        gate, = self.add_jobs(1, is_open=False)
        self.expect([gate])
        let_next_job_in()
        before = self.held()
        gates = self.add_jobs(1)
        eventually(lambda: self.held() == before + 1, "the worker to hold the second job")
        self.command(self.other, "queue", "pause", "work")
        eventually(lambda: self.held() == before, "the second job to go back")
        pathlib.Path(gate).touch()
        eventually(lambda: [job["attempts"] for job in self.listed()] == [0], "the first job to end")
        self.expect([])
        self.command(self.other, "queue", "resume", "work")
        self.expect(gates)

    def test_exec(self):
        self.start_exec()
        self.check_frozen()

    def test_handler(self):
        self.start_handler()
        self.check_frozen()

    def test_exec_whose_job_waits_for_a_command(self):
        def lose_first_job():
            with self.frozen():
                self.restart(self.own)
                eventually(lambda: self.own.command("queue", "purge", "work", "--yes").returncode == 0, "the purge")
            eventually(lambda: queue_on(self.own)["workers"] == 1, "the worker to be back")

        self.start_exec()
        self.check_waiting_job(lose_first_job)

    def test_handler_whose_job_waits_for_a_command(self):
        def join_anew():
            self.write_handler('grace = "1s"')
            eventually(lambda: len([each for each in self.own.call("clients", local=True)["hosts"][0]["clients"]
                                    if each["kind"] == "worker"]) == 2, "a second connection")

        self.start_handler()
        self.check_waiting_job(join_anew)


class Celery(Table):
    def publish(self, gate):
        self.app.send_task(self.task, (gate, gate), queue="work", ignore_result=True)

    def start_pool(self, pool, task, *options):
        self.begin()
        self.task = task
        self.app = self.enterContext(celery.Celery(broker=f"hearsay://{self.other.folder}/api",
                                                   broker_transport_options={"prefix": "kombu"}))
        self.start([sys.executable, "-m", "celery", "--quiet", "-A", "support.celery_app", "worker", "--queues", "work",
                    "--pool", pool, "--concurrency", "1", "--include", "libraries.celery_tasks", "--without-mingle",
                    *options])

    def check(self, pool, task):
        self.start_pool(pool, task)
        self.check_table()

    def test_prefork(self):
        self.check("prefork", "wait")

    def test_prefork_with_late_acknowledgement(self):
        self.check("prefork", "wait_late")

    def test_threads(self):
        self.check("threads", "wait")

    def test_solo(self):
        self.check("solo", "wait_late")

    def test_gevent(self):
        self.check("gevent", "wait")

    def test_eventlet(self):
        self.check("eventlet", "wait")

    def test_more_recalled_tasks_than_the_stack_has_frames(self):
        self.start_pool("prefork", "wait", "--prefetch-multiplier", "500")
        with self.busy():
            gates = self.add_jobs(400)
            eventually(lambda: self.held() == 400, "the worker to prefetch")
            self.command(self.own, "queue", "pause", "work")
            eventually(lambda: self.held() == 0, "the tasks to go back")
            self.command(self.own, "queue", "resume", "work")
        self.expect(gates)


class Daemon(Table):
    """What a program without a library sees."""

    def worker_with_job(self, host, **keys):
        worker = self.enterContext(host.api())
        worker.call("subscribe", queue="work", limit=1, **keys)
        publish(host, [1])
        return worker, worker.next_event("message")[0]["id"]

    def test_commands_name_the_host_of_a_worker_that_cannot_be_recalled(self):
        self.begin()
        for host in (self.own, self.other):
            for words in (("pause",), ("cancel",), ("cancel", "--stop"), ("purge", "--yes")):
                worker, job = self.worker_with_job(self.own)
                eventually(lambda: queue_on(host)["workers"] == 1 and queue_on(host)["running"] == 1, "the lease")
                done = host.command("queue", words[0], "work", *([job] if words[0] == "cancel" else ()), *words[1:])
                self.assertEqual(done.returncode, 0, done)
                self.assertIn("a worker on own cannot be recalled", done.stderr)
                host.call("queue.resume", queue="work")
                worker.call("unsubscribe")
                worker.call("confirm", message=job)
                eventually(lambda: queue_on(host)["workers"] == queue_on(host)["running"] == 0, "the worker's end")
        self.worker_with_job(self.own)
        self.assertIn("a worker on this host cannot be recalled", self.own.command("drain", "--timeout", "1ms").stderr)

    def test_only_a_worker_that_has_asked_gets_the_event(self):
        self.begin()
        worker, job = self.worker_with_job(self.own)
        self.own.call("queue.pause", queue="work")
        self.own.call("queues")  # a turn later
        worker.sock.sendall(b'{"op":"subscribe","queue":"work","recall":true}\n')
        self.assertIn("ok", worker.read_event()[0])
        event = worker.read_event()[0]
        self.assertEqual((event["event"], event["queue"], event["id"]), ("job_recalled", "work", job))

    def test_a_job_that_has_timed_out_in_its_worker_is_recalled(self):
        self.begin()
        worker, job = self.worker_with_job(self.own, recall=True, timeout=1)
        worker.call("unsubscribe")
        with self.other.api() as second:
            second.call("subscribe", queue="work")
            self.assertEqual(worker.next_event("job_recalled")[0]["id"], job)  # as its time is over
            self.assertEqual(second.next_event("message")[0]["id"], job)
            self.other.call("queue.cancel", queue="work", messages=[job])
        self.assertEqual(worker.next_event("job_recalled")[0]["id"], job)

    def check_leaving_worker(self, host, *words):
        self.begin()
        worker, job = self.worker_with_job(self.own, recall=True)
        worker.call("unsubscribe")
        eventually(lambda: queue_on(self.other)["workers"] == 0, "the worker to leave")
        self.command(getattr(self, host), *words)
        self.assertEqual(worker.next_event("job_recalled")[0]["id"], job)

    def test_delete(self):
        self.check_leaving_worker("other", "queue", "delete", "work", "--yes")

    def test_network_leave(self):
        self.check_leaving_worker("own", "network", "leave", "--yes")


if __name__ == "__main__":
    machine.main("gcc", "go", "node", *map(machine.module, ("celery", "gevent", "eventlet")))
