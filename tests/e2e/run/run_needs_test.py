"""`hearsay run --needs` states the files of a command, and so does `needs` of the Python module."""
import base64
import unittest

from support.bad_days import come_back
from support.module_runs import ThroughModule
from support.orders import new_id, read_report, state_of
from support.runs_with_files import FilesAndRunsCase
from support.waiting import PATIENCE, eventually


class Scenarios:
    def test_only_the_stated_files_count_and_those_must_come(self):
        self.go_off()
        self.there.write_config(room="1MiB")
        self.share("x" * (2 << 20), name="image")
        self.share("step", name="step.sql")
        runs = [self.queue_run("--needs-nothing", *self.script("echo nothing >> $OUT")),
                self.queue_run("--needs", "build/step.sql", *self.install("step.sql")),
                self.queue_run("--needs", "step.sql", "--needs", "image", "true"),
                self.queue_run("--needs", "app.pkg", *self.install())]
        self.share("new")
        self.come_back()
        kept, = eventually(lambda: self.beta.call("kept", message=runs[1], payloads=True)["kept"], "the order")
        order = read_report(base64.b64decode(kept["payload_base64"]))
        self.assertEqual([(file["name"], len(file["hash"])) for file in order["files"]], [("step.sql", 64)])
        outcomes = [self.outcome(run) for run in runs]
        self.assertEqual(([status for status, _ in outcomes], self.written()),
                         (["ok", "ok", "failed", "failed"], ["nothing", "step"]))
        self.assertRegex(outcomes[2][1], "image: .*files.room")
        self.assertIn("app.pkg has been replaced", outcomes[3][1])

    def test_a_command_that_names_a_missing_file_does_not_start(self):
        self.go_off()
        self.there.write_config(room="1MiB")
        self.share("x" * (2 << 20), name="release")
        self.share("x" * (2 << 20), "--sealed", name="key", to=self.beta_key)
        runs = [self.queue_run(*self.script("echo removed >> $OUT; ls $FILES/release")),
                self.queue_run("ls", f"{self.there.folder}/key"),
                self.queue_run(*self.script("echo prerelease >> $OUT")),
                self.queue_run("--needs-nothing", *self.script("echo release >> $OUT"))]
        self.come_back()
        outcomes = [self.outcome(run) for run in runs]
        self.assertEqual(([status for status, _ in outcomes], self.written()),
                         (["failed", "failed", "ok", "ok"], ["prerelease", "release"]))
        self.assertRegex(outcomes[0][1], "release: .*files.room.*the command names that file.*--needs-nothing")
        self.assertRegex(outcomes[1][1], r"^(?!.*\bkey\b).*the command names that file")

    def test_a_share_names_each_queued_run_that_it_stops(self):
        def warnings_of(text, *runs):
            lines = self.share(text, "--no-wait").stderr.splitlines()
            return [["--needs-nothing" in line for line in lines if run in line] for run in runs]

        self.go_off()
        self.share("monday")
        runs = [self.queue_run(*words, "true") for words in ([], ["--needs", "app.pkg"], ["--needs-nothing"])]
        self.a.command("run", "--sealed", "--to", self.beta_key, "--later", "7d", "true")
        runs.append(self.last_run())
        come_back(self.a)  # the stated files are in the record
        self.assertEqual(warnings_of("monday", *runs), [[]] * 4)
        self.assertEqual(warnings_of("tuesday", *runs), [[True], [False], [], [True]])
        self.switch_on(self.beta)  # without hearsay-files, so it has the orders and cannot start them
        eventually(lambda: not self.a.call("kept", message=runs[0])["kept"][0]["waiting"], "beta to have the order")
        self.assertEqual(warnings_of("wednesday", runs[0]), [[True]])
        self.there.start()
        eventually(lambda: self.a.call("runs", run=runs[0])["runs"][0]["states"] == {"failed": 1}, "the run to fail")
        self.assertEqual(warnings_of("thursday", runs[0]), [[]])

    def test_it_warns_of_shares_that_do_not_fit_into_the_order(self):
        self.go_off()
        for number in range(17):
            self.share("text", name=f"file{number}")
        for words, is_warned in ((["x" * 40_000], True), ([], False)):
            done = self.a.command("run", "--to", "beta", "--later", "7d", "true", *words)
            self.assertEqual("no room for the oldest 2 of" in done.stderr, is_warned, done.stderr)

    def test_a_direct_run_waits_for_a_file_that_is_moving_and_for_no_other(self):
        self.there.configure(rate="64KiB")
        self.share("x" * (1 << 20) + " end", "--no-wait")
        run = self.begin("--needs", "app.pkg", *self.script(f"tail -c 4 {self.there.folder}/app.pkg >> $OUT"))
        eventually(lambda: self.recorded() == {"beta": "running"}, "beta to be told to start")
        self.there.configure(rate=0)
        self.assertEqual((run.wait(PATIENCE), self.written()), (0, ["end"]))
        self.there.kill()
        self.share("new", "--no-wait")
        self.assertEqual(self.states("--to", "beta", "--needs", "app.pkg", "true"), (1, {"beta": "failed"}))


class Command(Scenarios, FilesAndRunsCase):
    def test_no_other_version_lands_while_the_command_runs(self):
        run = self.begin("--later", "7d", "--needs", "app.pkg",
                         *self.script(f"echo begun >> $OUT; gate; cat {self.there.folder}/app.pkg >> $OUT"))
        eventually(self.written, "the command")
        self.share("new", "--no-wait")
        self.there.wait_for("app.pkg", "coming")
        self.assertEqual(self.share("other", name="other").returncode, 0)
        self.open_gate()
        self.assertEqual((run.wait(PATIENCE), self.written()), (0, ["begun", "old"]))
        self.there.wait_for("app.pkg")
        (self.there.folder / "app.pkg").write_text("edited here\n")
        self.assertIn("app.pkg was changed on this host", self.on_web("--needs", "app.pkg", "true").stdout)

    def test_a_sealed_file_is_needed_by_its_id_alone(self):
        self.share("secret", "--sealed", name="tls.key", to=self.beta_key)
        for word in ("tls.key", self.here.file("tls.key")["message"]):
            self.assertEqual(self.on_web("--later", "7d", "--needs", word, "true").returncode, 0)
        for kept in self.a.call("kept", topics=["hearsay/run"], payloads=True)["kept"]:
            file, = read_report(base64.b64decode(kept["payload_base64"]))["files"]
            self.assertEqual(file.keys(), {"id", "created", "to", "need"})

    def test_what_cannot_be_checked_runs_nothing(self):
        self.share("mine", name="local", to="alpha")
        for words, code, text in ((["--needs", "app.pgk"], 1, "this host does not offer"),
                                  (["--needs", "local"], 1, "local is not shared with this host"),
                                  (["--needs", ""], 2, "is empty"),
                                  (["--needs", "app.pkg", "--needs-nothing"], 2, "--needs-nothing")):
            done = self.on_web(*words, *self.script("echo ran >> $OUT"))
            self.assertEqual((done.returncode, text in done.stdout + done.stderr), (code, True), done)
        # A target that ignored the count of another step would run these with any version.
        for step, head in (("start", {"needs": 1, "files": [{"id": "1"}]}), ("needs", {"needs": 1})):
            report = self.ask(step, new_id(), *self.script("echo ran >> $OUT"), **head)
            self.assertEqual(state_of(report), ("failed", "bad_order"))
        self.assertEqual(self.written(), [])


class Module(ThroughModule, Scenarios, FilesAndRunsCase):
    pass


if __name__ == "__main__":
    unittest.main(verbosity=2)
