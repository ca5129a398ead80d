"""A `set` on a host with many values writes little, and is on disk all the same."""
import pathlib
import re
import signal
import unittest

from support.harness import Case
from support.syscalls import Trace


def values(daemon):
    return {value["key"]: value["value"] for value in daemon.call("get")["values"]}


def bytes_written(daemon):
    return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{daemon.process.pid}/io").read_text())[1])


class ValuesFile(Case):
    def setUp(self):
        super().setUp()
        self.host, = self.network_of("alpha")  # no neighbour can bring a value back
        self.file = self.host.state / "values"
        self.expected = {}
        self.set_each(range(256), "first")

    def set_each(self, numbers, text):
        with self.host.api() as api:
            for number in numbers:
                key = f"key/{number * 37 % 256}"
                self.expected[key] = f"{text} {number}".ljust(100, "x")
                api.call("set", key=key, value=self.expected[key])

    def test_a_thousand_sets_write_a_megabyte_and_outlast_a_crash(self):
        before = bytes_written(self.host)
        self.set_each(range(1000), "second")
        self.assertLess(bytes_written(self.host) - before, 1000 * 1000)  # the whole file has 60 kB
        self.host.call("unset", key="key/7")
        del self.expected["key/7"]
        self.host.stop(signal.SIGKILL)
        self.assertEqual(values(self.host.start()), self.expected)

    def test_a_change_is_synced_once_before_its_reply(self):
        with Trace(f"{self.folder}/strace", [self.host.process], "delay_enter=25ms") as disk:
            self.set_each([1], "second")
            self.assertIn(str(self.file), disk.read().saved)
            self.assertEqual([path for _, path in disk.syncs if "values" in path], [str(self.file)])

    def test_a_failed_sync_is_reported_and_made_up_for(self):
        with Trace(f"{self.folder}/strace", [self.host.process], "error=EIO"):
            self.assertIn("Input/output error", self.host.call("set", key="key/1", value="new")["warnings"][0])
        self.expected["key/1"] = "new"
        self.set_each([2], "second")
        self.host.stop(signal.SIGKILL)
        self.assertEqual(values(self.host.start()), self.expected)

    def test_a_change_that_is_cut_off_costs_no_other(self):
        self.host.call("set", key="key/1", value="cut off")
        self.host.stop(signal.SIGKILL)
        self.file.write_bytes(self.file.read_bytes()[:-5])
        self.assertEqual(values(self.host.start()), self.expected)
        self.assertIn("values has lost its last changes", self.host.log)
        self.set_each([2, 3], "second")
        self.host.stop(signal.SIGKILL)
        self.assertEqual(values(self.host.start()), self.expected)

    def test_a_clean_stop_leaves_the_form_that_the_last_release_reads(self):
        self.host.stop()
        line, content = self.file.read_bytes().split(b"\n", 1)
        self.assertEqual(line.split()[:3], [b"hearsay-state-1", b"values", b"%d" % len(content)])
        self.assertEqual(values(self.host.start()), self.expected)


if __name__ == "__main__":
    unittest.main()
