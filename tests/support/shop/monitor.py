"""What a monitoring system sees of the shop's hosts."""
import contextlib
import math
import threading
import time

from support.api import Api
from support.waiting import SLACK, becomes_true


def findings_of(host):
    """Code -> text, of those that count for `hearsay check`."""
    with Api(host.socket, 10 * SLACK, retry=False) as api:
        findings = api.call("status")["findings"]
    return {each["code"]: each["text"] for each in findings if not each.get("advice")}


class Monitor:
    """Notes the findings of all hosts each second, so that a false alarm shows even if it is brief."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.seen = {}  # by host and code
        # By host and code: until when it may have that finding. Eight daemons share one machine with their programs,
        # and perhaps with other tests, and `late` is about that machine.
        self.lasting = {(name, "late"): math.inf for name in hosts}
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
        return {code: text for code, text in findings_of(host).items()
                if time.monotonic() > self.lasting.get((host.name, code), -math.inf)}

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
