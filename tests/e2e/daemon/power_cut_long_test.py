"""200 rounds of power_cut_test.py. HEARSAY_SEED chooses others."""
import unittest

from support import power_cuts


class Long(power_cuts.PowerCuts):
    def test_ext4(self):
        self.survive("ext4", 100)

    def test_xfs(self):
        self.survive("xfs", 100)


if __name__ == "__main__":
    unittest.main(verbosity=2)
