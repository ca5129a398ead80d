"""Two hosts of each release (record_restart.py) start as this tree, and the one that stopped early catches up."""
import base64
import json
import time
import unittest

from golden import Promises, as_recorded
from release import run
from support.bad_days import link, set_clock
from support.waiting import eventually


class Restart(Promises):
    def opened(self, *names):
        """What they must hold and the daemons, for each release. Their clocks say two minutes after the stop."""
        for folder in self.recorded("restart"):
            holds = json.loads((folder / "holds.json").read_text())
            daemons = [self.daemon(f"{name}-{folder.parent.name}") for name in names]
            for name, daemon in zip(names, daemons):
                run("tar", "--extract", "--no-same-owner", "--file", folder / f"{name}.tar.gz", cwd=daemon.folder)
                set_clock(daemon, holds["time"] + 120 - int(time.time()))
            yield holds, *(daemon.start() for daemon in daemons)

    def test_persistent_tags_are_set(self):
        for holds, late in self.opened("late"):
            self.assertEqual(late.call("tags")["tags"], holds["tags"])

    def test_grants_stay_suspended_and_the_user_is_named(self):
        for holds, late in self.opened("late"):
            self.assertIn(str(holds["untrusted_by"]), late.call("network.rules").get("untrusted", ""))

    def test_runs_are_listed_with_their_hosts_and_reports(self):
        for holds, late in self.opened("late"):
            listed = [late.call("runs", run=one["id"], payloads=True)["runs"][0] for one in holds["runs"]]
            self.assertEqual(as_recorded(listed, holds["runs"]), holds["runs"])

    def test_a_sealed_message_is_opened_from_disk_and_from_a_neighbour(self):
        for holds, late, early in self.opened("late", "early"):
            link(early, late)
            for daemon in (late, early):
                kept, = eventually(lambda: daemon.call("kept", message=holds["sealed"]["message"], payloads=True)
                                   ["kept"], "the sealed message")
                self.assertEqual((kept["sealed"], base64.b64decode(kept["payload_base64"]).decode()),
                                 (True, holds["sealed"]["text"]))

    def test_a_summary_withdraws_what_a_returning_host_still_has(self):
        for holds, late, early in self.opened("late", "early"):
            def has_it(daemon):
                return holds["withdrawn"] in {one["id"] for one in daemon.call("kept")["kept"]}
            self.assertTrue(has_it(early))
            link(early, late)
            eventually(lambda: not has_it(early), "the withdrawal")
            self.assertFalse(has_it(late))

    def test_what_expired_between_the_stops_is_counted_as_missed(self):
        for holds, late, early in self.opened("late", "early"):
            link(early, late)
            missed = eventually(lambda: early.call("status")["counters"]["batches_missed"], "the loss to be noticed")
            self.assertEqual(missed, holds["missed"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
