"""hearsayd --dev, and the Python fixture that is built on it."""
import os
import pathlib
import shutil
import subprocess
import unittest

from support.api import Api
from support.harness import HEARSAYD, Case
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

os.environ["HEARSAYD"] = HEARSAYD
import hearsay.testing as testing

NOBODY = 65534


class Dev(Case):
    def start(self, *options, program=HEARSAYD, **keys):
        process = self.enterContext(subprocess.Popen(
            [program, "--dev", *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            text=True, env={"TMPDIR": self.folder}, **keys))
        self.addCleanup(process.kill)
        return process, process.stdout.readline().rstrip("\n")

    def test_it_works_once_the_path_is_printed_and_leaves_nothing(self):
        program, keys = HEARSAYD, {}
        if os.geteuid() == 0:
            program, keys = shutil.copy(HEARSAYD, self.folder), {"user": NOBODY, "group": NOBODY}
            os.chown(self.folder, NOBODY, NOBODY)
        before = os.listdir(self.folder)
        process, path = self.start(program=program, **keys)
        self.assertTrue(path.startswith(self.folder), path)
        with Api(path, retry=False) as api:
            api.call("subscribe", topics=["t"])
            api.call("publish", b"hello", topic="t")
            self.assertEqual(api.next_event("message")[1], b"hello")
            self.assertRegex(" ".join(api.call("status")["self"]["addresses"]), r"^127\.0\.0\.1:\d+$")
            self.assertFalse(api.call("doctor")["beacon"]["on"])
            reloaded = api.call("reload")
            self.assertEqual((reloaded["changed"], reloaded["needs_restart"]), ([], []))
        process.terminate()
        self.assertEqual((process.wait(PATIENCE), process.stdout.read()), (0, ""))
        self.assertEqual(os.listdir(self.folder), before)

    def test_only_those_that_join_share_a_network(self):
        _, first = self.start()
        _, second = self.start("--join", first, "--name", "beta")
        _, apart = self.start()
        eventually(lambda: [member["name"] for member in call(first, "members")["members"]] == ["dev", "beta"], "beta")
        networks = [call(path, "network.show")["network"]["id"] for path in (first, second, apart)]
        self.assertEqual([networks[0] == each for each in networks], [True, True, False])

    def test_it_can_end_with_its_input(self):
        process, path = self.start("--watch-stdin", preexec_fn=lambda: os.set_blocking(0, False))
        with self.assertRaises(subprocess.TimeoutExpired):  # an input that is only empty has not ended
            process.wait(0.5)
        call(path, "ping")
        process.stdin.close()
        self.assertEqual(process.wait(PATIENCE), 0)
        self.assertEqual(os.listdir(self.folder), [])

    def test_mistakes_are_named_and_change_nothing(self):
        own = pathlib.Path(self.folder, "hearsay.toml")
        own.write_text("# mine\n")
        for options, code, words in [(["--dev", "--config", str(own)], 64, "--dev takes no"),
                                     (["--check", "--name", "a"], 64, "need --dev"),
                                     (["--dev", "--name", "a\nb"], 64, "--name"),
                                     (["--dev", "--join", f"{self.folder}/none"], 69, "not the socket"),
                                     (["--dev", "--dir", self.folder], 78, "overwritten")]:
            with self.subTest(options):
                done = subprocess.run([HEARSAYD, *options], capture_output=True, text=True, timeout=PATIENCE,
                                      env={"TMPDIR": self.folder})
                self.assertEqual((done.returncode, done.stdout), (code, ""))
                self.assertIn(words, done.stderr)
                self.assertEqual((os.listdir(self.folder), own.read_text()), (["hearsay.toml"], "# mine\n"))

    def test_a_second_one_in_the_same_folder_changes_nothing(self):
        def files():
            return [(file.stat().st_ino, file.read_text()) for file in (folder / "hearsay.toml", folder / "address")]

        folder = pathlib.Path(self.folder, "host")
        _, path = self.start("--dir", folder, "--name", "first")
        before = files()
        done = subprocess.run([HEARSAYD, "--dev", "--dir", folder], capture_output=True, text=True, timeout=PATIENCE)
        self.assertEqual((done.returncode, done.stdout), (69, ""))
        self.assertIn("another hearsayd uses", done.stderr)
        self.assertEqual((files(), call(path, "reload")["needs_restart"]), (before, []))

    def test_the_fixture_brings_each_host_back_with_its_key(self):
        with testing.Network(3, config='[node]\ntags = {app = "web"}') as network:
            for host, end in zip(network.hosts, (testing.Host.kill, testing.Host.stop)):
                key = call(host.path, "key")["node"]
                end(host)
                host.start()
                self.assertEqual(call(host.path, "key")["node"], key)
                with hearsay.subscribe("t", path=network.hosts[2].path) as messages:
                    hearsay.Client(host.path).publish("t", host.name, to="app=web")
                    self.assertEqual(messages.receive(PATIENCE).text(), host.name)
        self.assertFalse(os.path.exists(os.path.dirname(host.path)))

    def test_the_fixture_says_why_a_daemon_did_not_start(self):
        with self.assertRaisesRegex(hearsay.NotRunning, "no_such_key"):
            testing.Network(config="[node]\nno_such_key = 1")


def call(path, op):
    with Api(path, PATIENCE, retry=False) as api:
        return api.call(op)


if __name__ == "__main__":
    unittest.main(verbosity=2)
