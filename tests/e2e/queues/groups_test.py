"""Queue groups on real daemons: each job goes to one worker, and is confirmed or reported."""
import base64
import collections
import json
import signal
import threading
import time
import unittest

from support.api import Refused
from support.harness import Case, alive, key_of
from support.waiting import PATIENCE, SLACK, eventually

DAY = 86400
Job = collections.namedtuple("Job", "payload head at")


class Worker(threading.Thread):
    """Takes jobs on its own thread and confirms them, until it has confirmed `confirms` of them."""

    def __init__(self, daemon, topics=("jobs/*",), confirms=float("inf"), **options):
        super().__init__(daemon=True)
        self.api = daemon.api()
        self.api.call("subscribe", topics=list(topics), **{"group": "workers", **options})
        self.api.sock.settimeout(None)
        self.confirms = confirms
        self.done, self.held, self.events = [], [], []
        self.lock = threading.Lock()
        self.start()

    def send(self, **request):
        with self.lock:
            self.api.sock.sendall(json.dumps(request).encode() + b"\n")

    def run(self):
        try:
            while (event := self.api.read_event()) and event[0].get("id") != "leave":
                head, payload = event
                if head.get("event") != "message":
                    self.events += [head] if not head.get("ok") else []
                elif len(self.done) < self.confirms:
                    self.done.append(Job(payload, head, time.monotonic()))
                    self.send(op="confirm", message=head["id"])
                else:
                    self.held.append(Job(payload, head, time.monotonic()))
        except OSError:
            pass  # its daemon was killed

    def leave(self):
        self.send(op="unsubscribe", id="leave")
        self.join(PATIENCE)
        if self.held:
            self.api.call("release", messages=[job.head["id"] for job in self.held])
        self.api.call("ping")
        self.api.close()

    def kill(self):
        self.api.sock.shutdown(2)
        self.join(PATIENCE)
        self.api.close()


def publish(daemon, numbers, topic="jobs/a", **options):
    payloads = [b"%d" % number for number in numbers]
    with daemon.api() as api:
        for begin in range(0, len(payloads), 250):
            part = payloads[begin:begin + 250]
            api.ask(b"".join(part), op="publish", topic=topic, sizes=[len(each) for each in part], **options)


def done_by(*workers):
    return sorted(int(job.payload) for worker in workers for job in list(worker.done))


def listed(daemon):
    return next(iter(daemon.call("groups")["groups"]), {})


class Groups(Case):
    keeps_ports = True

    def worker(self, daemon, **options):
        worker = Worker(daemon, **options)
        self.addCleanup(worker.api.sock.close)
        return worker

    def by_hand(self, daemon, **options):
        api = daemon.api()
        self.addCleanup(api.close)
        api.call("subscribe", **{"topics": ["jobs/*"], "group": "workers", **options})
        return api

    def assert_done_once(self, workers, numbers):
        eventually(lambda: set(done_by(*workers)) >= set(numbers), "all jobs to be done")
        self.assertEqual(done_by(*workers), list(numbers))

    def assert_refused(self, code, api, op, **keys):
        with self.assertRaises(Refused) as refusal:
            api.call(op, **keys)
        self.assertEqual(refusal.exception.code, code, keys)

    def await_count(self, daemon, key, count):
        eventually(lambda: listed(daemon).get(key) == count, f"{count} {key} on {daemon.name}")

    def restart(self, daemon, number=signal.SIGTERM):
        daemon.stop(number)
        daemon.start()


