#!/usr/bin/env python3
"""The judges of the ordinary week and the bad hour notice each kind of broken promise, in planted records."""
import pathlib
import tempfile
import time
import unittest

from support.shop.ledger import ACCEPTED, RETRYABLE, Allowance, Ledger
from support.shop.monitor import Monitor


def order(number):
    return f"00-ann-{number:016x}-01"


def line(number):
    return f"log-run-{number:x}"


class LedgerTest(unittest.TestCase):
    """Each case begins with a flawless day, and changes one thing."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.ledger = Ledger(pathlib.Path(folder.name) / "ledger")
        for number in (9, 10, 16):
            self.place(number)
            self.work(self.ledger.started, number)
            self.work(self.ledger.shipped, number)
            self.read(self.ledger.booked, order(number))
            self.log(number)
            self.read(self.ledger.collected, line(number))
            self.read(self.ledger.viewed, line(number))

    def place(self, number, status=ACCEPTED):
        self.ledger.orders.append(key=order(number), host="web1", status=status, at=time.monotonic())

    def log(self, number, id="id"):
        self.ledger.lines.append(key=line(number), host="app1", id=id, at=time.monotonic())

    def work(self, account, number):
        account.book.append(key=order(number), by="queue", repeat=True, at=time.monotonic())

    def read(self, account, key, by="books", out_of_order=False):
        account.book.append(key=key, by=by, repeat=True, ordered=True, out_of_order=out_of_order, at=time.monotonic())

    def delete(self, key):
        self.ledger.deletions.append(key=key, by="web1", at=time.monotonic())

    def assert_verdict(self, *beginnings):
        sentences = self.ledger.audit(Allowance(), 0)
        self.assertEqual(len(sentences), len(beginnings), sentences)
        for sentence, beginning in zip(sentences, beginnings):
            self.assertTrue(sentence.startswith(beginning), sentence)

    def test_a_flawless_day_passes(self):
        self.assert_verdict()

    def test_a_lost_job(self):
        self.place(17)
        self.read(self.ledger.booked, order(17))
        self.assert_verdict("accepted orders were never shipped: 1")

    def test_a_repeated_job_even_with_the_flag(self):
        self.work(self.ledger.shipped, 10)
        self.assert_verdict("shipped twice: 1")

    def test_a_job_that_was_cut_off_and_started_again(self):
        self.work(self.ledger.started, 10)
        self.assert_verdict("started twice: 1")

    def test_a_failed_request_even_if_it_may_be_retried(self):
        for number, status in enumerate((RETRYABLE, 502, None), 17):
            self.place(number, status)
            self.assert_verdict("orders were refused: 1")

    def test_a_failed_publish(self):
        self.log(17, id=None)
        self.assert_verdict("log lines were refused: 1")

    def test_a_lost_message(self):
        self.log(17)
        self.assert_verdict("accepted messages were never collected")

    def test_a_repeated_message(self):
        self.read(self.ledger.booked, order(16))
        self.assert_verdict("booked twice: 1")

    def test_a_gap_even_without_a_loss(self):
        for account in (self.ledger.booked, self.ledger.collected, self.ledger.viewed):
            self.read(account, "gap")
            self.assert_verdict(f"1 gaps among the {account.name} messages")

    def test_disorder_without_the_flag(self):
        self.read(self.ledger.booked, order(15))
        self.read(self.ledger.collected, line(15))
        self.assert_verdict("booked out of order: 1", "collected out of order: 1")

    def test_disorder_that_only_the_flag_shows(self):
        self.read(self.ledger.collected, line(17), out_of_order=True)
        self.assert_verdict("collected out of order: 1")

    def test_each_reader_and_each_source_has_its_own_order(self):
        self.read(self.ledger.collected, line(10), by="admin2")
        self.read(self.ledger.collected, "log-other-1")
        self.assert_verdict()

    def test_a_deletion_is_true_only_for_the_absent_value_and_only_meanwhile(self):
        self.delete("open/app1")
        with self.ledger.absence("open/app1"):
            self.assert_verdict("values were reported as deleted while they were set: 1")
            self.delete("open/app1")
            self.assert_verdict()
            self.delete("stock/app1")
            self.assert_verdict("values were reported as deleted while they were set: 1")
        self.delete("open/app1")
        self.assert_verdict("values were reported as deleted while they were set: 1")


class MonitorTest(unittest.TestCase):
    def news_at_time_1000(self, losses_until, *ages):
        monitor = Monitor({})
        monitor.losses_until = losses_until
        status = {"findings": [{"code": "messages_missed", "text": ""}],
                  "delivery": {"losses": [{"age": age} for age in ages]}}
        return list(monitor.news_in(status, "books", 1000))

    def test_the_warning_of_a_judged_loss_may_last(self):
        self.assertEqual(self.news_at_time_1000(700, 300, 400), [])

    def test_it_does_not_hide_a_later_loss(self):
        self.assertEqual(self.news_at_time_1000(700, 299, 400), ["messages_missed"])


if __name__ == "__main__":
    unittest.main()
