"""What the recipes in packaging/image allow, with their own words, on daemons without containers."""
import pathlib
import re
import subprocess
import textwrap
import unittest

from support import machine
from support.api import Refused
from support.documents import ROOT
from support.harness import Case
from support.uids import api_as

IMAGE = ROOT / "packaging/image"
COMPOSE, DAEMONSET = ((IMAGE / name).read_text() for name in ("beside-app.yaml", "daemonset.yaml"))


class Recipes(Case):
    @machine.needs(machine.OTHER_USERS)
    def test_an_application_is_no_administrator(self):
        self.assertIn("./rights.toml:/etc/hearsay/conf.d/", COMPOSE)
        self.assertIn("{name: config, mountPath: /etc/hearsay/conf.d,", DAEMONSET)
        files = {"compose": (IMAGE / "rights.toml").read_text(),
                 "daemonset": textwrap.dedent(re.search(r"(?s)\.toml: \|\n(.*?)---", DAEMONSET)[1])}
        for name, text in files.items():
            host, = self.network_of(name)
            (host.folder / "conf.d").mkdir()
            (host.folder / "conf.d/rights.toml").write_text(text)
            host.call("reload")
            with api_as(10001, host, gid=999) as api:
                api.call("publish", b"", topic="orders/new")
                for op in ("network.token", "network.leave", "leave", "reload"):
                    self.assertRaisesRegex(Refused, "^forbidden", api.call, op)
                self.assertRaisesRegex(Refused, "^forbidden", api.call, "ask", b"", topic="hearsay/run")
                (host.folder / "conf.d/rights.toml").write_text(re.sub(r"(?m)^#(?! )", "", text))  # its example
                host.call("reload")
                api.call("publish", b"", topic="invoices/new")
                self.assertRaisesRegex(Refused, "^forbidden", api.call, "publish", b"", topic="orders/new")

    def test_the_probes_pass_exactly_while_the_daemon_answers(self):
        probes = (re.search(r'test: \["CMD", "hearsay", (.*)\]', COMPOSE)[1],
                  re.search(r"(?s)livenessProbe:.*?command: \[hearsay, (.*?)\]", DAEMONSET)[1])
        host = self.daemon("alone")
        for probe in probes:
            words = probe.replace('"', "").split(", ")
            self.assertEqual(host.start().command(*words).returncode, 0)
            host.stop()
            self.assertNotEqual(host.command(*words).returncode, 0)

    def test_the_priority_class_has_a_quota_before_the_pods_are_made(self):
        priority = re.search(r"priorityClassName: (\S+)", DAEMONSET)[1]
        quota, = (part for part in DAEMONSET.partition("kind: DaemonSet")[0].split("---") if "ResourceQuota" in part)
        self.assertIn(f"{{scopeName: PriorityClass, operator: In, values: [{priority}]}}", quota)

    def test_they_name_the_image_of_this_version(self):
        version = (ROOT / "config/version.txt").read_text().strip()
        self.assertEqual(set(re.findall(r"image: hearsay:(.*)", COMPOSE + DAEMONSET)), {version})

    @machine.needs("systemd-sysusers", machine.OTHER_USERS)
    def test_the_image_has_the_accounts_of_the_package_with_the_numbers_of_the_recipes(self):
        def accounts(file):
            root = pathlib.Path(self.folder, file.name)
            (root / "etc").mkdir(parents=True)
            subprocess.run(["systemd-sysusers", "--root", root, "-"], input=file.read_bytes(), check=True,
                           capture_output=True)
            return (root / "etc/passwd").read_text()
        fixed = accounts(IMAGE / "sysusers.conf")
        self.assertEqual(fixed, accounts(ROOT / "packaging/debian/hearsay.sysusers"))
        uid, gid = re.search(r"_hearsay:x:(\d+):(\d+)", fixed).groups()
        self.assertIn(f'user: "{uid}:{gid}"', COMPOSE)
        self.assertRegex(COMPOSE, rf'socket:\n.*\n +driver_opts: .*type: tmpfs.*"uid={uid},gid={gid},')
        self.assertRegex(DAEMONSET, rf"runAsUser: {uid}\s+runAsGroup: {gid}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
