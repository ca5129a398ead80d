"""The status codes of requests, which are those of gRPC."""
from __future__ import annotations

import enum


class StatusCode(enum.IntEnum):
    """How a request has ended. https://grpc.io/docs/guides/status-codes/ says when to use which."""

    OK = 0
    CANCELLED = 1
    UNKNOWN = 2
    INVALID_ARGUMENT = 3
    DEADLINE_EXCEEDED = 4
    NOT_FOUND = 5
    ALREADY_EXISTS = 6
    PERMISSION_DENIED = 7
    RESOURCE_EXHAUSTED = 8
    FAILED_PRECONDITION = 9
    ABORTED = 10
    OUT_OF_RANGE = 11
    UNIMPLEMENTED = 12
    INTERNAL = 13
    UNAVAILABLE = 14
    DATA_LOSS = 15
    UNAUTHENTICATED = 16


_STATUS_HEADER = "grpc-status"  # of an error reply; it has the code in decimal

_BY_HEADER = {str(code.value): code for code in StatusCode if code}
_BY_STATUS = {"ok": StatusCode.OK, "silent": StatusCode.DEADLINE_EXCEEDED}
_BY_REFUSAL = {
    "cancelled": StatusCode.CANCELLED,
    "line_too_long": StatusCode.INVALID_ARGUMENT,
    **dict.fromkeys(("forbidden", "no_role", "not_in"), StatusCode.PERMISSION_DENIED),
    **dict.fromkeys(("busy", "too_many_clients", "payload_too_large"), StatusCode.RESOURCE_EXHAUSTED),
    **dict.fromkeys(("no_responders", "leaving", "no_network", "clock_skewed"), StatusCode.UNAVAILABLE),
}


def _code_of_refusal(code: str) -> StatusCode:
    return _BY_REFUSAL.get(code, StatusCode.INVALID_ARGUMENT if code.startswith("bad_") else StatusCode.UNKNOWN)


def _take_code(status: str, headers: dict[str, str], retryable: bool) -> StatusCode:
    """Returns the code of an answer, and removes it from the headers of an error."""
    if status != "error":
        return _BY_STATUS.get(status, StatusCode.UNAVAILABLE)
    return _BY_HEADER.get(headers.pop(_STATUS_HEADER, ""),
                          StatusCode.RESOURCE_EXHAUSTED if retryable else StatusCode.UNKNOWN)
