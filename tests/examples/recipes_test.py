#!/usr/bin/env python3
"""Types the manual's recipes for maintenance and backup, beside a running job and a failed one."""
import pathlib
import re
import shutil
import subprocess
import unittest

from support.documents import printed
from support.recipes import JOB, Recipes
from support.typed import Typed
from support.waiting import PATIENCE, eventually

STOCK_BUFFERS = "208KiB"


class Loopback:
    """A daemon in the place of a machine. Only hearsay and the commands that carry its files reach a shell."""

    def __init__(self, case, name):
        self.case, self.name, self.daemon = case, name, case.daemon(name)
        self.daemon.config_file.write_text(self.daemon.config_file.read_text().replace("128KiB", STOCK_BUFFERS))
        self.address = self.daemon.start().address()

    def run(self, line):
        start, stop = self.daemon.start, self.daemon.stop
        system = {"systemctl restart hearsay": [stop, start], "reboot": [stop, start], "poweroff": [stop],
                  "systemctl stop hearsay": [stop], "systemctl start hearsay": [start]}
        output = ""
        for command in (part.removeprefix("sudo ") for part in line.split(" && ")):
            if command in system:
                for action in system[command]:
                    action()
                continue
            self.case.assertRegex(command, "^(hearsay|echo|z?cat) ")
            # `setup` would change this machine's /etc, so its step of joining stands for it.
            command = command.replace("hearsay setup", "hearsay network join")
            command = command.replace("hearsay restore", f"hearsay restore --config {self.daemon.config_file}")
            process = self.case.type(self.daemon, command)
            self.case.assertEqual(process.wait(5 * PATIENCE), 0, f"{command}\n{self.case.said(self.daemon)}")
            output += self.case.said(self.daemon)
        return output


class Maintenance(Typed):
    keeps_ports = True

    def start_worker(self, machine):
        job, self.log = pathlib.Path(self.folder, "job"), pathlib.Path(self.folder, "worker.log")
        job.write_text(JOB)
        job.chmod(0o755)
        unit = printed("docs/use/QUEUES.md", "A worker as a service", "ini")
        self.assertIn("\nKillMode=mixed\n", unit)
        words = re.search("^ExecStart=/usr/bin/hearsay (.*)", unit, re.M)[1].replace("/usr/local/bin/resize", str(job))
        self.worker = subprocess.Popen(machine.daemon.command_line(*words.split()), start_new_session=True,
                                       stdout=self.enterContext(self.log.open("w")), stderr=subprocess.DEVNULL)
        self.addCleanup(self.end, self.worker)

    def test_every_recipe_ends_and_the_running_job_is_done_once(self):
        web1, web2, web3 = machines = [Loopback(self, f"web{number}") for number in (1, 2, 3)]
        gate = pathlib.Path(self.folder, "gate")
        self.addCleanup(lambda: gate.parent.exists() and gate.touch())
        web1.daemon.call("network.create", name="office")
        recipes = Recipes(web1, PATIENCE)
        recipes.begin_work(lambda: self.start_worker(web1), gate)
        for new in (web2, web3):
            recipes.add(new)
        eventually(lambda: recipes.queue_on(web1)["copies"] == 3, "three holders")
        for machine in machines:
            recipes.restart(machine)
        recipes.reboot(web2)
        recipes.change_access()
        recipes.back_up_and_restore(web2, lambda: (web2.daemon.stop(), shutil.rmtree(web2.daemon.state)),
                                    words={"/var/backups": self.folder})
        recipes.require_work(*machines)
        recipes.remove(web3)
        recipes.require_work(web1, web2)
        recipes.require_all_followed()

        self.worker.terminate()  # as KillMode=mixed does
        gate.touch()
        self.worker.wait(PATIENCE)
        self.assertEqual(sorted(self.log.read_text().splitlines()),
                         [f"finished {gate}", f"started {gate}", "started fail"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
