"""`--user`, and starts that cannot work. Runs in namespaces of its own, with a /run and /var/lib that are empty."""
import errno
import os
import pathlib
import subprocess
import sys
import unittest

from support import machine
from support.harness import HEARSAY, HEARSAYD, Case
from support.host import BUILD
from support.waiting import PATIENCE, eventually

MODULE = pathlib.Path(__file__).resolve().parents[3] / "client/python"
NO_CAPABILITIES = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]
# Runs a program for which one system call fails.
REFUSING = """import os, seccomp, sys
rules = seccomp.SyscallFilter(seccomp.ALLOW)
rules.add_rule(seccomp.ERRNO(int(sys.argv[2])), sys.argv[1])
rules.load()
os.execvp(sys.argv[3], sys.argv[3:])"""


def refusing(call, error):
    return ["/usr/bin/python3", "-c", REFUSING, call, str(error)]


class AtHome(Case):
    def setUp(self):
        super().setUp()
        for folder in ("/run", "/var/lib"):
            subprocess.run(["mount", "-n", "-t", "tmpfs", "tmpfs", folder], check=True)
        self.home = pathlib.Path("/run/my home")
        self.home.mkdir()
        self.environment = {"HOME": str(self.home), "PATH": f"{os.path.dirname(HEARSAY)}:{os.environ['PATH']}"}

    def write(self, name, text):
        file = self.home / ".config/hearsay" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    def type(self, *words, **more):
        return subprocess.run(words, env={**self.environment, **more}, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE, check=False)

    def said(self, *words):
        return self.type(HEARSAY, *words).stdout

    def begin(self, *words, **more):
        with (self.home / "log").open("a") as log:
            process = subprocess.Popen(words, env={**self.environment, **more}, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def start(self, *wrapper, **more):
        process = self.begin(*wrapper, HEARSAYD, "--user", **more)
        eventually(lambda: self.type(HEARSAY, "status", **more).returncode == 0, "the daemon")
        return process

    def assert_found(self, socket, **more):
        """By the library and by the module."""
        self.assertEqual(self.type(sys.executable, "-B", "-c", "import hearsay; print(hearsay._socket_path(None))",
                                   PYTHONPATH=MODULE, **more).stdout, f"{socket}\n")
        self.assertIn(str(socket), self.type(HEARSAY, "config", "show", **more).stdout)


class User(AtHome):
    def test_it_needs_no_file_and_advises_neither_sudo_nor_systemctl(self):
        daemon = self.start()
        self.assert_found(self.home / ".local/state/hearsay-run/hearsay/hearsay.sock")
        self.assertEqual((self.home / ".local/state/hearsay").stat().st_mode & 0o777, 0o700)
        said = [self.said(*line.split()) for line in (
            "status", "status --json", "publish t x", "network show", "network create n", "network token --new",
            "files", "services", "agent")]
        self.write("hearsay.toml", '[log]\nlevel = "debug"\n')
        self.assertEqual(self.said("reload"), "log.level: changed\n")
        self.assertEqual(self.said("config", "check"), f"{self.home}/.config/hearsay/hearsay.toml: good\n")
        self.said("leave")
        self.assertEqual(daemon.wait(PATIENCE), 0)
        said += [self.said("doctor"), self.said("status"), (self.home / "log").read_text()]
        self.assertIn("hearsayd --user", said[-2])
        self.assertNotRegex("".join(said), "sudo|systemctl|journalctl|/etc/")

    def test_cron_finds_the_daemon_of_a_login(self):
        os.makedirs("/run/user/0", 0o700)
        self.start(XDG_RUNTIME_DIR="/run/user/0")
        self.assert_found("/run/user/0/hearsay/hearsay.sock")

    def test_the_variables_count_but_no_folder_in_which_others_write(self):
        os.mkdir("/run/mine", 0o700)
        self.environment.update(XDG_RUNTIME_DIR="/run/mine", XDG_STATE_HOME="/run/state")
        self.start()
        self.assertTrue(os.path.exists("/run/state/hearsay/identity"))
        self.assert_found("/run/mine/hearsay/hearsay.sock")
        os.chmod("/run/mine", 0o1777)
        self.assert_found("/run/state/hearsay-run/hearsay/hearsay.sock")

    def test_the_service_of_the_system_goes_first(self):
        self.assert_found("/run/hearsay/hearsay.sock")
        self.write("hearsay.toml", "[listen]\nport = 0\n")
        self.begin(HEARSAYD, "--config", self.home / ".config/hearsay/hearsay.toml")
        eventually(lambda: os.path.exists("/run/hearsay/hearsay.sock"), "the service")
        self.begin(HEARSAYD, "--user")
        eventually(lambda: "export HEARSAY_SOCKET=" in (self.home / "log").read_text(), "the hint")
        self.assert_found("/run/hearsay/hearsay.sock")

    @unittest.skipUnless(os.path.isdir("/etc/systemd"), "no place for a unit")
    def test_so_does_one_that_is_enabled_and_down(self):
        self.start()
        subprocess.run(["mount", "-n", "-t", "tmpfs", "tmpfs", "/etc/systemd"], check=True)
        for folder in ("/run/systemd/system", "/etc/systemd/system/multi-user.target.wants/hearsay.service"):
            os.makedirs(folder)
        self.assert_found("/run/hearsay/hearsay.sock")

    def test_companions_work_at_home_and_without_capabilities(self):
        for user in ("root", "nobody"):
            self.write(f"handlers.d/{user}.toml", f'[[on]]\ntopic = "t"\nfrom = ["*"]\nuser = "{user}"\n'
                                                  'run = ["/bin/sh", "-c", "hearsay set ran yes"]\n')
        self.write("services.d/page.toml", 'port = 4328\nuser = "root"\n')
        for program in ("handlers/hearsay-handlers", "files/hearsay-files", "services/hearsay-services",
                        "web/hearsay-web"):
            self.begin(*NO_CAPABILITIES, BUILD / program, "--user")
        self.start(*NO_CAPABILITIES)
        self.said("network", "create", "n")
        eventually(lambda: "nobody" in self.said("handlers"), "the handlers")
        eventually(lambda: self.said("publish", "t", "x") is not None and "yes" in self.said("get", "ran"), "a run")
        eventually(lambda: "with CAP_SETUID" in (self.home / "log").read_text(), "why the other does not run")
        eventually(lambda: "page" in self.said("services"), "the service")
        eventually(lambda: "1 host has it" in self.said("share", __file__), "the file")
        self.assertTrue((self.home / ".local/share/hearsay-files/user_test.py").exists())
        self.assertEqual((os.listdir("/var/lib"), os.listdir("/run")), ([], ["my home"]))


class WrongUse(AtHome):
    def assert_one_line(self, done, pattern):
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stdout, rf"\A.*{pattern}.*\n\Z")

    def test_an_ordinary_user_starts_the_daemon_of_the_system(self):
        os.chmod("/var/lib", 0o555)
        done = self.type("unshare", "--map-user=1000", HEARSAYD)
        self.assert_one_line(done, "Permission denied; run `hearsayd --user`")

    def test_there_is_no_home(self):
        for program in (HEARSAYD, BUILD / "handlers/hearsay-handlers"):
            for home in ("", "/proc/nowhere"):
                self.assert_one_line(self.type(program, "--user", HOME=home), "set HOME")

    def test_root_of_a_container_has_no_capabilities(self):
        os.chmod("/var/lib", 0o555)
        self.assert_one_line(self.type(*NO_CAPABILITIES, HEARSAYD), "no capabilities here: run the container as")

    def test_a_system_call_is_missing_or_filtered(self):
        for error, advice in ((errno.ENOSYS, "use a newer one"), (errno.EPERM, "seccomp profile")):
            self.assert_one_line(self.type(*refusing("timerfd_create", error), HEARSAYD, "--user"),
                                 "timerfd_create.*" + advice)

    def test_a_security_module_forbids_the_port(self):
        """What the kernel would say is laid over /proc and /sys."""
        laid = ('mount -t tmpfs tmpfs /proc/$$/attr; printf "$0" >/proc/$$/attr/current; mount -t tmpfs tmpfs /sys/fs;'
                'mkdir /sys/fs/selinux; printf 1 >/sys/fs/selinux/enforce; exec "$@"')
        for label, advice in (("strict (enforce)\\n", "AppArmor confines it as strict: allow"),
                              ("u:r:init_t:s0\\0", "SELinux confines it as u:r:init_t:s0: `sudo ausearch")):
            self.assert_one_line(self.type("unshare", "--mount", "sh", "-ec", laid, label,
                                           *refusing("bind", errno.EACCES), HEARSAYD, "--user"),
                                 "4327: Permission denied; " + advice)


def go_apart():
    if "HEARSAY_IS_APART" not in os.environ:
        apart = ["unshare", "--map-root-user", "--mount", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"]
        os.execvpe("unshare", [*apart, sys.executable, *sys.argv], {**os.environ, "HEARSAY_IS_APART": "1"})


if __name__ == "__main__":
    machine.main(machine.USER_NAMESPACES, "ip", machine.module("seccomp"), prepare=go_apart)
