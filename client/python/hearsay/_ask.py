"""A question to many hosts."""
from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ._feed import _Listener
from ._protocol import ANSWER_TIMEOUT, _ask_request, _bytes_of
from ._records import Answer, _answer_of
from ._times import Duration


class _Tally:
    """What the daemon says of the hosts of a question, at its start and at its end."""

    def _note_start(self, reply: dict[str, Any]) -> None:
        self.hosts: int = reply["hosts"]
        self.too_old: list[str] = []

    def _note_end(self, line: dict[str, Any]) -> None:
        self.missing: list[str] = line["missing"]
        self.left: list[str] = line["left"]


class AnswerList(_Tally, list[Answer]):
    """All answers to a client's ask_all(), with `hosts`, `too_old`, `missing` and `left` as of Answers."""


class Answers(_Tally, _Listener[Answer]):
    """What hosts say to a question, as it comes; ask() puts it. The loop ends when no more comes.

    `hosts` is how many living hosts were asked. `missing`, at the end, names those that were silent, have failed, left
    while they were asked, or answered with an error. `left`, at the end, names those that had left before: they give no
    Answer and are not missing. `too_old` is always empty.
    """

    def __init__(self, request: dict[str, Any], payload: bytes, path: str | None) -> None:
        self.hosts, self.too_old, self.missing, self.left = 0, [], [], []
        super().__init__(request, _answers_in, path, ANSWER_TIMEOUT, False, payload)
        self._open()

    def _note_reply(self, reply: dict[str, Any]) -> None:
        if reply.get("event") == "asked":
            self._note_end(reply)
            self.close()
            return
        super()._note_reply(reply)
        self._note_start(reply)


def ask(topic: str, payload: bytes | str = b"", *, to: str | Iterable[str] | None = None,
        timeout: Duration | None = None, path: str | None = None, sealed: bool = False,
        headers: Mapping[str, str] | None = None) -> Answers:
    """Puts a question to all hosts, or to those that `to` names as for Client.publish().

    Gives each host's Answer as it comes, and ends when all have answered, failed or were silent for
    `timeout` seconds (10). With `sealed`, as for Client.publish(), the answers are sealed too.
    """
    data = _bytes_of(payload)
    return Answers(_ask_request(topic, data, to, timeout, sealed, headers), data, path)


def _answers_in(line: dict[str, Any], payloads: list[bytes]) -> list[Any]:
    if line.get("event") == "answer":
        return [_answer_of(line, payloads)]
    return [line] if "ok" in line or line.get("event") == "asked" else []
