"""The package's shell scripts, on real state and on a stand-in for /proc/sys."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from support import machine
from support.documents import ROOT
from support.jobs import JobsCase, publish

STOCK, WANTED, HIGHER = 212_992, 4 << 20, 16 << 20


class Scripts(JobsCase):
    def purge(self, host):
        """Returns what it has said, and the directory with all that is left."""
        root = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        shutil.copytree(host.state, root / "var/lib/hearsay")
        said = subprocess.run(["sh", ROOT / "packaging/debian/hearsay.postrm", "purge"], text=True, check=True,
                              capture_output=True, env={**os.environ, "DPKG_ROOT": root}).stderr
        self.assertEqual(list((root / "var/lib").iterdir()), [])
        return said, next(root.glob("var/backups/*"), None)

    def test_a_purge_keeps_the_admin_key_and_the_jobs_and_both_can_be_used(self):
        a, b = self.queue_network("a", "b", holders=["a"])
        publish(a, range(12))
        a.kill()  # the jobs are in the log, and the count beside the database may be too low
        said, kept = self.purge(a)
        key, = kept.glob("keeper-*")
        self.assertEqual({path.name for path in kept.iterdir()}, {key.name, "jobs", "queues"})
        self.assertEqual(kept.stat().st_mode & 0o777, 0o700)
        self.assertIn(f"kept the admin key as {key}", said)
        self.assertIn(f"queue import {kept}/jobs/", said)

        b.stop()
        self.assertEqual(self.purge(b), ("", None))
        shutil.copy(key, b.state)
        b.start().call("network.role", member="b", name="ops")
        b.command("wait", "--synced", "--timeout", "10s")  # it is alone, and then goes on
        b.command("queue", "set", "work", "--holder", "b", check=True)
        b.command("queue", "import", *kept.glob("jobs/*/work.db"), check=True)
        self.await_count([b], waiting=12)

    def test_a_purge_keeps_no_empty_queue_but_all_that_a_restore_has_set_aside(self):
        a, = self.queue_network("a")
        a.command("backup", a.folder / "backup", check=True)
        publish(a, [1])
        a.stop()
        a.command("restore", "--config", a.config_file, a.folder / "backup", check=True)
        a.start().stop()
        _, kept = self.purge(a)
        self.assertEqual([path.parts[-4] for path in kept.rglob("work.db")], ["before-restore"])

    def limits_after(self, limits, options="rw"):
        core = pathlib.Path(self.folder, "core")
        shutil.rmtree(core, ignore_errors=True)
        core.mkdir()
        for name, limit in limits.items():
            (core / name).write_text(f"{limit}\n")
        script = f'mount --bind -o {options} "$0" /proc/sys/net/core; "$1"'
        subprocess.run([*machine.unshare("--mount"), "sh", "-ec", script, core,
                        ROOT / "packaging/allow-socket-buffers"], check=True, stdout=subprocess.DEVNULL)
        return {file.name: int(file.read_text()) for file in core.iterdir()}

    def test_limits_on_buffers_are_raised_never_lowered_and_left_alone_in_a_container(self):
        limits = {"rmem_max": STOCK, "wmem_max": HIGHER}
        self.assertEqual(self.limits_after(limits), {"rmem_max": WANTED, "wmem_max": HIGHER})
        self.assertEqual(self.limits_after({"wmem_max": STOCK}), {"wmem_max": WANTED})
        self.assertEqual(self.limits_after(limits, "ro"), limits)


if __name__ == "__main__":
    unittest.main(verbosity=2)
