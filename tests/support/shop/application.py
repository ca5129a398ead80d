"""The hosts of the shop, their rights and their programs.

web1, web2    the gateway of examples/orders
app1 to app4  a responder for prices, and a worker that ships orders
books         a durable subscription to the orders
admin         the admin key, and a durable subscription to the logs that every host publishes

With transfers, each gateway's host also has a teller, and each worker's host a clerk.
A host that comes later has the same programs as those whose name differs only in its number.
"""
import contextlib
import grp
import os
import pathlib
import select
import shutil
import subprocess
import sys
import time

from support.installed import GO_CACHE
from support.lab import Skip, run, start_hosts
from support.shop.customers import Customers
from support.shop.ledger import Ledger
from support.shop.workload import Workload
from support.waiting import PATIENCE, SLACK, becomes_true, eventually

GATEWAYS = ("web1", "web2")
APPS = ("app1", "app2", "app3", "app4")
NAMES = ("admin", "books", *APPS, *GATEWAYS)
PROGRAMS = {"web": ["gateway"], "app": ["pricer", "shipper"], "books": ["bookkeeper"], "admin": ["collector"],
            "laptop": ["viewer"]}
TRANSFER_PROGRAMS = {"web": ["teller"], "app": ["clerk"]}
GROUP = "users"  # stands for the group `hearsay`, which only the package creates
STOP_TIME = 10  # seconds, as the daemon's unit allows
WATCHER_LAG = 0.5  # seconds for a watcher to note what its daemon has told it; a guess
# Each program has a uid of its own, and no right that it does not need.
ACCOUNTS = {"gateway": (10001, 'ask = ["price"]\npublish = ["orders/new"]'),
            "pricer": (10002, 'answer = ["price"]'),
            "shipper": (10003, 'work = ["shipping"]\nread = ["orders/*"]'),
            "bookkeeper": (10004, 'read = ["orders/*"]'),
            "collector": (10005, 'read = ["logs/*"]'),
            "logger": (10006, 'publish = ["logs/*"]'),
            "watcher": (10007, 'set = ["stock/*", "open/*"]\nget = ["stock/*", "open/*"]'),
            "viewer": (10008, 'read = ["logs/*"]'),
            "teller": (10009, 'publish = ["transfers/new"]'),
            "clerk": (10010, 'work = ["transfers"]\nread = ["transfers/*"]')}
SETTINGS = ('[flood]\nrouted = ["logs/*"]\n[[api.account]]\nusers = ["*"]\n'
            + "".join(f"[[api.account]]\nusers = [{uid}]\n{rights}\n" for uid, rights in ACCOUNTS.values()))


def as_user(uid):
    return ["setpriv", f"--reuid={uid}", f"--regid={grp.getgrnam(GROUP).gr_gid}", "--clear-groups", "--pdeathsig=KILL"]


def kind_of(name):
    return name.rstrip("0123456789")


class Version:
    """The programs with the libraries and the gateway of one source tree, where every user can read them.
    `kind` says whether its workers use a "queue" or a "group"."""

    def __init__(self, source, folder, kind):
        self.folder, self.kind = folder, kind
        if not (shutil.which("go") and shutil.which("node")):
            raise Skip("the shop needs Go and Node.js")
        shutil.copytree(pathlib.Path(__file__).parent / "programs", folder)
        shutil.copytree(source / "client/python/hearsay", folder / "hearsay")
        shutil.copytree(source / "client/node", folder / "node_modules/hearsay")
        subprocess.run(["go", "build", "-buildvcs=false", "-o", folder / "gateway"], cwd=source / "examples/orders",
                       check=True, env={**os.environ, "GOCACHE": GO_CACHE, "GOPROXY": "off"})
        run(sys.executable, "-m", "compileall", "-q", folder / "hearsay")
        run("chmod", "-R", "a+rX", folder)

    def command(self, program, name, ledger, workload):
        def python(script, *words):
            return [sys.executable, self.folder / script, *words]

        def reader(pattern, account):
            order = "ordered" if workload.has_order_and_values else "unordered"
            return python("reader.py", name, pattern, order, account.book.path)

        return {"gateway": [self.folder / "gateway"],
                "pricer": [shutil.which("node"), self.folder / "pricer.js", workload.price_time],
                "shipper": python("shipper.py", self.kind, ledger.started.book.path, ledger.shipped.book.path),
                "bookkeeper": reader("orders/*", ledger.booked),
                "collector": reader("logs/*", ledger.collected),
                "viewer": reader("logs/*", ledger.viewed),
                "teller": python("teller.py", name, ledger.transfers.path),
                "clerk": python("clerk.py", ledger.transferred.book.path),
                "watcher": python("watcher.py", name, ledger.deletions.path),
                "logger": python("logger.py", name, workload.lines, ledger.lines.path)}[program]


