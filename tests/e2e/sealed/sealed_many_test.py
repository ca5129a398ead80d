"""Sealing for more hosts than the 16 that a plain message can name."""
import json
import re
import unittest

from support.python_client import hearsay
from support.sealing import SharedNetwork
from support.waiting import SLACK, eventually


class Many(SharedNetwork):
    NAMES = tuple(f"host{number}" for number in range(18))

    def test_each_recipient_gets_a_message_and_runs_a_command(self):
        self.allow_runs(*self.NAMES)
        to = [word for key in self.keys.values() for word in ("--to", key)]
        sent = json.loads(self.typed("publish", "t", "secret", "--sealed", "--json", *to).stdout)
        self.assertEqual(sent["hosts"], 18)
        for host in self.hosts.values():
            self.assertEqual(self.typed("subscribe", "t", "--since", "1min", "--count", "1", "--raw", at=host).stdout,
                             "secret")
        expected = ", ".join(self.NAMES) + " (18 hosts): exit 0\n  secret\n"
        self.assertEqual(self.typed("run", "--sealed", *to, "--", "echo", "secret").stdout, expected)
        later = self.keeper.command("run", "--sealed", "--later", "1h", *to, "--", "echo", "secret")
        # On a busy machine a host may fail or be silent for 5 s. It is then listed as queued, and reports afterwards.
        if SLACK > 1 and "off, will run it" in later.stdout:
            self.assertEqual(later.returncode, 1, later)
            self.assertIn("exit 0\n  secret\n", later.stdout)
            self.assertCountEqual(re.findall(r"host\d+", later.stdout), self.NAMES)
        else:
            self.assertEqual((later.returncode, later.stdout), (0, expected), later)
        run_id = re.search(r"--results (\S+)", later.stderr)[1]
        eventually(lambda: self.keeper.command("run", "--results", run_id).returncode == 0, "all hosts to report")
        self.assertEqual(self.typed("run", "--results", run_id).stdout, expected)
        for results in (hearsay.run(["echo", "secret"], to=self.keys.values(), sealed=True, path=self.path),
                        hearsay.run_results(run_id, path=self.path)):
            self.assertEqual({one.label: one.output for one in results}, dict.fromkeys(self.NAMES, b"secret\n"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
