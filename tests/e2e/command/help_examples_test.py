"""Types every example of every help page into a shell, beside real daemons of users' installations."""
import getpass
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest

from support.harness import HEARSAY, Case
from support.help_pages import examples_of, help_pages
from support.homes import Home
from support.host import BUILD
from support.waiting import PATIENCE, eventually

SAMPLE_JOB, SAMPLE_ADDRESS = "5c0f6b1e9a2d47c3b8e1f4a7d2c96e30/0", "192.0.2.7:4327"
# The files that the examples name. `sudo` changes nothing, since each installation belongs to the test's user.
FILES = {"sudo": '#!/bin/sh\nexec "$@"\n', "notify": "#!/bin/sh\ncat\n", "upgrade.sh": "#!/bin/sh\necho upgraded\n",
         "report": '#!/bin/sh\necho "report $1"\n', "scheduler": '#!/bin/sh\necho "scheduling $1"; exec sleep 60\n',
         "worker": '#!/bin/sh\n[ -e server-is-up ] || { echo no mail server >&2; exit 1; }\necho "sent $(cat)"\n',
         "worker.py": 'import os\nos.execv("./worker", ["worker"])\n', "app.conf": "port = 80\n",
         "deploy.toml": '[[on]]\ntopic = "deploy"\nfrom = ["@ops"]\nrun = ["/bin/true"]\nuser = "nobody"\n'}
# The commands that run until they are stopped: what another terminal does meanwhile, and what must then be printed.
ENDLESS = {"subscribe deploy": ("", "v2 is out"),
           "subscribe 'log/": ("hearsay publish log/web started", "started"),
           "subscribe --queue mail": ("hearsay enqueue mail bob", "sent bob"),
           "events": ("HEARSAY_SOCKET=$WEB1 hearsay tags set n=$$", "web1"),
           "answer shout": ("hearsay ask shout hello || true", "HELLO"),
           "get 'db/*' --watch": ("hearsay set db/replica db2", "db2"),
           "hold scheduler": ("", "scheduling --verbose")}
# These need a host that is in no network yet.
ON_NEW_HOSTS = ["network", "network create", "network open", "network join", "setup", "prepare-image"]
# These change what other examples rely on, so they come last, in this order.
LAST = ["backup", "queue import", "queue delete", "drain", "queue retire", "network ban", "queue release",
        "network rotate", "network unban", "forget", "disconnect", "restore", "network leave", "leave"]