class OneHost(Groups):
    def setUp(self):
        super().setUp()
        self.a, = self.network_of("alpha")

    def test_workers_share_new_jobs_and_other_readers_get_them_all(self):
        publish(self.a, [-2])
        time.sleep(0.01)
        workers = [self.worker(self.a), self.worker(self.a, since=60)]
        others = self.worker(self.a, group="others", since=60)
        with self.a.api() as plain:
            plain.call("subscribe", topics=["*"])
            publish(self.a, range(100))
            publish(self.a, [-1], topic="news")
            self.assertEqual([int(plain.next_event("message")[1]) for _ in range(101)], [*range(100), -1])
        self.assert_done_once(workers, range(100))
        self.assert_done_once([others], [-2, *range(100)])
        self.assertEqual([len(worker.done) for worker in workers], [50, 50])
        head = workers[0].done[0].head
        self.assertEqual((head["group"], head["attempt"], head["repeat"]), ("workers", 1, False))

    def test_a_job_is_released_extended_timed_out_and_given_up(self):
        worker = self.by_hand(self.a, limit=1, timeout=0.4 * SLACK, attempts=3)
        events = self.a.api()
        self.addCleanup(events.close)
        events.call("events")
        publish(self.a, [1])

        def next_try():
            head = worker.next_event("message")[0]
            return head["id"], head["attempt"], head["repeat"]

        job, *first = next_try()
        self.assertEqual(first, [1, False])
        released = time.monotonic()
        worker.call("release", message=job, delay=0.2)
        self.assert_refused("no_such_message", worker, "extend", message=job)
        self.assertEqual(next_try(), (job, 1, False))
        self.assertGreater(time.monotonic() - released, 0.19)
        worker.call("release", messages=[job], failed=True)
        self.assertEqual(next_try(), (job, 2, True))
        time.sleep(0.1)
        extended = time.monotonic()
        worker.call("extend", message=job)
        self.await_count(self.a, "waiting", 1)
        self.assertGreater(time.monotonic() - extended, 0.4 * SLACK)
        self.assert_refused("no_such_message", worker, "release", message=job)
        self.assertEqual(next_try(), (job, 3, True))
        for listener in worker, events:
            report = listener.next_event("job_failed")[0]
            self.assertEqual((report["group"], report["message"], report["text"]), ("workers", job, "jobs/a"))
        self.assertEqual([listed(self.a)[key] for key in ("confirmed", "repeats", "failed", "held")], [0, 2, 1, 0])
        self.assertIn(f"group workers: the job {job} on jobs/a was given up", self.a.log)

    def test_a_worker_that_hangs_loses_its_job_and_may_still_confirm_it(self):
        slow = self.by_hand(self.a, limit=1, timeout=0.3)
        publish(self.a, [1])
        job = slow.next_event("message")[0]["id"]
        other = self.by_hand(self.a)
        self.assertEqual(other.next_event("message")[0]["id"], job)
        self.assert_refused("no_such_message", slow, "release", message=job)
        slow.call("confirm", message=job)
        other.call("confirm", message=job)
        self.assertEqual(listed(self.a)["confirmed"], 1)

    def test_a_lone_worker_that_is_late_gets_no_job_twice(self):
        late = self.worker(self.a, confirms=0, timeout=0.05, attempts=2)
        publish(self.a, range(3))
        self.await_count(self.a, "waiting", 3)
        time.sleep(0.2)
        self.assertEqual(len(late.held), 3)
        late.send(op="confirm", messages=[job.head["id"] for job in late.held])
        self.await_count(self.a, "confirmed", 3)

    def test_only_a_worker_that_could_get_a_job_confirms_it(self):
        holder, stranger = self.by_hand(self.a), self.by_hand(self.a, topics=["other/*"])
        publish(self.a, [1])
        job = holder.next_event("message")[0]["id"]
        self.assert_refused("no_such_message", stranger, "confirm", message=job)
        holder.close()
        self.await_count(self.a, "waiting", 1)
        self.assert_refused("no_such_message", stranger, "confirm", message=job)

    def test_a_backlog_that_nobody_takes_or_that_is_gone_blocks_no_other_job(self):
        self.worker(self.a, topics=["idle/*"]).leave()
        first = self.worker(self.a, confirms=0, timeout=0.2 * SLACK)
        publish(self.a, [-1])
        eventually(lambda: first.held and listed(self.a)["waiting"] == 1, "a job to time out")
        first.confirms = float("inf")
        publish(self.a, range(101_000), topic="idle/a", lifetime=3600)
        publish(self.a, range(3))
        self.assert_done_once([first], range(3))
        self.await_count(self.a, "confirmed", 3)
        self.restart(self.a)
        second = self.worker(self.a, topics=["*"])
        publish(self.a, range(3, 6))
        self.assert_done_once([second], range(3, 6))

    def test_each_job_that_left_the_store_is_counted_in_a_gap(self):
        small = self.daemon("small", '[limits]\nstore = "16MiB"\n').start()
        small.call("network.create", name="small")
        self.worker(small).leave()
        for count in range(1, 25):
            small.call("publish", bytes(1 << 20), topic="jobs/a")
            eventually(lambda n=count: (now := listed(small))["waiting"] + now.get("recently_lost", 0) == n, "the job")
        self.assertLess(listed(small)["waiting"], 16)
        worker = self.worker(small, limit=1)
        eventually(lambda: len(worker.done) + sum(gap["messages"] for gap in worker.events) == 24, "a gap")
        self.assertEqual({(gap["event"], gap["reason"]) for gap in worker.events}, {("gap", "dropped")})
        self.assertLess(len(worker.events), 4)

    def test_jobs_wait_for_a_worker_and_are_reported_when_they_expire(self):
        self.worker(self.a).leave()
        with self.a.api() as events:
            events.call("events")
            publish(self.a, range(10))
            publish(self.a, range(100, 150), lifetime=1)
            self.await_count(self.a, "waiting", 60)
            self.assertIsNotNone(listed(self.a)["oldest_age"])
            self.assertEqual(sum(events.next_event("job_expired")[0].get("count", 1) for _ in range(17)), 50)
        self.assert_done_once([self.worker(self.a)], range(10))
        self.await_count(self.a, "confirmed", 10)
        metrics = self.a.command("metrics").stdout
        for name, count in ("expired_jobs_total", 50), ("confirmed_jobs_total", 10), ("workers", 1):
            self.assertIn(f'hearsay_group_{name}{{group="workers"}} {count}\n', metrics)

    def test_durable_jobs_outlast_a_restart_and_the_others_are_reported(self):
        first = self.worker(self.a)
        publish(self.a, [1], lifetime=DAY)
        self.assert_done_once([first], [1])
        first.leave()
        publish(self.a, [2], lifetime=DAY)
        publish(self.a, [3], lifetime=2)
        self.a.call("withdraw", message=self.a.call("publish", b"4", topic="jobs/a", lifetime=DAY)["message"])
        self.restart(self.a)
        publish(self.a, [5])
        second = self.worker(self.a)
        self.await_count(self.a, "expired", 1)
        self.assertEqual([(job.payload, job.head["repeat"]) for job in second.done], [(b"2", False), (b"5", False)])
        self.assertEqual(listed(self.a)["waiting"], 0)

    def test_after_a_crash_a_durable_job_comes_again_flagged(self):
        first = self.by_hand(self.a)
        publish(self.a, [1], lifetime=DAY)
        job = first.next_event("message")[0]["id"]
        self.restart(self.a, signal.SIGKILL)
        second = self.by_hand(self.a)
        self.assertEqual(second.next_event("gap")[0]["reason"], "restarted")
        head = second.next_event("message")[0]
        self.assertEqual((head["id"], head["repeat"]), (job, True))

    def test_each_worker_gets_its_own_topics_of_a_mixed_batch(self):
        time.sleep(1.1)  # a daemon mixes no topics in its first second
        odd, even = self.worker(self.a, topics=["jobs/1"]), self.worker(self.a, topics=["jobs/0"])
        with self.a.api() as api:
            request = b'{"op":"publish","topic":"jobs/%d","size":2}\n%02d'
            api.sock.sendall(b"".join(request % (n % 3, n) for n in range(60)))
            batches = {api.read()[0]["message"].split("/")[0] for _ in range(60)}
        self.assertLess(len(batches), 3)
        self.assert_done_once([even], range(0, 60, 3))
        self.assert_done_once([odd], range(1, 60, 3))
        self.assert_done_once([self.worker(self.a)], range(2, 60, 3))

    def test_a_run_has_one_attempt_and_large_jobs_wait_for_the_reader(self):
        worker = self.by_hand(self.a, runs=True)

        def next_entries():
            head = worker.events.pop(0)[0] if worker.events else worker.read()[0]
            worker.file.read(sum(head["sizes"]))
            return head["messages"]

        publish(self.a, range(3))
        entry, = next_entries()
        self.assertEqual((entry["count"], entry["attempt"], entry["group"]), (3, 1, "workers"))
        ids = [f"{entry['id'].split('/')[0]}/{index}" for index in range(3)]
        worker.call("release", messages=ids[:2], failed=True, delay=0)  # two delays may end a turn apart
        self.assertEqual([(each["attempt"], each["count"]) for each in next_entries()], [(2, 2)])
        for _ in range(8):
            self.a.call("publish", bytes(1 << 20), topic="jobs/large")
        self.assertEqual(len({next_entries()[0]["id"] for _ in range(8)}), 8)

    def test_wrong_requests_are_refused(self):
        with self.a.api() as api:
            for keys in ({"name": "n"}, {"keep": 1}, {"ordered": True}, {"since": "00/0"}, {"since": -1}, {"limit": 0},
                         {"limit": 8193}, {"timeout": 0}, {"attempts": 0}):
                self.assert_refused("bad_request", api, "subscribe", topics=["t"], group="g", **keys)
            self.assert_refused("bad_name", api, "subscribe", topics=["t"], group="a b")
            self.assert_refused("bad_request", api, "subscribe", topics=["t"], limit=1)
            self.assert_refused("bad_request", api, "release", message="00/0")
            self.assertEqual(listed(self.a), {})
            api.call("subscribe", topics=["t"], group="g")
            self.assert_refused("bad_request", api, "subscribe", topics=["t"], group="other")
            self.assert_refused("bad_request", api, "subscribe", topics=["t"])
            self.assert_refused("bad_request", api, "confirm")
            self.assert_refused("no_such_message", api, "confirm", messages=["0" * 32 + "/0"])
            api.call("unsubscribe")
            api.call("subscribe", topics=["t"])
        for number in range(63):
            self.a.call("subscribe", topics=["t"], group=f"g{number}")
        self.assert_refused("too_many_groups", self.a, "subscribe", topics=["t"], group="one-more")
        self.assertEqual(self.a.call("get")["values"], [])
        self.a.command("groups", "--leave", "g0")
        self.assert_refused("no_such_group", self.a, "group.leave", group="g0")
        self.by_hand(self.a, group="one-more")
        self.assert_refused("group_in_use", self.a, "group.leave", group="one-more")


