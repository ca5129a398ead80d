"""`hearsay run` while hosts restart, lose their power or have no room; with the Python module too."""
import concurrent.futures
import pathlib
import resource
import shutil
import signal
import unittest
import unittest.mock

from support.handlers import PROGRAM
from support.python_client import hearsay
from support.runs import RunCase
from support.waiting import PATIENCE, eventually


class BadDays(RunCase):
    def module_run(self, words, **options):
        return hearsay.run(words, path=f"{self.a.folder}/api", **options)

    def test_an_upgrade_of_hearsay_itself_runs_once_and_has_its_result(self):
        program = pathlib.Path(shutil.copy(shutil.which(PROGRAM), self.folder))
        with unittest.mock.patch("support.handlers.PROGRAM", str(program)):
            beta, gamma = self.hosts("beta", "gamma")
        words = self.script("echo $HOST >> $OUT; gate; echo upgraded")
        run = self.begin(*words)
        of_module = concurrent.futures.ThreadPoolExecutor().submit(list, self.module_run(words, to="kind=web"))
        eventually(lambda: len(self.written()) == 4, "both runs to begin")
        program.unlink()
        for host, number in ((self.a, signal.SIGTERM), (gamma, signal.SIGKILL)):
            host.stop(number)
            host.start().call("connect", address=beta.address())
            eventually(lambda one=host: one.call("status")["links"], "a link")
        beta.stop()
        self.open_gate()  # it ends while the daemon is away
        for service in self.services.values():
            eventually(service.is_over, "the replaced service to end")
            service.begin()
        beta.start().call("connect", address=self.a.address())
        self.assertEqual(run.communicate(timeout=PATIENCE)[0], "beta, gamma (2 hosts): exit 0\n  upgraded\n")
        self.assertEqual([result.output for result in of_module.result(PATIENCE)], [b"upgraded\n"] * 2)
        self.assertEqual(sorted(self.written()), ["beta", "beta", "gamma", "gamma"])

    def test_what_was_cut_off_is_named_and_does_not_run_again(self):
        self.hosts("beta")
        run = self.begin(*self.script("echo $HOST >> $OUT; gate"))
        eventually(self.written, "it to begin")
        self.services["beta"].stop(signal.SIGKILL)
        self.services["beta"].begin()
        self.assertIn("beta: was cut off", run.communicate(timeout=PATIENCE)[0])
        self.assertEqual(self.written(), ["beta"])

    def test_without_room_a_result_comes_from_memory_and_nothing_begins_unnoted(self):
        self.hosts("beta")
        pid = self.services["beta"].process.pid
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (2000, resource.RLIM_INFINITY))
        self.assertTrue(self.on_web("seq", "5000").stdout.endswith("  5000\n"))
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (10, resource.RLIM_INFINITY))
        self.assertIn("beta: not begun, as it might run twice: cannot write", self.on_web("true").stdout)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        self.assertEqual(self.on_web("true").returncode, 0)

    def test_a_host_whose_service_hangs_is_named_and_does_not_run_it_later(self):
        self.hosts("beta")
        eventually(lambda: self.on_web("true").returncode == 0, "the service to take orders")
        self.services["beta"].process.send_signal(signal.SIGSTOP)
        self.assertEqual(self.on_web(*self.script("echo first >> $OUT")).stdout, "silent: beta\n")
        self.services["beta"].process.send_signal(signal.SIGCONT)
        self.on_web(*self.script("echo second >> $OUT"))
        self.assertEqual(self.written(), ["second"])

    def test_the_module_rolls_names_all_and_stops(self):
        self.hosts("web10", "web2", "web1")
        run = self.module_run(self.script("echo $HOST; [ $HOST != web2 ]"), at_once=1)
        self.assertEqual({result.label: (result.status, result.exit_code, result.text()) for result in run},
                         {"alpha": ("refused", None, ""), "web1": ("ok", 0, "web1\n"),
                          "web2": ("failed", 1, "web2\n"), "web10": ("skipped", None, "")})
        self.assertEqual(self.a.command("run", "--results", run.id, "--to", "web1").stdout, "web1: exit 0\n  web1\n")
        run = self.module_run(self.script("echo x >> $OUT; [ $HOST = web1 ] || gate"), to=["web1", "web2"])
        self.assertEqual(next(run).label, "web1")
        eventually(lambda: len(self.written()) == 2, "both to begin")
        run.stop()
        self.assertEqual([(result.label, result.why) for result in run], [("web2", "was stopped")])
        self.assertRaises(TypeError, self.module_run, "df -h")


if __name__ == "__main__":
    unittest.main(verbosity=2)
