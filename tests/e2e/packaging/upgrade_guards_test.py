"""dpkg installs a package with the real preinst into a temporary root, in which real daemons have their sockets."""
import os
import pathlib
import signal
import subprocess
import unittest

from support.documents import ROOT
from support.harness import HEARSAY, Case
from support.waiting import PATIENCE, SLACK, eventually

OLD, PREVIOUS, NEW = "0.5.0+20270104.185943~debian12", "0.6.0+20270108.181948~debian12", "0.7.0"
TEXT = '# für alle\r\n[node]\r\nname = "alpha"\r\n'
FILES = ("hearsay.toml", "conf.d/my site.toml", "handlers.d/deploy.toml", "services.d/web.toml")
# These states last only seconds in a daemon, or need a service.
MEMBERS = """NAME   ADDRESS         STATE  AGE    RTT  CLOCK  VERSION  TAGS
alpha  192.0.2.1:4327  alive  45s   self      -  0.5.0
beta   192.0.2.2:4327  {}  45s      -      -  0.5.0    note=alive
"""


class UpgradeGuards(Case):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.folder, "root")
        for folder in ("var/lib/dpkg", "usr/bin", "run/hearsay", "etc/hearsay/conf.d", "etc/hearsay/handlers.d",
                       "etc/hearsay/services.d"):
            (self.root / folder).mkdir(parents=True)
        self.etc = self.root / "etc/hearsay"
        (self.root / "usr/bin/hearsay").symlink_to(HEARSAY)

    def dpkg(self, *words):
        return subprocess.run(["dpkg", f"--root={self.root}", "--force-script-chrootless", "--force-not-root",
                               "--log=/dev/null", *words], text=True, capture_output=True, timeout=PATIENCE * SLACK,
                              env={**os.environ, "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}, check=False)

    def install(self, version):
        """The package has a file with its version. Only the new one has the script."""
        tree = pathlib.Path(self.folder, version)
        for folder in ("DEBIAN", "etc"):
            (tree / folder).mkdir(parents=True, exist_ok=True)
        (tree / "DEBIAN").chmod(0o755)
        (tree / "version").write_text(version)
        (tree / "etc/kept").write_text("A configuration file makes dpkg remember a removed package.\n")
        (tree / "DEBIAN/conffiles").write_text("/etc/kept\n")
        (tree / "DEBIAN/control").write_text(f"Package: hearsay\nVersion: {version}\nArchitecture: all\n"
                                             "Maintainer: nobody <nobody@hearsay.invalid>\nDescription: a test\n")
        if version == NEW:
            (tree / "DEBIAN/preinst").write_bytes((ROOT / "packaging/debian/hearsay.preinst").read_bytes())
            (tree / "DEBIAN/preinst").chmod(0o755)
        subprocess.run(["dpkg-deb", "-Znone", "--build", tree, f"{tree}.deb"], check=True, capture_output=True)
        return self.dpkg("--install", f"{tree}.deb")

    def installed(self):
        file = self.root / "version"
        return file.read_text() if file.exists() else None

    def assert_installs(self, version):
        done = self.install(version)
        self.assertEqual((done.returncode, self.installed()), (0, version), done.stderr)

    def refusal(self):
        before = self.installed()
        done = self.install(NEW)
        self.assertEqual((done.returncode, self.installed()), (1, before), done.stderr)
        return done.stderr

    def run_in_root(self, daemon, socket="run/hearsay/hearsay.sock"):
        (self.root / socket).symlink_to(daemon.socket)

    def test_a_release_before_the_previous_one_is_upgraded_only_once_the_host_is_alone(self):
        alpha, beta = self.network_of("alpha", "beta")
        self.run_in_root(alpha)
        for version in ("0.1.0", OLD):
            self.assert_installs(version)
            said = self.refusal()
            self.assertIn(f"this host has {version}, and its daemon lists other living hosts, such as beta", said)
            self.assertIn("Upgrade all hosts to 0.6.0 first. Or stop the daemon on all hosts", said)
        beta.stop()
        eventually(lambda: alpha.states()["beta"] == "left", "beta to leave")
        self.assert_installs(NEW)

    def test_the_previous_release_is_upgraded_among_living_hosts(self):
        self.run_in_root(self.network_of("alpha", "beta")[0])
        for version in ("0.6.0", PREVIOUS):
            self.assert_installs(version)
            self.assert_installs(NEW)

    def test_a_daemon_that_has_ended_allows_the_upgrade(self):
        for name, number in (("stopped", signal.SIGTERM), ("killed", signal.SIGKILL)):
            daemon, _ = self.network_of(name, f"beside-{name}")
            (self.root / "run/hearsay/hearsay.sock").unlink(missing_ok=True)
            self.run_in_root(daemon)
            daemon.stop(number)
            self.assert_installs(OLD)
            self.assert_installs(NEW)

    def test_a_socket_that_the_configuration_names_is_asked_too(self):
        self.run_in_root(self.network_of("alpha", "beta")[0], "run/other.sock")
        self.assert_installs(OLD)
        for text in ('[api]\r\nsocket = "/run/other.sock"  # here\r\n', "api = { socket='/run/other.sock' }"):
            (self.etc / "conf.d/api.toml").write_text(text)
            self.assertIn("such as beta", self.refusal())

    def test_a_daemon_that_hangs_is_refused_and_not_waited_for(self):
        daemon, = self.network_of("alpha")
        self.run_in_root(daemon)
        self.assert_installs(OLD)
        daemon.process.send_signal(signal.SIGSTOP)
        self.assertIn("does not say whether other hosts are alive", self.refusal())

    def test_suspect_and_draining_hosts_are_living_and_failed_ones_are_not(self):
        self.run_in_root(self.daemon("alpha").start())
        self.assert_installs(OLD)
        command = self.root / "usr/bin/hearsay"
        command.unlink()
        command.touch(0o755)
        for state in ("suspect", "alive,draining"):
            command.write_text(f"#!/bin/sh\necho '{MEMBERS.format(state)}'\n")
            self.assertIn("such as beta", self.refusal())
        command.write_text(f"#!/bin/sh\necho '{MEMBERS.format('failed')}'\n")
        self.assert_installs(NEW)

    def test_each_file_in_another_encoding_is_named_with_a_command_that_converts_it(self):
        self.assert_installs(PREVIOUS)
        for name, encoding in zip(FILES, ("utf-16", "utf-16-le", "utf-16-be", "cp1252")):
            # Without a letter beyond ASCII, UTF-16 without a byte order mark is valid UTF-8.
            (self.etc / name).write_bytes((TEXT.replace("ü", "u") if "16-" in encoding else TEXT).encode(encoding))
            (self.etc / name).chmod(0o600)
        said = self.refusal()
        for line in said.splitlines():
            if line.startswith("    sudo "):
                subprocess.run(["sh", "-ec", line.replace("sudo ", "")], check=True)
        for name in FILES:
            file = self.etc / name
            self.assertIn(f"{file} is not UTF-8", said)
            self.assertIn(file.read_bytes().decode(), (TEXT, TEXT.replace("ü", "u")))
            self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.assert_installs(NEW)

    def test_configuration_that_was_kept_is_checked_at_a_reinstallation(self):
        self.assert_installs(PREVIOUS)
        self.assertEqual(self.dpkg("--remove", "hearsay").returncode, 0)
        (self.etc / "hearsay.toml").write_bytes(TEXT.encode("cp1252"))
        self.assertIn("hearsay.toml is not UTF-8", self.refusal())

    def test_utf8_passes_and_files_that_are_not_read_do_not_matter(self):
        for name, text in zip(FILES, (TEXT.encode("utf-8-sig"), TEXT.encode(), b"", b"port = 80")):
            (self.etc / name).write_bytes(text)
        for name in ("notes.toml", "conf.d/.hidden.toml", "conf.d/site.toml.orig"):
            (self.etc / name).write_bytes(TEXT.encode("utf-16"))
        os.mkfifo(self.etc / "conf.d/pipe.toml")
        self.assert_installs(NEW)


if __name__ == "__main__":
    unittest.main(verbosity=2)
