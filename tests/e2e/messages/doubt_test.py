"""A host that cannot tell a message's age delivers it or reports a gap, on the flood and on a route."""
import signal
import time
import unittest

from support.bad_days import link, set_clock
from support.frozen import frozen, make_freezable
from support.harness import alive
from support.jobs import JobsCase, publish
from support.routes import await_route
from support.waiting import eventually

TOPICS = ("flooded", "routed")
JOIN_TIME = 5  # Progress::kJoinTime
FORGETFUL = "[discovery]\nbeacon = false\nremember = false\n"  # after a restart it waits for `connect`


def read_until(api, payloads, gap=None):
    """Returns when all of these have come, and a gap with that reason."""
    missing = {*payloads, gap} - {None}
    while missing:
        head, payload = api.read_event()
        missing.discard(head["reason"] if head["event"] == "gap" else payload)


class Doubt(JobsCase):
    def form(self, first, *others):
        """Nobody is a seed of the first, and it has another port after a restart."""
        token = first.start().call("network.create", name="office")["token"]
        for host in others:
            host.start().call("network.join", token=token, seeds=[first.address()])
        for host in (first, *others):
            eventually(lambda h=host: len(alive(h)) == 1 + len(others), f"all members on {host.name}")

    def form_with_routes(self, reader):
        """Returns the publisher. Two idle hosts give a route somebody to spare."""
        source = self.daemon("source", '[flood]\nrouted = ["routed"]\n')
        self.form(reader, source, self.daemon("c"), self.daemon("d"), self.daemon("e"))
        return source

    def subscribe(self, host, topic, **options):
        api = self.enterContext(host.api())
        api.call("subscribe", topics=[topic], **options)
        return api

    def test_a_sleep_that_uptime_does_not_count_hides_no_loss_and_withholds_nothing(self):
        began = time.monotonic()
        sleeper = make_freezable(self.daemon("sleeper"))
        source = self.form_with_routes(sleeper)
        known_at = time.monotonic() + JOIN_TIME + 1
        readers = [self.subscribe(sleeper, topic) for topic in TOPICS]
        with source.api() as api:
            await_route(api, "routed")
        for topic, reader in zip(TOPICS, readers):
            source.call("publish", b"before", topic=topic)
            read_until(reader, [b"before"])
        time.sleep(max(0, known_at - time.monotonic()))
        uptime = time.monotonic() - began
        with frozen(sleeper):
            eventually(lambda: "sleeper" not in alive(source), "the sleeper to be missed")
            for topic in TOPICS:
                source.call("publish", b"expires", topic=topic, lifetime=1)
                source.call("publish", b"lives", topic=topic, lifetime=600)
            time.sleep(uptime + 3)
        link(sleeper, source)
        for topic, reader in zip(TOPICS, readers):
            with self.subTest(topic):
                read_until(reader, [b"lives"], gap="never_came")

    def test_what_expires_between_a_crash_and_the_network_gives_a_gap_of_its_own(self):
        host = self.daemon("host", FORGETFUL)
        source = self.form_with_routes(host)
        for topic in TOPICS:
            self.subscribe(host, topic, name=topic)
        with source.api() as api:
            await_route(api, "routed")
        host.stop(signal.SIGKILL)
        eventually(lambda: "host" not in alive(source), "the crash to be noticed")
        host.start()
        readers = [self.subscribe(host, topic, name=topic) for topic in TOPICS]
        for topic, reader in zip(TOPICS, readers):
            read_until(reader, [], gap="restarted")
            for _ in range(5):
                source.call("publish", b"expires", topic=topic, lifetime=1)
        time.sleep(3)
        self.assertEqual(host.call("status")["links"], 0)
        link(host, source)
        for topic, reader in zip(TOPICS, readers):
            with self.subTest(topic):
                read_until(reader, [], gap="never_came")

    def form_with_clock_behind(self, *hosts):
        """Returns the publisher."""
        source = self.daemon("source")
        set_clock(source, -120)
        self.form(*hosts, source)
        return source

    def correct_clock(self, host):
        set_clock(host, 0)
        time.sleep(1)

    def test_a_name_that_begins_after_a_crash_gets_the_message_of_a_clock_that_was_behind(self):
        host = self.daemon("host", FORGETFUL)
        source = self.form_with_clock_behind(host)
        host.stop(signal.SIGKILL)
        reader = self.subscribe(host.start(), "t", name="new")
        source.call("publish", b"dated early", topic="t", lifetime=600)
        self.correct_clock(source)
        link(host, source)
        read_until(reader, [b"dated early"])

    def begin_group_and_stop(self, first, source):
        """Job 0 is older than the group, job 1 is done, and job 2 is dated before the group."""
        with self.subscribe(first, "jobs/a") as api:
            publish(source, [0], lifetime=600)
            api.next_event("message")
        worker = self.worker(first, group="young")
        publish(source, [1], lifetime=600)
        self.assert_done([worker], [1])
        eventually(lambda: first.call("groups")["groups"][0]["confirmed"] == 1, "the confirmation")
        worker.stop()
        first.stop()
        publish(source, [2], lifetime=600)
        self.correct_clock(source)

    def test_a_young_group_does_the_job_of_a_clock_that_was_behind(self):
        first = self.daemon("first", FORGETFUL)
        source = self.form_with_clock_behind(first)
        self.begin_group_and_stop(first, source)
        link(first.start(), source)
        self.assert_done([self.worker(first, group="young")], [2])

    def test_a_later_host_learns_from_the_farewell_where_the_group_began(self):
        first = self.daemon("first")
        source = self.form_with_clock_behind(first)
        self.begin_group_and_stop(first, source)
        later = self.daemon("later").start()
        later.call("network.join", token=source.call("network.token")["token"], seeds=[source.address()])
        eventually(lambda: "source" in alive(later), "the later host to join")
        self.assert_done([self.worker(later, group="young")], [2])


if __name__ == "__main__":
    unittest.main()
