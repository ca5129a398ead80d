#!/usr/bin/env python3
"""A service that dies or hangs shows wherever an operator looks."""
import signal
import subprocess
import unittest

from support.handlers import Handlers
from support.host import BUILD
from support.sharing import FileHost
from support.viewed import Viewed
from support.waiting import eventually


def states_of(daemon):
    return {each["name"]: each["state"] for each in daemon.call("status")["components"]}


class Components(Viewed):
    def start_services(self, daemon):
        (daemon.folder / "services.d").mkdir()
        (daemon.folder / "services.d/shop.toml").write_text('port = 80\ncheck = ["true"]\nuser = "root"\n')
        process = subprocess.Popen(
            [BUILD / "services/hearsay-services", "--socket", daemon.folder / "api",
             "--services", daemon.folder / "services.d", "--names", daemon.folder / "names",
             "--state", daemon.folder / "services"], stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_each_way_to_fail(self):
        a, b = self.network_of("alpha", "beta")
        handlers, files = Handlers(a), FileHost(a)
        self.addCleanup(handlers.stop)
        self.addCleanup(files.kill)
        handlers.write("one", "true")
        handlers.start()
        files.configure()
        files.start()
        services = self.start_services(a)
        web = self.web(a)
        names = ("handlers", "files", "services")
        eventually(lambda: states_of(a) == dict.fromkeys(names, "running"), "all to report")
        self.assertIn('hearsay_component_up{component="files"} 1', a.command("metrics").stdout)

        handlers.stop()
        files.kill()
        services.send_signal(signal.SIGSTOP)
        unusable = FileHost(b)
        unusable.folder.write_text("a file in the place of the folder")
        unusable.configure()
        failed = subprocess.run([BUILD / "files/hearsay-files", "--socket", b.folder / "api"], capture_output=True,
                                timeout=60, check=False)
        self.assertNotEqual(failed.returncode, 0)
        self.assertRegex(b.command("check").stdout, f"WARNING - hearsay-files is not running.*{unusable.folder}")

        eventually(lambda: states_of(a) == dict.fromkeys(names, "down"), "all to be missed")
        self.assertEqual((a.command("check").returncode, a.command("doctor").returncode), (1, 1))
        for name in names:
            self.assertIn(f"hearsay-{name} is not running", a.command("status").stdout)
            sample = f'hearsay_component_up{{component="{name}"}} 0'
            eventually(lambda sample=sample: sample in web.get("/metrics")[1], sample)
        eventually(lambda: [each["code"] for each in web.state()["findings"]].count("component_down") == 3, "the page")

        services.send_signal(signal.SIGCONT)
        eventually(lambda: states_of(a)["services"] == "running", "it to recover")


if __name__ == "__main__":
    unittest.main()
