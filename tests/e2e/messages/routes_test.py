"""Routed topics reach only the hosts that read them or hold a spare copy, and programs see no difference."""
import contextlib
import os
import signal
import time
import unittest

from support.api import Refused
from support.harness import alive, key_of
from support.jobs import JobsCase, publish
from support.routes import await_route, repeat_until_routed, routed_count
from support.waiting import SLACK, eventually

NAMES = ("source", "reader", "c", "d", "e")
SIZE = 20_000  # far more than all that the hosts tell each other during a test
HEADS_INTERVAL = 5  # Inventory::kInterval


def routing(*patterns):
    return f"[flood]\nrouted = {list(patterns)}\n"


def counter(host, name):
    return host.call("status")["counters"][name]


def stored(host):
    return host.call("status")["tables"]["bytes_stored"]


def next_message(api):
    """Passes over the empty messages of await_route(). A gap is a failure."""
    while True:
        head, payload = api.read_event()
        assert head["event"] == "message", head
        if payload:
            return head, payload


def read(api, count):
    return [next_message(api)[1] for _ in range(count)]


class Routes(JobsCase):
    def start(self, *read_topics, routed="t/*", **options):
        """The reader subscribes before any host says what it reads, so the first route already names it."""
        self.source, self.reader, *self.others = self.hosts = self.network_of(*NAMES)
        self.api = self.enterContext(self.source.api())
        subscriber = self.subscribe(self.reader, *read_topics, **options) if read_topics else None
        self.route(routed)
        return subscriber

    def route(self, *patterns):
        self.source.write_config(routing(*patterns))
        self.assertEqual(self.source.call("reload")["changed"], ["flood.routed"])

    def subscribe(self, host, *topics, **options):
        api = self.enterContext(host.api())
        api.call("subscribe", topics=topics, **options)
        return api

    @contextlib.contextmanager
    def on_a_route(self, batches):
        before = routed_count(self.api)
        yield
        self.assertEqual(routed_count(self.api) - before, batches)

    def publish(self, topic, count=5, **options):
        payloads = [os.urandom(SIZE) for _ in range(count)]
        for payload in payloads:
            self.api.call("publish", payload, topic=topic, **options)
        return payloads

    def publish_routed(self, topic, copies, **options):
        """Returns the payloads, and the hosts that have none of them. So many others have all."""
        await_route(self.api, topic, **options)
        before = {host: stored(host) for host in self.hosts}
        with self.on_a_route(5):
            payloads = self.publish(topic, **options)

        def having(size):
            return [host for host in self.hosts if stored(host) - before[host] >= size]

        eventually(lambda: len(having(5 * SIZE)) >= copies, f"{copies} copies")
        time.sleep(0.2)  # for further copies
        members = having(SIZE)
        self.assertEqual(len(members), copies, [host.name for host in members])
        return payloads, [host for host in self.hosts if host not in members]

    def test_uninvolved_hosts_store_nothing_while_the_topic_is_routed(self):
        subscriber = self.start("t/read")
        payloads, spared = self.publish_routed("t/read", copies=2)
        self.assertCountEqual(read(subscriber, 5), payloads)
        self.assertEqual(spared, self.others)
        self.route("other/*")
        with self.on_a_route(0):
            payloads = self.publish("t/read")
        self.assertCountEqual(read(subscriber, 5), payloads)
        eventually(lambda: all(stored(host) >= 5 * SIZE for host in spared), "the flood to reach all")

    def assert_replayed(self, host, topic, payloads):
        """All has come when `ping` no longer says `replaying`."""
        late = self.subscribe(host, topic, since=600)
        eventually(lambda: not late.call("ping").get("replaying"), "the replay to end")
        self.assertEqual({head["event"] for head, _ in late.events}, {"message"})
        self.assertCountEqual([payload for _, payload in late.events if payload], payloads)

    def test_since_fetches_from_a_member_and_other_subscribers_see_no_history(self):
        self.start()
        payloads, (first, second) = self.publish_routed("t/a", copies=3, lifetime=600)
        time.sleep(1.5)  # a subscriber may get what was published just before it came
        plain = [self.subscribe(host, "t/a") for host in (first, second)]
        self.assert_replayed(first, "t/a", payloads)
        self.assertGreaterEqual(sum(counter(host, "routed_fetched") for host in self.hosts), len(payloads))
        self.source.stop(signal.SIGKILL)
        self.assert_replayed(second, "t/a", payloads)
        first.call("publish", b"end", topic="t/a")
        self.assertEqual([read(subscriber, 1) for subscriber in plain], [[b"end"]] * 2)

    def test_a_reader_that_says_when_it_began_resumes_without_older_history(self):
        self.start()
        earlier, (host, _) = self.publish_routed("t/a", copies=3, lifetime=600)
        time.sleep(1.5)  # a subscriber may get what was published just before it came
        began = time.clock_gettime(time.CLOCK_BOOTTIME)
        # Nobody reads it here, since a reader would make the host fetch the earlier ones, perhaps ahead of it.
        last = host.call("publish", b"first", topic="t/a")["message"]
        self.assert_replayed(host, "t/a", [*earlier, b"first"])
        host.call("publish", b"end", topic="t/a")
        self.assertEqual(read(self.subscribe(host, "t/a", since=last, began=began), 1), [b"end"])
        now = time.clock_gettime(time.CLOCK_BOOTTIME)
        for options in {}, {"began": 0}, {"began": now}, {"began": now + 600}:  # that message precedes the last two
            self.assertCountEqual(read(self.subscribe(host, "t/a", since=last, **options), 6), [*earlier, b"end"])
        for options in {"since": 5}, {"since": last, "name": "n"}, {"group": "g"}, {"since": last, "began": -1}:
            with self.assertRaisesRegex(Refused, "began"):
                self.subscribe(host, "t/a", **{"began": 5, **options})

    def test_a_message_without_a_reader_has_a_spare_copy_that_outlasts_the_publisher(self):
        self.start()
        payloads, spared = self.publish_routed("t/a", copies=2)
        self.source.stop(signal.SIGKILL)
        self.assert_replayed(spared[0], "t/a", payloads)

    def test_a_host_that_has_just_started_passes_on_what_it_was_handed(self):
        self.start()
        payloads, spared = self.publish_routed("t/a", copies=2)
        for host in self.hosts:
            if host not in spared:
                host.stop()
        heir = next(host for host in spared if stored(host) >= 5 * SIZE)
        heir.stop()
        self.assert_replayed(next(host for host in spared if host is not heir), "t/a", payloads)

    def test_since_gives_a_gap_when_all_copies_are_lost(self):
        self.start()
        await_route(self.api, "t/a")
        # Other hosts hear at once only of a message that follows a pause. If a slow dial flooded
        # that message, it survives the kill, so pause to get another.
        if counter(self.source, "routed_flooded") > 0:
            time.sleep(HEADS_INTERVAL)
        _, spared = self.publish_routed("t/a", copies=2)
        for host in set(self.hosts) - set(spared):
            host.process.kill()
        eventually(lambda: len(alive(spared[0])) == len(spared), "both to have failed")
        late = self.subscribe(spared[0], "t/a", since=600)
        while (event := late.read_event())[0]["event"] != "gap":
            self.assertEqual(event[1], b"")  # of await_route(), which was flooded

    def test_a_reader_that_was_away_gets_no_gap_for_a_topic_that_went_to_the_same_hosts(self):
        self.start("t/a", "t/b")
        away = self.others[0]
        subscriber = self.subscribe(away, "t/b")
        await_route(self.api, "t/a", lifetime=1)
        self.publish("t/a", lifetime=1)
        time.sleep(2)
        away.process.send_signal(signal.SIGSTOP)
        eventually(lambda: len(alive(self.source)) == len(self.hosts) - 1, "it to have failed")
        with self.on_a_route(1):
            payloads = self.publish("t/b", count=1)
        away.process.send_signal(signal.SIGCONT)
        self.assertEqual(read(subscriber, 1), payloads)
        self.assertTrue(subscriber.is_silent(8))

    def test_a_message_right_after_subscribe_has_returned_arrives(self):
        # The publisher is stopped meanwhile, so it may well have the message before it knows of the reader.
        self.start()
        await_route(self.api, "t/probe")
        before = routed_count(self.api)
        for number, host in enumerate(self.hosts[1:] * 3):
            self.source.process.send_signal(signal.SIGSTOP)
            subscriber = self.subscribe(host, f"t/{number}")
            self.api.sock.sendall(b'{"op":"publish","topic":"t/%d","size":3}\nnew' % number)
            self.source.process.send_signal(signal.SIGCONT)
            self.assertTrue(self.api.read()[0]["ok"])
            self.assertEqual(read(subscriber, 1), [b"new"])
        self.assertGreater(routed_count(self.api), before)

    def test_large_addressed_and_sealed_messages_and_headers(self):
        subscriber = self.start("t/a")
        to, headers = [key_of(self.reader)], {"traceparent": "00-1-2-01"}
        await_route(self.api, "t/a")
        before = [stored(host) for host in self.others]
        for size, options in ((1 << 20, {}), (SIZE, {"headers": headers}), (1 << 20, {"to": to}),
                              (SIZE, {"to": to, "sealed": True, "headers": headers})):
            with self.subTest(size=size, **options), self.on_a_route(1):
                payload = os.urandom(size)
                self.api.call("publish", payload, topic="t/a", **options)
                head, got = next_message(subscriber)
                self.assertTrue(got == payload, head)
                self.assertEqual((head["name"], head.get("headers"), head.get("sealed")),
                                 ("source", options.get("headers"), options.get("sealed")))
        # Beside other tests a large batch can keep the reader silent for 80 ms, and one holder then gets a spare copy.
        having = [host.name for host, size in zip(self.others, before) if stored(host) - size >= SIZE]
        self.assertLessEqual(len(having), 1 if SLACK > 1 else 0, having)

    def test_ordered_holds_across_a_routed_and_a_flooded_topic(self):
        # A short message would overtake the long one before it, which takes the other way.
        subscriber = self.start("t/a", "flooded", ordered=True)
        await_route(self.api, "t/a")
        sent = [(topic, os.urandom(size)) for _ in range(10)
                for topic, size in (("t/a", 100_000), ("flooded", 8), ("flooded", 100_000), ("t/a", 8))]
        with self.on_a_route(20):
            for topic, payload in sent:
                self.api.call("publish", payload, topic=topic)
        got = [next_message(subscriber) for _ in sent]
        self.assertEqual([sent.index((head["topic"], payload)) for head, payload in got], list(range(len(sent))))

    def test_epoch_and_seq_are_those_of_the_publisher_whichever_way_a_message_takes(self):
        subscriber = self.start("t/a", "t/b", "flooded", ordered=True)
        self.subscribe(self.others[0], "t/b")
        for topic in "t/a", "t/b":
            await_route(self.api, topic)
        with self.on_a_route(20):
            for topic in ("t/a", "t/b", "flooded") * 10:
                self.api.call("publish", b"x", topic=topic)
        heads = [next_message(subscriber)[0] for _ in range(30)]
        self.assertEqual({head["epoch"] for head in heads}, {self.source.call("status")["self"]["epoch"]})
        self.assertEqual([head["seq"] - heads[0]["seq"] for head in heads], list(range(30)))

    def test_since_is_in_order_beside_an_earlier_reader(self):
        self.start()
        earlier, (host, _) = self.publish_routed("t/a", copies=3, lifetime=600)
        time.sleep(1.5)  # a subscriber may get what was published just before it came
        plain = self.subscribe(host, "t/a")
        later = self.publish("t/a", lifetime=600)
        self.assertCountEqual(read(plain, 5), later)
        self.assertEqual(read(self.subscribe(host, "t/a", since=600, ordered=True), 10), earlier + later)

    def test_readers_resume_in_order_across_routes_and_a_restart_of_their_host(self):
        self.keeps_ports = True
        topics = "t/a", "t/b", "flooded"
        by_id = self.start(*topics, ordered=True)
        by_name = self.subscribe(self.reader, *topics, ordered=True, name="position")
        self.subscribe(self.others[0], "t/b")
        await_route(self.api, "t/a")

        def publish_each():
            sealed = {"to": [key], "sealed": True}
            return [self.publish(topic, count=1, **options)[0] for topic in topics for options in ({}, sealed)]

        key = key_of(self.reader)
        sent = publish_each()
        last = [next_message(by_id) for _ in sent][-1][0]["id"]
        self.assertEqual(read(by_name, len(sent)), sent)
        by_name.call("confirm", message=last)
        self.reader.stop()
        before = routed_count(self.api)
        sent = publish_each()
        self.assertGreater(routed_count(self.api), before)
        self.reader.start()
        for options in {"since": last}, {"name": "position"}:
            self.assertEqual(read(self.subscribe(self.reader, *topics, ordered=True, **options), len(sent)), sent)

    def test_topics_lists_routed_topics_on_a_host_that_they_spare(self):
        self.start("t/a", "t/b")  # a second topic for the same hosts brings its whole level
        _, spared = self.publish_routed("t/a", copies=2)
        self.publish("t/b", count=1)

        def listed(host):
            return {one["topic"]: (one["messages"], one.get("routed")) for one in host.call("topics")["topics"]}

        self.assertEqual(listed(self.source).keys(), {"t/a", "t/b"})
        eventually(lambda: all(listed(host).keys() == {"t/a", "t/*"} for host in spared), "the topics")
        self.assertEqual([listed(host)["t/*"] for host in spared], [(0, True)] * len(spared))

    def test_routing_values_are_beyond_acls_and_programs(self):
        keeper, source, reader, *_ = self.hosts = self.network_of("keeper", *NAMES[:-1])
        keeper.call("network.role", member="source", name="ops")
        keeper.call("network.allow", topic="*", roles=["ops"])
        eventually(lambda: all(host.call("network.rules")["topics"] for host in self.hosts), "the ACL")
        with self.assertRaisesRegex(Refused, "^no_role"):
            reader.call("set", key="any", value="1")
        self.source, self.api = source, self.enterContext(source.api())
        subscriber, watcher = self.subscribe(reader, "t/a"), self.enterContext(reader.api())
        watcher.call("get", keys=["*", "hearsay/route/*"], watch=True)
        eventually(lambda: source.call("network.rules", member=key_of(source))["hosts"][0]["roles"], "the role")
        self.route("*")
        payloads, _ = self.publish_routed("t/a", copies=2)
        self.assertCountEqual(read(subscriber, 5), payloads)
        self.assertTrue(watcher.is_silent(0))
        for host in (source, reader):
            self.assertEqual(host.call("get", keys=["*", "hearsay/route/*", "hearsay/route/reads"])["values"], [])
        for op, keys in (("set", {"value": ""}), ("unset", {})):
            with self.subTest(op), self.assertRaises(Refused):
                source.call(op, key="hearsay/route/reads", **keys)

    def test_jobs_of_a_durable_queue_spare_uninvolved_hosts(self):
        source, holder, working, *others = self.queue_network(*NAMES, holders=["source", "reader"])
        worker = self.worker(working)
        api = self.enterContext(source.api())
        numbers = []

        def do_job():
            numbers.append(len(numbers))
            publish(source, numbers[-1:])
            self.assert_done([worker], numbers)

        repeat_until_routed(api, do_job)
        before = [stored(host) for host in others]
        publish(source, range(len(numbers), len(numbers) + 20), size=SIZE)
        self.assert_done([worker], range(len(numbers) + 20))
        eventually(lambda: stored(holder) >= 20 * SIZE, "the holder to have them")
        self.assertLess(max(stored(host) - size for host, size in zip(others, before)), SIZE)


if __name__ == "__main__":
    unittest.main(verbosity=2)
