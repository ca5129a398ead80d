"""The fragments that each release has sent (record_bundles.py), sent again, make up its message."""
import json
import time
import unittest
from unittest import mock

from golden import Promises
from record_bundles import FRAGMENT, BundlePeer
from support.bad_days import set_clock


class Bundles(Promises):
    def test_a_message_in_bundles_is_delivered(self):
        now = time.time
        for file in self.recorded("bundles.json"):
            sent = json.loads(file.read_text())
            ahead = sent["time"] - int(now())  # both ends go back to when the message was alive
            daemon = self.daemon(f"beta-{file.parent.name}")
            set_clock(daemon, ahead)
            daemon.start().call("network.join", token=sent["token"])
            with daemon.api() as api, mock.patch("time.time", lambda: now() + ahead):
                api.call("subscribe", topics=["*"])
                peer = BundlePeer(sent["token"], daemon)
                self.addCleanup(peer.close)
                for fragment in sent["fragments"]:
                    peer.send_extra(FRAGMENT, bytes.fromhex(fragment))
                event, payload = api.next_event("message")
            self.assertEqual((event["id"], payload.decode()), (sent["message"], sent["payload"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
