"""alpha shares files with beta, and runs commands there."""
import pathlib

from support.orders import OrdersCase
from support.sharing import FileHost


class FilesAndRunsCase(OrdersCase):
    """At the start beta has app.pkg, with the text "old"."""

    def setUp(self):
        super().setUp()
        self.beta, = self.hosts("beta")
        self.here, self.there = FileHost(self.a), FileHost(self.beta)
        for host in (self.here, self.there):
            self.addCleanup(host.kill)
            host.configure()
            host.start()
        self.beta_key = self.beta.call("key")["node"]
        self.share("old")

    def go_off(self):
        self.there.kill()
        self.switch_off(self.beta)

    def come_back(self):
        self.switch_on(self.beta)
        self.there.start()

    def share(self, text, *words, to="beta", name="app.pkg"):
        original = pathlib.Path(self.folder, name)
        original.write_text(text + "\n")
        return self.here.run("share", original, "--to", to, *words)

    def install(self, name="app.pkg"):
        return self.script(f"cat {self.there.folder}/{name} >> $OUT")

    def queue_run(self, *words):
        self.assertEqual(self.states("--to", "beta", "--later", "7d", *words), (1, {"beta": "later"}))
        return self.last_run()

    def outcome(self, run):
        report = self.kept_report(run)
        return report["status"], report["why"]
