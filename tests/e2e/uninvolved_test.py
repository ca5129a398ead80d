"""What a host that has no part in a run or a share says about it changes nothing. reserved_test.py has the other
records that one host reads from another."""
import signal
import time
import unittest

from support.bad_days import DAY
from support.harness import key_of
from support.python_client import hearsay
from support.runs import RunCase
from support.sharing import PIECE, SharingCase, noise
from support.waiting import PATIENCE, eventually

FAILED = b'{"status":"failed","exit":3}\n'


class Reports(RunCase):
    def report(self, host, run):
        sent = host.call("publish", FAILED, topic=f"hearsay/ran/{run}", lifetime=DAY, to=[key_of(self.a)])["message"]
        eventually(lambda: self.a.call("kept", message=sent)["kept"], "the report to arrive")

    def test_only_hosts_that_the_run_selects_are_in_its_results(self):
        web, other, late = self.hosts("web", "other", "late")
        for host in (other, late):
            self.services[host.name].stop()
            host.call("tags.remove", tags=["kind"])
        eventually(lambda: [name for name, one in self.a.members().items() if one["tags"]] == ["web"], "the tags")
        key, runs = key_of(web), []
        self.switch_off(web, signal.SIGTERM)
        for selection in (("--to", "web"), ("--sealed", "--to", key), *[("--to", "kind=web")] * 2):
            self.a.command("run", "--later", "1d", *selection, "true")
            runs.append(self.last_run())
        self.switch_on(web)
        for run in runs:
            eventually(lambda: self.states("--results", run) == (0, {"web": "ok"}), "the run to succeed")
        self.a.call("withdraw", message=runs[-1])
        for run in runs:
            self.report(other, run)
            self.assertEqual(self.states("--results", run), (0, {"web": "ok"}))
            self.assertEqual([one.label for one in hearsay.run_results(run, path=f"{self.a.folder}/api")], ["web"])
        late.call("tags.set", tags=["kind=web"])
        for run in runs[2:]:
            self.report(late, run)
            eventually(lambda: self.states("--results", run) == (1, {"web": "ok", "late": "failed"}), "the latecomer")


class Keys(SharingCase):
    def test_a_sealed_share_arrives_although_others_announce_the_keys_of_both_ends(self):
        sender, receiver, other = self.hosts(a={}, b={}, c=None)

        def announced(at):
            return {one["host"]: one["value"] for one in at.daemon.call("get", keys=["hearsay/files"])["values"]}
        for seed, victim in enumerate((sender, receiver)):
            key = key_of(victim.daemon)
            true_one = eventually(lambda: announced(victim).get(key), "its key")
            claim = "1 " + true_one.split()[1]
            other.daemon.call("set", key="hearsay/files", value=claim)
            # The oldest announcement is read last, so the true one is made again. Any event makes its service look.
            victim.daemon.call("set", key="hearsay/files", value="", while_connected=True)
            eventually(lambda: victim.daemon.call("tags.set", tags=[f"at={time.time()}"])
                       and announced(victim).get(key) == true_one, "its key again")
            for host in (sender, receiver):
                eventually(lambda: {claim, true_one} <= set(announced(host).values()), "both announcements")
            original = self.original(f"secret{seed}", noise(2 * PIECE, seed))
            sender.do("share", original, "--sealed", "--to", key_of(receiver.daemon), seconds=PATIENCE)
            self.assert_has(receiver, original)


if __name__ == "__main__":
    unittest.main(verbosity=2)
