#!/usr/bin/env python3
"""The schedule of docs/use/QUEUES.md, as it stands there, on three hosts."""
import os
import pathlib
import re
import unittest

from support.documents import blocks
from support.jobs import JobsCase, queue_on
from support.typed import Typed
from support.waiting import eventually

DAYS = 15


class Schedule(Typed, JobsCase):
    def install(self, name, script):
        program = pathlib.Path(self.folder) / "bin" / name
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
        return program

    def fire(self, hosts, command, day):
        self.install("date", f'exec /bin/date -d "2030-01-01 + {day} days" "$@"')
        for host, process in [(host, self.type(host, command)) for host in hosts]:
            self.assertEqual(self.finish(host, process, command), "")  # cron would mail it

    def test_each_day_has_one_run_also_without_one_host(self):
        (_, setup), (_, crontab) = blocks("docs/use/QUEUES.md", "Scheduled jobs")
        create, work = setup.splitlines()
        command = re.fullmatch(r"(?:\S+ ){5} *root +(.*)\n", crontab)[1]
        self.assertNotRegex(command, r"(?<!\\)%")  # a newline to cron
        command = command.replace("\\%", "%")
        runs = pathlib.Path(self.folder) / "runs"
        report = self.install("report", f'echo "$(cat)" >>{runs}')
        hosts = self.network_of("a", "b", "c")
        self.finish(hosts[0], self.type(hosts[0], create), create)
        self.await_holders(hosts, 3)
        for host in hosts:
            self.type(host, work.replace("/usr/local/bin/report", f"{report} >{os.devnull} 2>&1"))
        eventually(lambda: all(queue_on(host)["workers"] == 3 for host in hosts), "the workers")
        for day in range(DAYS - 1):
            self.fire(hosts, command, day)
        self.await_count(hosts, waiting=0)
        hosts[0].stop()
        self.fire(hosts[1:], command, DAYS - 1)
        eventually(lambda: runs.exists() and f"2030-01-{DAYS}" in runs.read_text(), "the last run")
        self.await_count(hosts[1:], waiting=0)
        self.assertEqual(sorted(runs.read_text().split()), [f"2030-01-{day + 1:02}" for day in range(DAYS)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