class SeveralHosts(Groups):
    def test_ten_thousand_jobs_survive_a_killed_worker_and_a_killed_host(self):
        hosts = self.network_of("alpha", "beta", "gamma")
        # The host with the lowest member id coordinates, and so loses most.
        victim, *others = sorted(hosts, key=member_id)
        doomed, lost = self.worker(others[0], confirms=200), self.worker(victim, confirms=200)
        survivors = [self.worker(host, confirms=2000) for host in others]
        for host in hosts:
            self.await_count(host, "workers", 4)
        publish(others[1], range(10_000))
        eventually(lambda: all(len(worker.held) == 64 for worker in (doomed, lost, *survivors)), "full workers")
        doomed.kill()
        killed = time.monotonic()
        victim.stop(signal.SIGKILL)
        for worker in survivors:
            worker.confirms = float("inf")
            worker.send(op="confirm", messages=[job.head["id"] for job in worker.held])
            worker.done += worker.held
        workers = [doomed, lost, *survivors]
        eventually(lambda: len(set(done_by(*workers))) == 10_000, "all jobs to be done")
        redone = {job.payload: job for worker in survivors for job in worker.done}
        for job in doomed.held + lost.held:
            self.assertTrue(redone[job.payload].head["repeat"])
        moved_after = max(redone[job.payload].at for job in lost.held) - killed
        print(f"the dead host's jobs moved within {moved_after:.2f} s")
        self.assertLess(moved_after, 3 * SLACK)
        self.assertEqual(done_by(*workers), list(range(10_000)))
        self.await_count(others[0], "held", 0)

    def test_no_job_comes_twice_while_workers_and_hosts_come_and_go(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        workers = [self.worker(a, limit=4)]
        publisher = threading.Thread(target=lambda: [(publish(a, [n]), time.sleep(0.002)) for n in range(600)])
        publisher.start()
        for turn in range(8):
            workers.append(self.worker((b, c, a)[turn % 3], limit=4))
            time.sleep(0.15)
            workers[-2].leave()
            if turn == 4:
                self.restart(b)
        publisher.join()
        self.assert_done_once(workers, range(600))
        self.assertFalse([job for worker in workers for job in worker.done if job.head["repeat"]])

    def test_jobs_are_spread_and_a_host_outside_the_group_sees_its_counts(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        workers = [self.worker(a), self.worker(b)]
        for host in a, b, c:
            self.await_count(host, "workers", 2)
        with a.api() as live, b.api() as replayed:
            live.call("subscribe", topics=["*"])
            for number in range(40):
                publish(c, [number])
                self.assert_done_once(workers, range(number + 1))
            publish(c, [-1], topic="end")
            replayed.call("subscribe", topics=["*"], since=60)
            for reader in live, replayed:
                self.assertEqual([int(reader.next_event("message")[1]) for _ in range(41)], [*range(40), -1])
        self.assertTrue(all(worker.done for worker in workers))
        self.await_count(b, "confirmed", 40)
        self.await_count(c, "confirmed", 40)
        outside = listed(c)
        self.assertEqual({host["label"]: host["held"] for host in outside["hosts"]}, {"alpha": None, "beta": None})
        self.assertEqual((outside["topics"], outside["waiting"]), (["jobs/*"], 0))

    def test_addressed_and_sealed_jobs_go_to_their_recipients_even_on_a_leaf(self):
        a, b = self.network_of("alpha", "beta")
        leaf = self.daemon("leaf", '[flood]\nleaf = true\ntopics = ["jobs/near"]\n').start()
        leaf.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        eventually(lambda: all(len(alive(host)) == 3 for host in (a, b, leaf)), "the leaf to join")
        on_a, on_b, on_leaf = workers = [self.worker(host) for host in (a, b, leaf)]
        publish(a, range(10), to=["beta"])
        publish(a, range(10, 20), to=["leaf"], lifetime=DAY)
        for number, recipients in (20, [a]), (21, [leaf]), (22, [b, leaf]):
            b.call("publish.sealed", b"%d" % number, topic="jobs/secret", to=[key_of(host) for host in recipients])
        publish(a, range(23, 50), topic="jobs/far")
        self.assert_done_once(workers, range(50))
        self.assertEqual([n for n in done_by(on_a) if n < 23], [20])
        self.assertEqual([n for n in done_by(on_leaf) if n != 22], [*range(10, 20), 21])
        on_a.leave()
        on_b.leave()
        publish(a, range(50, 60), topic="jobs/near")
        self.assert_done_once(workers, range(60))

    def test_a_group_moves_to_a_new_host_after_its_last_one_has_stopped(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        first = self.worker(b)
        publish(a, range(10))
        publish(a, [10], lifetime=DAY)
        self.assert_done_once([first], range(11))
        first.leave()
        b.stop()
        publish(a, range(11, 20))
        second = self.worker(c)
        self.assert_done_once([first, second], range(20))
        self.assertFalse([job for job in second.done if job.head["repeat"]])
        second.leave()
        publish(a, range(20, 30))
        self.restart(c)
        self.assert_done_once([first, second, self.worker(c)], range(30))

    def test_a_restarted_host_whose_neighbour_is_late_repeats_no_job_of_a_host_that_has_left(self):
        self.restart_with_a_late_neighbour()

    def test_a_restarted_host_whose_neighbour_is_late_repeats_no_durable_job_either(self):
        self.restart_with_a_late_neighbour(lifetime=DAY)  # on its disk, so back before the news that they are done

    def restart_with_a_late_neighbour(self, **options):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        first = self.worker(c)
        publish(a, range(3), **options)
        self.assert_done_once([first], range(3))
        first.leave()
        c.stop()
        eventually(lambda: "gamma" not in alive(b), "gamma to be missed")
        a.process.send_signal(signal.SIGSTOP)
        self.restart(b)
        second = self.worker(b, since=60)
        time.sleep(3.3)  # the group waits 3 s for a link, a reader of the store 5 s
        a.process.send_signal(signal.SIGCONT)
        publish(a, [3])
        self.assert_done_once([first, second], range(4))

    def test_jobs_that_a_neighbour_brings_back_after_a_restart_never_count_as_lost(self):
        a, b = self.network_of("alpha", "beta")
        self.worker(b).leave()
        publish(a, range(5))
        self.await_count(b, "waiting", 5)
        for number in (signal.SIGTERM, signal.SIGKILL):
            with self.subTest(number):
                a.process.send_signal(signal.SIGSTOP)
                self.restart(b, number)
                group = listed(b)
                a.process.send_signal(signal.SIGCONT)
                self.assertEqual((group["waiting"], group.get("recently_lost")), (5, None))
                eventually(lambda: listed(b).get("oldest_age") is not None, "the jobs to be back")
        self.assert_done_once([self.worker(b)], range(5))

    def test_jobs_that_nobody_brings_back_after_a_restart_count_as_lost_on_every_host(self):
        a, b = self.network_of("alpha", "beta")
        self.worker(b).leave()
        publish(a, range(5))
        publish(a, [5], lifetime=DAY)  # this one comes back, which prolongs the wait for the others
        self.await_count(b, "waiting", 6)
        a.stop()
        began = time.monotonic()
        self.restart(b)
        a.start()
        for daemon in (a, b):
            eventually(lambda d=daemon: listed(d).get("recently_lost") == 5, "the loss to show", 2 * PATIENCE)
            self.assertEqual(listed(daemon)["waiting"], 1)
        self.assertGreater(time.monotonic() - began, 19)

    def test_jobs_that_expire_one_by_one_do_not_prolong_the_wait_for_the_others(self):
        a, b = self.network_of("alpha", "beta")
        self.worker(b).leave()
        for lifetime in range(5, 600, 5):
            publish(a, [lifetime], lifetime=lifetime)
        eventually(lambda: listed(b)["waiting"] > 100, "the jobs to wait")
        a.stop()
        self.restart(b)
        eventually(lambda: listed(b)["waiting"] == 0, "the wait to end", 2 * PATIENCE)
        self.assertGreater(listed(b)["recently_lost"], 100)

    def restart_without(self, daemon, neighbour, topic="jobs/a"):
        """Afterwards the readers of that topic wait for a message that nobody brings back."""
        with daemon.api() as reader:
            reader.call("subscribe", topics=[topic])
            publish(neighbour, [0], topic=topic, lifetime=DAY)
            reader.next_event("message")
        daemon.stop()
        neighbour.stop()
        daemon.start()

    def test_a_job_that_a_restarted_host_has_not_read_when_it_stops_again_is_a_gap(self):
        a, b = self.network_of("alpha", "beta")
        self.worker(b).leave()
        self.restart_without(b, a)
        publish(b, [1], lifetime=DAY)  # behind the message that nobody brings back
        self.restart(b)
        worker = self.worker(b)
        eventually(lambda: worker.done or "gap" in {one.get("event") for one in worker.events},
                   "the job to be done or reported")

    def test_a_host_that_has_read_every_job_has_no_gap_after_two_restarts_without_its_neighbour(self):
        a, b = self.network_of("alpha", "beta")
        first = self.worker(b)
        publish(a, [0])
        self.assert_done_once([first], [0])
        first.leave()
        a.stop()
        self.restart(b)
        self.restart(b)
        second = self.worker(b)
        second.leave()  # a gap that was saved comes with the first worker
        self.assertEqual(second.events, [])

    def test_a_job_that_a_new_group_has_not_read_when_its_host_stops_again_is_a_gap(self):
        a, b = self.network_of("alpha", "beta")
        self.restart_without(b, a)
        publish(b, [1], lifetime=DAY)
        first = self.worker(b, since=60)
        first.leave()
        self.restart(b)
        second = self.worker(b)
        eventually(lambda: done_by(first, second) or second.events, "the job to be done or reported")

    def test_jobs_that_come_back_after_the_store_has_stopped_waiting_are_done_unless_they_were(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        first = self.worker(c)
        publish(a, range(3), lifetime=DAY)
        self.assert_done_once([first], range(3))
        first.leave()
        c.stop()
        with b.api() as reader:
            reader.call("subscribe", topics=["jobs/*"])
            publish(a, [3], lifetime=600)
            reader.next_event("message")
        a.process.send_signal(signal.SIGSTOP)
        self.restart(b)
        self.worker(b, since=60).leave()
        self.await_count(b, "waiting", 3)
        time.sleep(6)  # a reader of the store waits 5 s
        a.process.send_signal(signal.SIGCONT)
        self.await_count(b, "waiting", 1)
        self.assert_done_once([first, self.worker(b)], range(4))

    def test_a_group_that_is_younger_than_a_waiting_store_repeats_no_job(self):
        a, b, c = self.network_of("alpha", "beta", "gamma")
        c.stop()
        self.restart_without(b, a, "other")
        c.start().call("connect", address=b.address())
        eventually(lambda: "gamma" in alive(b) and "beta" in alive(c), "the link")
        first = self.worker(c)
        publish(b, range(3), lifetime=600)
        self.assert_done_once([first], range(3))
        first.leave()
        c.stop()
        second = self.worker(b)
        publish(b, [3], lifetime=600)
        self.assert_done_once([first, second], range(4))

    def test_a_host_leaves_a_group_and_joins_it_again(self):
        a, b = self.network_of("alpha", "beta")
        workers = [self.worker(a)]
        for turn in range(3):
            workers.append(self.worker(b))
            self.await_count(a, "workers", 2)
            publish(a, range(20 * turn, 20 * turn + 20))
            self.assert_done_once(workers, range(20 * turn + 20))
            workers[-1].leave()
            self.await_count(b, "workers", 1)
            b.call("group.leave", group="workers")
        eventually(lambda: len(listed(a)["hosts"]) == 1, "beta to have left")
        self.assertFalse([job for worker in workers for job in worker.done if job.head["repeat"]])

    def test_the_last_host_warns_when_it_leaves_and_repeats_nothing_when_it_returns(self):
        a, b = self.network_of("alpha", "beta")
        first = self.worker(a)
        self.worker(b).leave()
        eventually(lambda: len(listed(a)["hosts"]) == 2, "beta to be in the group")
        b.stop()
        publish(a, range(10))
        self.assert_done_once([first], range(10))
        first.leave()
        publish(a, range(10, 13))
        self.await_count(a, "waiting", 3)
        self.assertIn("3 jobs may never be done", a.command("groups", "--leave", "workers").stderr)
        self.assert_done_once([first, self.worker(a)], range(13))

    def test_the_jobs_of_a_host_that_has_gone_are_reported_and_keep_their_attempts(self):
        a, b = self.network_of("alpha", "beta")
        other, stopped = self.worker(a, topics=["other/*"]), self.worker(b, confirms=0, attempts=1)
        self.await_count(a, "workers", 2)
        publish(a, [1])
        eventually(lambda: stopped.held, "the job on beta")
        b.stop()
        publish(a, [2], lifetime=1)
        eventually(lambda: other.events, "a report")
        self.assertEqual([event["event"] for event in other.events], ["job_expired"])
        job, = eventually(lambda worker=self.worker(a): worker.done, "the job on alpha")
        self.assertEqual((job.payload, job.head["attempt"], job.head["repeat"]), (b"1", 1, True))

    def test_a_new_group_on_a_new_host_takes_no_earlier_message(self):
        a, = self.network_of("alpha")
        publish(a, [1], lifetime=DAY)
        publish(a, [2])
        b = self.daemon("beta").start()
        worker = self.worker(b)
        b.call("network.join", token=a.call("network.token")["token"], seeds=[a.address()])
        eventually(lambda: b.call("kept")["kept"], "beta to catch up")
        publish(a, [3])
        self.assert_done_once([worker], [3])

    def test_an_acl_says_which_hosts_may_join(self):
        a, b = self.network_of("alpha", "beta")
        on_a, on_b = self.worker(a), self.worker(b)
        self.await_count(a, "workers", 2)
        a.call("network.role", member="alpha", name="ops")
        a.call("network.allow", topic="hearsay/group/workers", roles=["ops"])
        eventually(lambda: not on_b.is_alive(), "the connection of the worker on beta to be closed")
        self.assert_refused("no_role", b, "subscribe", topics=["jobs/*"], group="workers")
        publish(b, range(20))
        self.assert_done_once([on_a], range(20))
        self.assertEqual([host["label"] for host in listed(a)["hosts"]], ["alpha"])
        a.call("network.role", member="beta", name="ops")
        eventually(lambda: len(listed(a)["hosts"]) == 2, "beta to be back in the group")
        on_a.leave()
        publish(b, range(20, 30))
        self.assert_done_once([on_a, self.worker(b)], range(30))


def member_id(daemon):
    """As docs/internals/PROTOCOL.md, 29, defines it."""
    key = key_of(daemon).upper()
    return int.from_bytes(base64.b32decode(key + "=" * (-len(key) % 8))[:8], "little")


if __name__ == "__main__":
    unittest.main()
