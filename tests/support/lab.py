"""Networks of namespaces for tests: hosts on bridges, routers between them.

Everything is made under a prefix of its own and removed at the end, also after a failure, SIGINT or
SIGTERM. Nothing is added to the namespace the script runs in. Use as `with Lab() as lab:`.
"""
import contextlib
import ctypes
import functools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback

from support.host import COMMAND, DAEMON, Host, end_with_parent
from support.machine import Skip, gain_namespaces, require
from support.network_token import Network
from support.waiting import SLACK, eventually

CLONE_NEWNET = 0x40000000
SKIPPED = 77
NEIGHBOURS = pathlib.Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3")


def run(*arguments, timeout=20):
    done = subprocess.run([str(argument) for argument in arguments], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=timeout * SLACK)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, arguments))}: {done.stderr.strip()}")
    return done.stdout


def end_on_signals():
    """SIGTERM and SIGHUP end the script as SIGINT does, so that cleanup runs."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))


def require_neighbour_entries(count):
    """The kernel's table of neighbours is one for all namespaces; when it is full nothing is sent."""
    if not NEIGHBOURS.exists():
        raise Skip("the size of the kernel's table of neighbours is hidden in this namespace")
    if int(NEIGHBOURS.read_text()) < count:
        raise Skip(f"run `sudo sysctl -w net.ipv4.neigh.default.gc_thresh3={count}` and the same for ipv6 first")


def start_hosts(hosts):
    for host in hosts:
        host.start()
    for host in hosts:
        host.wait_ready()


