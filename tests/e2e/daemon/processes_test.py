"""The same scripts, given to everything that starts a process."""
import contextlib
import fcntl
import getpass
import itertools
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import threading
import unittest

from support.background import Background, start_service, write_toml
from support.harness import Case
from support.waiting import PATIENCE, SLACK, becomes_true, eventually

USER = getpass.getuser()
STARTERS = ("handler", "run", "subscribe", "answer", "while-running", "once", "hold", "check")
SCRIPT = "#!/bin/sh\nexit 7\n"
# name: content, mode, explanation, the exit code of a shell
FLAWS = {
    "crlf": (SCRIPT.replace("\n", "\r\n").encode(), 0o755, "it has Windows line ends: sed -i", 127),
    "bom": (SCRIPT.encode("utf-8-sig"), 0o755, "it begins with a byte order mark: sed -i", 126),
    "utf16": (SCRIPT.encode("utf-16"), 0o755, "it is saved as UTF-16; save it as UTF-8", 126),
    "no-interpreter": (b"#!/no/such\n", 0o755, "its first line names /no/such, which does not exist", 127),
    "no-x-bit": (SCRIPT.encode(), 0o644, "Permission denied", 126),
    "missing-program": (None, 0, "No such file", 127),
    "no-shebang": (b"exit 7\n", 0o755, "its first line must name an interpreter, such as #!/bin/sh", 126),
}
OWN_EXIT_CODE = {"subscribe": 1, "answer": 2, "once": 127, "hold": 127}  # for any flaw
SHELL_FALLBACK = {("check", "path"), ("check", "PATH"), ("run", "PATH")}
DESCENDANTS = {
    "child": "{} &",
    "own-group": "timeout 1h {} &",
    "orphan": "(timeout 1h {} &)",
    "ignores-sigterm": "timeout 1h env --ignore-signal=TERM {} &",
    "setsid": "setsid {} &",
}


class Job:
    """One command under one starter. `program` is the verb, or the service that logs it under `name`."""

    def __init__(self, program, name=""):
        self.program, self.name = program, name

    def output(self):
        return "\n".join(line for line in self.program.output().splitlines() if self.name in line)

    def exit_code(self):
        """The one that is reported for the command, or else that of the verb."""
        def reported():
            return re.search(r"(?:ended with|: exit) (\d+)", self.output())
        eventually(lambda: reported() or self.program.has_ended(), "the command to end")
        return int(reported()[1]) if reported() else self.program.wait()


