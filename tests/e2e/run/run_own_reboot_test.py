"""A command that sleeps behind its own reboot has succeeded when the shutdown cuts it off."""
import subprocess
import unittest

from support import machine
from support.orders import OrdersCase, new_id, order_text
from support.run_scenarios import Reboots, stand_in
from support.waiting import PATIENCE, eventually


class OwnReboot(OrdersCase):
    reboot = Reboots.reboot

    def setUp(self):
        super().setUp()
        self.beta, = self.hosts("beta")
        self.fake_reboot = stand_in(self, "reboot", "true")

    def await_sleeps(self, count):
        """Until so many commands are in their long sleep."""
        machine.require("ps")

        def sleeps():
            rows = [line.split(None, 2) for line in subprocess.run(
                ["ps", "-eo", "pid=,ppid=,args="], capture_output=True, text=True, check=True).stdout.splitlines()]
            family = {str(self.services["beta"].process.pid)}
            for _ in range(5):
                family |= {pid for pid, parent, _ in rows if parent in family}
            return sum(pid in family and words == "sleep 300" for pid, _, words in rows)
        eventually(lambda: sleeps() == count, "the commands to sleep")

    def test_wait_reboot_succeeds_with_the_command_and_with_a_script_on_the_target(self):
        text = f"sleep 0.1; {self.fake_reboot}; sleep 300"
        commands = ["sh", "-c", text], [stand_in(self, "up", text)]
        runs = [self.begin("--wait-reboot", "--", *words) for words in commands]
        self.await_sleeps(2)
        self.services["beta"].begin_shutdown()
        self.reboot(self.beta)
        for run in runs:
            self.assertEqual((run.wait(PATIENCE), run.stdout.read()), (0, "beta: rebooted, which ended the command\n"))

    def test_the_target_tells_a_sleep_behind_the_reboot_from_one_before_it(self):
        runs = {}
        for name, text, is_own in (("behind", f"cd /; sleep 0.1; {self.fake_reboot}; sleep 300", True),
                                   ("before", f"sleep 300; {self.fake_reboot}; sleep 300; exit 1", False)):
            program = stand_in(self, name, text)
            for words, more in ((["bash", "-c", text], {}), ([program], {}), (["timeout", "600", program], {}),
                                (["sh", f"./{name}"], {"chdir": self.folder}),
                                (["sh", "-c", f"{program}; exit"], {}), (["job"], {"script": text.encode()})):
                runs[new_id()] = words, more, is_own
        runs[new_id()] = [stand_in(self, "replaced", f"{self.fake_reboot}; exec sleep 300")], {}, True
        self.ask("look", new_id())  # the service subscribes before it answers, and start() asks only once
        for run, (words, more, _) in runs.items():
            self.start(run, words, more)
        self.await_sleeps(len(runs))
        self.services["beta"].begin_shutdown()
        self.reboot(self.beta)
        for run, (words, _, is_own) in runs.items():
            report = self.ask("look", run)
            self.assertEqual((report["cause"], report.get("own_shutdown", False)), ("shutdown", is_own), words)

    def start(self, run, words, more):
        """Without waiting for the answer, which takes two seconds."""
        self.a.call("ask", order_text("exec", run, words, **more), topic="hearsay/run", to=["beta"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
