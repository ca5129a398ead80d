"""Fails a program that ends without having been told that messages of post() are lost."""
from __future__ import annotations

import atexit
import contextlib
import os
import sys
from collections.abc import Iterator
from typing import Any

from ._errors import PostFailed


class _Unraised:
    """The failures of post() that no call has raised.

    An exit handler cannot set the exit status, and os._exit() would skip other handlers and lose what open files have
    buffered. But Python exits with 120 if its last flush of sys.stderr fails (see sys.exit() in its manual), and that
    comes after all exit handlers. So at the exit of a program with failures, this object stands in for sys.stderr.
    """

    closed = False

    def __init__(self) -> None:
        self._failures: set[PostFailed] = set()
        self._is_exiting = False
        self._stream: Any = None
        atexit.register(self._note_exit)
        os.register_at_fork(after_in_child=self._failures.clear)

    def add(self, failure: PostFailed) -> None:
        self._failures.add(failure)
        self._stand_in()

    def discard(self, failure: PostFailed) -> None:
        self._failures.discard(failure)

    @contextlib.contextmanager
    def taking_failure(self) -> Iterator[None]:
        """For a PostFailed that would hide another exception, which may be that of sys.exit(0)."""
        try:
            yield
        except PostFailed as failure:
            self.add(failure.with_traceback(None))

    def _note_exit(self) -> None:
        self._is_exiting = True
        self._stand_in()

    def _stand_in(self) -> None:
        if self._is_exiting and self._failures and self._stream is None:
            self._stream = sys.stderr or open(os.devnull, "w")
            setattr(sys, "stderr", self)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def flush(self) -> None:
        self._stream.flush()
        if self._failures and sys.is_finalizing():
            for failure in self._failures:
                print(f"hearsay: exiting before flush(): {failure}", file=self._stream, flush=True)
            raise self._failures.pop()


_unraised = _Unraised()
