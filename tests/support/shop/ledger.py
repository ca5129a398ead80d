"""What the application has promised and done, in plain files that hearsay has no part in.

Each line is a JSON object with the `key` of an order or a log line, and the time `at` on the machine's monotonic clock.
Such a key is `PREFIX-SOURCE-NUMBER...`: a customer or a logger numbers what it sends, one after the other, in hex.
"""
import collections
import contextlib
import dataclasses
import json
import math
import time

from support.waiting import SLACK, becomes_true

ACCEPTED, RETRYABLE = 202, 503  # as examples/orders/service.go answers


@dataclasses.dataclass
class Allowance:
    """What the manual allows a fault to cost. By default that is nothing."""

    refusals: bool = False  # orders may be refused
    unlogged: list = dataclasses.field(default_factory=list)  # the hosts whose log lines may be refused
    repeats: bool = False  # a job or a message may come again, with the `repeat` flag
    unflagged_jobs: bool = False  # and a job also without it
    lost_until: float = -math.inf  # a reader may get a gap in place of what was accepted before then
    # Host -> when it crashed or was banned. What it had published until then may be missing without a gap.
    silenced: dict = dataclasses.field(default_factory=dict)

    def is_silenced(self, entry):
        return entry["at"] < self.silenced.get(entry["host"], -math.inf)

    def may_lose(self, entry):
        return entry["at"] < self.lost_until or self.is_silenced(entry)


class Book:
    """One file, which programs of any user append to."""

    def __init__(self, path):
        self.path = path
        path.touch()
        path.chmod(0o666)
        self.position = 0

    def append(self, **entry):
        with self.path.open("a") as file:
            file.write(json.dumps(entry) + "\n")

    def new_entries(self):
        with self.path.open("rb") as file:
            file.seek(self.position)
            lines = file.read().split(b"\n")[:-1]
        self.position += sum(len(line) + 1 for line in lines)
        return [json.loads(line) for line in lines]


class Account:
    """The promises to one consumer, beside what it has noted in its book."""

    def __init__(self, path):
        self.name = path.name
        self.book = Book(path)
        self.open = {}  # by key
        self.done = collections.defaultdict(set)  # key -> by what: a queue and a group each do an order
        self.again = []
        self.newest = collections.Counter()  # by reader and source: the highest number
        self.late = []
        self.gaps = 0

    def promise(self, entry):
        if entry["key"] not in self.done:
            self.open[entry["key"]] = entry

    def read(self):
        for entry in self.book.new_entries():
            key, by = entry["key"], entry.get("by")
            if key == "gap":
                self.gaps += 1
            elif by in self.done[key]:
                self.again.append(entry)
            else:
                self.done[key].add(by)
                self.open.pop(key, None)
                if entry.get("ordered"):
                    self.note_order(entry)

    def note_order(self, entry):
        _, source, number, *_ = entry["key"].split("-")
        place, number = (entry["by"], source), int(number, 16)
        if number < self.newest[place] or entry["out_of_order"]:
            self.late.append(entry)
        self.newest[place] = max(number, self.newest[place])

    def owed(self, until):
        return [entry for entry in self.open.values() if entry["at"] < until]

    def write_off(self, until):
        return [self.open.pop(entry["key"]) for entry in self.owed(until)]


def some_of(entries):
    hosts = collections.Counter(entry["host"] for entry in entries if "host" in entry)
    return f"{len(entries)}{f' of {dict(hosts)}' if hosts else ''}, from {entries[0]} to {entries[-1]}"


