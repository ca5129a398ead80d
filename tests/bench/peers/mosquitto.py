"""mosquitto: one broker with a client for each node, for comparison; messages are not confirmed."""
import shutil
import socket
import subprocess

from support.host import end_with_parent
from support.waiting import eventually

PORT = 11883  # not the one that an installed broker of this machine has


class Mosquitto:
    name = "mosquitto"
    package = "mosquitto"

    def __init__(self, lab, namespace, nodes):
        self.lab = lab
        self.namespace = namespace
        self.nodes = nodes
        self.process = None

    @staticmethod
    def obstacle(_namespace):
        return None if shutil.which("mosquitto") else "it is not installed"

    def start(self):
        prefix = ["ip", "netns", "exec", self.namespace] if self.namespace else []
        config = self.lab.folder / "mosquitto.conf"
        config.write_text(f"listener {PORT} 127.0.0.1\nallow_anonymous true\n"
                          "set_tcp_nodelay true\nmax_queued_messages 0\nuser root\n"
                          "log_dest stderr\nlog_type error\nlog_type warning\n")
        with open(self.lab.folder / "mosquitto.log", "wb") as log:
            self.process = subprocess.Popen(
                prefix + ["mosquitto", "-c", str(config)], stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, preexec_fn=end_with_parent)
        eventually(self.listens, "mosquitto listens", 20)

    def listens(self):
        try:
            with self.lab.inside(self.namespace):
                socket.create_connection(("127.0.0.1", PORT), 5).close()
            return True
        except OSError:
            return False

    def endpoints(self):
        return [f"127.0.0.1:{PORT}"] * self.nodes

    def pids(self):
        return [self.process.pid]

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait(10)
