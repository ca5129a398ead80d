"""What the five services have in common: their options, and folders of TOML files."""
import getpass
import json
import os
import pathlib
import re
import select
import socket
import subprocess
import time
import unittest

from support.background import Background, service_words, start_service, write_toml
from support.harness import Case
from support.host import BUILD
from support.waiting import PATIENCE, SLACK, eventually

PROGRAMS = {name: BUILD / folder / f"hearsay-{name}" for name, folder in (
    ("handlers", "handlers"), ("files", "files"), ("services", "services"), ("dns", "services"), ("web", "web"))}
VERSION = (pathlib.Path(__file__).resolve().parents[3] / "config/version.txt").read_text().strip()
EX_USAGE = 64


class Options(Case):
    def test_help_version_and_wrong_usage(self):
        for name, program in PROGRAMS.items():
            usage = f"Usage: hearsay-{name} "
            for word, code, text in (("-h", 0, usage), ("--help", 0, usage),
                                     ("--version", 0, f"hearsay-{name} {VERSION}\n"),
                                     ("--no-such", EX_USAGE, usage), ("stray", EX_USAGE, usage),
                                     ("--socket", EX_USAGE, usage)):
                with self.subTest(name, word=word):
                    done = subprocess.run([program, word], capture_output=True, text=True, timeout=PATIENCE * SLACK)
                    self.assertEqual(done.returncode, code)
                    self.assertIn(text, done.stderr if code else done.stdout)
                    self.assertEqual(done.stdout if code else done.stderr, "")

    def test_no_service_contains_the_command(self):
        self.assertTrue(b"N3CLI" in (BUILD / "client/hearsay").read_bytes(), "the mangled namespace of its parser")
        self.assertEqual([name for name, program in PROGRAMS.items() if b"N3CLI" in program.read_bytes()], [])

    def test_config_check_says_how_1M_is_read(self):
        host = self.daemon("alpha")
        for file in (write_toml(host.folder / "services.d/a.toml", port=80, interval="1M"),
                     write_toml(host.folder / "handlers.d/a.toml", "[[run]]",
                                from_=["@ops"], user="root", timeout="1M")):
            done = host.command("config", "check", str(file))
            self.assertEqual(done.returncode, 0)
            self.assertIn('"1M" is read as minutes', done.stderr)

    def test_the_socket_is_named_in_either_form(self):
        host = self.daemon("alpha")
        for name, words in (("handlers", service_words(host, "handlers")), ("files", [PROGRAMS["files"]]),
                            ("services", service_words(host, "services")),
                            ("web", [PROGRAMS["web"], "--listen", "127.0.0.1:0"])):
            for number, form in enumerate((["--socket={}"], ["--socket", "{}"])):
                with self.subTest(name, form=form), socket.socket(socket.AF_UNIX) as listener:
                    listener.bind(path := f"{self.folder}/{name}{number}")
                    listener.listen()
                    program = Background(self, *words, *(word.format(path) for word in form))
                    if name == "web":  # it connects when it is asked
                        program.wait_for("/\n")
                        port = int(re.search(r":(\d+)/", program.output())[1])
                        browser = self.enterContext(socket.create_connection(("127.0.0.1", port)))
                        browser.sendall(b"GET /state HTTP/1.1\r\nHost: localhost\r\n\r\n")
                    eventually(lambda: select.select([listener], [], [], 0)[0] or program.has_ended(), "a connection")
                    self.assertFalse(program.has_ended(), program.output())
                    program.process.kill()
                    program.wait()


class Folder:
    """A subclass has `kind`, write(name, version, **keys), shows_problem() and in_force(name), a version or None."""

    def setUp(self):
        super().setUp()
        self.a, = self.network_of("alpha")
        self.files = self.a.folder / f"{self.kind}.d"
        self.service, self.starts = None, 0

    def restart(self, **options):
        """The file `marker` changes with each start, which tells what the new process says from what the old said."""
        if self.service:
            self.service.stop()
        self.starts += 1
        self.write("marker", self.starts)
        self.service = start_service(self, self.a, self.kind, **options)
        self.wait_for_version("marker", self.starts)

    def wait_for_version(self, name, version):
        eventually(lambda: self.in_force(name) == version or self.service.has_ended() or time.sleep(0.2),
                   f"version {version} of {name}")  # the pause: each look starts a process
        self.assertFalse(self.service.has_ended(), self.service.output())

    def make_typo(self, **options):
        self.write("job", 1)
        self.restart(**options)
        self.write("job", 2)
        self.wait_for_version("job", 2)
        self.write("job", 3, intervall=1)
        self.service.wait_for("intervall")
        self.wait_for_version("job", 2)

    def test_the_last_good_version_survives_restarts(self):
        self.make_typo()
        for _ in range(2):
            self.restart()
            self.service.wait_for("intervall")
            eventually(self.shows_problem, "the command to show the problem")
            self.wait_for_version("job", 2)
        self.write("job", 4)
        self.wait_for_version("job", 4)
        eventually(lambda: not self.shows_problem(), "the problem to go")

    def test_a_deleted_file_does_not_come_back(self):
        for is_running in (True, False):
            with self.subTest(deleted_while_running=is_running):
                self.make_typo()
                if not is_running:
                    self.service.stop()
                (self.files / "job.toml").unlink()
                self.restart()
                self.assertIsNone(self.in_force("job"))
                self.write("job", 5, intervall=1)
                self.restart()
                self.assertIsNone(self.in_force("job"), "a new file has inherited the version of the deleted one")

    def test_a_named_pipe_is_reported_and_blocks_nothing(self):
        self.write("job", 1)
        os.mkfifo(self.files / "pipe.toml")
        self.restart()
        self.service.wait_for("pipe.toml: is a named pipe")
        self.wait_for_version("job", 1)

    def test_a_misnamed_file_is_logged(self):
        self.write("job", 1).rename(self.files / "job.toml.txt")
        self.restart()
        self.service.wait_for("job.toml.txt")
        self.assertRegex(self.service.output(), r"job\.toml\.txt.*does not end in \.toml")
        self.assertIsNone(self.in_force("job"))


class HandlersFolder(Folder, Case):
    kind = "handlers"

    def write(self, name, version, **keys):
        return write_toml(self.files / f"{name}.toml", "[[on]]", topic=name, from_=["*"], answer=True,
                          run=["/bin/echo", str(version)], user=getpass.getuser(), **keys)

    def in_force(self, name):
        with self.a.api() as api:
            api.call("ask", b"", topic=name)
            answer, payload = api.next_event("answer")
        return int(payload) if answer["status"] == "ok" else None

    def shows_problem(self):
        done = self.a.command("handlers", "--file", str(self.a.folder / "run/status"))
        return "intervall" in done.stdout + done.stderr


class ServicesFolder(Folder, Case):
    kind = "services"

    def write(self, name, version, **keys):
        return write_toml(self.files / f"{name}.toml", port=version, check=["true"], user=getpass.getuser(), **keys)

    def in_force(self, name):
        services = json.loads(self.a.command("services", "--json").stdout)["services"]
        return next((one["port"] for one in services if one["service"] == name and one["well"]), None)

    def shows_problem(self):
        done = self.a.command("services")
        return "job.toml has an error" in done.stdout + done.stderr

    def test_without_a_state_folder_the_last_good_version_lasts_until_a_restart(self):
        state = self.a.config_file / "state"  # below a file, where root cannot write either
        self.make_typo(state=state)
        self.restart(state=state)
        self.service.wait_for("intervall")
        self.assertIsNone(self.in_force("job"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
