#!/usr/bin/env python3
"""`hearsay hold`: one host runs the command, and then the next."""
from support.holding import IN_ORDER, Holding
from support.serving import is_running, lines_of, main, until


class Hold(Holding):
    def test_it_goes_to_the_next_and_back_to_the_preferred(self):
        a, b, c = self.lan(3)
        first, _, _ = self.hold_everywhere(*IN_ORDER)
        self.assertNotIn("no such host", a.said())
        self.assertEqual([(row["label"], row["state"]) for row in a.listed("duties")],
                         [("h1", "holds"), ("h2", "waits"), ("h3", "waits")])
        first.terminate()
        self.expect("+h1 -h1 +h2")
        self.assertEqual(first.wait(30), 0)
        b.kill()
        self.expect("+h1 -h1 +h2 +h3")
        a.hold(self.notes, *IN_ORDER, "--prefer", "h33")
        self.expect("+h1 -h1 +h2 +h3 -h3 +h1")
        self.assertIn("--prefer h33: no such host", a.said())
        self.assertIn("h1 is preferred", c.said())
        a.host.stop()
        until(lambda: sorted(lines_of(self.notes)[6:]) == ["+h3", "-h1"], "a goodbye hands it on")

    def test_all_start_at_once_with_one_name_and_twice_on_a_host(self):
        machines = self.lan(4, starts=False, node={"name": "twin"})
        for machine in machines * 2:
            machine.hold(self.notes)
        self.lab.start_all()
        until(lambda: sum(m.said().count("holds it") for m in machines) >= 8 and lines_of(self.notes), "all know")
        self.assertEqual(len(lines_of(self.notes)), 1)

    def test_the_command_ends_in_every_case(self):
        a, _ = self.lan(2)
        self.assertEqual(a.hearsay("hold", "job", "--", "sh", "-c", "exit 7").wait(30), 7)
        for count, end in enumerate(("terminate", "kill"), 1):
            holder = a.hearsay("hold", "job", "--grace", "300ms", "--", "sh", "-c",
                               "trap '' TERM; sleep 900 & echo $! >>$0; wait", self.notes)
            until(lambda: len(lines_of(self.notes)) == count, "it runs")
            getattr(holder, end)()
            until(lambda: not is_running(lines_of(self.notes)[-1]), "what it has started has ended")
        self.assertIn("did not stop in time", a.said())

    def test_a_preferred_host_that_keeps_failing_backs_off(self):
        a, b = self.lan(2)
        b.hold(self.notes, *IN_ORDER)
        self.expect("+h2")
        failing = ("hold", "job", *IN_ORDER, "--", "false")
        for count in (1, 2):
            self.assertEqual(a.hearsay(*failing).wait(60), 1)
            self.expect("+h2" + " -h2 +h2" * count)
        third = a.hearsay(*failing)
        until(lambda: "--prefer is suspended for 30s" in a.said(), "h1 backs off")
        until(lambda: b.values("duty/job").get("h1", {}).get("preference") == 0, "h2 knows it")
        self.assertEqual((third.poll(), len(lines_of(self.notes))), (None, 5))
        self.assertEqual(a.host.command("unset", "duty/job/tries").returncode, 0)
        self.assertEqual(third.wait(60), 1)

    def test_a_rule_takes_it_away(self):
        a, b = self.lan(2)
        self.hold_everywhere(*IN_ORDER)
        self.keep_for("duty/job*", b)
        until(lambda: sorted(lines_of(self.notes)) == ["+h1", "+h2", "-h1"], "it goes to who may")
        self.assertIn("an ACL restricts duty/job", a.said())


if __name__ == "__main__":
    main()
