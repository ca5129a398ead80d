"""A subscriber that comes back with `since` after each restart of its daemon, while 200 messages a
second are published: it misses nothing, and what it gets twice was delivered before a crash.

HEARSAY_RESTARTS=20 restarts and kills so often (3 by default).
"""
import collections
import signal
import threading
import time
import unittest

from support.harness import Case
from support.restarts import RESTARTS, Publisher
from support.waiting import eventually


class Reader(threading.Thread):
    """Reads on from the last id it has seen, until the daemon ends or it is told to go."""

    def __init__(self, daemon, last, **options):
        super().__init__(daemon=True)
        self.last = last
        self.got = []  # (number, repeat)
        self.gaps = []
        self.is_over = False
        self.api = daemon.api()
        self.api.call("subscribe", topics=["t"], since=last, **options)
        self.start()

    def run(self):
        try:
            while not self.is_over:
                head, payload = self.api.events.pop(0) if self.api.events else self.api.read()
                if head["event"] == "message":
                    self.got.append((int(payload), head["repeat"]))
                    self.last = head["id"]
                else:
                    self.gaps.append(head)
        except ConnectionError:
            pass
        self.api.close()


class Restarts(Case):
    def restart_often(self, number, **options):
        """What a subscriber at beta got, as (number, repeat); how many were published; its gaps."""
        a, b, _ = self.network_of("alpha", "beta", "gamma")
        publisher = Publisher(a)
        got, gaps, last = [], [], 3600
        for turn in range(RESTARTS + 1):
            reader = Reader(b, last, **options)
            eventually(lambda r=reader: len(r.got) > 100, "messages")
            if turn == RESTARTS:
                break
            # Every other time it goes first, and what waits in its socket is read by nobody.
            if turn % 2:
                reader.is_over = True
            b.stop(number)
            reader.join()
            got, gaps, last = got + reader.got, gaps + reader.gaps, reader.last
            b.start()
        publisher.stop()
        a.call("publish", b"%d" % publisher.count, topic="t")
        eventually(lambda: any(n == publisher.count for n, _ in reader.got), "the last message")
        time.sleep(1)  # for what is late, or comes twice
        return got + reader.got, publisher.count + 1, gaps + reader.gaps

    def check_complete(self, got, count):
        missed = sorted(set(range(count)) - {number for number, _ in got})
        self.assertEqual(missed, [], f"{len(missed)} of {count} were missed")

    def test_over_clean_restarts_each_message_comes_once(self):
        got, count, gaps = self.restart_often(signal.SIGTERM)
        self.check_complete(got, count)
        self.assertEqual(len(got), count, "some came twice")
        self.assertEqual((gaps, {repeat for _, repeat in got}), ([], {False}))

    def test_over_clean_restarts_order_holds(self):
        got, count, _ = self.restart_often(signal.SIGTERM, ordered=True)
        self.assertEqual([number for number, _ in got], list(range(count)))

    def test_who_asks_while_it_says_goodbye_is_cut_off_as_if_it_had_ended(self):
        _, b = self.network_of("alpha", "beta")
        with b.api() as api:
            stop = threading.Thread(target=b.stop)
            stop.start()
            with self.assertRaises(ConnectionError):  # Refused would be an answer
                while True:
                    api.call("publish", b"x", topic="t")
            stop.join()

    def test_who_has_connected_before_the_stop_is_answered(self):
        host, = self.network_of("alpha")
        host.process.send_signal(signal.SIGSTOP)
        programs = [self.enterContext(host.api()) for _ in range(60)]
        for api in programs:
            api.sock.sendall(b'{"op":"publish","topic":"t","size":1}\nx')
        host.process.send_signal(signal.SIGTERM)
        host.process.send_signal(signal.SIGCONT)
        self.assertEqual([api.read()[0]["ok"] for api in programs], [True] * 60)
        self.assertEqual(host.process.wait(20), 0)

    def test_over_crashes_nothing_is_missed_and_repeats_are_marked(self):
        got, count, _ = self.restart_often(signal.SIGKILL)
        self.check_complete(got, count)
        times = collections.Counter()
        for number, is_repeat in got:
            self.assertTrue(is_repeat or times[number] == 0, f"{number} came again, unmarked")
            times[number] += 1
        self.assertLessEqual(max(times.values()), 1 + RESTARTS)

    def test_an_older_copy_of_the_state_folder_repeats_marked(self):
        a, b = self.network_of("alpha", "beta")

        def read_one():
            with b.api() as api:
                api.call("subscribe", topics=["t"], since=3600)
                return api.next_event("message")[0]["repeat"]

        b.stop()
        # 9dfde4d writes no `deliveries`.
        copy = {file: file.read_bytes() for file in b.state.iterdir() if file.name not in ("deliveries", "progress")}
        b.start()
        a.call("publish", b"x", topic="t")
        self.assertFalse(read_one())
        b.stop()
        for file in b.state.iterdir():
            file.unlink()
        for file, content in copy.items():
            file.touch(mode=0o600)
            file.write_bytes(content)
        b.start()
        self.assertTrue(read_one(), "it comes again as if it were new")


if __name__ == "__main__":
    unittest.main(verbosity=2)
