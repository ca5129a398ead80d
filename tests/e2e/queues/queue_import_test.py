"""`hearsay queue import`, and moving queues to a new network."""
import json
import shutil
import signal
import unittest

from support.harness import alive, key_of
from support.jobs import JobsCase, publish, queue_on
from support.waiting import eventually


class Importing(JobsCase):
    def imported(self, host, *words, code=0):
        result = host.command("queue", "import", "--json", *words)
        self.assertEqual(result.returncode, code, result.stderr)
        self.assertEqual(list(host.state.glob("import*")), [])
        counts, = json.loads(result.stdout)["queues"]
        return {key: value for key, value in counts.items() if value and key != "name"}

    def test_a_backup_brings_no_done_or_cancelled_job_back_and_none_twice(self):
        a, = self.queue_network("a")
        cancelled = publish(a, range(20))["messages"][:5]
        file = a.folder / "backup"
        a.command("backup", file, check=True)
        a.call("queue.delete", queue="work", force=True)
        self.restart(a)
        a.call("queue.create", queue="work", topics=["jobs/*"])
        self.assertEqual(self.imported(a, file), {"imported": 20})
        a.call("queue.cancel", queue="work", messages=cancelled)
        self.assertEqual(self.imported(a, file), {"known": 20})
        worker = self.worker(a)
        self.assert_done([worker], range(5, 20))
        self.stop_when_confirmed(worker)
        self.assertEqual(self.imported(a, file), {"known": 20})
        file.write_bytes(file.read_bytes()[:-1])
        self.assertIn("truncated", a.command("queue", "import", file).stderr)

    def test_a_backup_brings_a_missing_queue_back_with_its_settings(self):
        a, = self.queue_network("a", max_jobs=500, max_running=4, max_rate=50, keyed=True, expires=86400)
        a.call("queue.set", queue="work", topics=["jobs/*", "extra"], attempts=3)
        publish(a, range(20), job_key="k")
        keys = ("topics", "max_jobs", "max_running", "max_rate", "keyed", "expires", "attempts")
        settings = [queue_on(a)[key] for key in keys]
        a.command("backup", file := a.folder / "backup", check=True)
        self.restart(a)
        database = shutil.copy(*a.state.glob("jobs/*/work.db"), a.folder)
        a.call("queue.delete", queue="work", force=True)
        self.assertIn("hearsay queue create", a.command("queue", "import", "--yes", database).stderr)
        self.assertIn("Created the queue work", a.command("queue", "import", file, check=True).stderr)
        self.assertEqual([queue_on(a)[key] for key in keys], settings)
        self.assert_done([self.worker(a)], range(20))

    def test_a_host_that_is_no_holder_claims_no_job_as_imported(self):
        a, b = self.queue_network("a", "b", holders=["a"])
        publish(a, range(5))
        file = a.folder / "backup"
        a.command("backup", file, check=True)
        worker = self.worker(a)
        self.assert_done([worker], range(5))
        self.assertIn("forwarding 5 jobs; the holders skip those", b.command("queue", "import", file).stdout)
        eventually(lambda: queue_on(b)["only_here"] == 0, "the handover")
        publish(b, [5])
        self.assert_done([worker], range(6))

    def test_a_damaged_file_yields_the_jobs_whose_signature_is_right(self):
        a, = self.queue_network("a")
        for number in range(1000, 1005):
            publish(a, [number], size=10)
        a.stop()
        database, = a.state.glob("jobs/*/work.db")
        file = a.folder / "rescued"
        file.write_bytes(damaged := bytes(100) + database.read_bytes()[100:].replace(b"1004 ", b"9999 "))
        a.start().call("queue.create", queue="other", topics=["jobs/*"])
        self.assertEqual(self.imported(a, file, "--yes", "--queue", "other", code=1),
                         {"imported": 4, "unreadable": 1})
        self.assertEqual(file.read_bytes(), damaged)
        self.assert_done([self.worker(a, queue="other")], range(1000, 1004))
        self.assertIn("not a backup", a.command("queue", "import", a.config_file).stderr)

    def test_queues_and_jobs_move_to_a_new_network(self):
        a, b, thief = self.queue_network("a", "b", "thief", max_jobs=500)
        a.call("queue.set", queue="work", topics=["jobs/*"], attempts=3, max_running=50, max_rate=500.5)
        publish(a, range(10))
        a.call("publish.sealed", b"10", topic="jobs/a", to=[key_of(b)])
        publish(a, [11], delay=3600)
        publish(thief, [666])
        a.call("queue.set", queue="work", keyed=True)
        self.await_count([a, b], waiting=12, delayed=1)
        self.assertIn("--queues", a.command("network", "export").stderr)
        exported = a.command("network", "export", "--queues")
        self.assertIn("queue import", exported.stderr)
        plan, token = a.folder / "plan.toml", a.folder / "token"
        plan.write_text("\n\n".join(table for table in exported.stdout.split("\n\n") if key_of(thief) not in table))

        new = self.daemon("new").start()
        token.write_text(new.command("network", "create", "second", "--from", plan, check=True).stdout)
        self.assertEqual([queue_on(new)[key] for key in ("topics", "max_jobs", "attempts")], [["jobs/*"], 500, 3])
        self.assertEqual([queue_on(new)[key] for key in ("max_running", "max_rate", "keyed")], [50, 500.5, True])
        for host in (a, b):
            moved = host.command("network", "join", "--replace", "--yes", "--token-file", token,
                                 "--seed", new.address())
            self.assertIn("queue import", moved.stderr)
        former, = (path for path in b.state.glob("jobs/*/work.db") if path.parent.name != new.call(
            "network.show")["network"]["id"])
        eventually(lambda: all(alive(host) == {"a", "b", "new"} for host in (a, b, new)), "the move")
        self.await_holders([a, b, new], 3)
        a.command("backup", a.folder / "backup", check=True)
        self.assertIn("imported 13 jobs, 1 of them as failed",
                      new.command("queue", "import", "--yes", a.folder / "backup", check=True).stdout)
        self.await_count([a, b, new], waiting=11, delayed=1, failed=1)
        self.assertEqual(self.imported(b, "--yes", former), {"known": 13})
        publish(a, [12], job_key="k")
        self.assertEqual(b.call("queue.retry", queue="work")["count"], 1)
        worker = self.worker(b)
        self.await_count([b], waiting=0, failed=1)
        self.assert_done([worker], [*range(11), 12])
        new.command("network", "accept", key_of(thief), "--name", "thief", check=True)
        eventually(lambda: b.call("queue.retry", queue="work") and 666 in worker.done, "the admitted job")

    def test_jobs_of_a_former_network_need_the_rights_of_the_host_that_imports_them(self):
        a, = self.queue_network("a")
        publish(a, range(3))
        file = a.folder / "backup"
        a.command("backup", file, check=True)
        new, = self.queue_network("new")
        token = a.folder / "token"
        token.write_text(new.call("network.invite", roles=["payer"])["token"])
        move = ("network", "join", "--replace", "--token-file", token, "--seed", new.address())
        self.assertRegex(a.command(*move).stderr, "only copy of jobs of the queue work.*"
                         f"join --replace --token-file {token} --seed {new.address()} --yes")
        a.call("network.replace", token=a.call("network.token")["token"])  # its own network is no move
        a.command(*move, "--yes", check=True)
        self.await_holders([a, new], 2)
        new.call("network.allow", topic="jobs/*", roles=["payer"])
        self.assertIn("may publish on jobs/a", new.command("queue", "import", "--yes", file).stderr)
        new.call("network.role", member="new", name="payer")
        self.assertEqual(self.imported(new, "--yes", file), {"imported": 3})
        self.restart(new, number=signal.SIGKILL)
        new.call("network.role", member="new", name="payer", on=False)
        worker = self.worker(new)
        self.await_count([new], failed=3)
        new.call("network.role", member="new", name="payer")
        new.call("queue.retry", queue="work")
        self.assert_done([worker], range(3))


if __name__ == "__main__":
    unittest.main(verbosity=2)
