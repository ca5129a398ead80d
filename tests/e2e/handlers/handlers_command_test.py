"""What the command of a handler finds around it, and what `config check` says of its file."""
import os
import pathlib
import signal
import subprocess
import unittest

from support import machine
from support.handlers import HandlersCase
from support.waiting import PATIENCE, eventually

GOOD = '[[on]]\ntopic = "t"\nfrom = ["ci"]\nrun = ["/bin/true"]\nuser = "root"\n'
UNIT = pathlib.Path(__file__).resolve().parents[3] / "packaging/debian/hearsay.hearsay-handlers.service"


class Commands(HandlersCase):
    def setUp(self):
        super().setUp()
        self.a, self.handlers = self.alone()

    def run_once(self):
        self.handlers.start()
        self.a.call("publish", b"x", topic="t")

    def check(self, text, name="job.toml"):
        (self.handlers.files / name).write_text(text)
        return self.a.command("config", "check", str(self.handlers.files / name))

    def test_config_check_reads_the_folders_beside_a_main_file_and_a_draft_of_either_kind(self):
        folder = self.a.folder / "staged"
        for kind, below, good in (("handlers", "handlers.d", '[[run]]\nfrom = ["@ops"]\nuser = "nobody"\n'),
                                  ("service", "services.d", "port = 80\n")):
            (folder / below).mkdir(parents=True)
            (folder / "hearsay.toml").touch()
            for text, code in ((good + "prot = 1\n", 1), (good, 0)):
                for file in (folder / below / "one.toml", folder / "source"):
                    file.write_text(text)
                for words in ([f"{folder}/hearsay.toml"], ["--as", kind, f"{folder}/source"]):
                    done = self.a.command("config", "check", *words)
                    self.assertEqual(done.returncode, code, done)

    def test_config_check_judges_a_checkout_by_its_text_and_not_by_its_modes(self):
        folder = self.a.folder / "checkout"
        for name, text in (("hearsay.toml", ""), ("handlers.d/run.toml", '[[run]]\nfrom = ["@ops"]\nuser = "nobody"\n'),
                           ("services.d/web.toml", "port = 80\n")):
            file = folder / name
            file.parent.mkdir(parents=True, exist_ok=True)
            for typo, code in (("prot = 1\n", 1), ("", 0)):
                file.write_text(text + typo)
                file.chmod(0o666)
                done = self.a.command("config", "check", f"{folder}/hearsay.toml")
                self.assertEqual(done.returncode, code, done)
        self.assertEqual(self.a.command("config", "check", f"{folder}/handlers.d").returncode, 1)

    def test_it_reaches_the_processes_of_the_host_and_leaves_none_of_its_own(self):
        server = subprocess.Popen(["sleep", "60"])
        self.addCleanup(server.kill)
        self.handlers.write("job", "setsid sh -c 'sleep 60 & echo $! > $0; wait' $OUT &\n"
                                   f"until [ -s $OUT ]; do sleep 0.05; done; kill -HUP {server.pid}")
        self.run_once()
        self.assertEqual(server.wait(PATIENCE), -signal.SIGHUP)
        eventually(lambda: not os.path.exists(f"/proc/{self.handlers.lines()[0]}"), "what it left to end")

    def test_the_unit_gives_commands_no_mounts_of_their_own(self):
        self.assertNotRegex(UNIT.read_text(), r"(?m)^(Protect|Private|ReadOnly|ReadWrite|Inaccessible|Bind)")

    @machine.needs(machine.OTHER_USERS)
    def test_any_user_may_open_its_input_and_outputs(self):
        self.handlers.write_file("job", '[[on]]\ntopic = "t"\nfrom = ["*"]\nuser = "nobody"\n'
                                        'run = ["/bin/sh", "-c", "echo $(id -un; cat /dev/stdin) > /dev/stderr"]\n')
        self.run_once()
        eventually(lambda: "job.toml: nobody x" in self.handlers.log, "its line")

    def test_it_tells_a_question_from_a_message(self):
        self.handlers.write("job", "echo $HEARSAY_KIND >> $OUT", "answer = true")
        self.run_once()
        eventually(self.handlers.lines, "the message")
        eventually(lambda: self.a.command("ask", "t").returncode == 0, "an answer")
        self.assertEqual(self.handlers.lines(), ["message", "question"])

    def test_what_can_never_work_is_a_mistake_with_what_to_write(self):
        for old, new, advice in (
                ('"ci"', '"role=web"', 'is written "@web"'),
                ('"ci"', '"ci "', 'write "ci"'),
                ('"ci"', '"ci, db"', 'write ["ci", "db"]'),
                ('"ci"', '"web*"', "the only pattern allowed"),
                ('"ci"', '"@Ops"', 'write "@ops"'),
                ('"t"', '"t "', 'write "t"'),
                ('"t"', '"orders.>"', "as in 'orders.*'"),
                ('true"', 'true", ">", "log"', "gets > literally"),
                ('"t"', "\u201ct\u201d", 'not curly ones: topic = "t";'),
                ('["/bin/true"]', '"~/bin/x"', 'run = ["/home/USER/bin/x"]'),
                ('["/bin/true"]', '["~/bin/x"]', 'run = ["/home/USER/bin/x"]'),
                ('["/bin/true"]', '"/bin/ls | wc"', 'run = ["/bin/sh", "-c", "/bin/ls | wc"]')):
            with self.subTest(new):
                checked = self.check(GOOD.replace(old, new))
                self.assertIn(advice, checked.stderr)
                self.assertEqual(checked.returncode, 1)
        self.assertIn("needs its own quotes", self.check(GOOD.replace("true", "true -x")).stderr)
        self.assertEqual(self.check(GOOD.replace('"ci"', '"Ci.lan", "ci#k3nq", "@ops", "*"')).stderr, "")

    def test_a_file_goes_on_working_beside_a_word_that_matches_nobody(self):
        self.handlers.write("job", "cat >> $OUT", publisher='role=web", "alpha')
        self.run_once()
        eventually(self.handlers.lines, "the run")
        self.assertIn('"role=web" matches no host', self.handlers.log)

    def test_a_file_that_is_not_read_is_named(self):
        told = "deploy.conf: not read, as its name does not end in .toml"
        self.assertIn(told, self.check(GOOD, "deploy.conf").stderr)
        (self.handlers.files / "deploy.toml~").touch()
        self.assertEqual(self.a.command("config", "check", str(self.handlers.files)).stderr,
                         f"warning: {self.handlers.files}/{told}\n")
        self.handlers.begin()
        eventually(lambda: told in self.handlers.log, "the service to say it")

    def test_a_script_that_cannot_start_is_explained_before_and_when_it_fails(self):
        flaws = {b"#!/bin/sh\r\ntrue\r\n": "Windows line ends", b"true\n": "as #!/bin/sh",
                 b"\xef\xbb\xbf#!/bin/sh\n": "byte order mark",
                 b"#!/no/python -u\n": "/no/python, which does not exist"}
        for number, (text, told) in enumerate(flaws.items()):
            self.handlers.write(str(number), "")
            script = self.a.folder / f"{number}.sh"
            script.write_bytes(text)
            self.assertIn(told, self.a.command("config", "check", f"{self.handlers.files}/{number}.toml").stderr)
            self.assertIn(told, self.a.command("answer", "t", "--exec", str(script)).stderr)
        self.run_once()
        eventually(lambda: all(told in self.handlers.log for told in flaws.values()), "the log to explain each")


if __name__ == "__main__":
    unittest.main(verbosity=2)
