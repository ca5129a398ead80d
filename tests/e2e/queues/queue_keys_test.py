"""Keyed queues on real daemons. tests/sim/queues/keys_test.cc has the clocks, the faults and the timing."""
import collections
import concurrent.futures
import json
import random
import shutil
import threading
import time
import unittest

from support.api import Refused
from support.harness import key_of
from support.jobs import JobsCase, count_on, publish, queue_on
from support.python_client import hearsay
from support.waiting import PATIENCE, eventually

ACCOUNTS = 1000
UPDATES = 4  # of each account


def pipeline(host, jobs, op="publish"):
    """Sends all before it reads a reply. A job is its payload and the keys of its request."""
    with host.api() as api:
        api.sock.settimeout(3 * PATIENCE)
        api.sock.sendall(b"".join(
            json.dumps({"op": op, "id": index, "topic": "jobs/a", "size": len(payload), **keys}).encode() + b"\n"
            + payload for index, (payload, keys) in enumerate(jobs)))
        return sorted((api.read()[0] for _ in jobs), key=lambda reply: reply["id"])


class Ledger:
    """What the workers of all hosts see of the accounts."""

    def __init__(self):
        self.lock, self.chance = threading.Lock(), random.Random(1)
        self.applied = collections.defaultdict(list)
        self.running, self.overlaps, self.failures = set(), [], 0

    def apply(self, job):
        account, update = job.headers["hearsay-job-key"], int(job.payload)
        with self.lock:
            if account in self.running:
                self.overlaps.append((account, update))
            self.running.add(account)
            fails, seconds = self.chance.random() < 0.05, self.chance.choice((0, 0, 0.005, 0.05))
        time.sleep(seconds)
        with self.lock:
            self.running.discard(account)
            if fails:
                self.failures += 1
                raise RuntimeError("the database is down")
            self.applied[account].append(update)


