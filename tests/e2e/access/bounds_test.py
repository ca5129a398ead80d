"""What another user or host supplies cannot take over a terminal, the journal or the daemon's time."""
import json
import os
import pathlib
import re
import subprocess
import unittest

from support.api import Refused
from support.host import ROOT
from support.python_client import hearsay
from support.runs import RunCase
from support.waiting import PATIENCE


class Bounds(RunCase):
    def test_json_has_no_raw_control_characters(self):
        a, = self.network_of("alpha")
        text = "a\x9b31m\x7f\x85é"
        a.call("set", key="k", value=text)
        a.call("publish", text.encode(), topic="t")
        for words in (["get"], ["subscribe", "t", "--since", "1min", "--count", "1"]):
            printed = a.command(*words, "--json").stdout
            self.assertNotRegex(printed, "[\x7f-\x9f]")
            self.assertIn(json.dumps(text), json.dumps(json.loads(printed)))

    def test_no_audit_line_is_long_enough_for_journald_to_split_it(self):
        a, = self.network_of("alpha")
        with self.assertRaises(Refused):
            a.call("tags.remove", tags=[f"{number:04}" + "\x7f" * 20 for number in range(450)])
        lines = [line for line in a.log.splitlines() if "op=tags.remove" in line]
        self.assertLess(max(map(len, lines)), 4096)
        self.assertEqual(len(re.findall(r"\d{4}(?:\\u007f){20}", "".join(lines))), 450)

    def test_the_keeper_key_is_read_within_a_limit(self):
        a, = self.network_of("alpha")
        with open("/dev/zero", "rb") as endless:
            done = subprocess.run(a.command_line("network", "keeper", "import"), stdin=endless, capture_output=True,
                                  timeout=PATIENCE)
        self.assertEqual(done.returncode, 1)

    def test_a_core_dump_would_hold_no_memory_of_the_daemon(self):
        a = self.daemon("alpha").start()
        self.assertEqual(int(pathlib.Path(f"/proc/{a.process.pid}/coredump_filter").read_text(), 16), 0)

    def test_a_sealed_order_near_the_limit_runs_or_is_refused_at_once(self):
        self.hosts("beta", "gamma")
        for name in ("beta", "gamma"):
            self.a.call("network.role", member=name, name="db")
        codes = set()
        for short_by in (150, 200, 250, 300, 450):
            done = subprocess.run(self.a.command_line("run", "--sealed", "--stdin", "--to", "@db", "true"),
                                  input=bytes((1 << 20) - short_by), capture_output=True, timeout=PATIENCE)
            self.assertTrue(done.returncode == 0 or b"at most 1 MiB" in done.stderr, done.stderr)
            codes.add(done.returncode == 0)
        self.assertEqual(codes, {True, False})
        with self.assertRaises((hearsay.Refused, ValueError)):
            list(hearsay.run(["true"], to="beta", stdin=bytes((1 << 20) - 200), sealed=True,
                             path=f"{self.a.folder}/api"))

    def test_a_purge_in_another_root_touches_only_that(self):
        """rm is replaced, so that a fault here deletes nothing."""
        tools = pathlib.Path(self.folder)
        (tools / "rm").write_text('#!/bin/sh\nfor word; do case $word in -*) ;; *) echo "$word" ;; esac; done\n')
        (tools / "rm").chmod(0o755)
        for script in (ROOT / "packaging/debian").glob("*.postrm"):
            removed = subprocess.check_output(["/bin/sh", script, "purge"], text=True,
                                              env={"PATH": f"{tools}:{os.defpath}", "DPKG_ROOT": "/an image"})
            self.assertRegex(removed, r"\A(/an image/.*\n)+\Z", script.name)


if __name__ == "__main__":
    unittest.main(verbosity=2)
