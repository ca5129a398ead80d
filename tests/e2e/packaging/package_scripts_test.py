"""The package's shell scripts, on real state and on a stand-in for /proc/sys."""
import os
import pathlib
import shutil
import subprocess
import unittest

from support import machine
from support.documents import ROOT
from support.jobs import JobsCase, publish

STOCK, WANTED, HIGHER = 212_992, 4 << 20, 16 << 20


class Scripts(JobsCase):
    def purge(self, host):
        root = pathlib.Path(self.folder, "root")
        shutil.copytree(host.state, root / "var/lib/hearsay")
        return subprocess.run(["sh", ROOT / "packaging/debian/hearsay.postrm", "purge"], text=True, check=True,
                              capture_output=True, env={**os.environ, "DPKG_ROOT": root}).stderr

    def test_a_purge_names_the_queues_whose_jobs_it_deletes(self):
        a, = self.queue_network("a")
        a.call("queue.create", queue="yearly", topics=["nothing"])
        publish(a, range(12))
        a.stop()
        said = self.purge(a)
        self.assertRegex(said, r"the jobs of the queue work \(12\) .* this was their only copy")
        self.assertNotIn("yearly", said)
        publish(a.start(), [12])
        a.kill()  # the count beside the database may now be too low
        self.assertIn("the jobs of the queue work in", self.purge(a))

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
