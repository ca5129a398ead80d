"""Several programs of a host hold one key, as in a deployment whose old and new processes overlap."""
import random
import unittest

from support.harness import Case
from support.waiting import eventually


class HeldValues(Case):
    def test_the_value_is_that_of_the_newest_holder_that_is_left(self):
        host, = self.network_of("alpha")
        chance, holders, plain = random.Random(5), {}, []
        for step in range(300):
            action = chance.choice(["hold"] * 5 + ["change", "close", "unset"] * 2 + ["set"])
            if action == "set":  # which ends every hold
                host.call("set", key="k", value=f"{step}")
                for connection in holders:
                    connection.close()
                holders, plain = {}, [f"{step}"]
            elif action == "hold" or not holders:
                connection = self.enterContext(host.api())
                connection.call("set", key="k", value=f"{step}", while_connected=True)
                holders[connection], plain = f"{step}", []
            else:
                del holders[connection := chance.choice(list(holders))]
                if action == "change":
                    connection.call("set", key="k", value=f"{step}", while_connected=True)
                    holders[connection] = f"{step}"
                elif action == "unset":
                    connection.call("unset", key="k")
                else:
                    connection.close()
            expected = list(holders.values())[-1:] or plain
            eventually(lambda: [one["value"] for one in host.call("get", keys=["k"])["values"]] == expected,
                       f"{expected} after step {step}, {action}")

    def test_a_watcher_sees_no_moment_without_a_value(self):
        host, = self.network_of("alpha")
        older, newer, watcher = (self.enterContext(host.api()) for _ in range(3))
        older.call("set", key="k", value="old", while_connected=True)
        newer.call("set", key="k", value="new", while_connected=True)
        watcher.call("get", keys=["k"], watch=True)
        newer.close()
        self.assertEqual(watcher.next_event("value")[0]["value"], "old")


if __name__ == "__main__":
    unittest.main(verbosity=2)
