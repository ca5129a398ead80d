"""Steady traffic for tests that restart a daemon HEARSAY_RESTARTS times."""
import os
import threading
import time

RESTARTS = int(os.environ.get("HEARSAY_RESTARTS", "3"))
PAUSE = 0.005  # seconds between two messages


class Publisher(threading.Thread):
    """Publishes 0, 1, 2, ... until it is stopped."""

    def __init__(self, daemon, text=b"%d"):
        super().__init__(daemon=True)
        self.at = daemon
        self.text = text
        self.count = 0
        self.is_over = False
        self.start()

    def run(self):
        due = time.monotonic()
        with self.at.api() as api:
            while not self.is_over:
                api.call("publish", self.text % self.count, topic="t")
                self.count += 1
                due += PAUSE
                time.sleep(max(0, due - time.monotonic()))

    def stop(self):
        self.is_over = True
        self.join()