class Processes(Case):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.network_of("alpha", "beta")  # a host without a link waits longer for a duty
        self.top = pathlib.Path(self.folder)
        self.names = (f"job{number:03}" for number in itertools.count())
        self.services = {}
        # Workers wait for this lock, so none outlives the test, however that ends.
        self.gate = self.enterContext((self.top / "gate").open("w"))
        fcntl.flock(self.gate, fcntl.LOCK_EX)
        self.worker = self.script("worker", f"echo $$ > {self.top}/$1.pid; exec flock -s 9 9< {self.top}/gate")
        write_toml(self.a.folder / "handlers.d/run.toml", "[[run]]", from_=[self.a.call("key")["node"]], user=USER)

    def script(self, name, text):
        return self.file(name, f"#!/bin/sh\n{text}\n".encode(), 0o755)

    def file(self, name, content, mode):
        if content is not None:
            (self.top / name).write_bytes(content)
            (self.top / name).chmod(mode)
        return str(self.top / name)

    def service(self, kind, *options, wrapper=()):
        if kind not in self.services:
            self.services[kind] = start_service(self, self.a, kind, *options, wrapper=wrapper)
            if kind == "handlers":
                eventually(lambda: self.run_true() == 0, "hearsay-handlers to take orders")
        return self.services[kind]

    def run_true(self):
        return self.a.command("run", "--to=alpha", "true").returncode

    def handler_status(self, name):
        file = self.a.folder / "run/status"
        handlers = json.loads(file.read_text())["handlers"] if file.exists() else []
        return next((one for one in handlers if one["topic"] == name), None)

    def start(self, starter, *words, timeout=600, wrapper=(), user=USER):
        name, limit = next(self.names), f"{timeout}s"
        if starter == "check":
            write_toml(self.a.folder / f"services.d/{name}.toml",
                       port=80, check=words, user=user, interval="1h", timeout=limit)
            return Job(self.service("services"), name)
        if starter == "handler":
            service = self.service("handlers")
            write_toml(self.a.folder / f"handlers.d/{name}.toml", "[[on]]",
                       topic=name, from_=["*"], run=words, user=user, timeout=limit, retry=False)
            eventually(lambda: self.handler_status(name), "the handler to be read")
            self.a.call("publish", b"", topic=name)
            return Job(service, name)
        if starter == "run":
            self.service("handlers")
        verb = Background(self, *wrapper, *self.a.command_line(*{
            "run": ["run", "--to=alpha", "--timeout", limit, "--", *words],
            "subscribe": ["subscribe", name, "--since=1h", "--count=1", "--exec-timeout", limit,
                          "--exec", shlex.join(words)],
            "answer": ["answer", name, "--drain-timeout=0", "--exec", *words],
            "while-running": ["set", name, "x", "--while-running", *words],
            "once": ["once", name, "--", *words],
            "hold": ["hold", name, "--grace=1s", "--", *words]}[starter]))
        if starter == "subscribe":
            self.a.call("publish", b"", topic=name, lifetime=600)
        if starter == "answer":
            threading.Thread(target=self.ask_until_taken, args=(verb, name, timeout), daemon=True).start()
        return Job(verb)

    def ask_until_taken(self, verb, topic, timeout):
        def is_taken():
            api.call("ask", b"", topic=topic, timeout=timeout, to=["alpha"])
            return api.next_event("answer")[0]["status"] != "nobody"
        with contextlib.suppress(OSError), self.a.api() as api:  # the test may end before an answer comes
            eventually(lambda: verb.has_ended() or is_taken(), "`answer` to listen")

    def pid(self, worker):
        file = self.top / f"{worker}.pid"
        return int(eventually(lambda: file.exists() and file.read_text(), f"the worker {worker} to start"))

    def is_alive(self, worker):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return ") Z " not in pathlib.Path(f"/proc/{self.pid(worker)}/stat").read_text()
        return False

    # ---- starting

    def check_flaws(self, starters, lookup, **options):
        jobs = {}
        for flaw, (content, mode, *_) in FLAWS.items():
            path = self.file(flaw, content, mode)
            jobs |= {(flaw, one): self.start(one, path if lookup == "path" else flaw, **options) for one in starters}
        for (flaw, starter), job in jobs.items():
            with self.subTest(flaw=flaw, starter=starter):
                *_, explanation, expected = FLAWS[flaw]
                code = job.exit_code()
                if flaw in ("no-shebang", "bom", "utf16") and (starter, lookup) in SHELL_FALLBACK:
                    self.assertEqual(explanation in job.output(), flaw != "no-shebang", job.output())
                    self.assertIn(code, (7, 126) if flaw == "utf16" else (7,))  # as /bin/sh reads it
                    continue
                self.assertRegex(job.output(), f"cannot run \\S*{flaw}: {explanation}", f"exit code {code}")
                self.assertEqual(code, OWN_EXIT_CODE.get(starter, expected))

    def own_environment(self):
        return ["env", f"PATH={self.top}:/usr/bin:/bin", f"HOME={self.top}", f"XDG_RUNTIME_DIR={self.top}"]

    def test_a_script_that_cannot_start_is_explained(self):
        self.check_flaws(STARTERS, "path")

    def test_it_is_explained_when_found_through_path(self):
        """A handler names its program by an absolute path; `run` keeps the service's PATH under --user only."""
        self.service("handlers", "--user", wrapper=self.own_environment())
        self.check_flaws(STARTERS[1:-1], "PATH", wrapper=self.own_environment())

    def test_it_is_explained_when_a_check_finds_it_through_path(self):
        """A check keeps the service's PATH only if that is not root's."""
        not_root = ["unshare", "--map-user=1000"] if os.geteuid() == 0 else []
        if subprocess.run([*not_root, "true"]).returncode != 0:
            self.skipTest("no user namespaces")
        self.service("services", wrapper=[*not_root, *self.own_environment()])
        self.check_flaws(["check"], "PATH", user=None)

    def test_the_exit_code_arrives(self):
        script = self.script("seven", "exit 7")
        for starter, job in {one: self.start(one, script) for one in STARTERS}.items():
            with self.subTest(starter):
                self.assertEqual(job.exit_code(), 7)
                if starter in ("while-running", "once", "hold"):
                    self.assertEqual(job.program.wait(), 7)

    def test_inherited_descriptors_stay_open(self):
        script = self.script("read", "cat /dev/fd/3 /dev/fd/63 >&2; exit 7")
        shell = ["bash", "-c", 'exec 3< <(echo low); exec "$@" 63<<< high', "bash"]
        for starter, job in {one: self.start(one, script, wrapper=shell) for one in STARTERS[2:-1]}.items():
            with self.subTest(starter):
                self.assertEqual(job.exit_code(), 7)
                self.assertIn("low\nhigh", job.output())

    def test_a_command_can_end_its_listener_by_the_parent_pid(self):
        script = self.script("quit", f"/bin/kill $PPID; exec {self.worker} $1")
        for starter in ("subscribe", "answer"):
            with self.subTest(starter):
                self.assertEqual(self.start(starter, script, starter).program.wait(), 128 + signal.SIGTERM)

    def test_config_check_warns_of_what_cannot_start(self):
        crlf = self.file("crlf", *FLAWS["crlf"][:2])
        for program, user, warning in (("/bin/true", USER, ""),
                                       ("/bin/true", "nosuch", "there is no user nosuch"),
                                       ("/no/such", USER, "there is no program /no/such"),
                                       ("/bin/true -q", USER, "needs its own quotes"),
                                       ("pg_isready -q", USER, "pg_isready"),
                                       ("true", USER, ""),
                                       (crlf, USER, "it has Windows line ends")):
            for file in (write_toml(self.top / "services.d/job.toml", port=80, check=[program], user=user),
                         write_toml(self.top / "handlers.d/job.toml", "[[on]]",
                                    topic="t", from_=["alpha"], run=[program], user=user)):
                with self.subTest(file.parent.name, program=program, user=user):
                    done = self.a.command("config", "check", str(file))
                    is_error = file.parent.name == "handlers.d" and not program.startswith("/")
                    self.assertIn(warning, done.stdout + done.stderr)
                    self.assertEqual(done.returncode, int(is_error))
                    if not is_error:
                        self.assertEqual("warning" in done.stdout + done.stderr, bool(warning))

    # ---- ending

    def start_trees(self, starters, then="wait", **options):
        """Each command has one descendant of every kind."""
        lines = [form.format(f"{self.worker} $1-{kind}") for kind, form in DESCENDANTS.items()]
        lines += [f"until [ -s {self.top}/$1-{kind}.pid ]; do sleep 0.1; done" for kind in DESCENDANTS]
        script = self.script("tree", "\n".join([*lines, then]))
        jobs = {starter: self.start(starter, script, starter, **options) for starter in starters}
        for starter, kind in itertools.product(starters, DESCENDANTS):
            self.pid(f"{starter}-{kind}")
        return jobs

    def assert_descendants_end(self, starters, spared=("once", "while-running")):
        lives = {f"{starter}-{kind}": starter in spared or kind == "setsid" and starter not in ("handler", "run")
                 for starter in starters for kind in DESCENDANTS}
        becomes_true(lambda: not any(self.is_alive(one) for one in lives if not lives[one]), PATIENCE * SLACK)
        for worker, expected in lives.items():
            with self.subTest(worker):
                self.assertEqual(self.is_alive(worker), expected, "whether it is alive")

    def test_descendants_end_at_a_timeout(self):
        self.assert_descendants_end(
            self.start_trees(("handler", "run", "subscribe", "answer", "check"), timeout=round(2 + SLACK)))

    def test_descendants_end_when_the_starter_is_stopped(self):
        jobs = self.start_trees(STARTERS)
        run = jobs.pop("run").program
        run.stop()
        self.a.command(*re.search("run --stop .*", run.output())[0].split())
        self.assert_descendants_end(["run"])
        for job in jobs.values():
            job.program.process.terminate()
        for job in jobs.values():
            job.program.wait()
        self.assert_descendants_end(jobs)

    def test_descendants_end_when_the_starter_is_killed(self):
        jobs = self.start_trees(("handler", "run", "subscribe", "answer", "hold", "check"))
        for job in jobs.values():
            job.program.process.kill()
        self.assert_descendants_end(jobs)

    def test_what_a_successful_command_leaves(self):
        jobs = self.start_trees(STARTERS, then="exit 0")
        for starter in ("run", "subscribe", "while-running", "once", "hold"):
            self.assertEqual(jobs[starter].program.wait(), 0, starter)
        self.assert_descendants_end(jobs, spared=("subscribe", "answer", "once", "while-running"))

    def test_once_and_while_running_keep_the_process_group_of_the_shell(self):
        for starter, job in {one: self.start(one, self.worker, one) for one in ("once", "while-running")}.items():
            with self.subTest(starter):
                self.assertEqual(os.getpgid(self.pid(starter)), job.program.process.pid)
                job.program.stop()
                self.assertFalse(self.is_alive(starter))

    def test_hold_hands_over_only_when_the_descendants_are_gone(self):
        worker = self.script("exclusive", f"trap '' TERM; exec 8> {self.top}/lock\n"
                                          f"flock -n 8 || echo overlap; exec {self.worker} $1")

        def hold(host):
            return Background(self, *host.command_line("hold", "job", "--grace=3s", "--", "sh", "-c",
                                                       f"timeout 1h {worker} {host.name}; echo ended"))
        holder = hold(self.a)
        self.pid("alpha")
        heir = hold(self.b)
        heir.wait_for("alpha holds it")
        self.assertEqual(holder.stop(), 0)
        self.pid("beta")
        self.assertNotIn("overlap", heir.output())

    def test_a_handler_that_still_runs_has_not_ended_well(self):
        job = self.start("handler", self.worker, "busy")
        eventually(lambda: self.handler_status(job.name)["running"], "the handler to run")
        self.assertIsNone(self.handler_status(job.name)["last"])
        os.kill(self.pid("busy"), signal.SIGKILL)
        last = eventually(lambda: self.handler_status(job.name)["last"], "the handler to end")
        self.assertNotEqual(last["ended"], "well")

    def test_a_background_process_that_is_killed_is_reported(self):
        service, notice = self.service("handlers"), "background.*systemd-run|systemd-run.*background"
        for starter, (text, code, is_left) in itertools.product(("handler", "run"), (
                ("{} &", 0, True), ("setsid {} &", 7, True), ("true & wait;", 0, False), ("true | cat;", 7, False))):
            with self.subTest(starter, script=text):
                before = len(service.output())
                job = self.start(starter, "/bin/sh", "-c", f"{text.format(self.worker + ' left')} exit {code}")
                if starter == "handler":
                    last = eventually(lambda: self.handler_status(job.name)["last"], "the handler to end")
                    self.assertEqual(last["ended"], f"ended with {code}" if code else "well")
                else:
                    self.assertEqual((job.exit_code(), job.program.wait()), (code, min(code, 1)))
                    self.assertEqual(bool(re.search(notice, job.output())), is_left, job.output())
                self.run_true()  # after this the service has logged all about the job
                log = service.output()[before:]
                self.assertEqual(len(re.findall(notice, log)), int(is_left), log)

    # ---- SIGHUP

    def hang_up(self, *wrapper):
        script = self.script("long", f"{self.worker} $1; exit 7")
        jobs = {starter: self.start(starter, script, starter, wrapper=wrapper) for starter in STARTERS[1:-1]}
        for starter, job in jobs.items():
            self.pid(starter)
            os.killpg(job.program.process.pid, signal.SIGHUP)
        return jobs

    def test_sighup_ends_a_verb(self):
        codes = {"run": -signal.SIGHUP, "once": -signal.SIGHUP, "hold": 0}
        for starter, job in self.hang_up("env", "--default-signal=HUP").items():
            with self.subTest(starter):
                self.assertEqual(job.program.wait(), codes.get(starter, 128 + signal.SIGHUP))

    def test_under_nohup_the_command_finishes(self):
        jobs = self.hang_up("nohup")
        self.gate.close()
        for starter, job in jobs.items():
            with self.subTest(starter):
                self.assertEqual(job.exit_code(), 7)

    def test_under_nohup_a_listener_goes_on(self):
        api = self.enterContext(self.a.api())

        def is_heard(verb, word):
            self.a.call("publish", word.encode(), topic="t")
            api.call("set", key=f"service/{word}", value='{"port":80}', while_connected=True)
            return word in verb.output() or verb.has_ended()

        for number, words in enumerate(("subscribe t", "subscribe t --follow --exec cat", "get service/* --watch",
                                        "services --watch --json")):
            with self.subTest(words):
                verb = Background(self, "nohup", *self.a.command_line(*words.split()))
                eventually(lambda: is_heard(verb, f"old-{number}"), "it to listen")
                verb.process.send_signal(signal.SIGHUP)
                eventually(lambda: is_heard(verb, f"new-{number}"), "it to go on")
                self.assertIsNone(verb.process.poll(), verb.output())


if __name__ == "__main__":
    unittest.main(verbosity=2)
