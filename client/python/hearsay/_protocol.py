"""The requests of the local API, and what its replies mean."""
from __future__ import annotations

import bisect
import itertools
import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ._errors import Closed, Refused, Unanswered, _log
from ._records import Answer
from ._status import StatusCode
from ._times import Duration, _seconds

ANSWER_TIMEOUT = 30.0  # seconds; not counting the time for which the daemon holds a message back
PUBLISH_MAX = 1024     # messages in one request

_PUBLISH_BYTES = 4 << 20  # in one request, unless a single message has more
_ANSWER_MAX = 1 << 20     # bytes
_LINE_MAX = 64 << 10      # of a request: the daemon reads no longer one
_TIMEOUT_MIN = 0.1        # seconds for a question; the daemon refuses less
_TIMEOUT_DEFAULT = 10.0   # the daemon's

_PUBLISH_OPS = ("publish", "publish.sealed")

# json.dumps() and json.loads() would make these anew, or look for the encoding, for each line.
_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False).encode
_decode = json.JSONDecoder().raw_decode


def _line_of(request: dict[str, Any], payload: bytes = b"") -> bytes:
    """Refuses what the daemon could not read: it would take the payload for further requests."""
    line = _encode(request).encode()
    if len(line) > _LINE_MAX:
        raise Refused("line_too_long", "a request has at most 64 KiB without its payload")
    if payload and len(payload) != (size := sum(request["sizes"]) if "sizes" in request else request.get("size", 0)):
        raise ValueError(f"the payload has {len(payload)} bytes, not {size}")
    return line + b"\n"


def _bytes_of(payload: bytes | str) -> bytes:
    if type(payload) is bytes:
        return payload
    if isinstance(payload, str):
        return payload.encode("utf-8")
    if isinstance(payload, bytes) or hasattr(payload, "__bytes__"):
        return bytes(payload)
    try:
        return bytes(memoryview(payload))
    except TypeError:  # bytes() would make 7 zero bytes of 7
        raise TypeError(f"a payload is str or bytes, not {type(payload).__name__}") from None


def _parts_of(payloads: list[bytes], bytes_max: int = _PUBLISH_BYTES) -> Iterator[list[bytes]]:
    """What goes into one request each."""
    begin = 0
    while part := payloads[begin:begin + PUBLISH_MAX]:
        count = max(1, bisect.bisect(list(itertools.accumulate(map(len, part))), bytes_max))
        yield part[:count]
        begin += count


def _topic(topic: str) -> str:
    if not isinstance(topic, str):
        raise TypeError(f"a topic is str, not {type(topic).__name__}")
    return topic


def _words(words: str | Iterable[str]) -> list[str]:
    return [words] if isinstance(words, str) else [_topic(word) for word in words]


def _to_words(to: str | Iterable[str] | None, sealed: bool) -> list[str] | None:
    words = None if to is None else _words(to)
    if sealed and not words:
        raise ValueError("`sealed` needs its recipients in `to`")
    if words == []:
        raise ValueError("`to` is empty; None is all hosts")
    return words


def _selection(to: str | Iterable[str] | None, sealed: bool = False) -> dict[str, Any]:
    """Returns the keys `to`, `where` and `except` of a request."""
    if to is None and not sealed:
        return {}
    keys: dict[str, Any] = {}
    for word in _to_words(to, sealed) or ():
        key = {"&": "where", "!": "except"}.get(word[:1], "to")
        keys.setdefault(key, []).append(word if key == "to" else word[1:])
    return keys


def _headers(headers: Mapping[str, str] | None) -> dict[str, Any]:
    """The key of a request. It is left out if there are none."""
    return {"headers": dict(headers)} if headers else {}


def _tell_warnings(reply: dict[str, Any]) -> None:
    for warning in reply.get("warnings", ()):
        _log.warning("%s", warning)


def _object_in(line: bytes) -> dict[str, Any]:
    try:
        head, _ = _decode(line.decode())
    except (json.JSONDecodeError, UnicodeDecodeError):
        head = None
    if not isinstance(head, dict):
        raise Closed("what answers there does not speak the API of hearsay")
    return head


def _has_cut_off(reply: Mapping[str, Any], request: Mapping[str, Any], payload: bytes) -> bool:
    """Whether a daemon has stopped within a single payload. Of several, those before the cut have been published."""
    return bool(payload) and request.get("size") == len(payload) and reply.get("error", {}).get("code") == "bad_size"


def _is_transient(reply: dict[str, Any]) -> bool:
    return bool(reply.get("error", {}).get("retryable"))


def _refusal_in(reply: dict[str, Any]) -> Refused:
    error = reply.get("error", {})
    code, message = error.get("code", ""), error.get("message", "the daemon refused")
    if code == "unknown_op" or "is not a key of a request" in message:
        message += "; the local hearsayd is older than this program, so upgrade and restart it"
    refusal = Refused(code, message)
    refusal._reply, refusal.retryable = reply, _is_transient(reply)
    return refusal


def _checked(reply: dict[str, Any]) -> dict[str, Any]:
    if not reply.get("ok"):
        raise _refusal_in(reply)
    return reply


def _ask_request(topic: str, data: bytes, to: str | Iterable[str] | None, timeout: Duration | None,
                 sealed: bool, headers: Mapping[str, str] | None) -> dict[str, Any]:
    return {"op": "ask.sealed" if sealed else "ask", "topic": _topic(topic), "size": len(data),
            **_selection(to, sealed), **({} if timeout is None else {"timeout": _timeout_to_send(timeout)}),
            **_headers(headers)}


def _timeout_to_send(timeout: Duration) -> float:
    """Takes any remainder of a deadline, and raises if it has passed. The daemon refuses what is no number."""
    seconds = _seconds(timeout)
    if not isinstance(seconds, (int, float)):
        return seconds
    if seconds <= 0:
        raise _deadline_exceeded()
    return max(seconds, _TIMEOUT_MIN)


def _deadline_exceeded() -> Unanswered:
    """The error for a deadline that the library enforces. It is that of the daemon's timeout, without a host."""
    return Unanswered(Answer("silent", b"", "", "", "", None, status_code=StatusCode.DEADLINE_EXCEEDED))


def _check_size(payload: bytes) -> None:
    """For a connection that calls share: the daemon may close it for a payload that is too large."""
    if len(payload) > _ANSWER_MAX:
        raise Refused("payload_too_large", f"a payload has at most 1 MiB, not {len(payload)} bytes")


def _request_of(op: str, payload: bytes, keys: dict[str, Any]) -> dict[str, Any]:
    request: dict[str, Any] = {"op": op, **{key: _seconds(each) for key, each in keys.items() if each is not None}}
    if payload and not request.keys() & {"size", "sizes"}:
        request["size"] = len(payload)
    return request
