"""The deadline of a request to one responder, and its repetition while it waits for one."""
from __future__ import annotations

import time
from typing import Any

from ._errors import Error
from ._protocol import _TIMEOUT_DEFAULT, _TIMEOUT_MIN
from ._times import Duration, _seconds

_REPEAT_PAUSE = 0.1  # seconds


class _Tries:
    """`request` is what the next try sends. `cutoff` is its time in seconds if that is too short for the daemon to
    enforce, and otherwise None."""

    def __init__(self, request: dict[str, Any], timeout: Duration | None, retry: bool, waits: bool) -> None:
        self.request: dict[str, Any] = {**request, "one": True, "while_connected": True}
        self.waits = waits
        seconds = _seconds(timeout)
        self.cutoff = seconds if isinstance(seconds, float) and seconds < _TIMEOUT_MIN else None
        if retry is not False:
            self.request["retry"] = retry
        if waits:
            self.request["wait_for_responder"] = waits
            self._deadline = time.monotonic() + (_TIMEOUT_DEFAULT if seconds is None else seconds)

    def pause_after(self, error: Error) -> float:
        """Returns the seconds until the next try, or raises the error if there is none."""
        if not (self.waits and error.retryable):
            raise error
        if (left := self._deadline - time.monotonic() - _REPEAT_PAUSE) < _TIMEOUT_MIN:
            raise error
        self.request = {**self.request, "timeout": left}
        return _REPEAT_PAUSE
