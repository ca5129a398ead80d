"""A queued command waits for the files that its sender has shared with the host."""
import pathlib
import time
import unittest

from support.orders import OrdersCase, new_id, state_of
from support.sharing import FileHost
from support.waiting import eventually


class AfterShare(OrdersCase):
    def setUp(self):
        super().setUp()
        self.beta, = self.hosts("beta")
        self.here, self.there = FileHost(self.a), FileHost(self.beta)
        for host in (self.here, self.there):
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        self.beta_key = self.beta.call("key")["node"]
        self.share("old")
        self.there.kill()
        self.switch_off(self.beta)

    def share(self, text, *words, to="beta"):
        original = pathlib.Path(self.folder, "app.pkg")
        original.write_text(text + "\n")
        self.here.run("share", original, "--to", to, *words)

    def queue_install(self):
        states = self.states("--to", "beta", "--later", "7d", *self.script(f"cat {self.there.folder}/app.pkg >> $OUT"))
        self.assertEqual(states, (1, {"beta": "later"}))
        return self.last_run()

    def test_it_waits_for_the_service_and_for_the_sender_and_takes_a_replacement(self):
        self.share("new")
        run = self.queue_install()
        self.share("newer")
        eventually(lambda: self.here.file("app.pkg").items() >= {"state": "whole", "bytes": 6}.items(), "its copy")
        self.here.kill()
        self.switch_on(self.beta)
        eventually(lambda: state_of(self.ask("look", run)) == ("new", "files"), "the order to wait")
        self.assertEqual(self.states("--results", run), (1, {"beta": "later"}))
        self.there.start()
        self.there.wait_for("app.pkg", "coming")
        self.assertEqual((self.finish("start", "true", run=new_id())["status"], self.written()), ("ok", []))
        self.here.start()
        self.assertEqual((self.kept_report(run)["status"], self.written()), ("ok", ["newer"]))

    def test_it_fails_if_the_offer_has_ended_or_the_file_does_not_fit(self):
        self.share("withdrawn")
        run = self.queue_install()
        self.here.do("withdraw", self.here.file("app.pkg")["message"])
        self.switch_on(self.beta)
        self.there.start()
        self.assertEqual(state_of(self.kept_report(run)), ("failed", "files"))
        self.assertIn("app.pkg has expired or was withdrawn", self.a.command("run", "--results", run).stdout)

        self.there.configure(room="1MiB")
        self.share("x" * (2 << 20))
        done = self.a.command("run", "--to", "beta", "--later", "7d", *self.script("echo ran >> $OUT"))
        self.assertRegex(done.stdout, "beta: not begun: .*files.room.*hearsay withdraw")
        self.assertEqual((done.returncode, self.written()), (1, []))

    def test_it_waits_neither_for_what_has_arrived_nor_for_what_had_expired(self):
        self.here.run("share", self.here.folder / "app.pkg", "--as", "other", "--to", "beta", "--lifetime", "1s")
        time.sleep(1)
        run = self.queue_install()
        self.switch_on(self.beta)  # without hearsay-files
        self.assertEqual((self.kept_report(run)["status"], self.written()), ("ok", ["old"]))

    def test_it_takes_the_replacement_of_a_sealed_file(self):
        self.share("new", "--sealed", to=self.beta_key)
        run = self.queue_install()
        self.share("newer", "--sealed", to=self.beta_key)
        self.switch_on(self.beta)
        self.there.start()
        self.assertEqual((self.kept_report(run)["status"], self.written()), ("ok", ["newer"]))

    def test_a_host_that_takes_no_files_waits_for_none(self):
        self.share("new")
        run = self.queue_install()
        (self.beta.folder / "conf.d/files.toml").unlink()
        self.switch_on(self.beta)
        self.assertEqual(self.kept_report(run)["status"], "ok")


if __name__ == "__main__":
    unittest.main(verbosity=2)
