"""`hearsay backup` and `hearsay restore`."""
import os
import re
import shutil
import subprocess
import unittest

from support import harness
from support.api import Refused
from support.host import ROOT
from support.jobs import JobsCase, publish, queue_on
from support.waiting import PATIENCE, eventually

# A running daemon has none of these, or they describe only its own process.
OF_ONE_RUN = {"settled", "deliveries", "deliveries.topics", "progress", "leases", "work.db-mark"}
NOBODY = 65534


def files_of(folder):
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def restore(host, file):
    return host.command("restore", "--config", host.config_file, file)


class Backups(JobsCase):
    def back_up(self, host):
        file = host.folder / "host.backup"
        result = host.command("backup", file)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        return file

    def restore_on_new_disk(self, host, file):
        shutil.rmtree(host.state)
        result = restore(host, file)
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_all_hosts_return_with_their_bans_acls_and_jobs_and_every_state_file(self):
        a, = self.queue_network("a")
        b, laptop = (self.join(name, a) for name in ("b", "laptop"))
        a.call("network.allow", topic="pay", roles=["payer"])
        a.call("network.ban", member="laptop")
        publish(a, range(50))
        a.call("network.pin")
        a.call("set", key="colour", value="green")
        a.call("tags.set", tags=["rack=1"], persist=True)
        a.call("subscribe", topics=["news"], name="reader")
        a.call("publish", b"x", topic="news", lifetime=86400)
        a.call("subscribe", topics=["news"], group="group")
        a.call("run.record", run="9f3c1a7be2d04c55", command=["true"])
        self.restart(a)  # which writes the files that otherwise wait for a timer
        self.await_count([a, b], waiting=50)
        present, restored = set(), set()
        for host in (a, b):
            present |= {path.name for path in host.state.rglob("*") if path.suffix != ".new"}
            file = self.back_up(host)
            host.stop()
            self.restore_on_new_disk(host, file)
            restored |= {path.name for path in host.state.rglob("*")}
        tables = "".join((ROOT / f"docs/{page}.md").read_text().split("# State files")[1].split("\n## ")[0]
                         for page in ("reference/STATE-FILES", "operate/BACKUP-UPGRADE"))
        documented = set(re.findall(r"^\| `([a-z.]+)/?` \|", tables, re.M))
        self.assertIn("decisions", documented)
        self.assertEqual((present | documented) - OF_ONE_RUN - restored, set())

        key = harness.key_of(laptop)
        laptop.stop()
        rules = a.start().call("network.rules")
        self.assertEqual([host["standing"] for host in rules["hosts"] if host["id"] == key], ["out"])
        self.assertEqual([rule["topic"] for rule in rules["topics"]], ["pay"])
        self.assertIn("green", a.command("get", "colour").stdout)
        self.assert_done([self.worker(b.start())], range(50))
        self.assertNotIn("problem", queue_on(b))

    def test_work_goes_on_during_a_backup_which_has_the_jobs_of_its_start(self):
        a, = self.queue_network("a")
        publish(a, range(100), size=30_000)
        file = a.folder / "piped"
        with subprocess.Popen(a.command_line("backup", "-"), stdout=subprocess.PIPE) as backup:
            start = backup.stdout.read(1000)
            self.assertRaisesRegex(Refused, "busy", a.call, "backup.begin")
            self.assertRaisesRegex(Refused, "bad_request", a.call, "backup.end")
            a.call("queue.purge", queue="work")
            publish(a, range(100, 300), size=30_000)
            file.write_bytes(start + backup.stdout.read())
        self.assertEqual(backup.returncode, 0)
        a.stop()
        self.restore_on_new_disk(a, file)
        self.assert_done([self.worker(a.start())], range(100))

    def test_an_interrupted_backup_lets_the_log_shrink_again(self):
        a, = self.queue_network("a")
        with a.api() as api:
            api.call("backup.begin")
            publish(a, range(10))
        log, = a.state.glob("jobs/*/work.db-wal")
        eventually(lambda: log.stat().st_size == 0, "the log to be moved into the database")

    def test_restore_refuses_without_a_change_then_sets_state_aside_and_keeps_the_epoch(self):
        a, = self.queue_network("a")
        file = self.back_up(a)
        self.restart(a)
        publish(a, [1])
        self.assertIn("still running", restore(a, file).stderr)
        a.stop()
        before, whole, bad = files_of(a.state), file.read_bytes(), a.folder / "bad"
        for content, cause in ((b"", "truncated"), (whole[:5000], "truncated"), (whole[:-1], "truncated"),
                               (whole.replace(b"backup-1", b"backup-2"), "newer"), (bytes(100), "not a file of"),
                               (whole.replace(b"CREATE", b"create"), "damaged"),
                               (whole.replace(b"identity", b"../stray", 1), "damaged")):
            bad.write_bytes(content)
            result = restore(a, bad)
            self.assertEqual(result.returncode, 1)
            self.assertIn(cause, result.stderr)
            self.assertEqual(files_of(a.state), before)
        self.assertIn("before-restore", restore(a, file).stdout)
        epoch = a.state / "epoch"
        self.assertEqual(epoch.read_bytes(), before.pop(epoch.relative_to(a.state)))
        self.assertEqual(files_of(a.state / "before-restore"), before)
        self.await_count([a.start()], waiting=0)
        a.command("queue", "import", *a.state.glob("before-restore/jobs/*/work.db"), check=True)
        self.assert_done([self.worker(a)], [1])

    def test_a_host_that_lacks_the_jobs_of_a_queue_names_the_holders_and_writes_nothing(self):
        a, b = self.queue_network("a", "b", holders=["a"])
        publish(a, range(5))
        file = b.folder / "host.backup"
        for name in (file, "-"):
            refused = b.command("backup", name)
            self.assertEqual((refused.returncode, refused.stdout, file.exists()), (1, "", False))
            self.assertRegex(refused.stderr, f"(?s)work, held by a\n.*hearsay backup --this-host-only {name}\n")
        b.command("backup", "--this-host-only", file, check=True)
        b.stop()
        self.restore_on_new_disk(b, file)
        self.back_up(a)

    def test_a_token_outside_the_state_directory_returns(self):
        token = f"{self.folder}/token"
        a, = self.network_of("a", config=f'[network]\nfile = "{token}"\n')
        file = self.back_up(a)
        a.stop()
        os.remove(token)
        self.restore_on_new_disk(a, file)
        self.assertEqual(a.start().call("network.show")["network"]["name"], "office")

    @unittest.skipIf(os.geteuid() != 0, "needs root")
    def test_other_users_are_refused_and_restored_files_belong_to_the_daemons_user(self):
        a, = self.queue_network("a")
        file = self.back_up(a)
        command = shutil.copy(harness.HEARSAY, self.folder)
        for path in (self.folder, a.folder, a.socket, file):
            os.chmod(path, 0o777)
        for words in (["backup", a.folder / "theirs"], ["queue", "import", file]):
            result = subprocess.run([command, "--socket", a.socket, *words], user=NOBODY, capture_output=True,
                                    text=True, timeout=PATIENCE, check=False)
            self.assertIn("only root and the daemon's user", result.stderr)
        self.assertEqual(list(a.folder.glob("theirs*")), [])
        a.stop()
        shutil.rmtree(a.state)
        a.state.mkdir()
        os.chown(a.state, NOBODY, NOBODY)
        restore(a, file)
        self.assertEqual({(path.stat().st_uid, path.stat().st_mode & 0o077) for path in a.state.rglob("*")},
                         {(NOBODY, 0)})


if __name__ == "__main__":
    unittest.main(verbosity=2)
