"""100 clean restarts of three daemons repeat no job of 15 seconds, with any kind of worker.

HEARSAY_RESTARTS changes their number.
"""
import collections
import os
import subprocess
import threading
import time
import types

from support import machine
from support.drivers import Program, build_driver
from support.handlers import HandlersCase
from support.jobs import JobsCase, count_on
from support.waiting import PATIENCE, eventually

RESTARTS = int(os.environ.get("HEARSAY_RESTARTS", 100))
JOB_SECONDS = 15
LANGUAGES = ("c", "python", "asyncio", "go", "node")
WORKERS = 2 * 3 + len(LANGUAGES)


class Restarts(JobsCase, HandlersCase):
    def drive(self, language, program):
        while True:
            program.tell("job")
            while not program.has_answer(0.2):
                if self.is_over:
                    return
            with open(self.log, "a") as log:
                print(language, *program.answer().split()[:2], file=log)
            for _ in range(JOB_SECONDS):
                time.sleep(1)
                self.answers[language, program("state")] += 1
            self.answers[language, program("done")] += 1

    def start_workers(self, hosts):
        script = f"$HEARSAY_TOPIC $HEARSAY_ATTEMPT >> {self.log}; sleep {JOB_SECONDS}"
        for host in hosts:
            command = self.enterContext(subprocess.Popen(host.command_line(
                "subscribe", "--queue", "work", "--exec-jobs", "1", "--exec", f"sh -c 'echo exec {script}'")))
            self.addCleanup(command.kill)
            service = self.handlers_at(host)
            service.write("work", f"echo handler {script}", 'queue = "work"', topic="jobs/*")
            service.begin()
        for language, host in zip(LANGUAGES, hosts * 2):
            program = Program(self, types.SimpleNamespace(path=f"{host.folder}/api"), build_driver(language))
            self.assertEqual(program("join work"), "ok")
            thread = threading.Thread(target=self.drive, args=(language, program), daemon=True)
            thread.start()
            self.addCleanup(thread.join)
        self.addCleanup(setattr, self, "is_over", True)

    def starts(self):
        return [line.split() for line in self.log.read_text().splitlines()]

    def test_no_job_starts_twice(self):
        hosts = self.queue_network("a", "b", "c")
        self.log, self.answers, self.is_over = hosts[0].folder / "starts", collections.Counter(), False
        self.log.touch()
        self.start_workers(hosts)
        topics = []
        for number in range(RESTARTS):
            # Some workers stay idle, and would take at once a job that a restart has freed.
            count = 1 if number % 3 > 0 and len(topics) <= len(self.starts()) else 0
            # Single jobs go to the workers that reconnect soonest, so now and then there is one for each.
            for _ in range(WORKERS if number % 25 == 4 else count):
                topics.append(f"jobs/{len(topics)}")
                hosts[number % 2].call("publish", topic=topics[-1], size=0)
            self.restart(hosts[number % 3])
            self.await_holders(hosts, 3)
            time.sleep(1)
        eventually(lambda: count_on(hosts[0], "done") == len(topics), "all jobs to be done", 60 + PATIENCE)
        kinds = collections.Counter(kind for kind, _, _ in self.starts())
        print(f"{RESTARTS} restarts, {len(topics)} jobs, starts: {dict(kinds)}")
        self.assertCountEqual([start[1:] for start in self.starts()], [[topic, "1"] for topic in topics], self.starts())
        self.assertEqual({answer for _, answer in self.answers}, {"running", "ok"}, self.answers)
        self.assertEqual(set(kinds), {"exec", "handler", *LANGUAGES})


if __name__ == "__main__":
    machine.main("go", "node")
