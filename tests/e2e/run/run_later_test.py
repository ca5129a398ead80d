"""What is kept for hosts that are off: in `hearsay run --later`, and in handlers."""
import re
import shutil
import signal
import time
import unittest

from support.python_client import hearsay
from support.runs import RunCase
from support.waiting import eventually

WEEK = 7 * 86400


class Later(RunCase):
    def switch_off(self, host):
        self.services[host.name].stop()
        host.stop(signal.SIGKILL)
        eventually(lambda: self.a.members()[host.name]["state"] == "failed", f"{host.name} to be missed")

    def switch_on(self, host, neighbour):
        host.start().call("connect", address=neighbour.address())
        eventually(lambda: host.call("kept")["kept"], "what was kept to come before the service is up")
        self.services[host.name].begin()

    def test_who_was_off_runs_it_in_order_but_what_was_stopped_and_its_result_stays(self):
        _, gamma = self.hosts("beta", "gamma")
        self.switch_off(gamma)
        path = f"{self.a.folder}/api"
        first = self.a.command("run", "--later", "7d", "--to", "beta", "--to", "gamma",
                               *self.script("sleep 0.3; echo $HOST >> $OUT; echo done"))
        self.assertEqual((first.returncode, first.stdout), (1, "beta: exit 0\n  done\noff, will run it: gamma\n"))
        self.assertEqual(self.hinted(first.stderr, "--results").stdout, first.stdout)
        second = self.a.command("run", "--later", "1h", "--to", "gamma", *self.script("echo stopped >> $OUT"))
        self.assertEqual(self.hinted(second.stderr, "--stop").stdout, "not run: gamma\n")
        third = hearsay.run(self.script("echo third >> $OUT"), to="gamma", later=WEEK, path=path)
        self.assertEqual([(result.label, result.status) for result in third], [("gamma", "later")])
        (gamma.state / "readers").unlink(missing_ok=True)  # not even that makes its service miss them
        self.switch_on(gamma, self.a)
        eventually(lambda: self.a.call("kept", topics=[f"hearsay/ran/{third.id}"])["kept"], "its last report")
        self.assertEqual(self.written(), ["beta", "gamma", "third"])
        self.switch_off(gamma)
        results = self.hinted(first.stderr, "--results")
        self.assertEqual((results.returncode, results.stdout), (0, "beta, gamma (2 hosts): exit 0\n  done\n"))
        run_id = re.search(r"--results (\S+)", first.stderr)[1]
        self.assertEqual({result.label: result.output for result in hearsay.run_results(run_id, path=path)},
                         {"beta": b"done\n", "gamma": b"done\n"})

    def test_a_handler_runs_it_once_though_the_publisher_is_gone_and_the_state_is_an_old_backup(self):
        beta, gamma = self.hosts("beta", "gamma")
        service = self.services["gamma"]
        self.switch_off(gamma)
        service.write("by-name", "cat >> $OUT", publisher="alpha")
        service.write("by-role", "cat >> $OUT", publisher="@new", topic="u")
        service.write("mark", "cat >> $OUT", topic="mark")
        shutil.copytree(gamma.state, gamma.folder / "backup")
        self.a.call("network.role", member="alpha", name="new")
        for topic in "tu":
            self.a.call("publish", f"{topic}\n".encode(), topic=topic, lifetime=WEEK)
        eventually(lambda: len(beta.call("kept")["kept"]) == 2, "beta to have them")
        self.a.stop(signal.SIGKILL)
        self.switch_on(gamma, beta)
        eventually(lambda: sorted(service.lines()) == ["t", "u"], "both handlers")
        service.stop()
        gamma.stop(signal.SIGKILL)
        shutil.rmtree(gamma.state)
        (gamma.folder / "backup").rename(gamma.state)
        self.switch_on(gamma, beta)
        eventually(lambda: len(gamma.call("kept")["kept"]) == 2, "them to come again")
        beta.call("publish", b"mark\n", topic="mark", lifetime=WEEK)
        eventually(lambda: "mark" in service.lines(), "what stands behind them")
        self.assertEqual(sorted(service.lines()), ["mark", "t", "u"])
        for line in (gamma.folder / "runs/runs").read_text().splitlines():
            self.assertGreater(int(line.split()[1]) / 1000, time.time() + WEEK + 86400, "for a clock that is a day off")

    def test_what_waits_for_a_handler_is_not_dropped_for_room_but_may_be_withdrawn(self):
        self.hosts()
        service = self.handlers_at(self.a)
        service.write("job", "head -1 >> $OUT; until [ -e $OUT.gate ]; do sleep 0.1; done")
        service.write_file("others", 200 * (service.files / "job.toml").read_text().replace('"t"', '"u"'))
        service.start()  # with so many, each has room for 61 KiB
        ids = [self.a.call("publish", b"%d\n" % number + bytes(60_000), topic="t", lifetime=WEEK)["message"]
               for number in range(4)]
        eventually(lambda: service.status()["job.toml"]["waiting"] == 3 and service.lines(), "three to wait")
        self.a.call("withdraw", message=ids[2])
        service.ran.with_suffix(".gate").touch()
        eventually(lambda: "3" in service.lines(), "the last one")
        self.assertEqual(service.lines(), ["0", "1", "3"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