class Lab:
    """`has_namespaces=False`: only the folder and the daemons, on loopback addresses."""

    def __init__(self, has_namespaces=True):
        self.prefix = f"hs{os.getpid()}"
        self.has_namespaces = has_namespaces
        self.namespaces = []
        self.hosts = {}
        self.programs = []
        self.network = Network("lab")
        self.folder = None
        self.switch = None

    def __enter__(self):
        end_on_signals()
        for program in (DAEMON, COMMAND):
            if not program.exists():
                raise RuntimeError(f"{program} is not built; run ./dev test or ./dev demo")
        if self.has_namespaces:
            require("ip", "nft")
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="hearsay-lab."))
        if self.has_namespaces:
            try:
                self.switch = self.add_namespace("sw")
                run("ip", "netns", "exec", self.switch, "true")
            except (RuntimeError, OSError) as error:
                self.close()
                raise Skip(f"needs the right to make network namespaces ({str(error).rpartition(': ')[2]})") from None
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Ends every daemon, removes every namespace and file. A second signal waits for it."""
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        for host in self.hosts.values():
            host.kill()
            host.remove_memory_files()
        for program in self.programs:
            program.kill()
            program.wait()
        for namespace in reversed(self.namespaces):
            with contextlib.suppress(RuntimeError, subprocess.TimeoutExpired):
                run("ip", "netns", "del", namespace)
        self.namespaces = []
        if self.folder:
            shutil.rmtree(self.folder, ignore_errors=True)
        signal.signal(signal.SIGINT, signal.default_int_handler)

    # ---- networks

    def add_namespace(self, name):
        namespace = f"{self.prefix}-{name}"
        run("ip", "netns", "add", namespace)
        self.namespaces.append(namespace)
        run("ip", "-n", namespace, "link", "set", "lo", "up")
        return namespace

    def remove_namespace(self, namespace):
        run("ip", "netns", "del", namespace)
        self.namespaces.remove(namespace)

    def add_bridge(self, bridge):
        run("ip", "-n", self.switch, "link", "add", "name", bridge, "type", "bridge",
            "mcast_snooping", "0")
        run("ip", "-n", self.switch, "link", "set", "dev", bridge, "up")

    def plug(self, namespace, device, bridge, port, address):
        """A wire from `device` in the namespace to `bridge`, whose end there is called `port`."""
        run("ip", "link", "add", "name", device, "netns", namespace, "type", "veth",
            "peer", "name", port, "netns", self.switch)
        run("ip", "-n", self.switch, "link", "set", port, "master", bridge, "up")
        run("ip", "-n", namespace, "addr", "add", address, "dev", device)
        run("ip", "-n", namespace, "link", "set", device, "up")

    def add_place(self, name, bridge, address, gateway=None):
        """A namespace with eth0 on the bridge; its name."""
        namespace = self.add_namespace(name)
        self.plug(namespace, "eth0", bridge, f"p-{name}", address)
        if gateway:
            run("ip", "-n", namespace, "route", "add", "default", "via", gateway)
        return namespace

    def add_router(self, name, ports):
        """`ports`: bridge -> address."""
        namespace = self.add_namespace(name)
        for number, (bridge, address) in enumerate(ports.items()):
            self.plug(namespace, f"eth{number}", bridge, f"p-{name}{number}", address)
        run("ip", "netns", "exec", namespace, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        return namespace

    def add_place_behind_nat(self, name, bridge, address):
        """A namespace with a router of its own, which has `address` on the bridge and lets only replies in."""
        private = f"192.168.{len(self.namespaces)}"
        self.add_bridge(f"b-{name}")
        router = self.add_router(f"{name}-r", {bridge: address, f"b-{name}": f"{private}.1/24"})
        run("ip", "netns", "exec", router, "nft", "add table ip nat;"
            "add chain ip nat out { type nat hook postrouting priority 100; };"
            "add rule ip nat out oifname eth0 masquerade random;"
            "add chain ip nat in { type filter hook input priority 0; policy drop; }")
        return self.add_place(name, f"b-{name}", f"{private}.2/24", gateway=f"{private}.1")

    def limit_bandwidth(self, namespace, device, mbit):
        """Of what the device sends."""
        run("tc", "-n", namespace, "qdisc", "replace", "dev", device, "root", "handle", "1:", "tbf",
            "rate", f"{mbit}mbit", "burst", "32k", "latency", "20ms")

    def bytes_sent(self, namespace, device):
        """Through limit_bandwidth(), with the Ethernet, IP and UDP headers of every datagram."""
        return json.loads(run("tc", "-n", namespace, "-s", "-j", "qdisc", "show", "dev", device))[0]["bytes"]

    def add_delay(self, port, bridge, milliseconds):
        """In each direction between a port of the switch and its bridge: by netem, or else by wirefilter."""
        near, far, own_bridge = f"n{port}", f"f{port}", f"b{port}"
        run("ip", "-n", self.switch, "link", "add", "name", near, "type", "veth", "peer", "name", far)
        try:
            for end in (near, far):
                run("tc", "-n", self.switch, "qdisc", "add", "dev", end, "root", "netem", "delay", f"{milliseconds}ms")
        except RuntimeError:
            if not (shutil.which("vde_switch") and shutil.which("wirefilter") and os.access("/dev/net/tun", os.W_OK)):
                raise Skip("needs netem to delay packets, or vde-switch, vde-wirefilter and /dev/net/tun") from None
            run("ip", "-n", self.switch, "link", "del", near)
            for end in (near, far):
                run("ip", "-n", self.switch, "tuntap", "add", "dev", end, "mode", "tap")
            hub = self.folder / f"hub-{port}"
            # Both programs end when their standard input does.
            self.start_program(self.switch, "vde_switch", "--hub", "--tap", near, "--sock", hub, stdin=subprocess.PIPE)
            eventually((hub / "ctl").exists, "vde_switch listens", 10)
            self.start_program(self.switch, "wirefilter", "-v", f"{hub}:tap://{far}", "-d", milliseconds,
                               stdin=subprocess.PIPE)
        self.add_bridge(own_bridge)
        for device, master in ((port, own_bridge), (near, own_bridge), (far, bridge)):
            run("ip", "-n", self.switch, "link", "set", "dev", device, "master", master, "up")

    def set_cable(self, name, mbit):
        """Of that place, both ways. The host's queue is the kernel's default one; the switch has 20 ms, first come
        first served."""
        place = f"{self.prefix}-{name}"
        # Packets of 64 KiB, as virtual cables carry them, would hold up others as no real cable does.
        run("ip", "-n", place, "link", "set", "eth0", "gso_max_segs", 4)
        for namespace, device in ((place, "eth0"), (self.switch, f"p-{name}")):
            self.limit_bandwidth(namespace, device, mbit)
        run("tc", "-n", place, "qdisc", "replace", "dev", "eth0", "parent", "1:1", "pfifo_fast")

    def clear_switch(self):
        """All its bridges and wires go, and their names are free at once."""
        for link in json.loads(run("ip", "-j", "-n", self.switch, "link"))[1:]:
            run("ip", "-n", self.switch, "link", "set", link["ifname"], "group", 1)
        run("ip", "-n", self.switch, "link", "del", "group", 1)

    def unplug(self, name):
        """The host keeps its interface up, but nothing passes."""
        run("ip", "-n", self.switch, "link", "set", f"p-{name}", "nomaster")

    def replug(self, name, bridge):
        run("ip", "-n", self.switch, "link", "set", f"p-{name}", "master", bridge)

    @contextlib.contextmanager
    def inside(self, namespace):
        """What is opened within, such as a socket, belongs to the namespace for ever. None is the
        one we are in."""
        if namespace is None:
            yield
            return
        libc = ctypes.CDLL(None, use_errno=True)
        home = os.open("/proc/self/ns/net", os.O_RDONLY)
        there = os.open(f"/run/netns/{namespace}", os.O_RDONLY)
        try:
            if libc.setns(there, CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), "setns")
            yield
        finally:
            libc.setns(home, CLONE_NEWNET)
            os.close(there)
            os.close(home)

    # ---- daemons

    def add_host(self, name, namespace=None, **sections):
        host = Host(name, self.folder, self.network, namespace, **sections)
        self.hosts[name] = host
        return host

    def remove_host(self, host):
        host.kill()
        del self.hosts[host.name]
        shutil.rmtree(host.folder)

    def start_all(self):
        start_hosts(self.hosts.values())

    def start_program(self, namespace, *arguments, **streams):
        """It ends with the lab. What it prints goes to programs.log, unless `streams` say otherwise."""
        with (self.folder / "programs.log").open("ab") as log:
            self.programs.append(subprocess.Popen(
                ["ip", "netns", "exec", namespace, *map(str, arguments)], preexec_fn=end_with_parent,
                **{"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, **streams}))
        return self.programs[-1]

    def logs(self):
        return "\n".join(host.log_tail() for host in self.hosts.values())


def three_subnets(lab):
    """9 hosts, a1 to c3, in 3 subnets behind a router. Beacons do not cross it: b1 and c1 have
    a1 as their seed."""
    ports = {}
    for number, subnet in enumerate("abc", 1):
        lab.add_bridge(f"br-{subnet}")
        ports[f"br-{subnet}"] = f"10.77.{number}.254/24"
    lab.add_router("r", ports)
    for number, subnet in enumerate("abc", 1):
        for index in (1, 2, 3):
            name = f"{subnet}{index}"
            namespace = lab.add_place(name, f"br-{subnet}", f"10.77.{number}.{index}/24",
                                      gateway=f"10.77.{number}.254")
            seeds = ["10.77.1.1"] if name in ("b1", "c1") else []
            lab.add_host(name, namespace, discovery={"seeds": seeds})


def run_cases(cases, stops_at_failure=False):
    """`cases`: functions by name. Exits with 1 if one fails, and with 77 if all are skipped."""
    gain_namespaces()
    verdicts = []
    for name, case in cases.items():
        print(name, flush=True)
        try:
            case()
            verdicts.append("passed")
        except Skip as skip:
            verdicts.append(f"skipped: {skip}")
        except Exception:
            verdicts.append(f"{traceback.format_exc()}FAILED: {name}")
            if stops_at_failure:
                sys.exit(verdicts[-1])
        print(verdicts[-1], flush=True)
    others = [verdict for verdict in verdicts if not verdict.startswith("skipped: ")]
    if set(others) != {"passed"}:
        sys.exit(1 if others else SKIPPED)


def named_cases(functions, run_one):
    """For run_cases(). Names on the command line choose among them."""
    by_name = {function.__name__: functools.partial(run_one, function) for function in functions}
    return {name: by_name[name] for name in sys.argv[1:] or by_name}


def main_of(test):
    """A script of one case."""
    run_cases({test.__name__: test})


def run_in_one_lab(*tests, ground=lambda lab: lab, after=lambda ground: None):
    """Each is given what `ground` has made of the Lab, and `after` clears that for the next."""
    @functools.cache
    def prepared():
        lab = stack.enter_context(Lab())
        return lab, ground(lab)

    def run_one(test):
        lab, made = prepared()
        try:
            test(made)
        except Skip:
            raise
        except BaseException:
            print(lab.logs())
            raise
        after(made)

    with contextlib.ExitStack() as stack:
        run_cases(named_cases(tests, run_one), stops_at_failure=True)
