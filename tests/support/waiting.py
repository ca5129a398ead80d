"""Waits for a condition, always with a deadline."""
import os
import time

SLACK = float(os.environ.get("HEARSAY_SLACK", "1"))  # beside other tests all may take so many times as long
PATIENCE = float(os.environ.get("HEARSAY_E2E_PATIENCE", "20"))  # seconds, for any one wait


class WaitTimeout(AssertionError):
    """The condition was still false at the deadline."""


def eventually(claim, what, seconds=PATIENCE, slack=SLACK):
    """Polls claim() until its result is true, and returns that result."""
    seconds *= slack
    started = asked = time.monotonic()
    while not (result := claim()):
        elapsed = time.monotonic() - started
        if elapsed >= seconds:
            raise WaitTimeout(f"not within {seconds} s: {what}")
        pause = 0.02 if elapsed < 1 else 0.05  # long waits leave the processor to the daemons
        if slack > 1 and elapsed >= 1:  # and to other tests, if the claim starts programs or asks many hosts
            pause = max(pause, min(10 * (time.monotonic() - asked), elapsed / 4, 0.5))
        time.sleep(pause)
        asked = time.monotonic()
    return result


def time_until(claim, what, seconds):
    """The seconds that eventually() takes."""
    started = time.monotonic()
    eventually(claim, what, seconds)
    return time.monotonic() - started


def becomes_true(claim, seconds):
    """Whether eventually() succeeds, without slack: for callers that report a timeout as a result."""
    try:
        return bool(eventually(claim, "the condition", seconds, slack=1))
    except WaitTimeout:
        return False
