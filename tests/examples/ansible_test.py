#!/usr/bin/env python3
"""The playbook of docs/operate/NETWORK-FILE.md, with Debian's Ansible, on four hosts."""
import json
import os
import pathlib
import re
import subprocess

from support import machine
from support.documents import printed
from support.harness import HEARSAY, Case
from support.homes import Home
from support.waiting import PATIENCE, eventually

PAGE = "docs/operate/NETWORK-FILE.md"
OLD_KEY = "n2bnd42v2v6i6xrv6qwlhr73y5oz4wrlhoix5dm6i5wgp5m5pffq"
NETWORK = """network = "office"
[[acl]]
topic = "deploy"
roles = ["ops"]
[[queue]]
name = "mail"
"""


class Playbook(Case):
    def setUp(self):
        super().setUp()
        self.place = pathlib.Path(self.folder)
        self.homes = {name: Home(self, name).start() for name in ("alpha", "web1", "web2", "web3")}
        seed = self.homes["alpha"].ask("status")["self"]["addresses"][0]
        (self.place / "inventory").write_text(printed(PAGE, "Ansible", "ini").replace("alpha.example.org", seed))
        (self.place / "site.yml").write_text(printed(PAGE, "Ansible", "yaml"))
        (self.place / "network.toml").write_text(NETWORK)
        # In the place of SSH, each host has a Python that runs in its home directory.
        for home in self.homes.values():
            variables = " ".join(f"{key}={home.environment[key]}"
                                 for key in ("HOME", "XDG_RUNTIME_DIR", "HEARSAY_SOCKET"))
            (home.path / "python").write_text(f'#!/bin/sh\n{variables} exec /usr/bin/python3 "$@"\n')
            (home.path / "python").chmod(0o755)

    def play(self, *options):
        """The hosts that report a change, and the output."""
        variables = {"ansible_connection": "local", "ansible_become": False, "ansible_pipelining": True,
                     "ansible_python_interpreter": f"{self.place}/{{{{ inventory_hostname }}}}/python"}
        environment = {key: value for key, value in os.environ.items() if not key.startswith("XDG_")} | {
            "PATH": f"{os.path.dirname(HEARSAY)}:/usr/bin:/bin", "HOME": self.folder, "LC_ALL": "C.UTF-8",
            "ANSIBLE_REMOTE_TMP": f"{self.folder}/remote"}
        line = ["ansible-playbook", "-vi", "inventory", "site.yml", "-e", json.dumps(variables), *options]
        done = subprocess.run(line, cwd=self.place, env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=10 * PATIENCE, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertNotIn("hearsay1-", done.stdout)
        return set(re.findall(r"^(\w+) +: ok=\d+ +changed=[1-9]", done.stdout, re.M)), done.stdout

    def test_a_second_run_changes_nothing_and_a_check_finds_each_kind_of_drift(self):
        alpha = self.homes["alpha"]
        self.assertEqual(self.play()[0], set(self.homes))
        eventually(lambda: {host["name"]: host["roles"] for host in self.homes["web3"].ask("network rules")["hosts"]}
                   == {"alpha": ["ops"], "web1": ["web"], "web2": ["web"], "web3": ["web"]}, "the roles")
        self.assertEqual(self.play()[0], set())

        drift = {"network role ops web1": "revoke host web1", "network role web web2 --remove": "grant host web2",
                 "network allow deploy web": "set ACL deploy", "network allow stray ops": "remove ACL stray",
                 "network restrict web logs": "remove topic logs", "queue create stray": "delete queue stray",
                 "queue set mail --max-rate 1/s": "set queue mail", "network ban old": "unban host old"}
        for line in (f"network accept {OLD_KEY} --name old", *drift):
            self.assertEqual(alpha.run(line).returncode, 0, line)
        before = alpha.run("network export --queues").stdout
        changed, output = self.play("--check")
        self.assertIn("alpha", changed)
        result = json.loads(re.findall(r"^changed: \[alpha\] => (.*)", output, re.M)[-1])
        found = [f"{change['action']} {change['target']}" for change in json.loads(result["stdout"])["changes"]]
        self.assertEqual([start for start in drift.values() if not any(one.startswith(start) for one in found)], [])
        self.assertEqual(re.sub("#.*", "", alpha.run("network export --queues").stdout), re.sub("#.*", "", before))


if __name__ == "__main__":
    machine.main("ansible-playbook")
