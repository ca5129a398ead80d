"""Readers that want only some topics of a batch that has many."""
import json
import signal
import time
import unittest

from support.bad_days import come_back
from support.harness import Case

TOPICS = [f"{kind}/{number}" for number in range(20) for kind in ("logs", "jobs", "jobs", "misc")]


def burst(daemon, mark=""):
    """One message for each of TOPICS, in one write; the ids by payload."""
    texts = [f"{topic} {mark}{number}" for number, topic in enumerate(TOPICS)]
    with daemon.api() as api:
        api.sock.sendall(b"".join(
            json.dumps({"op": "publish", "id": text, "topic": text.split()[0], "size": len(text)}).encode()
            + b"\n" + text.encode() for text in texts))
        replies = [api.read()[0] for _ in texts]
    return {reply["id"]: reply["message"] for reply in replies}


def read(api, count):
    """So many (id, payload), runs taken apart; each payload has to begin with its topic."""
    got = []
    while len(got) < count:
        head, payload = api.read_event()
        assert head["event"] in ("message", "messages"), head
        payloads = iter([api.file.read(size) for size in head["sizes"]] if "sizes" in head else [payload])
        for entry in head.get("messages", [head]):
            uid, index = entry["id"].split("/")
            for more in range(entry.get("count", 1)):
                text = next(payloads).decode()
                assert text.split()[0] == entry["topic"], (entry, text)
                got.append((f"{uid}/{int(index) + more}", text))
    return got


def jobs_of(ids):
    return [(message, text) for text, message in ids.items() if text.startswith("jobs/")]


class ManyTopics(Case):
    def mixing(self, *names):
        """A host mixes topics from its second second on."""
        daemons = self.network_of(*names)
        time.sleep(1.1)
        return daemons

    def reader(self, daemon, *topics, **options):
        api = daemon.api()
        self.addCleanup(api.close)
        api.call("subscribe", topics=topics or ["jobs/*"], **options)
        return api

    def test_each_kind_of_reader_gets_its_topics_once(self):
        alpha, beta = self.mixing("alpha", "beta")
        kinds = ({}, {"batch": True}, {"runs": True}, {"ordered": True}, {"ordered": True, "runs": True},
                 {"name": "durable"})
        readers = [self.reader(beta, **kind) for kind in kinds]
        everything = self.reader(beta, "*", runs=True)
        ids = burst(alpha)
        self.assertLess(len({message.split("/")[0] for message in ids.values()}), 10)
        self.assertEqual({text: message for message, text in read(everything, len(ids))}, ids)
        jobs = jobs_of(ids)
        readers += [self.reader(beta, since=60), self.reader(beta, since=60, runs=True)]
        for api in readers:
            got = read(api, len(jobs))
            self.assertCountEqual(got, jobs)
            self.assertTrue(api.is_silent(0.02))
        for at in (0, 7, len(got) - 2):
            self.assertEqual(read(self.reader(beta, since=got[at][0]), len(got) - at - 1), got[at + 1:])

    def test_a_durable_subscription_resumes_within_a_batch(self):
        alpha, beta = self.mixing("alpha", "beta")
        api = self.reader(beta, name="jobs")
        count = len(jobs_of(burst(alpha)))
        got = read(api, count)
        for at, end in ((4, None), (14, signal.SIGTERM), (24, signal.SIGKILL), (count - 1, signal.SIGKILL)):
            beta.call("confirm", name="jobs", message=got[at][0])
            api.close()
            if end:
                beta.stop(end)
                come_back(beta, alpha)
            api = self.reader(beta, name="jobs")
            self.assertCountEqual(read(api, count - at - 1), got[at + 1:])
            if end == signal.SIGKILL:  # the clean stop has written the messages, so they precede the gap
                self.assertEqual(api.read_event()[0].get("reason"), "restarted")
        self.assertTrue(api.is_silent(0.3))

    def test_who_has_confirmed_all_is_told_of_no_gap_after_a_restart(self):
        alpha, = self.mixing("alpha")
        api = self.reader(alpha, name="jobs")
        got = read(api, len(jobs_of(burst(alpha))))
        alpha.call("confirm", name="jobs", message=got[-1][0])
        alpha.stop()
        api = self.reader(alpha.start(), name="jobs")
        sent = alpha.call("publish", b"jobs/1 again", topic="jobs/1")["message"]
        self.assertEqual(read(api, 1), [(sent, "jobs/1 again")])


if __name__ == "__main__":
    unittest.main()
