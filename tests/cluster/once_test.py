#!/usr/bin/env python3
"""`hearsay once` on every host, as cron would call it."""
import os
import signal
import unittest.mock

from support.bad_days import clock_shim
from support.serving import Served, is_running, lines_of, main, until, wait_for_each_other


class Once(Served):
    def ahead(self, seconds):
        """An environment in which the clock is."""
        link = self.lab.folder / f"clock{seconds}"
        if not link.is_symlink():
            link.symlink_to(str(seconds))
        return {**os.environ, "LD_PRELOAD": str(clock_shim()), "CLOCK_AHEAD": str(link)}

    def expect_runs(self, count, *programs):
        self.assertEqual([program.wait(60) for program in programs], [0] * len(programs))
        self.assertEqual(len(lines_of(self.notes)), count, lines_of(self.notes))

    def test_all_start_at_once_and_one_comes_late(self):
        *early, late = self.lan(4, starts=False)
        programs = [machine.once(self.notes, "backup", "--within", "1h") for machine in early * 2]
        for machine in early:
            machine.host.start()
        self.expect_runs(1, *programs)
        runner, = (machine for machine in early if lines_of(self.notes) == [f"backup {machine.name}"])
        until(lambda: all(m.values("duty/backup/ran")[runner.name]["exit"] == 0 for m in early), "all know its end")
        runner.kill()
        late.host.start()
        self.expect_runs(1, late.once(self.notes, "backup", "--within", "1h"))
        self.assertRegex(late.host.command("duties").stdout, f"backup +{runner.name} +ran")
        self.assertEqual([machine.said() for machine in self.machines], [""] * 4)

    def test_the_preferred_runs_it_or_the_next_if_that_one_dies_first(self):
        a, b, c, d = self.lan(4)
        words = ("backup", "--prefer", "h1,h2", "--among", "3")
        a.once(self.notes, *words)
        until(lambda: b.values("duty/backup"), "h1 stands")
        a.kill()
        self.expect_runs(1, *[machine.once(self.notes, *words) for machine in (b, c, d)])
        self.assertEqual(lines_of(self.notes), ["backup h2"])

    def test_clocks_two_minutes_apart(self):
        a, b = self.lan(2, starts=False)
        a.host.start()
        with unittest.mock.patch.dict(os.environ, self.ahead(120)):
            b.host.start()
        for machine in (a, b):
            machine.host.wait_ready()
        wait_for_each_other([a, b])
        self.expect_runs(1, b.once(self.notes, "minute", env=self.ahead(120)))
        self.expect_runs(2, b.once(self.notes, "minute", env=self.ahead(180)))
        # When the clock of the other has come so far, and a minute further.
        self.expect_runs(2, a.once(self.notes, "minute", env=self.ahead(120)))
        self.expect_runs(3, a.once(self.notes, "minute", env=self.ahead(240)))
        words = ("together", "--prefer", "h1", "--among", "2")
        self.expect_runs(4, a.once(self.notes, *words), b.once(self.notes, *words, env=self.ahead(120)))
        b.offer("web")
        a.serve()
        b.serve()
        a.wait_for("web", b)

    def test_words_arrive_and_mistakes_are_named(self):
        a, b = self.lan(2)
        self.keep_for("hearsay/*", b)  # that is no obstacle
        words = ["a b", "", "--help", "[x,y]", "--", "$(id)", "--socket=", "status", "++"]
        done = a.host.command("once", "words", "--", "sh", "-c", 'printf "%s\n" "$@"; exit 9', "sh", *words)
        self.assertEqual((done.returncode, done.stdout.splitlines()), (9, words), done.stderr)
        until(lambda: [(row["state"], row["exit"]) for row in b.listed("duties")] == [("failed", 9)], "how it ended")
        self.assertRegex(b.host.command("duties").stdout, r"words +h1 +failed \(exit 9\)")
        slow = a.hearsay("once", "slow", "--", "sleep", "60")
        until(lambda: [row["state"] for row in b.listed("duties") if row["duty"] == "slow"] == ["running"], "it runs")
        slow.terminate()
        self.assertEqual(slow.wait(30), -signal.SIGTERM)
        killed = a.hearsay("once", "killed", "--", "sh", "-c", 'echo $$ >"$0"; exec sleep 60', self.notes)
        pid, = until(lambda: lines_of(self.notes), "it runs")
        killed.kill()
        until(lambda: not is_running(pid), "the command has ended with it")
        a.host.ask(op="network.leave")
        for words, code, said in ((["job", "--", "/no/such"], 127, "cannot run /no/such"), (["job"], 2, "COMMAND"),
                                  (["/bin/echo", "--", "x"], 2, "is not a valid name"),
                                  (["job", "--", "true"], 1, "network")):
            done = a.host.command("once", *words)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(said, done.stderr)


if __name__ == "__main__":
    main()
