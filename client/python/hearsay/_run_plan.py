"""A command on many hosts: what is ordered, and what a host reports."""
from __future__ import annotations

import contextlib
import dataclasses
import itertools
import json
import math
import os
import re
from typing import Any

from ._protocol import _ANSWER_MAX

_RUN_TOPIC = "hearsay/run"
_RAN_TOPIC = "hearsay/ran/"
# Seconds; client/run/ has the same, with their reasons.
_RUN_RETRY, _RUN_SERVICE_BACK, _RUN_DAEMON_BACK, _RUN_SILENT, _RUN_LOST = 0.4, 1.5, 5, 5, 30
_RUN_LOOK_STANDS, _RUN_SETTLE_AFTER_MENTION = 1, 10
_RUN_WAIT_TIMEOUT = 900.0
_KEPT_MIN, _KEPT_MAX = 3601, 30 * 86400  # seconds
_KEPT_SIZE_MAX = 64 << 10
_SEAL_OVERHEAD, _SEAL_PER_HOST = 137, 88  # bytes for one recipient, and for each further one
_POWER_WORDS = (b"reboot", b"poweroff", b"halt", b"kexec", b"soft-reboot", b"shutdown")


@dataclasses.dataclass(frozen=True)
class Result:
    """How a command went on one host."""

    host: str      # its id
    label: str
    status: str    # "ok", "failed", "refused", "off", "later", ...: docs/add-ons/REMOTE-EXECUTION.md
    exit_code: int | None = None
    why: str = ""  # of a failure, for people
    output: bytes = b""  # errors too
    cause: str = dataclasses.field(default="", compare=False)  # `why` for programs
    head: bytes = dataclasses.field(default=b"", compare=False, repr=False)  # the first line of the host's report

    @property
    def fields(self) -> dict[str, Any]:
        """All that the host has reported, such as `size` and `capped_timeout`: docs/internals/RUN-PROTOCOL.md."""
        return _head_of(self.head)

    def text(self) -> str:
        """The output as UTF-8, bytes that are none replaced."""
        return self.output.decode("utf-8", "replace")


@dataclasses.dataclass
class _Plan:
    """What the caller of run() has asked for; without `words` it only looks at an earlier run."""

    to: list[str]
    sealed: bool  # as the caller has asked; all that has fixed recipients is sealed anyway
    words: list[bytes] = dataclasses.field(default_factory=list)
    head: dict[str, Any] = dataclasses.field(default_factory=dict)  # more keys of the order
    script: bytes = b""
    input: bytes = b""
    later: float | None = None
    at_once: int | str | None = None
    max_failures: int | str = 0
    pause: float = 0
    wait_reboot: bool = False
    service: str = ""
    wait_timeout: float = _RUN_WAIT_TIMEOUT
    needs: list[str] | None = None  # files; None: not stated

    def step(self) -> str:
        if self.needs:
            return "needs"
        return "exec" if self.head.keys() & {"script", "stdin", "chdir", "env"} else "start"

    def order(self, run_id: str, **more: Any) -> bytes:
        words = b"".join(word + b"\0" for word in self.words)
        return _order_of(self.step(), run_id, **self.head, **more) + words + self.script + self.input

    def is_staged(self) -> bool:
        """Whether each online host is told individually when to start, also with `later`."""
        return bool(self.at_once or self.wait_reboot or self.service)

    def is_power_command(self) -> bool:
        """Whether the program itself takes its host down."""
        return not self.script and _power_action(self.words) is not None

    def mentions_reboot(self) -> bool:
        return self.is_power_command() or any(word in text for word in _POWER_WORDS
                                              for text in (self.script, *self.words))

    def conditions(self) -> dict[str, Any]:
        """As "wait" of an order, a report or a record. Empty: there are none."""
        if not self.wait_reboot and not self.service:
            return {}
        return {"reboot": self.wait_reboot, "healthy": self.service, "timeout": math.ceil(self.wait_timeout)}

    def powers_off(self) -> bool:
        """Whether the command takes its host down for good, and no option waits for a return."""
        if self.conditions():
            return False
        words = _without_wrappers(self.words)
        is_shell = len(words) > 2 and words[0].endswith(b"sh") and re.fullmatch(rb"-.*c", words[1])
        if not self.script and not is_shell:
            return _power_action(words) == "off"
        text = self.script or words[2]
        actions = {_power_action([word for word in command.split() if word not in (b"then", b"else", b"do", b"exec")])
                   for command in re.split(rb"[;&|()\n]", text)}
        return "off" in actions and "reboot" not in actions and b"reboot" not in text

    def must_reboot(self) -> bool:
        return self.wait_reboot or self.is_staged() and self.is_power_command() and not self.powers_off()


