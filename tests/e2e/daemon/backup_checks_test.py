"""A backup, restore or import checks whose file it is, what has become of it, and whether it fits."""
import base64
import bz2
import gzip
import io
import lzma
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tarfile
import time

from support import machine
from support.api import Refused
from support.harness import key_of
from support.jobs import JobsCase, count_on, publish, queue_on
from support.waiting import PATIENCE, eventually
from support.years import Calendar

MIB = 1 << 20


def run(host, *words, **options):
    """Like Host.command(), with any standard input."""
    done = subprocess.run(host.command_line(*words), capture_output=True, timeout=4 * PATIENCE, check=False, **options)
    return done.returncode, (done.stdout + done.stderr).decode()


def restoring(host):
    return "restore", "--config", host.config_file


def network_id(host):
    return host.call("network.show")["network"]["id"]


def in_tar(content):
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        (entry := tarfile.TarInfo("backup")).size = len(content)
        archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


class BackupCase(JobsCase):
    def backed_up(self, name, count=20, size=0):
        host, = self.queue_network(name)
        publish(host, range(count), size=size)
        host.command("backup", file := host.folder / "backup", check=True)
        return host, file


class Files(BackupCase):
    def test_a_database_without_its_log_needs_confirmation(self):
        a, = self.queue_network("a")
        publish(a, [0])
        self.restart(a)
        publish(a, range(1, 501))
        database, = a.state.glob("jobs/*/work.db")
        for suffixes, jobs, warning in ((["", "-wal"], 501, ""), ([""], 1, "can be in the database's log"),
                                        (["", "-mark"], 1, "behind its mark")):
            (folder := a.folder / f"copy{len(warning)}").mkdir()
            for suffix in suffixes:
                shutil.copy(f"{database}{suffix}", folder)
            done = a.command("queue", "import", folder / "work.db")
            if warning:
                self.assertEqual((done.returncode, done.stdout), (1, ""))
                self.assertRegex(done.stderr, f"(?s){warning}; copy .*work.db-wal and .*work.db-mark.*import --yes ")
                done = a.command("queue", "import", "--yes", folder / "work.db")
            self.assertEqual((done.returncode, done.stderr), (0, ""))
            self.assertIn(f"{jobs} already there", done.stdout)
        a.stop()
        for suffix in ("", "-mark"):
            shutil.copy(f"{database}{suffix}", a.folder)
        self.assertEqual(a.start().command("queue", "import", a.folder / "work.db", check=True).stderr, "")

    def test_the_jobs_of_another_network_need_confirmation_and_bring_their_limits(self):
        staging, = self.queue_network("staging", max_rate=2, max_jobs=50)
        publish(staging, range(20))
        staging.command("backup", file := staging.folder / "backup", check=True)
        other, (database,) = network_id(staging), staging.state.glob("jobs/*/work.db")
        staging.stop()
        production, = self.queue_network("production", max_jobs=9000)
        for words in ([file], [database], ["-"], ["--json", file]):
            code, said = run(production, "queue", "import", *words, input=file.read_bytes())
            self.assertEqual(code, 1, said)
            self.assertRegex(said, rf"(?s)nothing was.*another network, .*{other}.*{network_id(production)}.*--yes")
        self.assertEqual((count_on(production, "waiting"), queue_on(production).get("max_rate")), (0, None))
        for source in (database, file):
            production.command("queue", "import", "--yes", source, check=True)
            self.await_count([production], waiting=20)
            self.assertEqual([queue_on(production)[key] for key in ("max_rate", "max_jobs")], [2, 9000])
            production.call("queue.set", queue="work", max_rate=0)

    def test_restore_says_whose_backup_it_is_and_takes_no_identity_unasked(self):
        a, file = self.backed_up("a")
        b, = self.queue_network("b")
        origin = rf"^This is a backup of the host a \({key_of(a)[:8]}\w*\) in the network office \({network_id(a)}\)"
        b.stop()
        for has_identity in (True, False):
            if not has_identity:
                shutil.rmtree(b.state)
            before = sorted(b.state.rglob("*"))
            for name in (file, "-"):
                code, said = run(b, *restoring(b), name, input=file.read_bytes())
                self.assertEqual((code, sorted(b.state.rglob("*"))), (1, before), said)
                self.assertRegex(said, "nothing was restored: this host, b.* hearsay restore --config .* --yes ")
        said = b.command(*restoring(b), "--yes", file, check=True).stderr
        self.assertRegex(said, origin + rf", made at {time.localtime().tm_year}-\d\d-\d\d \d\d:\d\d")
        code, said = run(b, *restoring(b), "-", input=file.read_bytes())
        self.assertEqual((code, "the host a" in said), (0, True), said)
        self.assertFalse((b.state / "backup.json").exists())

    def test_import_reads_standard_input(self):
        a, file = self.backed_up("a")
        self.assertRegex(run(a, "queue", "import", "-", input=file.read_bytes())[1], "^work: .*20 already there")
        self.assertEqual(run(a, "queue", "import", "/dev/stdin", input=file.read_bytes())[0], 0)
        self.assertIn("truncated", run(a, "queue", "import", "-", input=file.read_bytes()[:-1])[1])
        self.restart(a)
        database = next(a.state.glob("jobs/*/work.db")).read_bytes()
        self.assertIn("needs --queue", run(a, "queue", "import", "-", input=database)[1])
        words = ("queue", "import", "--queue", "work", "-")
        self.assertIn("jobs may be missing", run(a, *words, input=database)[1])
        self.assertIn("20 already there", run(a, *words, "--yes", input=database)[1])
        self.assertEqual(list(a.state.glob("import*")), [])

    def test_what_has_become_of_a_file_is_named(self):
        a, file = self.backed_up("a")
        (b := self.daemon("b")).start().stop()
        whole, bad = file.read_bytes(), a.folder / "bad"
        with sqlite3.connect(foreign := a.folder / "foreign.db") as database:
            database.execute("CREATE TABLE people(name)")
        for content, cause in (
                (whole.replace(b"\n", b"\r\n"), "ssh -t"), (b"Welcome\r\n" + whole.replace(b"\n", b"\r\n"), "ssh -t"),
                (b"hearsay: the backup cannot share a terminal or --json's output: name a file\r\n", "ssh without -t"),
                (b"Welcome\n" + whole, "precedes"), (whole.decode("latin-1").encode("utf-16"), "UTF-16"),
                (gzip.compress(whole), "gzip -dc"), (lzma.compress(whole), "xz -dc"), (bz2.compress(whole), "bzip2"),
                (b"\x28\xb5\x2f\xfd" + bytes(50), "zstd -dc"), (in_tar(whole), "tar -xOf"),
                (base64.encodebytes(whole), "base64 -d"), (b"", "empty"), (whole[:16], "truncated"),
                (whole.replace(b"backup-1", b"backup-12"), "newer"), (whole.replace(b"-1\n", b"-1?", 1), "damaged"),
                (next(a.state.glob("jobs/*/work.db-wal")).read_bytes() or b"\x37\x7f\x06\x82", "log of a database"),
                (foreign.read_bytes(), "is not a"), (os.urandom(5000), "is not a")):
            bad.write_bytes(content)
            for host, words in ((a, ("queue", "import")), (b, restoring(b))):
                for name in (bad, "-"):
                    code, said = run(host, *words, name, input=content)
                    self.assertEqual((code, cause in said), (1, True), (cause, words, said))
        for host, words in ((a, ("queue", "import")), (b, restoring(b))):
            self.assertIn("is a directory", host.command(*words, a.folder).stderr)

    def test_an_interrupted_command_leaves_nothing(self):
        a, file = self.backed_up("a", 100, 30_000)
        before = sorted(a.folder.iterdir())
        for number in (signal.SIGINT, signal.SIGKILL):
            # The command stops itself at the sync, when it has written all.
            slowed = ["strace", "-fqq", "-o/dev/null", "-e", "trace=fsync", "-e", f"inject=fsync:signal={number:d}"]
            if not machine.lacking("strace"):
                subprocess.run([*slowed, *a.command_line("backup", file)], timeout=PATIENCE, check=False)
                self.assertEqual(sorted(a.folder.iterdir()), before)
        a.stop()
        before = sorted(a.state.iterdir())
        with subprocess.Popen(a.command_line(*restoring(a), "-"), stdin=subprocess.PIPE) as restore:
            restore.stdin.write(file.read_bytes()[:2 * MIB])
            restore.stdin.flush()
            self.assertNotEqual(sorted(a.state.iterdir()), before)
            restore.terminate()
            self.assertEqual(restore.wait(PATIENCE), -signal.SIGTERM)
        self.assertEqual(sorted(a.state.iterdir()), before)


