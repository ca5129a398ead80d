"""`hearsay run` waits half a minute for a host that went away in the middle."""
import signal
import unittest

from support.runs import RunCase
from support.waiting import eventually


class Lost(RunCase):
    def test_a_host_that_does_not_come_back_stops_a_rolling_run(self):
        beta, _ = self.hosts("beta", "gamma")
        run = self.begin("--at-once", "1", *self.script("echo $HOST >> $OUT; gate"))
        eventually(self.written, "it to begin")
        beta.stop(signal.SIGKILL)
        self.assertEqual(run.communicate(timeout=90)[0], "went away, may have run it: beta\nnot run: gamma\n")
        self.assertEqual((run.returncode, self.written()), (1, ["beta"]))


if __name__ == "__main__":
    unittest.main(verbosity=2)
