"""Power cuts and full disks at random moments: nothing acknowledged is lost, and nothing withdrawn returns."""
import unittest

from support import power_cuts


class Short(power_cuts.PowerCuts):
    def test_ext4(self):
        self.survive("ext4", 3)

    def test_xfs(self):
        self.survive("xfs", 3)


if __name__ == "__main__":
    unittest.main(verbosity=2)
