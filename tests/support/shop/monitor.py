"""What a monitoring system sees of the shop's hosts."""
import contextlib
import math
import threading
import time

from support.api import Api
from support.waiting import SLACK, becomes_true


def status_of(host):
    with Api(host.socket, 10 * SLACK, retry=False) as api:
        return api.call("status")


def findings_in(status):
    """Code -> text, of those that count for `hearsay check`."""
    return {each["code"]: each["text"] for each in status["findings"] if not each.get("advice")}


def findings_of(host):
    return findings_in(status_of(host))


class Monitor:
    """Notes the findings of all hosts each second, so that a false alarm shows even if it is brief."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.seen = {}  # by host and code
        # Codes, and pairs of a host and a code. Eight daemons share one machine with their programs, and perhaps with
        # other tests, and `late` is about that machine.
        self.ignored = {"late"}
        # `check` warns of a loss for ten minutes. Those until this time have been accounted for, and no later one.
        self.losses_until = -math.inf
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.watch, daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()

    def watch(self):
        while not self.stopping.wait(1):
            for host in list(self.hosts.values()):
                with contextlib.suppress(OSError):  # it is being restarted
                    self.seen.update({(host.name, code): text for code, text in self.news_of(host).items()})

    def news_of(self, host):
        asked_at = time.monotonic()
        return self.news_in(status_of(host), host.name, asked_at)

    def news_in(self, status, name, asked_at):
        findings = findings_in(status)
        if all(asked_at - loss["age"] <= self.losses_until for loss in status["delivery"]["losses"]):
            if findings.pop("messages_missed", None):
                findings.pop("program_dropping", None)  # the subscribers' gap of the same loss
        return {code: text for code, text in findings.items() if not {code, (name, code)} & self.ignored}

    def require_warning(self, code, names, seconds):
        """Yields a sentence for each of these hosts on which `hearsay check` does not come to warn of that."""
        for host in (self.hosts[name] for name in names):
            if not becomes_true(lambda: code in findings_of(host) and host.command("check").returncode == 1,
                                seconds * SLACK):
                yield f"check on {host.name} did not warn of {code}: {host.command('check').stdout.strip()}"
                seconds = 1

    def await_quiet(self, seconds):
        """Until `hearsay check` says OK on every host."""
        def is_quiet(host):
            if findings_of(host):
                return not self.news_of(host)
            return host.command("check", "--members", len(self.hosts)).returncode == 0

        if not becomes_true(lambda: all(map(is_quiet, self.hosts.values())), seconds * SLACK):
            raise AssertionError("check is not quiet:" + "".join(
                f"\n  {name}: {self.news_of(host) or host.command('check').stdout.strip()}"
                for name, host in self.hosts.items()))

    def false_alarms(self, expected):
        """A sentence for each unexpected finding since the last call. `expected` has codes, and pairs of a host and
        a code."""
        seen, self.seen = self.seen, {}
        return [f"false alarm on {name}: {code}: {text}" for (name, code), text in seen.items()
                if code not in expected and (name, code) not in expected]
