"""A queued command runs with the versions that its sender had shared with the host, and with no others."""
import json
import time
import unittest

from support.orders import new_id, state_of
from support.runs_with_files import FilesAndRunsCase
from support.waiting import eventually

LARGE = "x" * (2 << 20)


class AfterShare(FilesAndRunsCase):
    def setUp(self):
        super().setUp()
        self.go_off()

    def test_it_says_what_it_waits_for_and_holds_up_only_the_later_orders_of_its_sender(self):
        self.share("new")
        run = self.queue_run(*self.install())
        behind = self.queue_run(*self.script("echo behind >> $OUT"))
        self.here.kill()
        self.switch_on(self.beta)
        eventually(lambda: state_of(self.ask("look", run)) == ("new", "files"), "the order to wait")
        done = self.a.command("run", "--results", run)
        self.assertEqual((done.returncode, done.stdout), (1, "waits for a file: beta\n"))
        self.assertIn("beta: waits for the share app.pkg: hearsay-files is not running", done.stderr)
        result = json.loads(self.a.command("run", "--json", "--results", behind).stdout.splitlines()[0])
        self.assertEqual((result["status"], result["cause"]), ("later", "files"))
        self.assertIn(f"is behind run {run}, which waits for the share app.pkg", result["why"])

        self.a.call("network.role", member="beta", name="ops")
        eventually(lambda: all(one["roles"] for one in self.beta.call("network.rules")["hosts"]), "the role")
        other = self.queue("echo other >> $OUT", by=self.beta)
        self.assertEqual(self.kept_report(other, at=self.beta)["status"], "ok")
        self.there.start()
        self.there.wait_for("app.pkg", "coming")
        self.assertEqual((self.finish("start", "true", run=new_id())["status"], self.written()), ("ok", ["other"]))
        self.here.start()
        self.assertEqual((self.kept_report(behind)["status"], self.written()), ("ok", ["other", "new", "behind"]))

    def test_no_command_gets_the_version_of_a_later_one(self):
        runs = {}
        for name, words in (("plain.sql", ()), ("sealed.sql", ("--sealed",))):
            for step in ("one", "two"):
                done = self.share(f"{name}:{step}", *words, name=name, to=self.beta_key)
                runs[name, step] = self.queue_run(*self.install(name))
            self.assertIn(f"run {runs[name, 'one']} may have been queued with another version of {name}",
                          done.stderr)
        self.come_back()
        for (name, step), run in runs.items():
            status, why = self.outcome(run)
            self.assertEqual((status, "replaced by another version" in why),
                             ("failed", True) if step == "one" else ("ok", False), why)
            self.assertNotIn("sealed.sql", why)
        self.assertEqual(self.written(), ["plain.sql:two", "sealed.sql:two"])
        self.assertEqual(self.states("--results", runs["plain.sql", "one"]), (1, {"beta": "failed"}))

    def test_the_same_content_may_be_shared_again_but_no_other_over_the_one_that_is_there(self):
        with_old = self.queue_run(*self.install())
        self.share("new")
        self.share("secret", "--sealed", name="key", to=self.beta_key)
        with_new = self.queue_run(*self.install())
        self.assertNotIn(with_new, self.share("new").stderr)
        self.assertNotIn(with_new, self.share("secret", "--sealed", name="key", to=self.beta_key).stderr)
        self.come_back()
        self.assertEqual((self.outcome(with_old)[0], self.outcome(with_new)[0], self.written()),
                         ("failed", "ok", ["new"]))

    def test_of_two_offers_that_stand_for_the_host_only_the_newer_counts(self):
        self.share("for all", to="*")
        self.share("new")
        run = self.queue_run(*self.install())
        self.assertNotIn(run, self.share("new").stderr)
        self.come_back()
        self.assertEqual((self.outcome(run), self.written()), (("ok", ""), ["new"]))

    def test_it_fails_if_its_version_cannot_come_and_the_host_has_another(self):
        self.share("withdrawn")
        run = self.queue_run(*self.install())
        self.here.do("withdraw", self.here.file("app.pkg")["message"])
        self.come_back()
        self.assertEqual(state_of(self.kept_report(run)), ("failed", "files"))
        self.assertIn("app.pkg has expired or was withdrawn", self.a.command("run", "--results", run).stdout)

        self.there.configure(room="1MiB")
        self.share(LARGE)
        done = self.a.command("run", "--to", "beta", "--later", "7d", *self.script("echo ran >> $OUT"))
        self.assertRegex(done.stdout, "beta: not begun: .*files.room.*hearsay withdraw")
        self.assertEqual((done.returncode, self.written()), (1, []))

    def test_a_file_that_cannot_come_and_that_the_host_never_had_stops_nothing(self):
        self.there.write_config(room="1MiB")
        before = self.queue_run(*self.install())
        self.share(LARGE, name="image")
        self.share("gone", name="withdrawn")
        after = self.queue_run(*self.install())
        self.here.do("withdraw", self.here.file("withdrawn")["message"])
        self.switch_on(self.beta)
        self.assertEqual(self.outcome(before), ("ok", ""))  # without hearsay-files
        self.there.start()
        self.assertEqual((self.outcome(after), self.written()), (("ok", ""), ["old", "old"]))

    def test_it_waits_neither_for_what_has_arrived_nor_for_what_had_expired(self):
        self.share("other", "--lifetime", "1s", name="other")
        time.sleep(1)
        run = self.queue_run(*self.install())
        self.switch_on(self.beta)  # without hearsay-files
        self.assertEqual((self.kept_report(run)["status"], self.written()), ("ok", ["old"]))

    def listed(self):
        """The newest offer, as a stored order without hashes lists it."""
        offer = self.a.call("kept", topics=["hearsay/files"])["kept"][-1]
        return [{"id": offer["id"], "name": "app.pkg", "created": offer["created"], "to": offer["to"]}]

    def test_an_order_without_hashes_takes_the_same_content_under_a_later_offer(self):
        runs = []
        for text in ("one", "two", "two", "two"):
            warnings = self.share(text).stderr
            runs.append(self.queue(f"cat {self.there.folder}/app.pkg >> $OUT", files=self.listed()))
        self.assertEqual([run in warnings for run in runs], [True, False, False, False])
        self.come_back()
        self.assertEqual(([self.outcome(run)[0] for run in runs], self.written()),
                         (["failed", "ok", "ok", "ok"], ["two"] * 3))

    def test_stored_orders_may_have_no_hashes_or_no_list(self):
        install = f"cat {self.there.folder}/app.pkg >> $OUT"
        self.share("one")
        runs = [self.queue(install, files=self.listed())]
        self.share("two")
        runs += [self.queue(install), self.queue(install, files=self.listed())]
        self.come_back()
        self.assertEqual(([self.outcome(run)[0] for run in runs], self.written()),
                         (["failed", "ok", "ok"], ["two", "two"]))

    def test_a_host_that_takes_no_files_waits_for_none(self):
        self.share("new")
        run = self.queue_run(*self.install())
        (self.beta.folder / "conf.d/files.toml").unlink()
        self.switch_on(self.beta)
        self.assertEqual(self.kept_report(run)["status"], "ok")


if __name__ == "__main__":
    unittest.main(verbosity=2)