class Ledger:
    def __init__(self, folder):
        folder.mkdir()
        folder.chmod(0o755)
        self.orders, self.lines, self.transfers = (Book(folder / name) for name in ("orders", "lines", "transfers"))
        # Nothing is promised to `started`, which has the long jobs, nor to `viewed`, which a passing reader has.
        self.accounts = [Account(folder / name)
                         for name in ("started", "shipped", "booked", "collected", "viewed", "transferred")]
        self.started, self.shipped, self.booked, self.collected, self.viewed, self.transferred = self.accounts
        self.deletions = Book(folder / "deletions")
        self.absences = collections.defaultdict(list)  # by the key of a value: from when and until when
        self.refused, self.unlogged = [], []
        self.retryable = set()
        self.totals = collections.Counter()

    def read(self):
        for order in self.orders.new_entries():
            if order["status"] == ACCEPTED:
                self.totals["orders"] += 1
                self.shipped.promise(order)
                self.booked.promise(order)
            else:
                self.totals["refused"] += 1
                self.refused.append(order)
                if order["status"] == RETRYABLE:
                    self.retryable.add(order["key"])
        for book, what, account, refused in ((self.lines, "log lines", self.collected, self.unlogged),
                                             (self.transfers, "transfers", self.transferred, self.refused)):
            for entry in book.new_entries():
                if entry["id"]:
                    self.totals[what] += 1
                    account.promise(entry)
                else:
                    refused.append(entry)
        for account in self.accounts:
            account.read()
        self.totals["long jobs"] = len(self.started.done)

    def begin_absence(self, key):
        """From now on it is true that the value is deleted."""
        self.absences[key].append(span := [time.monotonic(), math.inf])
        return span

    @contextlib.contextmanager
    def absence(self, key):
        span = self.begin_absence(key)
        yield
        span[1] = time.monotonic()

    def count(self, what):
        self.read()
        return self.totals[what]

    def audit(self, allowed, seconds):
        """Waits until all that has been accepted so far is done. Returns a sentence for each promise that was
        broken since the last audit."""
        now = time.monotonic()

        def is_settled():
            self.read()
            unread = self.booked.owed(now) + self.collected.owed(now) + self.transferred.owed(now)
            return not self.shipped.owed(now) and all(map(allowed.may_lose, unread))

        becomes_true(is_settled, seconds * SLACK)
        return [*self.audit_orders(allowed, now), *self.audit_lines(allowed), *self.audit_values(),
                *(sentence for account in (self.booked, self.collected, self.viewed, self.transferred)
                  for sentence in self.audit_reader(account, allowed, now))]

    def audit_orders(self, allowed, now):
        if undone := self.shipped.write_off(now):
            yield f"accepted orders were never shipped: {some_of(undone)}"
        refused, self.refused = self.refused, []
        if refused and not allowed.refusals:
            yield f"orders were refused: {some_of(refused)}"
        if done := self.retryable & self.shipped.done.keys():
            self.retryable -= done
            yield f"orders were shipped although they were refused as safe to retry: {sorted(done)}"
        for account in (self.started, self.shipped):
            yield from self.audit_repeats(account, allowed.repeats, allowed.unflagged_jobs)

    def audit_lines(self, allowed):
        unlogged, self.unlogged = self.unlogged, []
        if refused := [line for line in unlogged if line["host"] not in allowed.unlogged]:
            yield f"log lines were refused: {some_of(refused)}"

    def audit_values(self):
        deletions = self.deletions.new_entries()
        self.totals["deletions"] += len(deletions)
        if false := [entry for entry in deletions
                     if not any(since <= entry["at"] <= until for since, until in self.absences[entry["key"]])]:
            yield f"values were reported as deleted while they were set: {some_of(false)}"

    def audit_reader(self, account, allowed, now):
        missing = account.write_off(now)
        self.totals["missed"] += len(missing)
        gaps, account.gaps = account.gaps, 0
        if lost := [entry for entry in missing if not allowed.may_lose(entry)]:
            yield f"accepted messages were never {account.name} ({gaps} gaps): {some_of(lost)}"
        elif not gaps and (lost := [entry for entry in missing if not allowed.is_silenced(entry)]):
            yield f"accepted messages were never {account.name}, and there was no gap: {some_of(lost)}"
        if gaps and allowed.lost_until == -math.inf:
            yield f"{gaps} gaps among the {account.name} messages"
        late, account.late = account.late, []
        if late:
            yield f"{account.name} out of order: {some_of(late)}"
        yield from self.audit_repeats(account, allowed.repeats, False)

    def audit_repeats(self, account, may_repeat, may_lack_flag):
        again, account.again = account.again, []
        self.totals[f"{account.name} again"] += len(again)
        if again and not may_repeat:
            yield f"{account.name} twice: {some_of(again)}"
        elif not may_lack_flag and (unflagged := [entry for entry in again if not entry["repeat"]]):
            yield f"{account.name} twice without the flag `repeat`: {some_of(unflagged)}"