class Shop:
    """Use it as `with Shop(lab) as shop:`, add each of NAMES, and call open()."""

    def __init__(self, lab, workload=Workload()):
        try:
            run(*as_user(10001), sys.executable, "-c", "")
        except RuntimeError as error:
            raise Skip(f"programs cannot run as other users here ({error})") from None
        self.lab, self.workload = lab, workload
        self.hosts = lab.hosts
        lab.folder.chmod(0o711)
        self.ledger = Ledger(lab.folder / "ledger")
        self.running = {}  # by the names of host and program
        self.ports, self.customers = {}, {}  # by the name of a gateway's host
        self.places = {}
        lab.add_bridge("br")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for name in self.hosts:
            self.kill_programs(name)

    def place_of(self, name):
        """The namespace, with an address on the shop's LAN."""
        if name not in self.places:
            self.places[name] = self.lab.add_place(name, "br", f"10.80.0.{len(self.places) + 1}/24")
        return self.places[name]

    def names_of(self, kind):
        return [name for name in self.hosts if kind_of(name) == kind]

    def add(self, host):
        self.hosts[host.name] = host
        host.folder.chmod(0o711)
        (host.folder / "conf.d").mkdir(0o700)
        (host.folder / "conf.d/group.toml").write_text(f'[api]\ngroup = "{GROUP}"\n')

    def configure(self, name):
        """The routed topic and the local rights."""
        (self.hosts[name].folder / "conf.d/shop.toml").write_text(SETTINGS)

    def hearsay(self, name, *words, input=""):
        """What the command prints for root on that host."""
        done = subprocess.run(self.hosts[name].command_line(*words), input=input, capture_output=True, text=True,
                              timeout=60 * SLACK + self.workload.longest_job)
        assert done.returncode == 0, f"{name}: hearsay {' '.join(map(str, words))}: {done.stderr}"
        return done.stdout

    def join(self, name, token):
        (path := self.hosts[name].folder / "token").write_text(token)
        self.hearsay(name, "network", "join", "--token-file", path)

    def create_network(self):
        """Only gateways may place orders, and only the hosts of workers may have a part in shipping them."""
        self.lab.start_all()
        token = self.hearsay("admin", "network", "create", "shop")
        self.hearsay("admin", "network", "keeper", "export")
        for name in NAMES[1:]:
            self.join(name, token)
        self.await_members()
        # A daemon of 0.6.0, on which the upgrades begin, takes one host in each request.
        roles = [("role", role, name) for role, names in (("web", GATEWAYS), ("app", APPS)) for name in names]
        for words in (*roles, ("allow", "orders/*", "web"), ("allow", "price", "web"),
                      ("allow", "hearsay/queue/shipping", "app"), ("allow", "hearsay/group/shipping", "app")):
            self.hearsay("admin", "network", *words)
        eventually(lambda: all("hearsay/group/shipping" in self.hearsay(name, "network", "rules") for name in NAMES),
                   "all hosts to know the rules")

    def create_queue(self):
        self.hearsay("app1", "queue", "create", "shipping", "orders/*")
        if self.workload.has_transfers:
            self.hearsay("app2", "queue", "create", "transfers", "transfers/*", "--keyed")
        count = 1 + self.workload.has_transfers
        eventually(lambda: all(len(host.ask(op="queues")["queues"]) == count for host in self.hosts.values()),
                   "all hosts to know the queues")

    def await_members(self):
        eventually(lambda: all(list(host.states().values()).count("alive") == len(self.hosts)
                               for host in self.hosts.values()), "all hosts to know all", 30)

    def await_copies(self, name):
        """Stricter than the manual's `wait --copies`, and known to the last release."""
        host = self.hosts[name]
        if not becomes_true(lambda: host.command("check", "--copies").returncode == 0 or time.sleep(0.5), 60 * SLACK):
            raise AssertionError(f"{name}: {host.command('check', '--copies').stdout}")

    def restart_daemon(self, name):
        self.stop_daemon(name)
        start_hosts([self.hosts[name]])

    def stop_daemon(self, name):
        assert self.hosts[name].stop(STOP_TIME) == 0, f"{name} did not stop cleanly"

    def queue(self, name=None, queue="shipping"):
        queues = self.hosts[name or self.names_of("admin")[0]].ask(op="queues")["queues"]
        return {each["name"]: each for each in queues}[queue]

    def holders(self, queue="shipping"):
        """Those that work."""
        return sorted(holder["label"] for holder in self.queue(queue=queue)["holders"] if holder["state"] == "ok")

    # ---- programs

    def programs_of(self, name):
        """In the order in which they start."""
        transfers = TRANSFER_PROGRAMS.get(kind_of(name), []) if self.workload.has_transfers else []
        return [*PROGRAMS[kind_of(name)], *transfers, *["watcher"] * self.workload.has_order_and_values, "logger"]

    def open(self, version):
        """Starts all programs, those that read before those that publish."""
        for name in NAMES:
            self.start_programs(name, version)

    def start_programs(self, name, version):
        for program in self.programs_of(name):
            self.start_program(name, program, version)

    def start_program(self, name, program, version, command=None):
        host = self.hosts[name]
        command = command or version.command(program, name, self.ledger, self.workload)
        with (host.folder / f"{program}.log").open("ab") as log:
            process = self.running[name, program] = self.lab.start_program(
                host.namespace, *as_user(ACCOUNTS[program][0]), *command,
                env={**os.environ, "HEARSAY_SOCKET": str(host.socket)}, cwd="/", stdout=subprocess.PIPE, stderr=log)
        with process.stdout:
            is_ready = select.select([process.stdout], [], [], PATIENCE * SLACK)[0]
            line = process.stdout.readline().decode() if is_ready else ""
        assert line, f"{program} has not started on {name}: {(host.folder / f'{program}.log').read_text()[-2000:]}"
        if program == "gateway":
            self.ports[name] = int(line.split(":")[-1].split("/")[0])
            self.send_customers(name)

    def send_customers(self, name):
        self.customers[name] = Customers(self.lab, self.hosts[name], self.ports[name], self.ledger.orders,
                                         self.workload)

    def stop_program(self, name, program):
        """As a deployment does. The gateway does not drain by itself, so its customers are sent away first."""
        if program == "gateway":
            self.customers.pop(name).stop()
        self.end_process(self.running.pop((name, program)), name, program)

    def end_process(self, process, name, program):
        process.terminate()
        code = process.wait(PATIENCE * SLACK + self.workload.longest_job)
        assert code == 0 or program == "gateway", f"{program} on {name} ended with {code}"

    def stop_programs(self, name, programs=None):
        """Those that run."""
        for program in reversed(programs or self.programs_of(name)):
            if (name, program) in self.running:
                self.stop_program(name, program)

    def drain(self, name):
        """Its responder and its worker are then killed, so they cannot finish anything by themselves. Returns how long
        the drain took."""
        began = time.monotonic()
        self.hearsay(name, "drain", "--timeout", f"{40 + self.workload.longest_job:.0f}s")
        seconds = time.monotonic() - began
        self.kill_programs(name, PROGRAMS["app"])
        return seconds

    def kill_programs(self, name, programs=ACCOUNTS):
        for program in programs:
            if process := self.running.pop((name, program), None):
                process.kill()
                process.wait()
        if name in self.customers and "gateway" in programs:
            self.customers.pop(name).stop()

    @contextlib.contextmanager
    def closed(self, name):
        """The value that the host holds is rightly deleted within, and until all watchers can have it again."""
        with self.ledger.absence(f"open/{name}"):
            yield
            eventually(lambda: all(host.call("get", keys=[f"open/{name}"])["values"] for host in self.hosts.values()),
                       f"all hosts to have the value of {name}")
            time.sleep(WATCHER_LAG * SLACK)

    def crashes(self):
        """A sentence for each daemon and program that has ended by itself."""
        processes = {**self.running, **{(name, "hearsayd"): host.process for name, host in self.hosts.items()}}
        return [f"{program} on {name} ended with {process.returncode}"
                for (name, program), process in processes.items() if process.poll() is not None]
