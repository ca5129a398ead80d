"""No copy of a job goes without proof, and people are told when there are too few."""
import json
import pathlib
import re
import signal
import socket
import unittest

from support.api import Refused
from support.bad_days import set_clock
from support.jobs import JobsCase, publish, queue_on
from support.waiting import eventually

ROOT = pathlib.Path(__file__).resolve().parents[3]


class Copies(JobsCase):
    def await_advice(self, host, text):
        eventually(lambda: re.match(f"OK - .*advice: queue work: {text}", host.command("check").stdout), "the advice")
        self.assertEqual([host.command("check", *words).returncode for words in ([], ["--copies"])], [0, 1])

    def test_holders_are_shut_down_one_by_one_and_then_together(self):
        old = self.queue_network("a", "b", "c", config='[flood]\nlifetime = "1s"\n')
        publish(old[0], range(100))
        d = self.join("d", old[0])
        eventually(lambda: d.command("check", "--copies").returncode == 0, "three copies")
        old[1].stop()
        self.await_advice(d, r"its jobs have 2 of 3 copies; .*b \(offline\)")
        self.assertFalse(list(d.state.glob("jobs/*/*.db")))
        old[0].process.send_signal(signal.SIGTERM)
        old[2].call("leave")
        for host in (old[0], old[2]):
            self.assertEqual(host.process.wait(20), 0)
        self.assertEqual([one["label"] for one in queue_on(d)["holders"]][3:], ["d"])
        publish(d, [100])
        self.assert_done([self.worker(d)], range(101))

    def test_a_job_is_answered_although_the_next_request_is_cut_off(self):
        host, _ = self.queue_network("a", "b")
        with host.api() as api:
            api.sock.sendall(b'{"op":"publish","id":1,"topic":"jobs/a","size":1}\n1'
                             b'{"op":"publish","id":2,"topic":"jobs/a","size":9}\n2')
            api.sock.shutdown(socket.SHUT_WR)
            replies = [api.read()[0] for _ in range(2)]
            self.assertEqual({reply["id"]: reply["ok"] for reply in replies}, {1: True, 2: False})
            self.assertIsNone(api.read_event())
        with host.api() as api:  # the end comes too if the whole jobs are part of that request
            api.sock.sendall(b'{"op":"publish","topic":"jobs/a","sizes":[1,1,9]}\n345')
            api.sock.shutdown(socket.SHUT_WR)
            self.assertFalse(api.read()[0]["ok"])
            self.assertIsNone(api.read_event())

    def test_the_shipped_unit_and_recipes_leave_time_for_the_handover(self):
        def number(path, pattern):
            return int(re.search(pattern, (ROOT / path).read_text())[1])

        needed = (number("daemon/messaging/queues/handover.h", r"kStopWaitMax = .*seconds\((\d+)")
                  + number("daemon/node/parts.cc", r"kLeaveTime = (\d+)s"))
        for path, pattern in (("debian/hearsay.service", r"(?s)\nAfter=network.target.*TimeoutStopSec=(\d+)"),
                              ("image/daemonset.yaml", r"terminationGracePeriodSeconds: (\d+)"),
                              ("image/beside-app.yaml", r"stop_grace_period: (\d+)s")):
            self.assertGreater(number(f"packaging/{path}", pattern), needed, path)

    def test_an_acl_that_leaves_one_copy_says_so(self):
        hosts = a, b, _ = self.queue_network("a", "b", "c")
        publish(a, range(10))
        self.assertNotIn("queue", str(a.call("network.role", member="b", name="payer").get("warnings")))
        self.assertRegex(a.command("network", "allow", "hearsay/queue/work", "payer").stderr,
                         "[ac], [ac] may no longer hold the queue work.*b will have the only one")
        for host in hosts:
            self.await_advice(host, "its jobs have 1 of 2 copies; holders: b:")
        self.assertIn("out of reach", str(a.call("network.role", member="b", name="payer", on=False)["warnings"]))
        for name in "bc":
            a.call("network.role", member=name, name="payer")
        eventually(lambda: a.command("check", "--copies").returncode == 0, "a second copy")
        self.assert_done([self.worker(b)], range(10))

    def test_a_holder_that_an_acl_bars_hands_its_jobs_over(self):
        a, b = self.queue_network("a", "b", holders=["a"])
        publish(b, range(10))
        self.assertEqual(b.command("queue", "retire").returncode, 0)
        b.stop()
        self.restart(a)  # so the flood has them no longer
        c = self.join("c", a, roles=["payer"])
        eventually(lambda: queue_on(c)["holders"][0]["state"] == "ok", "the queue")
        self.assertIn("which leaves none: name others",
                      a.command("network", "allow", "hearsay/queue/work", "payer").stderr)
        eventually(lambda: "hearsay/queue/work" in str(c.call("network.rules")), "the ACL")
        a.stop()
        c.call("queue.set", queue="work", holders=["c"])
        eventually(lambda: "on a: it has jobs that no living holder has" in c.command("check").stdout, "the finding")
        self.assertNotEqual(c.command("check", "--copies").returncode, 0)
        a.start()
        eventually(lambda: c.command("check", "--copies").returncode == 0, "the handover")
        self.assertEqual([queue_on(c)["counts"]["waiting"], queue_on(a)["only_here"]], [10, 0])
        self.assert_done([self.worker(c)], range(10))

    def test_the_jobs_of_a_retired_and_banned_host_can_be_released(self):
        a, b, old = self.queue_network("a", "b", "old")
        a.call("network.allow", topic="jobs/secret", roles=["trusted"])
        a.call("network.role", member="old", name="trusted")
        publish(old, range(10))
        later = publish(old, [10], delay=3600)["messages"]
        eventually(lambda: old.command("publish", "jobs/secret", "11").returncode == 0, "the role")
        self.assertEqual(old.command("queue", "retire").returncode, 0)
        old.stop()
        self.assertRaisesRegex(Refused, "not banned", a.call, "queue.release", queue="work", member="old")
        self.await_count([a], waiting=11)
        advice = re.search("`hearsay (queue release work .*?)`", a.command("network", "ban", "old").stderr)
        eventually(lambda: "out" in [one["standing"] for one in b.call("network.rules")["hosts"]], "the ban")
        worker = self.worker(b)
        self.await_count([a], failed=11)
        self.assertEqual(a.command(*advice[1].split()).returncode, 0)
        self.restart(a)
        a.call("queue.retry", queue="work")
        self.assert_done([worker], range(10))
        self.await_count([a], failed=1, delayed=1, waiting=0)  # a could not have published the secret one
        a.call("queue.retry", queue="work", messages=later, now=True)
        self.assert_done([worker], range(11))

    def test_every_host_reports_a_queue_that_is_full_by_bytes(self):
        hosts = a, b, _ = self.queue_network("a", "b", "c", holders=["a"], max_bytes=1 << 20)
        with self.assertRaisesRegex(Refused, "queue_full"):
            for number in range(60):
                publish(b, [number], size=30_000)
        for host in hosts:
            eventually(lambda h=host: "it is full" in h.command("check").stdout, "the finding")
            self.assertIn('hearsay_queue_full{queue="work"} 1', host.command("metrics").stdout)
        a.call("queue.purge", queue="work")
        eventually(lambda: not any(queue_on(host)["full"] for host in hosts), "room")

    def test_what_destroys_refuses_keys_that_would_have_narrowed_it(self):
        a, = self.queue_network("a")
        ids = publish(a, range(10))["messages"]
        narrow = {"messages": ids[:1], "message": ids[0], "topic": "jobs/b", "topics": ["x"], "job_id": "x", "limit": 1}
        requests = [(op, {key: value}) for op in ("queue.purge", "queue.delete") for key, value in narrow.items()]
        for op, keys in (*requests, ("queue.delete", {"state": "failed"}), ("leave", {}), ("network.leave", {}),
                         ("queue.cancel", {"messages": ids, "state": "failed"})):
            self.assertRaisesRegex(Refused, "bad_request.*nothing was done", a.call, op, queue="work", **keys)
        self.assertEqual(a.call("queue.purge", queue="work")["count"], 10)

    def test_the_audit_trail_has_the_error_of_a_refused_operation(self):
        a, = self.queue_network("a")
        for verb, keys in (("delete", {}), ("purge", {}), ("retry", {}), ("pause", {}), ("set", {"attempts": 1}),
                           ("release", {"member": "a"})):
            self.assertRaisesRegex(Refused, "no_such_queue", a.call, f"queue.{verb}", queue="none", **keys)
        a.call("queue.purge", queue="work")
        eventually(lambda: "op=queue.purge queue=work result=ok" in a.log, "the last entry")
        self.assertEqual(re.findall(r"queue=none result=(\w+)", a.log), ["no_such_queue"] * 6)