def _without_wrappers(words: list[bytes]) -> list[bytes]:
    """Without programs that only start another, and their options, numbers and variables."""
    while words and os.path.basename(words[0]) in (b"sudo", b"doas", b"env", b"nice", b"nohup", b"setsid", b"timeout"):
        words = list(itertools.dropwhile(lambda word: re.match(rb"[-0-9]|.*=", word), words[1:]))
    return words


def _power_action(command: list[bytes]) -> str | None:
    """"reboot" or "off" if the program itself does that, as in api/power.h."""
    words = _without_wrappers(command)
    program, rest = os.path.basename(words[0]) if words else b"", set(words[1:])
    if rest & {b"--help", b"--version", b"--dry-run", b"--when=cancel", b"--when=show"}:
        return None
    if program in (b"reboot", b"poweroff", b"halt") and not rest & {b"-w", b"--wtmp-only"}:
        reboots = (program == b"reboot" or b"--reboot" in rest) and not rest & {b"-p", b"--poweroff", b"--halt"}
        return "reboot" if reboots else "off"
    if program == b"shutdown" and not rest & {b"-c", b"-k", b"--show"}:
        return "reboot" if any(re.match(rb"-.*r", word) for word in rest - {b"--poweroff"}) else "off"
    if program in (b"init", b"telinit"):
        return "reboot" if b"6" in rest else "off" if b"0" in rest else None
    verb = next((word for word in words[1:] if not word.startswith(b"-")), None)
    if program != b"systemctl" or verb not in _POWER_WORDS:
        return None
    return "off" if verb in (b"poweroff", b"halt") else "reboot"


def _check_plan(plan: _Plan) -> None:
    size = len(plan.order("0" * 40))
    variables = plan.head.get("env", {})
    for is_wrong, sentence in (
            (not plan.words or any(b"\0" in word for word in plan.words),
             "a command has at least one word, and no zero byte"),
            (plan.at_once is not None and _quota_of(plan.at_once, 100) <= 0, "`at_once` is more than 0"),
            (plan.pause < 0 or _quota_of(plan.max_failures, 100) < 0, "`pause` and `max_failures` are not negative"),
            (not plan.at_once and (plan.pause or plan.max_failures), "`pause` and `max_failures` need `at_once`"),
            (plan.later is not None and plan.later < 3600, "a run for later waits 1 hour to 30 days"),
            (size - len(plan.script) - len(plan.input) > _KEPT_SIZE_MAX, "a command has at most 64 KiB"),
            (size + _SEAL_OVERHEAD > _ANSWER_MAX, "a command with its script and input has at most 1 MiB"),
            (plan.later and size > _KEPT_SIZE_MAX, "a command for later has at most 64 KiB, with its script and input"),
            (not all(re.fullmatch(r"(?!HEARSAY_)[A-Za-z_]\w*", name, re.ASCII) and isinstance(value, str)
                     for name, value in variables.items()),
             "a variable has a name as in a shell that is not HEARSAY_*, and a str as its value"),
            # Both hosts log the program.
            (plan.sealed and not plan.script and re.search(rb"[ \t\n=]", b"".join(plan.words[:1])),
             "the first word of a sealed command is logged, so it may have no space or '='; "
             "begin with env, or with sh -c")):
        if is_wrong:
            raise ValueError(sentence)


def _quota_of(quota: int | str, hosts: int) -> int:
    if not isinstance(quota, str):
        return quota
    if not re.fullmatch("([0-9]{1,2}|100)%", quota):
        raise ValueError(f'{quota!r} is neither a number nor a percentage such as "25%"')
    return hosts * int(quota[:-1]) // 100


def _order_of(step: str, run_id: str, **more: Any) -> bytes:
    return json.dumps({"step": step, "run": run_id, "timeout": 0, **more}, separators=(",", ":")).encode() + b"\n"


def _head_of(text: bytes) -> dict[str, Any]:
    """The object in its first line, or an empty one: another host wrote it."""
    with contextlib.suppress(ValueError, RecursionError):
        if isinstance(head := json.loads(text.partition(b"\n")[0]), dict):
            return head
    return {}


def _result_in(host: str, label: str, report: bytes) -> Result | None:
    head = _head_of(report)
    if head.get("status") not in ("new", "running", "ok", "failed", "refused", "skipped"):
        return None
    code, (line, _, output) = head.get("exit"), report.partition(b"\n")
    why = str(head.get("why", "")).encode("utf-8", "replace").decode()  # JSON can have half of a character
    return Result(host, label, head["status"], code if type(code) is int and 0 <= code <= 255 else None, why,
                  output, str(head.get("cause", "")), line)


def _is_recovering(result: Result) -> bool:
    return result.status in ("rebooting", "checking")


def _has_ended(result: Result) -> bool:
    return result.status in ("ok", "failed")
