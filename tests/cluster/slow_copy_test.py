#!/usr/bin/env python3
"""The second copy of a large job on a slow cable."""
import os

from support.serving import Served, main, until


class SlowCopy(Served):
    def test_the_command_waits_while_the_copies_are_made(self):
        a, *_ = self.lan(3)
        a.host.call("queue.create", queue="work", topics=["jobs/*"])
        until(lambda: [queue["copies"] for queue in a.host.call("queues")["queues"]] == [3], "three holders")
        self.lab.set_cable("h1", 10)
        publishers = []
        for number in range(10):
            job = a.folder / f"job{number}"
            job.write_bytes(os.urandom(900_000))
            with job.open("rb") as payload:
                publishers.append(a.hearsay("publish", "jobs/a", "--copies", "2", stdin=payload))
        self.assertEqual([publisher.wait(120) for publisher in publishers], [0] * 10, a.said())


if __name__ == "__main__":
    main()
