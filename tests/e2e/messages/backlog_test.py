"""A durable subscription keeps on disk what it has not confirmed."""
import select
import shutil
import signal
import subprocess
import time
import unittest

from support.api import Refused
from support.backlogs import SHORT_LIFETIME, BacklogCase, listed, publish_numbers
from support.harness import key_of
from support.waiting import PATIENCE, eventually


class Backlog(BacklogCase):
    def away(self, count):
        """A lone host, on whose disk so many expired messages wait."""
        a, = self.network_of("alpha", config=SHORT_LIFETIME)
        self.leave(a, self.subscribe(a))
        publish_numbers(a, range(count))
        self.await_backlog(a, count)
        return a

    def test_many_messages_come_once_and_in_order_over_two_restarts(self):
        self.pass_while_away(15_000, 2000, memory_max=1 << 40)  # sanitizers take much more

    def test_the_command_gets_expired_messages_and_clients_shows_them(self):
        a = self.away(10)
        self.assertIn("backlog of 10", a.command("clients", "--local").stdout)
        result = a.command("subscribe", "orders/*", "--follow=billing", "--lines", "--count", "10")
        self.assertEqual(result.stdout.split(), [str(number) for number in range(10)], result.stderr)
        self.await_backlog(a, 0)

    def test_a_pipe_that_closes_confirms_only_what_was_read_from_it(self):
        a = self.away(10)
        words = ["subscribe", "orders/*", "--follow=billing", "--lines"]
        with subprocess.Popen(a.command_line(*words), bufsize=0, stdout=subprocess.PIPE) as reader:
            self.assertEqual(reader.stdout.read(8192), b"0\n")  # as `head -1` reads
        self.assertEqual(reader.returncode, -signal.SIGPIPE)
        self.await_backlog(a, 9)
        self.assertEqual(a.command(*words, "--count", "9").stdout.split(), [str(number) for number in range(1, 10)])

    def test_a_new_name_evicts_none_that_has_a_backlog(self):
        a, = self.network_of("alpha", config=SHORT_LIFETIME)
        self.leave(a, self.subscribe(a))
        for number in range(15):
            self.enterContext(a.api()).call("subscribe", topics=["other"], name=f"name{number}")
        publish_numbers(a, range(3))
        self.await_backlog(a, 3)
        with self.assertRaisesRegex(Refused, "hearsay unsubscribe"):
            a.call("subscribe", topics=["other"], name="more")
        self.assertEqual(self.read_numbers(self.subscribe(a), 2), ([0, 1, 2], []))

    def test_a_new_backlog_outlasts_a_crash(self):
        a = self.away(3)
        time.sleep(0.7)  # less than Backlogs::kLazyFor
        a.stop(signal.SIGKILL)
        a.start()
        self.await_backlog(a, 3)

    def test_what_is_confirmed_of_a_backlog_does_not_come_again_after_a_crash(self):
        a = self.away(10)
        api = self.subscribe(a)
        ids = [api.next_event("message")[0]["id"] for _ in range(10)]
        api.call("confirm", message=ids[3])
        api.call("confirm", message=ids[6], alone=True)
        a.stop(signal.SIGKILL)
        a.start()
        self.assertEqual(self.read_numbers(self.subscribe(a), 9)[0], [4, 5, 7, 8, 9])

    def test_a_message_that_was_sent_and_not_confirmed_is_kept_too(self):
        a, = self.network_of("alpha", config=SHORT_LIFETIME)
        api = self.subscribe(a)
        publish_numbers(a, range(3))
        first = api.next_event("message")[0]["id"]
        self.await_backlog(a, 3)
        self.leave(a, api)
        a.call("confirm", message=first, name="billing")
        self.assertEqual(self.read_numbers(self.subscribe(a), 2), ([1, 2], []))

    def test_beyond_the_limit_the_oldest_go_with_a_gap_and_a_finding(self):
        a, = self.network_of("alpha", config='backlog = "200KiB"\n[discovery]\nbeacon = false\n' + SHORT_LIFETIME)
        self.leave(a, self.subscribe(a))
        publish_numbers(a, range(20), 60_000)
        eventually(lambda: (one := listed(a)).get("dropped") == 17 and one.get("backlog") == 3, "the limit")
        self.assertIn("exceeded api.backlog", a.command("check").stdout)
        self.assertEqual(self.read_numbers(self.subscribe(a), 19), ([17, 18, 19], [("dropped", 17)]))

    def test_a_gap_is_told_once_to_a_command_that_ends_in_order(self):
        a, = self.network_of("alpha", config=SHORT_LIFETIME)
        self.leave(a, self.subscribe(a))
        words = ["subscribe", "orders/*", "--follow=billing", "--timeout", "1s"]
        for is_in_backlog in (False, True):
            a.call("publish", b"0", topic="orders/new", lifetime=1)
            eventually(lambda: listed(a).get("dropped") == 1, "the message to expire")
            if is_in_backlog:
                a.stop()
                a.start()
            api = self.subscribe(a)
            earlier = api.next_event("gap")[0]["number"]
            self.leave(a, api)
            # The late confirmation of an earlier connection does not show that this one has read its gap.
            api = self.subscribe(a)
            api.next_event("gap")
            api.call("confirm", gap=earlier)
            self.leave(a, api)
            # Nor does a gap count that is left in a pipe.
            with subprocess.Popen(a.command_line(*words, "--json"), stdout=subprocess.PIPE) as unread:
                self.assertTrue(select.select([unread.stdout], [], [], PATIENCE)[0])
                time.sleep(1.5)  # until its timeout has passed
            self.assertEqual([a.command(*words).returncode for _ in range(2)], [1, 0])
            a.stop()
            a.start()
            self.assertEqual(a.command(*words).returncode, 0)

    def test_unsubscribe_deletes_a_name_with_its_backlog(self):
        a = self.away(5)
        api = self.subscribe(a)
        self.assertIn("stop it first", a.command("unsubscribe", "billing").stderr)
        self.leave(a, api)
        self.assertIn("unconfirmed messages (at least 5)", a.command("unsubscribe", "billing").stderr)
        self.assertEqual(a.command("unsubscribe", "billing", "--yes").returncode, 0)
        self.assertIn("no durable subscription", a.command("unsubscribe", "billing").stderr)
        a.stop(signal.SIGKILL)
        a.start()
        api = self.subscribe(a)
        publish_numbers(a, [7])
        self.assertEqual(self.read_numbers(api, 7)[0], [7])

    def test_sealed_messages_stay_sealed_and_a_ban_counts_when_they_are_handed_out(self):
        a, b, c = self.network_of("alpha", "beta", "gamma", config=SHORT_LIFETIME)
        self.leave(a, self.subscribe(a))
        publish_numbers(c, [1])
        self.await_backlog(a, 1)
        b.call("publish.sealed", b"4711471147114711", topic="orders/new", to=[key_of(a)])
        self.await_backlog(a, 2)
        a.call("network.ban", member="gamma")
        a.stop()
        self.assertNotIn(b"4711471147114711", b"".join(file.read_bytes() for file in a.state.glob("backlogs.db*")))
        a.start()
        self.assertEqual(self.read_numbers(self.subscribe(a), 4711471147114711), ([4711471147114711], []))

    def test_a_backup_has_the_backlog(self):
        a = self.away(5)
        with a.api() as api:  # a confirmation is answered when all before it is on disk
            api.call("subscribe", topics=["orders/*"], name="billing", ordered=True)
            api.call("confirm", message=api.next_event("message")[0]["id"])
        file = a.folder / "host.backup"
        self.assertEqual(a.command("backup", file).returncode, 0)
        a.stop()
        shutil.rmtree(a.state)
        result = a.command("restore", "--config", a.config_file, file)
        self.assertEqual(result.returncode, 0, result.stderr)
        a.start()
        self.assertEqual(self.read_numbers(self.subscribe(a), 4)[0], [1, 2, 3, 4])

    def test_a_damaged_database_is_a_gap(self):
        a = self.away(5)
        a.stop()
        (a.state / "backlogs.db").write_bytes(b"x" * 8192)
        a.start()
        api = self.subscribe(a)
        publish_numbers(a, [5])
        numbers, gaps = self.read_numbers(api, 5)
        self.assertEqual((numbers, gaps[0][0]), ([5], "dropped"))

    def test_a_name_refuses_patterns_that_drop_one_of_its_own(self):
        a = self.away(2)
        a.stop()
        a.start()
        with self.assertRaisesRegex(Refused, r"also reads orders/\*"):
            a.call("subscribe", topics=["orders/new", "invoices"], name="billing")
        with a.api() as api:
            api.call("subscribe", topics=["invoices", "order*"], name="billing", ordered=True)
            self.assertEqual(self.read_numbers(api, 1), ([0, 1], []))

    def test_the_reply_to_an_age_says_how_far_it_reached(self):
        a = self.away(1)
        reply = a.call("subscribe", topics=["orders/*"], since=3600)
        self.assertLess(reply["reached"], a.call("subscribe", topics=["other"], since=3600)["reached"])
        self.assertIn("complete only for the last", reply["warnings"][0])
        reply = a.call("subscribe", topics=["other"], since=0.5)
        self.assertEqual((reply["reached"], reply.get("warnings")), (0.5, None))
        result = a.command("subscribe", "orders/*", "--since", "1h", "--timeout", "100ms")
        self.assertIn("complete only for the last", result.stderr)


if __name__ == "__main__":
    unittest.main()
