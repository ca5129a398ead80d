"""A million messages wait for a durable subscription, in far less memory than they take."""
import unittest

from support.backlogs import BacklogCase


class Million(BacklogCase):
    def test_a_million_messages_come_once_and_in_order_over_two_restarts(self):
        host = self.pass_while_away(1_000_000, 200, memory_max=100 << 20)
        self.assertLess((host.state / "backlogs.db").stat().st_size, 32 << 20)


if __name__ == "__main__":
    unittest.main()
