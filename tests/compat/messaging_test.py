"""The mixed batch of each release (record_messaging.py) is read, and its reader and queue group go on where they
were."""
import json
import time
from unittest import mock

from golden import Promises
from record_bundles import FRAGMENT, BundlePeer
from release import run
from support import machine
from support.bad_days import set_clock


class Messaging(Promises):
    def opened(self, has_state=True):
        """A daemon and what it must hold, for each release. Its clock and ours say ten seconds after the stop."""
        now = time.time
        for folder in self.recorded("messaging"):
            holds = json.loads((folder / "holds.json").read_text())
            ahead = holds["time"] + 10 - int(now())
            daemon = self.daemon(f"beta-{folder.parent.name}")
            if has_state:
                run("tar", "--extract", "--no-same-owner", "--file", folder / "beta.tar.gz", cwd=daemon.folder)
            set_clock(daemon, ahead)
            with mock.patch("time.time", lambda: now() + ahead):
                yield daemon.start(), holds

    def send_batch(self, daemon, holds):
        peer = BundlePeer(holds["token"], daemon)
        self.addCleanup(peer.close)
        for fragment in holds["fragments"]:
            peer.send_extra(FRAGMENT, bytes.fromhex(fragment))

    def assert_delivered(self, api, messages):
        got = [{"id": head["id"], "topic": head["topic"], "payload": payload.decode(),
                "headers": head.get("headers", {})} for head, payload in (api.next_event("message") for _ in messages)]
        self.assertCountEqual(got, messages)

    def test_a_mixed_batch_is_delivered_with_its_topics_and_headers(self):
        for daemon, holds in self.opened(has_state=False):
            daemon.call("network.join", token=holds["token"])
            with daemon.api() as api:
                api.call("subscribe", topics=["*"])
                self.send_batch(daemon, holds)
                self.assert_delivered(api, holds["messages"])

    def test_a_reader_gets_only_the_unfinished_messages_of_a_batch(self):
        for daemon, holds in self.opened():
            with daemon.api() as api:
                api.call("subscribe", topics=["mixed/*"], name="reader")
                self.send_batch(daemon, holds)
                self.assert_delivered(api, [one for one in holds["messages"] if one["id"] not in holds["finished"]])

    def test_a_group_hands_out_its_unfinished_jobs_and_counts_their_attempts(self):
        for daemon, holds in self.opened():
            with daemon.api() as api:
                api.call("subscribe", topics=["jobs/*"], group="workers")
                jobs = [api.next_event("message")[0] for _ in holds["jobs"]]
                self.assertCountEqual([{key: job[key] for key in ("id", "attempt", "headers")} for job in jobs],
                                      holds["jobs"])
                group, = daemon.call("groups")["groups"]
                self.assertEqual((group["held"], group["waiting"]), (len(jobs), 0))


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
