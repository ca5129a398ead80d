"""Whatever promises to outlast a restart is synced, with its directory entry, before it is acknowledged."""
import concurrent.futures
import contextlib
import fnmatch
import os
import re
import resource
import signal
import subprocess
import unittest

from support.api import Refused
from support.bad_days import DAY, findings, switch_off
from support.harness import HEARSAY
from support.homes import Home
from support.host import ROOT
from support.jobs import queue_on
from support.kept import keep, kept, limit_files
from support.python_client import hearsay
from support.runs import RunCase
from support.sharing import FileHost
from support.syscalls import Disk, Trace, strace_words
from support.waiting import PATIENCE, eventually

# So long that a sync which follows its acknowledgement has not ended when the test looks.
SLOW = "delay_enter=25ms"
RUN = "9f3c1a7be2d04c55"
# Written by timers, whatever is asked.
PERIODIC = {"members", "hosts"}

# Operation, keys, and the files that it promises. A word in angle brackets is that key of an earlier reply.
OPERATIONS = [
    *((op, {}, "") for op in """ping version status members links key topics config.show doctor tags select runs get
                                kept groups queues events rights reload network.show network.rules
                                network.token""".split()),
    ("recipients", {"to": ["<beta>"]}, ""),
    ("member.ping", {"member": "beta"}, ""),
    ("clients", {}, ""),
    ("client.name", {"name": "test"}, ""),
    ("console.link", {}, ""),
    ("console.view", {}, ""),
    ("connect", {"address": "<beta_address>"}, ""),
    ("health.report", {"name": "files"}, ""),
    ("publish", {"topic": "t", "payload": b"x"}, ""),
    ("publish.sealed", {"topic": "t", "payload": b"x", "to": ["<beta>"]}, ""),
    ("cancel", {"question": "0" * 32 + "/0"}, ""),
    ("answer", {"topics": ["q"]}, ""),
    ("set", {"key": "its announcement", "value": "would be saved by a timer"}, "values"),
    ("ask.sealed", {"topic": "q", "payload": b"x", "to": ["<beta>"]}, ""),
    ("ask", {"topic": "q", "payload": b"x", "to": ["alpha"]}, ""),
    ("reply", {"question": "<question>", "payload": b"x"}, ""),
    ("subscribe", {"topics": ["u"]}, ""),
    ("unsubscribe", {}, ""),
    ("channel.open", {"channel": 1}, ""),
    ("channel.credit", {"channel": 1, "bytes": 1}, ""),
    ("channel.close", {"channel": 1}, ""),
    ("disconnect", {"member": "delta"}, ""),
    ("short", {}, ""),

    ("subscribe", {"topics": ["jobs"], "name": "worker"}, "readers"),
    ("publish", {"topic": "jobs", "payload": b"x", "lifetime": DAY}, "kept"),
    ("confirm", {"message": "<message>"}, "readers"),
    ("withdraw", {"message": "<message>"}, "kept"),
    ("publish.sealed", {"topic": "t", "payload": b"x", "lifetime": DAY, "to": ["<beta>"]}, "kept"),
    ("set", {"key": "db/primary", "value": "db2"}, "values"),
    ("unset", {"key": "db/primary"}, "values"),
    ("run.record", {"run": RUN, "command": ["true"]}, "runs"),
    ("tags.set", {"tags": ["b=2"]}, "tags"),
    ("tags.remove", {"tags": ["b"]}, "tags"),
    ("drain", {}, "tags"),
    ("drain", {"on": False}, "tags"),
    ("member.forget", {"member": "gamma"}, "hosts"),
    ("network.pin", {}, "trust"),
    ("network.trust", {}, ""),  # nobody has changed the network since
    ("network.role", {"member": "beta", "name": "web"}, "decisions"),
    ("network.allow", {"topic": "t", "roles": ["web"]}, "decisions"),
    ("network.plan", {"topic": "u", "roles": ["web"]}, ""),
    ("network.apply", {}, "decisions"),
    ("network.invite", {}, "decisions"),
    ("network.secret", {"step": "offer"}, "decisions network"),
    ("network.rotate", {"step": "add"}, "network"),
    ("network.ban", {"member": "delta"}, "decisions"),
    ("network.accept", {"member": "delta"}, "decisions"),
    ("network.keeper", {"step": "export"}, "decisions"),
    ("network.leave", {}, "network kept values decisions"),
    ("network.open", {"name": "fair"}, "network"),
    ("network.keeper", {"step": "create"}, "keeper-* decisions"),
    ("network.leave", {}, "network"),
    ("network.plan", {"topic": "t", "roles": ["web"]}, ""),
    ("network.create", {"name": "second"}, "network keeper-*"),
    ("network.leave", {}, "network"),
    ("network.join", {"token": "<network.invite>", "seeds": ["<beta_address>"]}, "network pass seeds"),
    ("network.replace", {"token": "<network.create>"}, "network"),
    ("leave", {}, "readers"),  # its acknowledgement is the daemon's exit
]
# On a worker's connection. What it says about a job is saved later, and promised to nobody.
WORKER_OPERATIONS = ["extend", "release", "confirm"]
QUEUE_OPERATIONS = ["queue.create", "queue.jobs", "queue.retry", "queue.cancel", "queue.purge", "queue.retire",
                    "queue.set", "queue.pause", "queue.resume", "queue.release", "queue.delete", "queue.find",
                    "queue.keys"]
