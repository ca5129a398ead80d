"""What a host says about a matter in which it has no part changes nothing. GUARDS names the test of each record."""
import re
import signal
import struct
import time
import unittest

from support.bad_days import DAY, link
from support.documents import ROOT
from support.harness import Case, key_of
from support.jobs import JobsCase
from support.python_client import hearsay
from support.runs import RunCase
from support.sharing import PIECE, SharingCase, noise
from support.waiting import PATIENCE, eventually

FAILED = b'{"status":"failed","exit":3}\n'

# Where the kinds of record are declared: as reserved names in api/, and in these enumerations.
RESERVED = r'\b(k\w+) = "(?:hearsay/|service|duty/|/stop)'
ENUMS = {"wire/frame.h": "Kind", "daemon/gossip/types/letter.h": "Kind",
         "daemon/gossip/statements/durable/kept_statement.h": "Kind",
         "daemon/gossip/statements/access/decision.h": "About"}
PATTERNS = {"kOwnTopics", "kServiceKeys", "kDutyKeys"}  # of other names
UNIT = "unit/daemon/"
GUARDS = {
    ("e2e/access/reserved_test.py", "test_an_order"): "kRunTopic",
    ("e2e/access/reserved_test.py", "test_a_report_and_a_cancellation"): "kCancelSuffix",
    ("e2e/access/reserved_test.py", "test_an_offer_and_the_notice_of_a_file"): "kOffersTopic kWholeFileTopic",
    ("e2e/access/reserved_test.py", "test_values_and_answers"):
        "kLinksTopic kClientsTopic kCheckerKey kServicePrefix kDutyPrefix",
    ("e2e/access/uninvolved_test.py", "test_only_hosts_that_the_run_selects_are_in_its_results"): "kReportPrefix",
    ("e2e/access/uninvolved_test.py", "test_a_sealed_share_arrives_although_others_announce"): "kFilesKey",
    ("e2e/access/uninvolved_test.py", "test_an_update_counts_only_once_its_host_is_in_the_group"): "kGroupPrefix",
    ("e2e/access/uninvolved_test.py", "test_a_host_without_a_part_in_a_queue"): "kQueuePrefix kRetiredKey",
    ("e2e/access/uninvolved_test.py", "test_the_responder_of_a_host_that_is_not_selected"): "kRespondersKey",
    ("e2e/access/uninvolved_test.py", "test_the_receipt_of_another_host"): "kept_statement.receipt",
    ("e2e/access/topic_acls_test.py", "test_hosts_without_the_role_reply_and_publish_nothing"):
        "letter.message letter.question",
    (UNIT + "api/questions_test.cc", "a host that was not asked neither answers nor gets the answer"):
        "frame.answer letter.answer letter.reminder",
    (UNIT + "gossip/messages/flood_test.cc", "a forged copy that comes first neither blocks nor replaces"):
        "frame.message frame.letter frame.presence frame.leave",
    (UNIT + "gossip/statements/accusations_test.cc", "who is no member accuses nobody"): "frame.suspect",
    (UNIT + "gossip/statements/kept_test.cc", "kept messages and withdrawals that somebody else has signed"):
        "kept_statement.message kept_statement.withdrawal kept_statement.keepers_withdrawal",
    (UNIT + "gossip/statements/keeping_test.cc", "a decision that the keeper has not signed changes nothing"):
        "decision.host decision.roles decision.invitation decision.topics decision.closing decision.keeper "
        "decision.secrets",
    (UNIT + "gossip/statements/keeping_test.cc", "a stolen copy of an admission does not"): "decision.admission",
}


class Coverage(unittest.TestCase):
    def test_each_kind_of_record_has_a_test(self):
        kinds = {name for header in ROOT.glob("api/*.h") for name in re.findall(RESERVED, header.read_text())}
        for path, name in ENUMS.items():
            text = re.sub("//.*", "", (ROOT / path).read_text())
            values = re.search(rf"enum class {name} [^{{]*{{([^}}]*)}}", text)[1]
            kinds |= {f"{(ROOT / path).stem}.{value}" for value in re.findall(r"[a-z_]+", values)}
        self.assertEqual(kinds - PATTERNS, {kind for listed in GUARDS.values() for kind in listed.split()})
        for path, title in GUARDS:
            self.assertRegex((ROOT / "tests" / path).read_text(), rf"(def |TEST_CASE\w*\(.*){re.escape(title)}")