class Publishing(JobsCase):
    def test_a_job_is_stored_in_the_named_queue_or_refused(self):
        a, = self.queue_network("a")
        a.call("queue.create", queue="mail", topics=["mail"])
        for name, cause in (("wrok", 'did you mean "work"'), ("mail", "takes only mail"), ("", "queue")):
            result = a.command("publish", "jobs/a", "1", "--queue", name)
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(cause, result.stderr)
        new = self.daemon("new")
        set_clock(new, -20)
        new.start().call("network.join", token=a.call("network.invite")["token"], seeds=[a.address()])
        sent = new.command("publish", "jobs/a", "2", "--queue", "work", "--json")
        self.assertEqual(json.loads(sent.stdout or "{}").get("queues"), ["work"], sent)
        self.assert_done([self.worker(a)], [2])

    def test_a_host_that_has_not_caught_up_does_not_deny_the_queue(self):
        a, b = self.network_of("a", "b")
        a.stop()
        self.restart(b)
        self.assertRaisesRegex(Refused, "^busy", publish, b, [1], to_queue="work")
        self.assertRaisesRegex(Refused, "^busy", b.call, "subscribe", queue="work")
        self.assertNotEqual(b.command("check", "--copies").returncode, 0)

    def test_the_publisher_is_told_of_an_id_whose_job_expired_long_ago(self):
        a, = self.queue_network("a")
        self.assertNotIn("duplicate", publish(a, [1], job_id="order", lifetime=60))
        a.stop()
        set_clock(a, 40 * 86400)
        self.await_count([a.start()], failed=1)
        words = ("publish", "jobs/a", "2", "--job-id", "order")
        self.assertIs(json.loads(a.command(*words, "--json").stdout)["duplicate"], True)
        self.assertIn("duplicate", a.command(*words).stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