class Keys(JobsCase):
    def test_each_account_gets_its_updates_in_order_while_workers_fail_and_daemons_restart(self):
        def publish_update(host, update, accounts):
            """An update that a stopping daemon has not answered is published again, with the same id."""
            def is_answered():
                jobs = [(b"%d" % update, {"job_key": f"account {one}", "job_id": f"{one}/{update}"}) for one in left]
                try:
                    replies = pipeline(host, jobs)
                except OSError:
                    return False
                self.assertFalse([reply for reply in replies if reply.get("unordered")])
                left[:] = [one for one, reply in zip(left, replies) if not reply["ok"]]
                return not left

            left = list(accounts)
            eventually(is_answered, "the replies", 6 * PATIENCE)

        def publish_all(first):
            """Each update of an account comes from the next host."""
            for begin in range(first * 50, ACCOUNTS, 150):
                for update in range(UPDATES):
                    publish_update(hosts[(first + update) % 3], update, range(begin, begin + 50))
                    published.append(update)

        hosts = self.queue_network("a", "b", "c", keyed=True)
        ledger, published = Ledger(), []
        with self.assertLogs("hearsay"), concurrent.futures.ThreadPoolExecutor(3) as threads:
            for host in hosts:
                client = self.enterContext(hearsay.Client(str(host.socket)))
                client.work(ledger.apply, queue="work", limit=8, attempts=100)
            publishers = [threads.submit(publish_all, first) for first in range(3)]
            for number, host in enumerate(hosts):
                eventually(lambda n=number: len(published) >= 5 + 20 * n or all(one.done() for one in publishers),
                           "some updates", 6 * PATIENCE)
                self.restart(host)
            for publisher in publishers:
                publisher.result()
            eventually(lambda: sum(map(len, list(ledger.applied.values()))) >= ACCOUNTS * UPDATES, "all updates",
                       12 * PATIENCE)
        self.assertGreater(ledger.failures, 0)
        self.assertEqual(ledger.overlaps, [])
        self.assertEqual({account: updates for account, updates in ledger.applied.items()
                          if updates != list(range(UPDATES))}, {})
        self.assertEqual(len(ledger.applied), ACCOUNTS)

    def test_one_connection_keeps_its_order_across_topics_seals_addresses_and_payloads(self):
        a, b = self.queue_network("a", "b", holders=["b"], keyed=True)
        worker = self.worker(b, limit=16)
        kinds = [{}, {"topic": "jobs/b"}, {"sealed": True, "to": [key_of(b)]}, {"to": ["b"]}, {"lifetime": 600}]
        replies = pipeline(a, [(b"%d" % number, {"job_key": "k", **kinds[number % 5]}) for number in range(50)])
        self.assertEqual([reply for reply in replies if not reply["ok"] or "unordered" in reply], [])
        publish(a, range(50, 350), size=1000, job_key="k")
        self.assert_done([worker], range(350))
        self.assertEqual(worker.done, list(range(350)))
        self.assertEqual({start.head["headers"]["hearsay-job-key"] for start in worker.starts}, {"k"})

    def test_a_refusal_names_its_cause(self):
        def refusal(op="publish", payload=b"1", **keys):
            with self.assertRaises(Refused) as caught:
                a.call(op, payload, **keys)
            return str(caught.exception)

        a, = self.queue_network("a")
        self.assertRegex(refusal(topic="jobs/a", job_key="k"), "^not_keyed: .*queue set work --keyed")
        self.assertRegex(refusal(topic="other", job_key="k"), "^no_queue: ")
        a.call("queue.set", queue="work", keyed=True)
        self.assertIs(queue_on(a)["keyed"], True)
        for key, cause in (("", "has 0"), ("é" * 101, "has 202"), ("a\nb", "control"), ("a\tb", "control")):
            self.assertRegex(refusal(topic="jobs/a", job_key=key), f"^bad_request: .*{cause}")
        self.assertRegex(refusal(topic="jobs/a", job_key="k", delay=1), "^bad_request: .*delay")
        self.assertRegex(refusal("queue.set", None, queue="work", keyed=False), "cannot be undone")
        self.assertEqual(a.call("publish", b"1", topic="jobs/a", job_key="é" * 100, delay=0)["queues"], ["work"])
        a.call("queue.create", queue="audit", topics=["jobs/audited"])
        self.assertRegex(refusal(topic="jobs/audited", job_key="k"), "^not_keyed: the queue audit")

    def test_no_payload_of_a_request_follows_one_that_was_refused(self):
        a, = self.queue_network("a", keyed=True)
        payloads = [b"1", b"2" * (2 << 20), b"3"]
        with self.assertRaisesRegex(Refused, "^payload_too_large"), a.api() as api:
            api.ask(b"".join(payloads), op="publish", topic="jobs/a", sizes=list(map(len, payloads)), job_key="k")
        publish(a, [4], job_key="k")
        self.assert_done([self.worker(a)], [1, 4])

    def test_a_host_that_keeps_a_copy_can_publish_an_id_again_that_any_host_has_freed(self):
        a, b, c = self.queue_network("a", "b", "c", holders=["a", "c"], keyed=True)
        c.stop()
        self.await_holders([a, b], 1)
        for number in range(9):
            reply = publish(b, [number], job_key="k", job_id="reminder")
            self.assertNotIn("duplicate", reply)
            self.assertIn("duplicate", publish(b, [100], job_key="k", job_id="reminder"))
            if number < 8:
                op, keys = ("queue.purge", {}) if number % 4 > 1 else ("queue.cancel", {"messages": reply["messages"]})
                self.assertEqual((a, b)[number % 2].call(op, queue="work", **keys)["count"], 1)
        self.assert_done([self.worker(a)], [8])

    def test_check_names_a_blocked_key_and_its_command_frees_it(self):
        def work(number):
            if number == 0:
                raise RuntimeError("no such account")

        a, b = self.queue_network("a", "b", holders=["a"], keyed=True)
        key = '"' * 200  # the longest in JSON
        first, *_ = publish(b, range(3), job_key=key)["messages"]
        publish(b, [3], job_key="other")
        publish(b, [4], job_key="third", headers={"hearsay-job-key": key})  # as a worker passes them on
        worker = self.worker(b, work, attempts=1)
        self.await_count([a, b], blocked={"keys": 1, "key": key, "id": first}, waiting=2, done=2)
        checked = b.command("check")
        self.assertEqual(checked.returncode, 1)
        self.assertIn(f"hearsay queue cancel work {first}", checked.stdout)
        b.command("queue", "cancel", "work", first, check=True)
        self.assert_done([worker], range(1, 5))
        self.assertEqual(worker.done[2:], [1, 2])
        eventually(lambda: count_on(b, "blocked") is None, "the key to be free")

    def test_import_and_salvage_keep_the_order(self):
        a, b = self.queue_network("a", "b", holders=["a"], keyed=True)
        for number in range(20):
            publish((a, b)[number % 2], [number], job_key="k")
        b.stop()
        a.stop()
        database, = a.state.glob("jobs/*/work.db")
        database.write_bytes(database.read_bytes().replace(b"TABLE lines(", b"TABLE limes("))
        a.start()
        worker = self.worker(a, limit=16)
        self.assert_done([worker], range(20))
        self.assertEqual(worker.done, list(range(20)))
        self.assertIn("jobs salvaged: 20", queue_on(a)["problem"])

        a.call("queue.create", queue="other", topics=["jobs/*"], holders=["a"])
        worker = self.worker(a, queue="other", limit=16)
        words = ("queue", "import", "--yes", f"{database}.damaged", "--queue", "other")
        self.assertIn("queue set other --keyed", a.command(*words).stderr)
        a.call("queue.set", queue="other", keyed=True)
        a.command(*words, check=True)
        self.assert_done([worker], range(20))
        self.assertEqual(worker.done, list(range(20)))

    def test_a_backup_brings_the_keys_back_in_order_with_the_limits(self):
        a, = self.queue_network("a", keyed=True, max_running=4, max_rate=50)
        publish(a, range(20), job_key="k")
        a.command("backup", a.folder / "backup", check=True)
        a.call("queue.delete", queue="work", force=True)
        a.call("queue.create", queue="work", topics=["jobs/*"], max_running=8)
        worker = self.worker(a, limit=16)
        self.assertIn("its saved settings: --max-rate 50/s --keyed",
                      a.command("queue", "import", a.folder / "backup", check=True).stderr)
        self.assertEqual([queue_on(a)[key] for key in ("max_running", "max_rate", "keyed")], [8, 50, True])
        self.assert_done([worker], range(20))
        self.assertEqual(worker.done, list(range(20)))

    def test_an_import_that_is_broken_off_leaves_the_queue_paused_until_it_is_resumed(self):
        a, = self.queue_network("a", keyed=True)
        for number in range(12):
            publish(a, [number], size=900_000, job_key="k")
        a.stop()
        database, = a.state.glob("jobs/*/work.db")
        copy = shutil.copy(database, a.folder / "work.db")
        a.start()
        a.call("queue.create", queue="other", topics=["jobs/*"], keyed=True)
        worker = self.worker(a, queue="other")
        with a.api() as api:
            api.call("import.begin")
            shutil.copy(copy, a.state / "import.db")
            self.assertGreater(api.call("import.page", queue="other")["left"], 0)
        self.assertIn("queue other: it is paused", a.command("check").stdout)
        self.assertEqual(worker.done, [])
        self.assertIn("queue resume other",
                      a.command("queue", "import", "--yes", copy, "--queue", "other", check=True).stderr)
        self.assertEqual(worker.done, [])
        a.call("queue.resume", queue="other")
        self.assert_done([worker], range(12))
        self.assertEqual(worker.done, list(range(12)))

    def test_a_queue_that_takes_a_keyed_job_from_the_past_says_that_it_becomes_keyed(self):
        a, = self.queue_network("a", keyed=True)
        publish(a, [1], job_key="k")
        a.call("queue.create", queue="audit", topics=["jobs/*"], since=60)
        eventually(lambda: "queue audit has jobs with keys, so it is now keyed" in a.log, "the warning")


if __name__ == "__main__":
    unittest.main()
