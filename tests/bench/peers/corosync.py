"""corosync's closed process groups (CPG), totally ordered, for comparison. Clients find their
daemon by a name that a network namespace has once, so each node has its own, on one bridge."""
import shutil
import subprocess

from load import speaks
from support.host import end_with_parent
from support.lab import run
from support.waiting import eventually
from systems import FORM_SECONDS

BRIDGE = "br-cpg"
MTU = 9000  # with 1,500 and netmtu's default it carries less
CONFIG = """totem {{
  version: 2
  cluster_name: bench
  transport: udp
  netmtu: 8982
  crypto_cipher: none
  crypto_hash: none
}}
logging {{
  to_stderr: yes
  to_syslog: no
}}
system {{
  sched_rr: no
  move_to_root_cgroup: no
  state_dir: {folder}
}}
nodelist {{
{nodes}}}
"""


def address(number):
    return f"10.79.0.{number + 1}"


class Corosync:
    name = "corosync"
    package = "corosync"

    def __init__(self, lab, _namespace, nodes):
        self.lab = lab
        self.nodes = nodes
        self.places = []
        self.processes = []

    @staticmethod
    def obstacle(namespace):
        if not shutil.which("corosync"):
            return "it is not installed"
        if not namespace:
            return "it needs a network namespace for each node"
        return None if speaks("corosync") else "hearsay_load was built without its library"

    def start(self):
        self.lab.add_bridge(BRIDGE)
        for number in range(self.nodes):
            place = self.lab.add_place(f"cpg{number}", BRIDGE, f"{address(number)}/24")
            self.places.append(place)
            run("ip", "-n", place, "link", "set", "eth0", "mtu", MTU)
            run("ip", "-n", self.lab.switch, "link", "set", f"p-cpg{number}", "mtu", MTU)
        # One by one: of many that start at once some end with a failed assertion.
        for number in range(self.nodes):
            self.processes.append(self.start_node(number))
            eventually(self.all_agree, f"{number + 1} corosync members are one ring", FORM_SECONDS)

    def folder(self, number):
        return self.lab.folder / f"cpg{number}"

    def start_node(self, number):
        folder = self.folder(number)
        (folder / "run").mkdir(parents=True)
        nodes = "".join(f"  node {{\n    ring0_addr: {address(node)}\n    nodeid: {node + 1}\n"
                        f"    name: n{node}\n  }}\n" for node in range(self.nodes))
        (folder / "corosync.conf").write_text(CONFIG.format(folder=folder, nodes=nodes))
        # Its lock file is in /run, of which each gets its own.
        script = 'mount --bind "$1/run" /run && exec corosync -f -c "$1/corosync.conf"'
        with open(folder / "log", "wb") as log:
            return subprocess.Popen(
                ["ip", "netns", "exec", self.places[number], "sh", "-c", script, "sh", folder],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=end_with_parent)

    def all_agree(self):
        """Whether each says that it is in a ring of all that were started, and ready."""
        logs = [(self.folder(number) / "log").read_text(errors="replace")
                for number in range(len(self.processes))]
        for process, log in zip(self.processes, logs):
            if process.poll() is not None:
                raise RuntimeError(f"corosync ended: {log.strip().splitlines()[-1]}")
        rings = [log.rpartition("Sync members[")[2] for log in logs]
        return all(ring.startswith(f"{len(logs)}]") and "Completed service" in ring
                   for ring in rings)

    def endpoints(self):
        return [f"/run/netns/{place}" for place in self.places]

    def pids(self):
        return [process.pid for process in self.processes]

    def close(self):
        """By SIGTERM: killed ones leave memory behind in /dev/shm."""
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait(10)
        for number, place in enumerate(self.places):
            self.lab.remove_namespace(place)
            shutil.rmtree(self.folder(number), ignore_errors=True)
        run("ip", "-n", self.lab.switch, "link", "del", BRIDGE)
