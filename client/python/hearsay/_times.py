"""Deadlines, in seconds of the monotonic clock."""
from __future__ import annotations

import math
import time


class _Default(float):
    """A number of seconds that the caller has not given."""


def _patience(reconnect: bool | None) -> float:
    """For how many seconds a daemon may be away."""
    return math.inf if reconnect else 0.0


def _deadline(timeout: float | None) -> float | None:
    return None if timeout is None else time.monotonic() + timeout


def _has_passed(deadline: float | None) -> bool:
    return deadline is not None and time.monotonic() >= deadline