@machine.needs(machine.NAMESPACES)
class SmallDisk(BackupCase):
    def setUp(self):
        super().setUp()
        self.calendar = Calendar(self.folder)

    def daemon(self, name, config=""):
        host = self.calendar.follow(super().daemon(name, config))
        host.state.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=120m,mode=700", "none", host.state], check=True)
        self.disks = [*getattr(self, "disks", []), host.state]
        return host

    def tearDown(self):
        for disk in self.disks:
            subprocess.run(["umount", "--lazy", disk], check=True)
        super().tearDown()

    def leave_free(self, host, size):
        (filler := host.state / "filler").unlink(missing_ok=True)
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(host.state).free - size)

    def test_nothing_is_copied_that_would_stop_the_queues(self):
        a, file = self.backed_up("a", 200, 30_000)
        self.leave_free(a, 36 * MIB)
        with (junk := a.folder / "junk").open("wb") as huge:
            huge.truncate(1 << 40)
        self.assertIn("not a backup", a.command("queue", "import", junk).stderr)
        database, = a.state.glob("jobs/*/work.db")
        for words in (["backup", a.state / "copy"], ["queue", "import", file], ["queue", "import", database],
                      ["queue", "import", "-"]):
            code, said = run(a, *words, input=file.read_bytes())
            self.assertEqual(code, 1, said)
            self.assertRegex(said, "no room on the disk .* the queues need")
            self.assertGreater(shutil.disk_usage(a.state).free, 35 * MIB)
        self.assertTrue(publish(a, [1])["ok"])
        self.leave_free(a, 20 * MIB)  # a disk that is too full for large queues can still be saved
        a.command("backup", a.state / "copy", check=True)
        a.stop()
        self.leave_free(a, 3 * MIB)
        for name in (file, "-"):
            self.assertIn("no room on the disk", run(a, *restoring(a), name, input=file.read_bytes())[1])

    def test_an_import_stops_before_its_jobs_fill_the_disk(self):
        a, file = self.backed_up("a", 200, 100_000)
        a.call("queue.delete", queue="work", force=True)
        self.restart(a)
        a.call("queue.create", queue="work", topics=["jobs/*"])
        self.leave_free(a, 68 * MIB)
        self.assertIn("make room, and import the file again", a.command("queue", "import", file).stderr)
        self.leave_free(a, 80 * MIB)
        a.command("queue", "import", file, check=True)
        self.await_count([a], waiting=200)

    def hanging_backup(self, host):
        backup = self.enterContext(subprocess.Popen(host.command_line("backup", "-"), stdout=subprocess.PIPE,
                                                    stderr=subprocess.PIPE))
        self.addCleanup(backup.kill)
        backup.stdout.read(1)
        return backup

    def stalled(self, host):
        return "".join(each["text"] for each in host.call("status")["findings"] if each["code"] == "stalled_backup")

    def test_a_backup_whose_reader_hangs_is_named_and_ended_once_it_endangers_the_disk(self):
        a, _ = self.backed_up("a", 100, 30_000)
        backup = self.hanging_backup(a)
        self.assertEqual(self.stalled(a), "")
        eventually(lambda: self.calendar.skip(hours=0.25) or time.sleep(1.5) or self.stalled(a), "the finding")
        self.assertIn(f"(pid {backup.pid})", self.stalled(a))
        self.assertNotIn("backup", "".join(a.call("status")["health"]))
        backup.stdout.read(MIB)
        eventually(lambda: not self.stalled(a), "the finding to end")

        publish(a, range(100), size=100_000)
        log, = a.state.glob("jobs/*/work.db-wal")
        time.sleep(2.5)  # in which the daemon looks twice
        self.assertRaisesRegex(Refused, "busy", a.call, "backup.begin")
        self.calendar.skip(hours=0.25)
        self.assertEqual(backup.wait(PATIENCE), 1)
        self.assertIn(b"nothing had been read of it for ten minutes", backup.stderr.read())
        eventually(lambda: log.stat().st_size == 0, "the log to shrink")
        a.command("backup", a.folder / "next", check=True)

    def test_a_backup_is_ended_before_the_logs_stop_the_queues(self):
        a, _ = self.backed_up("a", 100, 30_000)
        self.leave_free(a, 50 * MIB)
        backup = self.hanging_backup(a)
        for _ in range(1000):
            if backup.poll() is None:
                self.assertTrue(publish(a, [1])["ok"])
                time.sleep(0.02)
        self.assertEqual(backup.wait(PATIENCE), 1)
        self.assertIn(b"no room for what the queues write", backup.stderr.read())


if __name__ == "__main__":
    if machine.is_met(machine.NAMESPACES) and "HEARSAY_OWN_MOUNTS" not in os.environ:
        os.execvpe("unshare", ["unshare", "--mount", *sys.orig_argv], {**os.environ, "HEARSAY_OWN_MOUNTS": "1"})
    machine.main()
