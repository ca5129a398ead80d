"""`check` on hosts that are small but well: a network of one, `hearsayd --dev`, and a limit on socket buffers."""
import json
import pathlib
import shutil
import subprocess
import unittest

from support.harness import HEARSAY, HEARSAYD, Case
from support.waiting import eventually


def codes(host):
    return {finding["code"] for finding in host.call("status")["findings"]}


def verdict(host, *words):
    return host.command("check", *words).returncode


class Healthy(Case):
    def start_dev(self):
        process = self.enterContext(subprocess.Popen(
            [HEARSAYD, "--dev", "--dir", f"{self.folder}/dev"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(process.kill)
        path = process.stdout.readline().strip()
        return lambda *words: subprocess.run([HEARSAY, "--socket", path, *words], capture_output=True, text=True)

    def test_one_host_is_enough_only_where_there_never_was_another(self):
        dev = self.start_dev()
        left, joined = self.network_of("left", "joined")
        token = left.call("network.token")["token"]
        joined.stop()
        left.stop()
        left.start()
        only, stranded = self.daemon("only").start(), self.daemon("stranded").start()
        only.call("network.create", name="office")
        only.call("queue.create", queue="work", topics=["jobs"])
        stranded.call("network.join", token=token)
        for host in (only, left, stranded):
            eventually(lambda: "alone" in codes(host), f"{host.name} to be alone")
        self.assertEqual([verdict(host, "--members", "1") for host in (only, left, stranded)], [0, 1, 1])
        self.assertEqual([verdict(only, *words) for words in ([], ["--members", "2"], ["--members", "1", "--copies"])],
                         [1, 2, 0])
        only.command("wait", "--copies", check=True)
        for verb in ("check", "doctor"):
            done = dev(verb)
            self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)

    def test_a_dev_daemon_advises_its_own_files(self):
        drop_ins = pathlib.Path(self.folder, "dev/conf.d")
        drop_ins.mkdir(parents=True, mode=0o700)
        (drop_ins / "local.toml").write_text('[discovery]\nbeacon = true\ninterfaces = ["missing0"]\n')
        findings = json.loads(self.start_dev()("status", "--json").stdout)["findings"]
        commands = next(finding["commands"] for finding in findings if finding["code"] == "no_interface")
        self.assertEqual(commands, [f"mkdir -p {drop_ins} && ${{EDITOR:-vi}} {drop_ins}/local.toml", "hearsay reload"])

    def test_a_buffer_that_the_kernel_limits_is_advice(self):
        a, b = self.daemon("a").start(), self.daemon("b")
        limit = pathlib.Path("/proc/sys/net/core/rmem_max")
        if limit.exists() and int(limit.read_text()) >= 256 << 20:
            self.skipTest("this kernel grants every buffer that can be configured")
        b.config_file.write_text(b.config_file.read_text().replace("128KiB", "256MiB", 1))
        if subprocess.run(["setpriv", "--bounding-set=-net_admin", "true"], capture_output=True).returncode == 0:
            arguments = [shutil.which("setpriv"), "--bounding-set=-net_admin", *b.daemon_arguments()]
            b.daemon_arguments = lambda: arguments
        b.start().call("network.join", token=a.call("network.create", name="office")["token"], seeds=[a.address()])
        eventually(lambda: verdict(b, "--members", "2") == 0, "check to pass")
        self.assertRegex(b.command("check").stdout, r"^OK .*advice: the receive buffer has .*sysctl")
        self.assertNotRegex(b.command("metrics").stdout, 'hearsay_findings{severity="error".*} 1')


if __name__ == "__main__":
    unittest.main(verbosity=2)
