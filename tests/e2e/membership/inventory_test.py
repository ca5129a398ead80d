"""The inventory for Ansible, of real daemons; read by Ansible itself where that is installed."""
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import unittest

from support.harness import Case
from support.waiting import eventually

PYTHON = pathlib.Path(__file__).resolve().parents[3] / "client/python"
SCRIPT = str(PYTHON / "ansible_inventory.py")
sys.path.insert(0, str(PYTHON))

from ansible_inventory import inventory, living


class Inventory(Case):
    def run_at(self, daemon, *words):
        return subprocess.run(words, text=True, capture_output=True, timeout=60, check=False,
                              env={**os.environ, "HEARSAY_SOCKET": f"{daemon.folder}/api",
                                   "PYTHONPATH": str(PYTHON), "ANSIBLE_LOCAL_TEMP": self.folder})

    def test_living_hosts_are_grouped_by_their_tags(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        b.call("tags.set", tags=["role=web", "rack=3-b", "sum={{ 6 * 7 }}"])
        c.call("tags.set", tags=["role=web"])
        eventually(lambda: a.members()["beta"]["tags"] and a.members()["gamma"]["tags"], "the tags")
        listed = json.loads(self.run_at(a, sys.executable, SCRIPT, "--list").stdout)
        variables = listed.pop("_meta")["hostvars"]
        self.assertEqual(listed, {"hearsay": {"hosts": ["alpha", "beta", "gamma"]},
                                  "tag_rack_3_b": {"hosts": ["beta"]},
                                  "tag_role_web": {"hosts": ["beta", "gamma"]},
                                  "tag_sum____6___7___": {"hosts": ["beta"]}})
        self.assertEqual(variables["beta"]["ansible_host"], "127.0.0.1")
        one = self.run_at(a, sys.executable, SCRIPT, "--host", "beta")
        self.assertEqual(json.loads(one.stdout), variables["beta"])
        self.assertEqual(self.run_at(a, sys.executable, SCRIPT, "--host", "nobody").stdout, "{}\n")
        if shutil.which("ansible-inventory"):
            read = json.loads(self.run_at(a, "ansible-inventory", "-i", SCRIPT, "--list").stdout)
            self.assertEqual(read["tag_role_web"]["hosts"], ["beta", "gamma"])
            said = self.run_at(a, "ansible", "-i", SCRIPT, "tag_rack_3_b", "-m", "debug", "-a",
                               "msg={{ hearsay_tags.sum }}")
            self.assertIn("{{ 6 * 7 }}", said.stdout, said.stderr)

        c.stop(signal.SIGKILL)
        eventually(lambda: a.members()["gamma"]["state"] == "failed", "gamma to be missed")
        listed = json.loads(self.run_at(a, sys.executable, SCRIPT, "--list").stdout)
        self.assertEqual(listed["tag_role_web"]["hosts"], ["beta"])

        a.stop()
        gone = self.run_at(a, sys.executable, SCRIPT, "--list")
        self.assertEqual((gone.returncode, gone.stdout), (1, ""))
        self.assertIn("hearsay status", gone.stderr)

    def test_what_members_say_of_themselves_is_no_template_and_not_this_machine(self):
        evil = "{{ lookup('pipe', 'id') }}"
        members = [{"id": key, "name": name, "state": "alive", "addresses": ["[fe80::1%eth0]:4327"],
                    "tags": {evil: "x", "role": evil}}
                   for key, name in (("k1", evil), ("k2", "localhost"), ("k3", "web"), ("k4", "web"))]
        listed = inventory(living(members))
        self.assertEqual(listed["hearsay"]["hosts"],
                         ["hearsay-k1", "hearsay-k2", "web-k3", "web-k4"])
        self.assertEqual(listed["_meta"]["hostvars"]["web-k3"], {
            "hearsay_id": "k3", "ansible_host": "fe80::1%eth0",
            "hearsay_tags": {"role": {"__ansible_unsafe": evil}}})
        self.assertFalse([group for group in listed if "{" in group])


if __name__ == "__main__":
    unittest.main()
