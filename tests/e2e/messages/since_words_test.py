"""`--since` means by a time what date(1) means by it."""
import json
import os
import random
import socket
import subprocess
import time
import unittest

from support.harness import HEARSAY, Case
from support.waiting import PATIENCE

# A zone in which it is not near midnight, and that is not UTC.
ZONE = {**os.environ, "TZ": f"HERE{time.gmtime().tm_hour - 12}:30"}


def date(words, form="%s"):
    return subprocess.check_output(["date", "-d", words, f"+{form}"], env=ZONE, text=True).strip()


class Words(Case):
    def command(self, words):
        return [HEARSAY, "--socket", f"{self.folder}/api", "subscribe", "t", f"--since={words}"]

    def test_times_as_people_type_them(self):
        draw = random.Random(1)
        same = ["5 minutes ago", "2 Hours Ago", "30 days ago", "-5min", "now", "09:00", "yesterday 18:30"]
        same += [date(f"{draw.randrange(100_000, 4_000_000)} seconds ago", form) for form in 3 * [
            "%F %R", "%F %T UTC", "%FT%TZ", "%FT%T%:z", "%Y/%m/%d %R", "%F"]]
        other = {"an hour ago": "1 hour ago", "1h 30min ago": "90 minutes ago", "today": "00:00",
                 "yesterday": "yesterday 00:00", "90": "90 seconds ago"}
        with socket.create_server(f"{self.folder}/api", family=socket.AF_UNIX) as daemon:
            daemon.settimeout(PATIENCE)
            for words, meant in [*zip(same, same), *other.items()]:
                began = time.time()
                with subprocess.Popen(self.command(words), env=ZONE, stderr=subprocess.DEVNULL):
                    with daemon.accept()[0] as connection, connection.makefile() as lines:
                        since = json.loads(lines.readline())["since"]
                self.assertAlmostEqual(began - since, int(date(meant)), delta=time.time() - began + 1, msg=words)

    def test_what_is_no_time_is_refused_with_examples(self):
        for words in ("ago", "soon", "5 parsecs ago", "2026-02-30", "12/03/2026", "25:00"):
            done = subprocess.run(self.command(words), capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2, words)
            self.assertIn("'5 minutes ago'", done.stderr)

    def test_the_repeated_hour_of_autumn_has_come_once_it_has_come_once(self):
        a = self.daemon("alpha").start()
        a.call("network.create", name="office")
        a.call("publish", b"x", topic="t")
        # Summer time is two hours ahead, and ends within the next hour.
        ends = time.gmtime(time.time() + 3 * 3600)
        zone = f"STD0DST-2,{(ends.tm_yday + 180) % 365},{ends.tm_yday - 1}/{ends.tm_hour}"
        typed = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time.time() + 2 * 3600 - 60))
        done = subprocess.run(a.command_line("subscribe", "t", "--since", typed, "--count", "1", "--raw"), text=True,
                              env={**os.environ, "TZ": zone}, capture_output=True, timeout=PATIENCE, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, "x"), done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
