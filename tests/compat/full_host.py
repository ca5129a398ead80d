"""A daemon on loopback with the services that run beside it, all of one build."""
import contextlib
import getpass
import json
import os
import signal
import subprocess

from support import harness
from support.waiting import eventually


class FullHost(contextlib.ExitStack):
    """Ends all its processes on exit."""

    def __init__(self, build, folder, name, listen_port=0):
        super().__init__()
        self.build, self.name = build, name
        self.daemon = harness.Daemon(folder, name, listen_port=listen_port)
        self.folder, self.call = self.daemon.folder, self.daemon.call
        self.socket = self.folder / "api"
        self.processes = []
        for below in ("handlers.d", "services.d", "runs", "run"):
            (self.folder / below).mkdir()
        self.callback(self.daemon.remove_memory_files)
        self.callback(self.stop, signal.SIGKILL)

    def start(self):
        harness.HEARSAYD = str(self.build.daemon)
        self.daemon.start()
        return self

    def stop(self, number=signal.SIGTERM):
        while self.processes:
            process = self.processes.pop()
            process.send_signal(number)
            process.wait(harness.PATIENCE)
        self.daemon.stop(number)

    def restart_as(self, build):
        """An upgrade or a downgrade."""
        self.stop()
        self.build = build
        return self.start()

    def spawn(self, program, *words):
        with (self.folder / "log").open("a") as log:
            self.processes.append(subprocess.Popen(
                [program, "--socket", self.socket, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={**os.environ, **self.daemon.environment}))

    def command(self, *words, build=None):
        return subprocess.run([(build or self.build).command, "--socket", self.socket, *words], text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=3 * harness.PATIENCE,
                              env={**os.environ, **self.daemon.environment}, check=False)

    def run(self, *words):
        done = self.command(*words)
        assert done.returncode == 0, f"{done}\n{self.daemon.log}"
        return done.stdout

    def listed(self, what):
        return json.loads(self.run(what, "--json"))[what]

    def wait_until_it_answers(self, topic):
        def answers():
            with self.daemon.api() as api:
                api.call("ask", b"", topic=topic, to=[self.name])
                return api.next_event("answer")[0]["status"] != "nobody"
        eventually(answers, f"{self.name} to answer {topic}")

    def start_runs(self, *keys):
        (self.folder / "handlers.d/run.toml").write_text(
            f'[[run]]\nfrom = {json.dumps(keys)}\nuser = "{getpass.getuser()}"\n')
        self.spawn(self.build.handlers, "--handlers", self.folder / "handlers.d", "--state", self.folder / "runs",
                   "--run", self.folder / "run")
        self.wait_until_it_answers("hearsay/run")

    def start_files(self):
        self.daemon.write_config(f'[files]\nfolder = "{self.folder}/files"\nport = 0\nsenders = ["*"]\n')
        self.call("reload")
        self.spawn(self.build.files)
        self.wait_until_it_answers("hearsay/files")

    def start_services(self):
        self.spawn(self.build.services, "--services", self.folder / "services.d", "--names", self.folder / "names")

    def names(self):
        """The lines of its names file."""
        file = self.folder / "names"
        return file.read_text().splitlines() if file.exists() else []

    def wait_for_links(self, count):
        eventually(lambda: len(self.listed("links")) == count, f"{self.name} to have {count} links")

    def wait_for(self, other, state):
        eventually(lambda: self.daemon.members().get(other.name, {}).get("state") == state,
                   f"{other.name} to be {state} on {self.name}")


@contextlib.contextmanager
def network(folder, **builds):
    """Hosts in one network, which the first one has made."""
    with contextlib.ExitStack() as stack:
        first, *others = hosts = [stack.enter_context(FullHost(build, folder, name)).start()
                                  for name, build in builds.items()]
        token = first.call("network.create", name="office")["token"]
        for other in others:
            other.call("network.join", token=token, seeds=[first.daemon.address()])
        for host in hosts:
            for other in hosts:
                host.wait_for(other, "alive")
        yield hosts
