"""What meets a daemon that is stopping waits for it."""
import signal
import subprocess

from support import machine
from support.jobs import JobsCase, publish
from support.waiting import PATIENCE


class Stopping(JobsCase):
    def slow_stop(self, stop):
        """Returns a host whose daemon waits in vain for the other holders, and the process of that daemon."""
        a, *others = self.queue_network("a", "b", "c")
        a.command("backup", a.folder / "backup", check=True)
        for other in others:
            other.stop(signal.SIGKILL)
        publish(a, range(5))
        stop(a)
        old, a.process = a.process, None
        self.addCleanup(old.wait)
        self.addCleanup(old.kill)
        self.assertIsNone(old.poll())
        return a, old

    def check_start(self, stop):
        a, old = self.slow_stop(stop)
        a.start(wait=False)
        self.assertEqual(old.wait(PATIENCE), 0)
        self.assertIn("waiting for the hearsayd that is stopping", a.wait_ready(PATIENCE).log)
        self.await_count([a], waiting=5)

    def test_a_new_daemon_after_leave(self):
        self.check_start(lambda host: host.command("leave", check=True))

    def test_a_new_daemon_after_a_signal(self):
        self.check_start(lambda host: host.process.terminate())

    def test_restore_after_leave(self):
        a, old = self.slow_stop(lambda host: host.command("leave", check=True))
        done = a.command("restore", "--config", a.config_file, a.folder / "backup", check=True)
        self.assertIn("waiting for the hearsayd that is stopping", done.stderr)
        self.assertEqual(old.wait(PATIENCE), 0)

    def test_wait_means_the_next_daemon(self):
        a, old = self.slow_stop(lambda host: host.command("leave", check=True))
        a.start(wait=False).command("wait", "--members", "1", "--timeout", "60s", timeout=60, check=True)
        self.assertIn("in the network office", a.log.partition("waiting for the hearsayd that is stopping")[2])
        self.assertEqual(old.wait(PATIENCE), 0)

    def test_a_running_daemon_is_not_waited_for(self):
        a, = self.queue_network("a")
        second = subprocess.run(a.daemon_arguments(), capture_output=True, text=True, timeout=PATIENCE, check=False)
        self.assertEqual((second.returncode, "waiting" in second.stderr), (69, False), second)


if __name__ == "__main__":
    machine.main()