# An import stores jobs as a publish does, and a backup promises nothing of the daemon's disk.
QUEUE_OPERATIONS += ["import.begin", "import.page", "backup.begin", "backup.end"]
# The loop may wait for the disk only while it has no neighbours.
WITHOUT_NEIGHBOURS = {"network.leave", "network.open", "network.create", "network.join", "leave"}


def filled(value, known):
    if isinstance(value, list):
        return [filled(each, known) for each in value]
    return known[value[1:-1]] if isinstance(value, str) and value.startswith("<") else value


def secret_at(keeper, name):
    """What the keeper knows of that host's secrets."""
    return next(host["secret"] for host in keeper.call("network.rules")["hosts"] if host["name"] == name)


class Synced(RunCase):
    def daemon(self, name, config=""):
        daemon = super().daemon(name, config)
        # The leak checker cannot work in a traced process.
        daemon.environment["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
        return daemon

    def trace(self, *processes, inject=SLOW):
        return Trace(f"{self.folder}/strace", processes, inject)

    @contextlib.contextmanager
    def promise(self, disk, what, *patterns):
        """The block ends with the acknowledgement of files that match those patterns.

        Receipts and reports of other hosts may change a file again by then, which nobody was promised."""
        disk.forget_changes()
        yield
        disk.read()
        for pattern in patterns:
            files = fnmatch.filter(disk.changed, f"{self.folder}/{pattern}")
            files = [file for file in files if not file.endswith(".new")]
            with self.subTest(what=what, file=pattern):
                self.assertTrue(files, f"not among {sorted(disk.changed)}")
                self.assertEqual(set(files) - disk.saved, set())

    def test_the_table_has_every_operation(self):
        defined = re.findall(r'^ {8}\{"([a-z.]+)",', (ROOT / "daemon/api/operations.cc").read_text(), re.M)
        self.assertEqual({op for op, _, _ in OPERATIONS} | {*WORKER_OPERATIONS, *QUEUE_OPERATIONS, "group.leave"},
                         set(defined))

    def test_each_operation_syncs_what_it_promises_and_writes_nothing_else(self):
        a, b, c, _ = self.network_of("alpha", "beta", "gamma", "delta")
        known = {"beta": b.call("key")["node"], "beta_address": b.address()}
        switch_off(c, a)
        a.call("set", key="all that came before", value="is on disk now")
        with self.trace(a.process) as disk, a.api() as api:
            for op, keys, files in OPERATIONS:
                eventually(lambda: not api.call("network.show")["leaving"], "the last network to be left")
                disk.read().syncs.clear()
                with self.promise(disk, op, *(f"alpha/state/{file}" for file in files.split())):
                    reply = api.call(op, **{key: filled(value, known) for key, value in keys.items()})
                    if op == "leave":
                        self.assertEqual(a.process.wait(PATIENCE), 0)
                known.update(reply)
                if op in ("network.invite", "network.create"):
                    known[op] = reply["token"]
                if op not in WITHOUT_NEIGHBOURS:
                    self.assertNotIn(a.process.pid, [thread for thread, _ in disk.syncs], f"{op} holds up the loop")
                if op == "ask":
                    api.next_event("question")
                if "lifetime" in keys and op == "publish":
                    api.next_event("message")
                if not files:
                    self.assertTrue(api.call("ping"))  # a later turn, in which a write would have begun
                    written = {os.path.basename(path).removesuffix(".new") for path in disk.read().changed
                               if path.startswith(str(a.state))}
                    # beta's receipt for a durable message of an earlier row may come at any time.
                    written -= {"kept"} if "message" in known and op.startswith("network.") else set()
                    self.assertEqual(written - PERIODIC, set(), f"{op} writes, so its row needs these files")

    def test_the_syncs_of_different_queues_overlap(self):
        a, = self.network_of("alpha")
        names = [f"q{number}" for number in range(6)]
        for name in names:
            a.call("queue.create", queue=name, topics=[name])
            a.call("publish", b"x", topic=name)
        with self.trace(a.process, inject="delay_enter=1s") as disk, contextlib.ExitStack() as stack:
            publishers = [stack.enter_context(a.api()) for _ in names]
            with self.promise(disk, "publish", *(f"alpha/state/jobs/*/{name}.db-wal" for name in names)):
                with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
                    list(pool.map(lambda api, name: api.publish(name, b"x"), publishers, names))
            self.assertGreater(len({thread for thread, path in disk.syncs if path.endswith(".db-wal")}), 3)

    def test_a_new_group_is_on_disk_before_the_reply(self):
        a, _ = self.network_of("alpha", "beta")
        with self.trace(a.process) as disk, a.api() as worker:
            with self.promise(disk, "subscribe", "alpha/state/groups"):
                worker.call("subscribe", topics=["jobs"], group="workers")
            a.call("publish", b"", topic="jobs")
            job = worker.next_event("message")[0]["id"]
            for op in WORKER_OPERATIONS:
                worker.call(op, message=job)
            worker.call("unsubscribe")
            worker.call("subscribe", topics=["jobs"])
            with self.promise(disk, "group.leave", "alpha/state/groups"):
                worker.call("group.leave", group="workers")
            self.assertNotIn(a.process.pid, [thread for thread, _ in disk.read().syncs])

    def test_a_job_is_on_two_disks_before_the_reply(self):
        a, b = self.network_of("alpha", "beta")
        logs = [f"{name}/state/jobs/*/work.db-wal" for name in ("alpha", "beta")]
        with self.trace(a.process, b.process) as disk, a.api() as api:
            with self.promise(disk, "queue.create", "alpha/state/queues"):
                api.call("queue.create", queue="work", topics=["jobs"])
            for host in (a, b):
                eventually(lambda h=host: [one["state"] for one in queue_on(h).get("holders", [])] == ["ok"] * 2,
                           "both holders")
            with self.promise(disk, "publish", *logs):
                job = api.call("publish", b"x", topic="jobs", delay=DAY)["message"]
            api.call("publish", b"x", topic="jobs")
            self.assertEqual(len(api.call("queue.jobs", queue="work")["jobs"]), 2)
            for op, keys in (("retry", {"messages": [job], "now": True}), ("cancel", {"messages": [job]}),
                             ("purge", {})):
                with self.promise(disk, op, logs[0]):
                    self.assertEqual(api.call(f"queue.{op}", queue="work", **keys)["count"], 1)
            for op, keys in (("set", {"attempts": 3}), ("pause", {}), ("resume", {})):
                with self.promise(disk, op, "alpha/state/queues"):
                    api.call(f"queue.{op}", queue="work", **keys)
            with self.promise(disk, "queue.retire", "alpha/state/values"):
                api.call("queue.retire")
            api.call("network.ban", member="beta")
            with self.promise(disk, "queue.release", "alpha/state/values"):
                api.call("queue.release", queue="work", member="beta")
            with self.promise(disk, "queue.delete", "alpha/state/queues"):
                api.call("queue.delete", queue="work", force=True)
            self.assertFalse({a.process.pid, b.process.pid} & {thread for thread, _ in disk.read().syncs})

    def test_a_new_secret_is_on_disk_before_its_host_says_that_it_has_it(self):
        a, b = self.network_of("alpha", "beta")
        # Much longer than the news takes to reach the keeper.
        with self.trace(b.process, inject="delay_enter=500ms") as disk:
            for step in ("offer", "use", "retire"):
                with self.promise(disk, step, "beta/state/network"):
                    a.call("network.secret", step=step)
                    eventually(lambda: secret_at(a, "beta") == "same", "beta to follow")
            self.assertNotIn(b.process.pid, [thread for thread, _ in disk.syncs])

    def test_a_rotation_waits_for_a_host_that_cannot_sync(self):
        a, b = self.network_of("alpha", "beta")
        with self.trace(b.process, inject="error=EIO"):
            refused = a.command("network", "rotate", "--wait", "1s")
            self.assertEqual(refused.returncode, 1, refused)
            self.assertIn("may not have the new one: beta\n", refused.stderr)
            self.assertEqual(b.call("network.show")["network"]["secrets"], 2)
            # Nor does it count if the offer is dropped there and brought back by hand.
            self.assertRaisesRegex(Refused, "not_saved", b.call, "network.rotate", step="finish")
            self.assertRaisesRegex(Refused, "not_saved", b.call, "network.join", token=refused.stdout.strip())
            self.assertEqual(a.command("network", "rotate", "--wait", "1s").returncode, 1)
        eventually(lambda: secret_at(a, "beta") == "same", "beta to try again")
        rotated = a.command("network", "rotate")
        self.assertEqual((rotated.returncode, rotated.stdout), (0, (b.state / "network").read_text()))

    def test_a_secret_dropped_by_hand_is_not_claimed_while_the_sync_fails(self):
        a, b = self.network_of("alpha", "beta")
        # The second time, dropping it leaves just what the admin host has last decided on.
        for _ in range(2):
            b.call("network.join", token=a.call("network.rotate", step="add")["token"])
            eventually(lambda: secret_at(a, "beta") == "same", "beta to confirm")
            with self.trace(b.process, inject="error=EIO"):
                self.assertRaisesRegex(Refused, "not_saved", b.call, "network.rotate", step="finish")
                eventually(lambda: secret_at(a, "beta") != "same", "beta to take that back")
            a.call("network.rotate", step="finish")
            self.assertEqual(a.command("network", "rotate").returncode, 0)

    def test_a_host_whose_disk_is_several_steps_behind_follows_and_confirms_the_last(self):
        a, b = self.network_of("alpha", "beta")
        old = a.call("network.token")["token"]
        with self.trace(b.process, inject="delay_enter=500ms"):
            for step in ("offer", "use", "retire"):
                a.call("network.secret", step=step)
                token = a.call("network.token")["token"]
                eventually(lambda t=token: b.call("network.token")["token"] == t, "beta to follow")
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                joined = pool.submit(b.call, "network.join", token=old)  # a playbook runs again
                eventually(lambda: secret_at(a, "beta") == "same", "beta to confirm")
                self.assertEqual((b.state / "network").read_text(), token + "\n")
                joined.result()

    def test_a_clean_stop_is_on_disk_when_the_daemon_has_ended(self):
        a, _ = self.network_of("alpha", "beta")
        files = "settled deliveries deliveries.topics progress members values decisions".split()
        with self.trace(a.process) as disk, self.promise(disk, "stop", *(f"alpha/state/{file}" for file in files)):
            self.assertEqual(a.stop(), 0)

    def test_a_confirmation_waits_for_the_record_of_the_delivery_too(self):
        a, b = self.network_of("alpha", "beta")
        keep(a, b"begins the pause between two syncs", "other")
        with a.api() as reader, self.trace(a.process) as disk:
            reader.call("subscribe", topics=["t"], name="worker")
            keep(b, b"job")
            job = reader.next_event("message")[0]["id"]
            # A receipt may be appended during the sync, so the file as a whole need not be safe.
            file = str(a.state / "kept")
            self.assertIn(file, disk.read().changed)
            delivered_at = disk.data.get(file, 0)
            with self.promise(disk, "confirm", "alpha/state/readers"):
                a.call("confirm", message=job, name="worker")
            self.assertGreaterEqual(disk.synced_until.get(file, -1), delivered_at)

    def test_runs_and_handlers_are_on_disk_on_both_hosts(self):
        b, c = self.hosts("beta", "gamma")
        service = self.services["beta"]
        service.write("job", "echo ran >> $OUT")
        eventually(lambda: service.has_count("job", "runs", 0), "the handler to be loaded")
        self.switch_off(c)
        with self.trace(self.a.process, service.process) as disk:
            with self.promise(disk, "run", "alpha/state/runs", "beta/runs/reports/*"):
                self.assertEqual(self.a.command("run", "--to", "beta", "true").returncode, 0)
            with self.promise(disk, "run --later", "alpha/state/runs", "beta/runs/reports/*"):
                self.assertEqual(self.a.command("run", "--later", "1d", "--to", "beta", "true").returncode, 0)
            eventually(lambda: disk.read().is_safe(self.a.state / "kept"), "the report to be on disk")
            with self.promise(disk, "run --later, offline", "alpha/state/kept", "alpha/state/runs"):
                queued = self.a.command("run", "--later", "1d", "--to", "gamma", "true")
            with self.promise(disk, "run --stop", "alpha/state/kept"):
                self.assertEqual(self.hinted(queued.stderr, "--stop").returncode, 0)
            keep(self.a, b"x")
            eventually(service.lines, "the handler to run")
            service.write("slow", "echo began >> $OUT; exec sleep 5", topic="slow")
            eventually(lambda: service.has_count("slow", "runs", 0), "the handler to be loaded")
            with self.promise(disk, "a handler's start", "beta/runs/runs"):
                keep(self.a, b"x", "slow")
                eventually(lambda: "began" in service.lines(), "the handler to start")

    def test_a_shared_file_is_on_disk_on_both_hosts(self):
        a, b = hosts = [FileHost(daemon) for daemon in self.network_of("alpha", "beta")]
        for host in hosts:
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        original = a.daemon.folder / "app.pkg"
        original.write_bytes(bytes(300_000))
        with self.trace(a.daemon.process, a.service, b.service) as disk:
            record = "beta/files/.hearsay/shares/*/record"
            with self.promise(disk, "share", "alpha/state/kept", "*/files/app.pkg", record):
                a.do("share", original)
            with self.promise(disk, "files --remove", "beta/files/app.pkg", record):
                b.do("files", "--remove", "app.pkg")

    def test_a_drop_in_is_on_disk_with_its_new_directory(self):
        home = Home(self, "alpha").start()
        log = f"{self.folder}/strace"
        open(log, "w").close()
        with self.promise(Disk(log), "setup", "alpha/.config/hearsay/conf.d/*.toml"):
            subprocess.run([*strace_words(log, SLOW), HEARSAY, "setup", "--create", "office", "--tag", "app=web"],
                           env=home.environment, check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE)

    def writes(self, a):
        """One request for each file."""
        return {"kept": lambda: keep(a, b"x"),
                "values": lambda: a.call("set", key="db/primary", value="db2"),
                "tags": lambda: a.call("tags.set", tags=["b=2"]),
                "decisions": lambda: a.call("network.role", member="beta", name="web"),
                "runs": lambda: a.call("run.record", run=RUN, command=["true"]),
                "readers": lambda: a.call("subscribe", topics=["jobs"], name="worker")}

    def test_messages_go_on_while_syncs_take_two_seconds_and_writers_share_them(self):
        a, b = self.network_of("alpha", "beta")
        with self.trace(a.process, inject="delay_enter=2s") as disk, a.api() as sender, b.api() as receiver:
            receiver.call("subscribe", topics=["beat"])
            with concurrent.futures.ThreadPoolExecutor(24) as pool:
                waiting = [pool.submit(write) for write in self.writes(a).values()]
                waiting += [pool.submit(keep, a, b"x") for _ in range(16)]
                for _ in range(20):
                    sender.publish("beat", b"x")
                    receiver.next_event("message")
                self.assertFalse(any(each.done() for each in waiting))
                for each in waiting:
                    each.result()
            self.assertLess([path for _, path in disk.read().syncs].count(str(a.state / "kept")), 4)
        self.assertEqual(b.members()["alpha"]["state"], "alive")

    def test_after_a_failed_sync_nothing_is_promised_until_it_has_been_written_again(self):
        a, _ = self.network_of("alpha", "beta")
        said = {}
        with self.trace(a.process, inject="error=EIO"):
            for file, write in self.writes(a).items():
                try:
                    said[file] = "Input/output error" in write()["warnings"][0] and "warning"
                except Refused as error:
                    said[file] = error.code
            self.assertIn("disk", findings(a))
            a.process.send_signal(signal.SIGSTOP)  # so that the next trace sees the retries
        self.assertEqual(said, {"kept": "not_saved", "values": "warning", "tags": "not_saved", "readers": "warning",
                                "decisions": "not_saved", "runs": "cannot_write_state"})
        with self.trace(a.process) as disk, self.promise(disk, "retry", *(f"alpha/state/{file}" for file in said)):
            a.process.send_signal(signal.SIGCONT)
            eventually(lambda: "disk" not in findings(a), "the health to recover")

    def test_runs_on_a_failing_disk_take_effect_and_never_exit_with_0(self):
        _, c = self.hosts("beta", "gamma")
        self.switch_off(c)
        queued = self.a.command("run", "--later", "1d", "--to", "gamma", "true")
        run, path = self.last_run(), f"{self.a.folder}/api"
        with self.trace(self.a.process, inject="error=EIO"):
            for _ in range(2):
                stopped = self.hinted(queued.stderr, "--stop")
                self.assertEqual((stopped.returncode, stopped.stdout), (1, "not run: gamma\n"), stopped.stderr)
            again = hearsay.run_results(run, path=path)
            again.stop()
            self.assertRaisesRegex(hearsay.Refused, "Input/output error", list, again)
            ran = self.a.command("run", "--later", "1d", "--to", "beta", "echo", "done")
            self.assertEqual((ran.returncode, ran.stdout), (1, "beta: exit 0\n  done\n"), ran.stderr)
            self.assertIn("Input/output error", ran.stderr)
            results = hearsay.run(["true"], to="beta", later=DAY, path=path)
            self.assertEqual(next(results).status, "ok")
            self.assertRaisesRegex(hearsay.Refused, "Input/output error", next, results)
            self.assertIn("hearsay-keeper1-", self.a.command("network", "keeper", "export").stdout)

    def test_a_full_disk_lets_a_command_be_stopped_on_one_host(self):
        self.hosts("beta", "gamma")
        self.begin("--later", "1d", *self.script("echo $HOST >> $OUT; exec sleep 20"))
        eventually(lambda: len(self.written()) == 2, "both to begin")
        limit_files(self.a, 1)
        stopped = self.a.command("run", "--stop", self.last_run(), "--to", "beta")
        self.assertEqual((stopped.returncode, stopped.stdout[:17]), (1, "beta: was stopped"), stopped)

    def test_a_stop_saves_what_is_owed_and_the_finding_of_a_refusal_ends(self):
        a, = self.network_of("alpha")
        message = keep(a, b"x")
        limit_files(a, 1)
        self.assertRaisesRegex(Refused, "not_saved", a.call, "withdraw", message=message)
        limit_files(a, resource.RLIM_INFINITY)
        a.stop()
        self.assertEqual(kept(a.start()), [])
        limit_files(a, 1)
        self.assertRaisesRegex(Refused, "cannot_write_state", a.call, "tags.set", tags=["a=1"])
        self.assertIn("disk", findings(a))
        limit_files(a, resource.RLIM_INFINITY)
        eventually(lambda: "disk" not in findings(a), "the health to recover")

    def test_requests_behind_a_sync_are_served_though_the_client_has_gone(self):
        a, = self.network_of("alpha")
        with a.api() as reader:
            reader.call("subscribe", topics=["t"])
            with a.api() as api:
                api.sock.sendall(b'{"op":"set","key":"k","value":"v"}\n{"op":"publish","topic":"t","size":1}\nx' * 3)
            self.assertEqual([reader.next_event("message")[1] for _ in range(3)], [b"x"] * 3)

    def test_lost_positions_give_a_gap_also_after_the_next_restart(self):
        a, = self.network_of("alpha")
        for name in ("early", "late"):
            a.call("subscribe", topics=["t"], name=name)
        keep(a, b"job")
        a.stop()
        (a.state / "readers").write_bytes(b"")
        (a.state / "backlogs.db").unlink()  # it has the positions too
        for name in ("early", "late"):
            with a.start().api() as api:
                api.call("subscribe", topics=["t"], name=name)
                self.assertEqual([api.read_event()[0]["event"] for _ in range(2)], ["gap", "message"])
            a.stop()


if __name__ == "__main__":
    unittest.main(verbosity=2)
