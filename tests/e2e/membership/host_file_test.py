"""An Ansible inventory in --to-file selects the machines that Ansible would reach, or is refused."""
import json
import pathlib
import subprocess
import unittest

from support import machine
from support.harness import Case, key_of
from support.waiting import eventually

ADDRESSES = {"db1": "127.0.0.2", "web1": "127.0.0.3"}
STAGING = "127.0.0.9"


class HostFile(Case):
    def setUp(self):
        super().setUp()
        self.a, = self.network_of("alpha")
        self.db1, self.web1 = (self.join(name, address) for name, address in ADDRESSES.items())
        self.file = pathlib.Path(self.folder, "inventory")

    def join(self, name, address):
        host = self.daemon(f"host{len(self.daemons)}")
        host.name = name
        host.write_config(listen=f'addresses = ["{address}"]\nport = 0\n')
        host.start().call("network.join", token=self.a.call("network.token")["token"], seeds=[self.a.address()])
        eventually(lambda: any(one["id"] == key_of(host) and one["addresses"]
                               for one in self.a.call("members")["members"]), f"{name} to be met")
        return host

    def dry_run(self, text, group=""):
        self.file.write_text(text)
        return self.a.command("run", "--json", "--dry-run", "--to-file", f"{self.file}{group}")

    def selected(self, text, group="", key="name"):
        done = self.dry_run(text, group)
        self.assertEqual(done.returncode, 0, done.stderr)
        return sorted(host[key] for host in json.loads(done.stdout)["hosts"])

    def assert_refused(self, text, said, group=""):
        done = self.dry_run(text, group)
        self.assertEqual((done.returncode, done.stdout), (2, ""), text)
        self.assertRegex(done.stderr, said)

    def test_a_member_must_have_the_address_of_its_line(self):
        self.assertEqual(self.selected("db1 ansible_host=127.0.0.2\nweb1 ansible_host=127.0.0.3 x=1\n"),
                         ["db1", "web1"])
        self.assertEqual(self.selected("alpha ansible_host=localhost\ndb1 ansible_host=db1\n"), ["alpha", "db1"])
        self.assert_refused(f"web1 ansible_host=127.0.0.3\ndb1 ansible_host={STAGING}\n",
                            f"line 2 has db1 at {STAGING}; the member db1 is at 127.0.0.2:")
        self.assert_refused("db1 ansible_host=127.0.0.3\n", "which is the member web1")
        self.assert_refused("db1 ansible_host=localhost\n", "which is the member alpha")
        self.assertEqual(self.selected(f"db1 ansible_host={STAGING} hearsay_match=name\n"), ["db1"])

    def test_only_run_and_share_refuse_an_address_that_may_be_that_of_a_nat(self):
        for verb, code in ((["run", "true"], 2), (["share", str(self.file)], 2), (["publish", "t", "x"], 0),
                           (["members"], 0)):
            for address, wanted in ((STAGING, code), (ADDRESSES["web1"], 2)):
                self.file.write_text(f"db1 ansible_host={address}\n")
                done = self.a.command(verb[0], "--to-file", str(self.file), *verb[1:])
                self.assertEqual((done.returncode, "hearsay_match=name" in done.stderr), (wanted, True), verb)
        self.assertEqual(self.a.call("runs")["runs"], [])

    def test_a_host_behind_nat_is_known_by_its_private_address_or_does_not_matter(self):
        for variable in ("ip", "private_ip", "private_ip_address"):
            self.assertEqual(self.selected(f"db1 ansible_host={STAGING} {variable}=127.0.0.2\n"), ["db1"])
        for variable in ("ip=127.0.0.8", "primary_ip=127.0.0.2"):
            self.assert_refused(f"db1 ansible_host={STAGING} {variable}\n", "the member db1 is at")
        self.file.write_text(f"web1 ansible_host=127.0.0.3\ndb1 ansible_host={STAGING}\n")
        for words, code in (("--except db1", 0), ("--where web*", 0), ("--except web1", 2), ("--where db*", 2)):
            done = self.a.command("run", "--dry-run", "--to-file", self.file, *words.split())
            self.assertEqual((done.returncode, "db1" in done.stdout), (code, False), words)

    @machine.needs("ssh")
    def test_an_ssh_alias_stands_for_its_host_name(self):
        aliases = pathlib.Path(self.folder, "ssh_config")
        aliases.write_text(f"Host prod-db\n HostName 127.0.0.2\nHost staging-db\n HostName {STAGING}\n")
        # Without a network, so that no name server is asked for the alias.
        apart = [*machine.unshare("-mn"), "sh", "-c", 'mount --bind "$0" /etc/ssh/ssh_config && exec "$@"', aliases]
        for alias, code in (("prod-db", 0), ("staging-db", 2)):
            self.file.write_text(f"db1 ansible_host={alias}\n")
            done = subprocess.run(apart + self.a.command_line("run", "--dry-run", "--to-file", self.file),
                                  capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, "db1" in done.stdout), (code, code == 0), done.stderr)

    def test_this_host_may_have_a_loopback_address_that_is_no_tunnel(self):
        self.assertEqual(self.selected("alpha ansible_host=127.0.1.1 ansible_connection=local\n"), ["alpha"])
        self.assert_refused("alpha ansible_host=127.0.1.1 ansible_port=2222\n", "the member alpha is at")
        self.assert_refused("db1 ansible_host=127.0.1.1 ansible_connection=local\n", "which is the member alpha")
        hosts = pathlib.Path(self.folder, "etc-hosts")
        hosts.write_text("127.0.1.1 alpha.example.test\n")
        with_hosts = [*machine.unshare("--mount"), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts]
        self.file.write_text("alpha ansible_host=alpha.example.test\n")
        listed = subprocess.check_output(with_hosts + self.a.command_line("members", "--json", "--to-file", self.file))
        self.assertEqual([member["name"] for member in json.loads(listed)["members"]], ["alpha"])

    def test_variable_files_beside_the_inventory_count(self):
        for name in ("host_vars/db1.yml", "host_vars/db1/main.yml", "group_vars/db", "group_vars/all.yaml"):
            variables = pathlib.Path(self.folder, name)
            variables.parent.mkdir(parents=True, exist_ok=True)
            variables.write_text(f"---\nansible_host: {STAGING}\n")
            self.assert_refused("[db]\ndb1\n", f"has db1 at {STAGING}")
            variables.write_text(f"ansible_host: 127.0.0.2 # ansible_host: {STAGING}\npeer:\n  ansible_host: ::1\n")
            self.assertEqual(self.selected("[db]\ndb1\n"), ["db1"])
            variables.unlink()

    def test_the_address_chooses_among_namesakes(self):
        other = self.join("db1", STAGING)
        for host, address in ((self.db1, "127.0.0.2"), (other, STAGING)):
            self.assertEqual(self.selected(f"db1 ansible_host={address}\n", key="id"), [key_of(host)])

    def test_a_host_whose_address_is_forgotten_is_meant_only_beside_a_verified_one(self):
        for host in (self.db1, self.web1, self.a):
            host.stop()
        self.a.start()
        self.assert_refused(f"db1 ansible_host={STAGING}\n", "no member has that name or address")
        self.assertEqual(self.selected("alpha ansible_host=127.0.0.1\ndb1 ansible_host=127.0.0.2\n"), ["alpha", "db1"])

    def test_a_group_is_selected(self):
        text = f"alpha\n[web:hosts]\nweb1\n[db]\ndb1\n[app:children]\nweb\ndb\n[staging]\nweb2 ansible_host={STAGING}\n"
        self.assertEqual(self.selected(text, ":web"), ["web1"])
        self.assertEqual(self.selected(text, ":app"), ["db1", "web1"])
        self.assert_refused(text, 'no group "wbe"; it has all, app, db, staging', ":wbe")
        self.assert_refused(text, 'no group ""', ":")
        self.assertEqual(self.dry_run("alpha\n[none]\n", ":none").returncode, 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
