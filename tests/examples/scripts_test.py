#!/usr/bin/env python3
"""What docs/use/LIBRARIES.md shows under "Scripts", as it stands there, over a restart of the daemon."""
import pathlib
import re
import time
import unittest

from support.documents import printed
from support.typed import Typed
from support.waiting import eventually


class Scripts(Typed):
    def setUp(self):
        super().setUp()
        self.alpha = self.daemon("alpha").start()
        self.alpha.call("network.create", name="office")

    def test_a_handler_gets_each_message(self):
        unit = printed("docs/use/LIBRARIES.md", "A handler", "ini")
        line = re.search("^ExecStart=/usr/bin/(.*)$", unit, flags=re.M)[1]
        job = pathlib.Path(self.folder) / "bin/do-job"
        job.write_text('#!/bin/sh\necho "$HEARSAY_TOPIC: $(cat)"\n')
        job.chmod(0o755)
        process = self.type(self.alpha, line.replace("/usr/local/bin/do-job", str(job)))
        eventually(lambda: self.alpha.call("status")["api"]["subscribers"], "the subscription")
        for topic in ("jobs/1", "jobs/2"):
            self.alpha.call("publish", b"dig", topic=topic)
            eventually(lambda t=topic: f"{t}: dig\n" in self.said(self.alpha), "it to be done")
            self.alpha.stop()
            self.alpha.start()
        self.assertIsNone(process.poll(), self.said(self.alpha))

    def test_cron_publishes_though_the_daemon_is_being_restarted(self):
        line = printed("docs/use/LIBRARIES.md", "cron").strip()
        self.assertNotIn("%", line)  # a newline to cron
        command = re.fullmatch(r"(?:\S+ ){5} *root +(.*)", line)[1]
        self.alpha.stop()
        process = self.type(self.alpha, command)
        time.sleep(0.3)
        self.alpha.start()
        self.assertEqual(self.finish(self.alpha, process, command), "")  # else it would be mailed
        self.assertTrue(any(topic["topic"].startswith("alive/")
                            for topic in self.alpha.call("topics")["topics"]))

    def test_monitoring_gets_a_line(self):
        command = re.search("=/usr/bin/(.*)", printed("docs/use/LIBRARIES.md", "Monitoring"))[1]
        process = self.type(self.alpha, command)
        self.assertEqual(process.wait(20), 2)
        self.assertRegex(self.said(self.alpha), "^CRITICAL - only 1 of 3 members alive .*\n$")


if __name__ == "__main__":
    unittest.main()