class Examples(Case):
    def setUp(self):
        super().setUp()
        self.cwd = pathlib.Path(self.folder, "cwd")
        self.cwd.mkdir()
        for name, text in FILES.items():
            (self.cwd / name).write_text(text)
            (self.cwd / name).chmod(0o755)
        self.variables = {"PATH": f"{self.cwd}:{os.path.dirname(HEARSAY)}:{os.environ['PATH']}"}
        # What stands for this machine's own places, which a test must leave alone.
        self.stand_ins = {"/etc/systemd/system": str(self.cwd), "/usr/bin/hearsay": HEARSAY,
                          "/opt/mail": str(self.cwd), "hearsay setup": "hearsay setup --no-start",
                          "hearsay restore": "hearsay restore --user",
                          "hearsay prepare-image": "hearsay prepare-image --user"}

    def shell(self, home, line, typed=""):
        return subprocess.run(["sh", "-ec", line], env=home.environment | self.variables, cwd=self.cwd, input=typed,
                              text=True, capture_output=True, timeout=3 * PATIENCE, check=False)

    def do(self, home, line, typed=""):
        done = self.shell(home, line, typed)
        self.assertEqual(done.returncode, 0, done)
        return done.stdout

    def begin(self, home, line):
        """The process, and the file with its output."""
        output = self.cwd / f"output{len(list(self.cwd.iterdir()))}"
        with output.open("w") as file:
            process = subprocess.Popen(["sh", "-c", f"exec {line}"], env=home.environment | self.variables,
                                       cwd=self.cwd, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process, output

    def service_command(self, name):
        """The command of a unit that an example has written, and that systemd finds no fault with."""
        unit = self.cwd / f"{name}.service"
        if shutil.which("systemd-analyze"):
            checked = subprocess.run(["systemd-analyze", "verify", unit], text=True, capture_output=True, check=False)
            self.assertNotIn(unit.name, checked.stdout + checked.stderr)
        self.assertIn("KillMode=mixed", unit.read_text())
        return re.search("ExecStart=(.*)", unit.read_text())[1]

    def adapted(self, line):
        for word, stand_in in self.stand_ins.items():
            line = line.replace(word, stand_in)
        service = re.search(r"systemctl enable --now (\S+)", line)
        return self.service_command(service[1]) if service else line

    def type(self, home, line, typed=""):
        line = self.adapted(line)
        if "systemctl stop" in line:
            home.daemon.send_signal(signal.SIGTERM)
            home.daemon.wait(PATIENCE)
        elif "systemctl start" in line:
            home.start()
        elif endless := next((one for start, one in ENDLESS.items()
                              if f"hearsay {start}" in line and "echo" not in line), None):
            self.type_endless(home, line, *endless)
        else:
            done = self.shell(home, line, typed)
            # What `doctor` finds depends on this machine's firewall.
            self.assertIn(done.returncode, (0, 1) if "doctor" in line else (0,), done)
            # `prepare-image` rightly warns that the hosts of this test have a fixed name.
            self.assertNotRegex(done.stderr, "hearsay: warning: (?!node.name is set)")

    def type_endless(self, home, line, meanwhile, expected):
        process, output = self.begin(home, line)

        def has_printed():
            self.assertIsNone(process.poll(), output.read_text())
            return expected in self.do(home, meanwhile) + output.read_text()

        eventually(has_printed, f"{expected} from {line}")
        process.terminate()
        process.wait(PATIENCE)
        self.assertNotIn("hearsay: warning", output.read_text())

    def start_network(self):
        """alpha has the role ops, web1 and web2 accept its runs and files, and old1 has been switched off."""
        alpha, web1, web2, old1 = (Home(self, name).start() for name in ("alpha", "web1", "web2", "old1"))
        token = alpha.ask("network create office")["token"]
        for home in web1, web2, old1:
            self.do(home, f"hearsay network join --seed {address_of(alpha)}", token)
        eventually(lambda: len(alpha.ask("network rules")["hosts"]) == 4, "all hosts to be admitted")
        self.do(alpha, "hearsay network role ops alpha")
        old1.run("leave")
        for home in alpha, web1, web2:
            eventually(lambda h=home: "ops" in h.run("network rules").stdout, "the role")
            self.do(home, f"hearsay setup --no-start --allow-run @ops --run-as {getpass.getuser()} --allow-files @ops"
                    + " --tag app=web" * (home is not alpha))
            home.write("conf.d/port.toml", "[files]\nport = 0\n")
            self.do(home, "hearsay reload")
            home.begin(BUILD / "handlers/hearsay-handlers")
            home.begin(BUILD / "files/hearsay-files")
        self.begin(web1, "hearsay answer load --exec echo idle")
        for line in "ask load", "run --to app=web true", "share notify --to app=web":
            eventually(lambda words=line: len(alpha.ask("members --to app=web")["members"]) == 2
                       and self.shell(alpha, f"hearsay {words}").returncode == 0, line)
        self.variables["WEB1"] = web1.environment["HEARSAY_SOCKET"]
        self.stand_ins[SAMPLE_ADDRESS] = address_of(web2)
        return alpha

    def fail_a_job(self, home):
        self.do(home, "hearsay queue purge mail --yes; hearsay enqueue mail ann")
        self.shell(home, "hearsay subscribe --queue mail --count 1 --final-exit-code 1 --exec false")
        jobs = eventually(lambda: home.ask("queue show mail --state failed")["jobs"], "the failed job")
        self.stand_ins[SAMPLE_JOB] = jobs[0]["id"]

    def test_examples_in_a_network(self):
        alpha = self.start_network()
        self.do(alpha, "touch server-is-up; hearsay queue create mail; hearsay set db/primary db1")
        for path in [*(path for path in help_pages() if path not in ON_NEW_HOSTS + LAST), *LAST]:
            with self.subTest(page=path):
                self.assertTrue(examples_of(path), "each page needs an example: add one to cli/help/examples.cc")
                if SAMPLE_JOB in help_pages()[path]:
                    self.fail_a_job(alpha)
                for line in sum(examples_of(path), []):
                    self.type(alpha, line)

    def test_examples_on_new_hosts(self):
        first = Home(self, "first").start()
        token = first.ask("network create office")["token"]
        self.stand_ins[SAMPLE_ADDRESS] = address_of(first)
        for path in ON_NEW_HOSTS:
            (self.cwd / "token.txt").unlink(missing_ok=True)
            if path == "network join":
                (self.cwd / "token.txt").write_text(token)
            self.assertTrue(examples_of(path), path)
            for number, example in enumerate(examples_of(path)):
                with self.subTest(example=example):
                    home = Home(self, f"{path.split()[-1]}{number}").start()
                    for line in example:
                        self.type(home, line, token)
                    self.assertEqual(bool(home.ask("status")["network"]), "--dry-run" not in example[-1])

    def test_the_help_alone_leads_from_a_new_queue_to_a_retried_job(self):
        home = Home(self, "alpha").start()
        self.assertIn("hearsay network --help", help_pages()[""])
        self.type(home, examples_of("network")[0][0])
        self.assertIn("hearsay queue --help", help_pages()[""])
        create, publish, _, [show], [retry] = examples_of("queue")
        for line in create + publish:
            self.type(home, line)
        self.assertIn("`hearsay subscribe --help`", help_pages()["queue"])
        write_unit, enable = examples_of("subscribe")[-1]
        self.type(home, write_unit)
        _, output = self.begin(home, self.adapted(enable))
        eventually(lambda: re.search("hearsay-jobs/mail +delayed .* no mail server", self.do(home, show)), "the error")
        self.do(home, "touch server-is-up")
        self.type(home, retry)
        eventually(lambda: "sent ann@example.org" in output.read_text(), "the job to be done")


def address_of(home):
    return home.ask("status")["self"]["addresses"][0]


if __name__ == "__main__":
    unittest.main()
