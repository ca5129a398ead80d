"""What the module raises, and its log."""
from __future__ import annotations

import logging
from typing import TYPE_CHECKING, Any

from ._status import StatusCode, _code_of_refusal

if TYPE_CHECKING:
    from ._records import Answer

_DENIALS = ("forbidden", "reserved")  # error codes after which a retry is of no use
# The codes that are `retryable` in a Refused that is made here. A reply says that itself.
_TRANSIENT = ("busy", "leaving", "too_many_clients", "no_network", "clock_skewed", "no_responders", "not_synced")

_log = logging.getLogger("hearsay")


class Error(Exception):
    """What every exception of this module is; its text is a sentence for people.

    `retryable`: it is certain that nothing was done, so it is safe to try again after a pause.
    `status_code`: the StatusCode of a request that has failed with this error.
    """

    retryable = False
    status_code = StatusCode.UNKNOWN


class Refused(Error):
    """The daemon said no. `code` is a stable word for programs (docs/reference/API.md, Errors).

    After publish_many(), `ids` has an entry for each message: its id, or None if it was not published.
    """

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.retryable = code in _TRANSIENT
        self.status_code = _code_of_refusal(code)
        self.ids: list[str | None] = []
        self._reply: dict[str, Any] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, str(self)), vars(self)


class TooOld(Error):
    """Never raised, since every host can open a sealed message. A program may still name it in an `except`."""

    def __init__(self, message: str, hosts: list[str]) -> None:
        super().__init__(message, hosts)
        self.message, self.hosts = message, hosts

    def __str__(self) -> str:
        return f"hearsayd is too old to open a sealed message on {', '.join(self.hosts)}: upgrade it"


class Unanswered(Error):
    """The `answer` to ask_one() has another status than "ok". Unless it is `retryable`, as after overload, the
    responder may have started. The text and the headers of an error reply are `answer.text()` and `answer.headers`."""

    def __init__(self, answer: Answer) -> None:
        super().__init__(answer)
        self.answer = answer
        self.retryable = answer.retryable
        self.status_code = answer.status_code or StatusCode.UNKNOWN

    def __str__(self) -> str:
        return ": ".join(filter(None, (self.answer.label, self.answer.status, self.answer.text())))


class PostFailed(Error):
    """`count` messages of post() were refused, or their connection ended before the daemon had answered. `cause` is
    the error of the first. None is sent again."""

    def __init__(self, cause: Exception, count: int = 1) -> None:
        super().__init__(cause, count)
        self.count, self.cause = count, cause

    def __str__(self) -> str:
        return f"{self.count} posted messages may not have been published: {self.cause}"


class PermanentFailure(Exception):
    """A handler raises it for a job that no further attempt can do. A queue keeps that job as failed."""


class StatusError(Exception):
    """A responder's handler raises it to fail a request with a code and a text. Any other exception is UNKNOWN, also
    the error of a nested request: a mistake of this program is none of its caller."""

    def __init__(self, status_code: StatusCode, text: str) -> None:
        super().__init__(status_code, text)
        self.status_code = StatusCode(status_code)

    def __str__(self) -> str:
        return str(self.args[1])


class NotRunning(Error):
    """Nobody listens on the socket, or this user may not connect."""

    retryable = True
    status_code = StatusCode.UNAVAILABLE


class Closed(Error):
    """The daemon has closed the connection, or this end has."""

    status_code = StatusCode.UNAVAILABLE


class NoAnswer(Error):
    """The daemon has not answered in time, so the request may have been done or not."""

    status_code = StatusCode.DEADLINE_EXCEEDED
