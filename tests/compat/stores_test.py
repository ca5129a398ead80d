"""What a host of each release has stored (record_stores.py) opens whole, with no neighbour to fill a gap."""
import ctypes
import json
import pathlib
import socket
import time
from unittest.mock import ANY

from golden import ROOT, Promises, as_recorded
from full_host import FullHost
from record_stores import offer_service, results_in
from release import run, this_tree
from support import machine
from support.bad_days import set_clock
from support.waiting import eventually


class Stores(Promises):
    def opened(self):
        """A host and what it must hold, for each release. Its clock is set back, because all of it expires."""
        for folder in self.recorded("stores"):
            holds = json.loads((folder / "holds.json").read_text())
            place = pathlib.Path(self.folder, folder.parent.name)
            place.mkdir()
            host = self.enterContext(FullHost(this_tree(), place, "beta"))
            self.daemons.append(host.daemon)
            run("tar", "--extract", "--no-same-owner", "--file", folder / "beta.tar.gz", cwd=host.folder)
            set_clock(host.daemon, holds["time"] + 60 - int(time.time()))
            yield host.start(), holds

    def neighbour_of(self, host, holds):
        newcomer = self.enterContext(FullHost(this_tree(), host.folder.parent, "newcomer"))
        self.daemons.append(newcomer.daemon)
        newcomer.daemon.environment = host.daemon.environment
        newcomer.start().call("network.join", token=holds["token"], seeds=[host.daemon.address()])
        newcomer.wait_for(host, "alive")
        return newcomer

    def assert_rows(self, rows, recorded):
        """Rows may have gained keys."""
        self.assertEqual(as_recorded(rows, recorded), recorded)

    def test_kept_messages_and_the_hosts_that_they_wait_for(self):
        for host, holds in self.opened():
            self.assert_rows(host.call("kept", payloads=True)["kept"], holds["kept"])
            self.assertEqual(host.call("publish", b"", topic="t", lifetime=7200, to=["role=db"])["away"], ["gamma"])

    def test_runs_keep_their_results_and_a_waiting_one_starts(self):
        for host, holds in self.opened():
            runs = holds["runs"]
            host.start_runs(*runs["from"])
            self.neighbour_of(host, holds)  # a host that is alone cannot know whether the sender was banned

            def results(run_id, label):
                done = host.command("run", "--json", "--results", run_id)
                return [result for result in results_in(done) if result["label"] == label]
            eventually(lambda: [one["output"] for one in results(runs["waiting"], "beta")] == ["at last\n"], "the run")
            for recorded in (*runs["ended"], runs["reported"]):
                self.assert_rows(results(recorded["run"], recorded["label"]), [recorded])

    def test_shared_files_are_whole_and_are_served(self):
        for host, holds in self.opened():
            host.start_files()
            self.assert_rows(host.listed("files"), holds["files"])
            newcomer = self.neighbour_of(host, holds)
            newcomer.start_files()
            for name, text in holds["contents"].items():
                eventually((newcomer.folder / "files" / name).exists, f"{name} to arrive")
                self.assertEqual((newcomer.folder / "files" / name).read_text(), text)

    def test_service_and_duty_records_mean_what_they_meant(self):
        for host, holds in self.opened():
            self.assertEqual(host.run("once", "backup", "--within", "1d", "--", "echo", "twice"), "")
            with host.daemon.api() as api:
                # These lasted only as long as their programs.
                for key in ("services", "service/web", "duty/leader"):
                    api.call("set", key=key, value=holds["values"][key], while_connected=True)
                self.assert_rows(host.listed("services"), holds["services"])
                ran, held = holds["duties"]
                self.assert_rows(host.listed("duties"), [ran, {**held, "since": ANY}])  # since the value was set

    def test_the_names_file_is_read_and_written_as_before(self):
        library = pathlib.Path(self.folder, "table.so")
        run("cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-I", ROOT, ROOT / "addons/services/names/table.c",
            "-o", library)
        for host, holds in self.opened():
            (head, _), words = (line.split() for line in holds["names"])
            file = host.folder / "recorded-names"
            file.write_text(f"{head} {int(time.clock_gettime(time.CLOCK_BOOTTIME)) + 300}\n{holds['names'][1]}\n")
            places = ctypes.create_string_buffer(1 << 16)  # more than a NamedPlaces
            self.assertEqual(ctypes.CDLL(library).look_up_name(
                bytes(file), b"web.service.hearsay.internal", socket.AF_INET, places), 0)
            self.assertIn(socket.inet_aton(words[2]), places.raw)
            offer_service(host)
            written_head, written = (line.split() for line in host.names())
            self.assertEqual((written_head[0], written[:len(words)]), (head, words))


if __name__ == "__main__":
    machine.main(prepare=machine.become_root)
