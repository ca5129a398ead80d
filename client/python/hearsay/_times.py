"""Durations, and deadlines in seconds of the monotonic clock."""
from __future__ import annotations

import math
import time
from datetime import timedelta
from typing import TypeVar, Union, overload

Duration = Union[float, timedelta]  # a number counts seconds

_Other = TypeVar("_Other")


class _Default(float):
    """A number of seconds that the caller has not given."""


@overload
def _seconds(duration: Duration) -> float: ...
@overload
def _seconds(duration: Duration | _Other) -> float | _Other: ...


def _seconds(duration: object) -> object:
    """Turns a timedelta into seconds, and timedelta.max into infinity. Anything else stays as it is."""
    if isinstance(duration, timedelta):
        return math.inf if duration == timedelta.max else duration.total_seconds()
    return duration


def _patience(reconnect: bool | None) -> float:
    """For how many seconds a daemon may be away."""
    return math.inf if reconnect else 0.0


def _deadline(timeout: Duration | None) -> float | None:
    return None if timeout is None else time.monotonic() + _seconds(timeout)


def _has_passed(deadline: float | None) -> bool:
    return deadline is not None and time.monotonic() >= deadline
