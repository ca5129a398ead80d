"""A daily queued job in a small store. Nothing expires in the test, so its days are worse than real ones."""
import os
import unittest

from support.bad_days import DAY
from support.python_client import hearsay
from support.runs import RunCase
from support.waiting import eventually

DAYS = int(os.environ.get("HEARSAY_DAYS", "250"))  # whole reports would fill the store after 195
NAMES = ("web1", "web2", "web3", "web4")


class DailyJob(RunCase):
    def daemon(self, name, config=""):
        return super().daemon(name, config + '[limits]\nstore = "4MiB"\n')

    def test_reports_do_not_fill_the_store_and_their_output_stays_available(self):
        targets = self.hosts(*NAMES)
        path = f"{self.a.folder}/api"
        runs = []
        for day in range(DAYS):
            runs.append(hearsay.run(["sh", "-c", f"yes day {day} | head -c 5000"], to="kind=web", later=30 * DAY,
                                    path=path))
            self.assertEqual([result.status for result in runs[-1]], ["ok"] * len(NAMES))
        eventually(lambda: all(one["bytes"] < 1000 for one in self.a.call("kept")["kept"]), "receipts alone")
        self.assertLess(self.a.call("status")["kept"]["bytes"], DAYS * 12_000)
        for host in targets:
            self.assertEqual(host.call("status")["counters"]["kept_dropped"], 0)
            host.call("publish", bytes(60_000), topic="unrelated", lifetime=DAY)
        self.switch_off(targets[0])
        result, = hearsay.run_results(runs[0].id, to="web1", path=path)
        self.assertEqual((result.status, result.output[:12]), ("ok", b"day 0\nday 0\n"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