class Groups(Case):
    def join(self, host):
        api = self.enterContext(host.api())
        api.call("subscribe", topics=["jobs"], group="workers")
        return api

    def counts(self, host):
        group, = host.call("groups")["groups"]
        return group["waiting"] + group["held"], group["confirmed"]

    def enrol(self, host):
        """It stays in the group without a worker."""
        self.join(host).call("unsubscribe")

    def test_an_update_counts_only_once_its_host_is_in_the_group(self):
        a, late, outsider = self.network_of("alpha", "late", "outsider")
        self.enrol(a)
        job = a.call("publish", b"1", topic="jobs", lifetime=600)["message"]
        eventually(lambda: self.counts(a) == (1, 0), "the job")
        # A farewell that confirms the job: docs/internals/PROTOCOL.md, 29.
        update = struct.pack("<BBQQQHHBIB16sQBII", 1, 1, 7, 1, 0, 0, 0, 0, 1, 3, bytes.fromhex(job[:32]),
                             int(time.time() + 600) * 1000, 2, 0, 1)
        outsider.call("publish", update, topic="hearsay/group/workers", lifetime=600)
        for host in (a, late):
            with host.api() as api:
                api.call("subscribe", topics=["behind"], since=60)
                outsider.call("publish", b"", topic="behind", lifetime=600)
                api.next_event("message")
        self.assertEqual(self.counts(a), (1, 0))
        self.assertEqual(self.join(late).next_event("message")[0]["id"], job)  # it has read its store first
        self.enrol(outsider)
        eventually(lambda: self.counts(a) == (0, 1), "the update to count")

    def test_the_farewell_of_a_host_that_has_left_the_group_still_counts(self):
        a, away = self.network_of("alpha", "away")
        self.enrol(away)
        eventually(lambda: a.call("groups")["groups"], "the group")
        done = a.call("publish", b"1", topic="jobs", lifetime=DAY)["message"]
        eventually(lambda: self.counts(away) == (1, 0), "the job")
        away.stop()
        with a.api() as api:
            api.call("subscribe", topics=["jobs"], group="workers")
            api.call("confirm", message=api.next_event("message")[0]["id"])
        eventually(lambda: a.command("groups", "--leave", "workers").returncode == 0, "it to leave")
        link(away.start(), a)
        eventually(lambda: self.counts(away)[0] == 0, f"{done} to be known as done")


class Queues(JobsCase):
    def test_a_host_without_a_part_in_a_queue_confirms_no_job_and_retires_no_holder(self):
        a, outsider = self.queue_network("alpha", "outsider", holders=["alpha"])
        job = a.call("publish", b"1", topic="jobs/a")["message"]
        # It confirms the job: docs/internals/PROTOCOL.md, 29.
        update = struct.pack("<BBQQQHHBIB16sQBII", 1, 0, 7, 1, 0, 0, 0, 0, 1, 3, bytes.fromhex(job[:32]), 0, 2, 0, 1)
        with a.api() as api:
            api.call("subscribe", topics=["behind"], ordered=True)
            with outsider.api() as other:
                other.call("publish", update, topic="hearsay/queue/work")
                other.call("set", key="hearsay/queue/!retired", value=key_of(a))
                other.call("publish", b"", topic="behind")
            api.next_event("message")
        self.assertFalse(a.call("queues")["retired"])
        self.assert_done([self.worker(a)], [1])


class Requests(Case):
    def test_the_responder_of_a_host_that_is_not_selected_takes_no_request(self):
        a, real, other = self.network_of("alpha", "real", "other")
        self.enterContext(other.api()).call("answer", topics=["*"])
        with real.api() as responder, a.api() as asker:
            responder.call("answer", topics=["price"])
            eventually(lambda: len(a.call("get", keys=["hearsay/answers"])["values"]) == 2, "both announcements")
            for _ in range(6):
                asker.call("ask", b"?", topic="price", to=["real", "alpha"], one=True)
                responder.call("reply", b"7", question=responder.next_event("question")[0]["question"])
                head, payload = asker.next_event("answer")
                self.assertEqual((head["name"], payload), ("real", b"7"))
                asker.next_event("asked")

    def test_the_receipt_of_another_host_does_not_stand_for_the_recipient(self):
        a, away, other = self.network_of("alpha", "away", "other")
        key = key_of(away)
        away.stop()
        first, second = (a.call("publish", b"", topic="t", lifetime=DAY, to=[to])["message"] for to in (key, "other"))
        eventually(lambda: not a.call("kept", message=second)["kept"][0]["waiting"], "a receipt beyond the first")
        self.assertEqual(a.call("kept", message=first)["kept"][0]["waiting"], ["away"])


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
