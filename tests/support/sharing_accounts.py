"""Hosts whose hearsay-files runs as _hearsay-files, with the rights that the daemon gives that account.

Accounts come from a private /etc/passwd and /etc/group in a mount namespace of this process.
"""
import contextlib
import ctypes
import json
import os
import subprocess
import tempfile

from support import machine
from support.sharing import FileHost
from support.waiting import PATIENCE, eventually

CLONE_NEWNS = 0x20000
USERS = {"_hearsay-files": 61001, "ann": 61002, "bob": 61003}
HEARSAY, SECRETS, OTHERS = 61100, 61101, 61102  # groups
TOPIC = "hearsay/files"


def use_private_accounts():
    """For machine.main()."""
    machine.require(machine.OTHER_USERS, machine.NAMESPACES)
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    added = {"passwd": [f"{name}:x:{uid}:{HEARSAY}::/:/bin/false" for name, uid in USERS.items()],
             "group": [f"hearsay:x:{HEARSAY}:", f"secrets:x:{SECRETS}:_hearsay-files,ann", f"others:x:{OTHERS}:bob"]}
    for name, lines in added.items():
        with tempfile.NamedTemporaryFile("w") as file:
            file.write("\n".join(["root:x:0:0::/root:/bin/sh" if name == "passwd" else "root:x:0:", *lines, ""]))
            file.flush()
            os.chmod(file.name, 0o644)
            subprocess.run(["mount", "--bind", file.name, f"/etc/{name}"], check=True)


def as_user(name):
    return ["setpriv", f"--reuid={USERS[name]}", f"--regid={HEARSAY}", "--init-groups"]


class Host(FileHost):
    def __init__(self, daemon):
        super().__init__(daemon)
        self.key = daemon.call("key")["node"]
        self.folder.mkdir()
        os.chown(self.folder, USERS["_hearsay-files"], HEARSAY)
        self.configure()

    def start(self):
        os.chmod(self.daemon.folder / "api", 0o666)
        super().start(*as_user("_hearsay-files"))

    def run_as(self, user, *words):
        return subprocess.run([*as_user(user), *self.daemon.command_line(*words)], stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=5 * PATIENCE, check=False)

    def desk_as(self, user, request):
        """The first reply to a request that the command would not make."""
        script = ("import socket, struct, sys; line = socket.socket(socket.AF_UNIX); line.connect(sys.argv[1]);"
                  "line.sendall(struct.pack('<I', len(sys.argv[2])) + sys.argv[2].encode());"
                  "file = line.makefile('rb'); print(file.read(struct.unpack('<I', file.read(4))[0]).decode())")
        return json.loads(subprocess.run(
            [*as_user(user), "/usr/bin/python3", "-c", script, self.folder / ".hearsay/socket", json.dumps(request)],
            capture_output=True, timeout=PATIENCE, check=True).stdout)

    def configure_api(self, text):
        (self.daemon.folder / "conf.d/api.toml").write_text("[api]\n" + text)
        self.daemon.call("reload")
        os.chmod(self.daemon.folder / "api", 0o666)

    def record(self, name):
        records = [json.loads(path.read_text()) for path in self.folder.glob(".hearsay/shares/*/record")]
        return max((each for each in records if each["name"] == name), key=lambda each: each["offer"]["version"])

    def ask(self, other, about, op="ask"):
        with self.daemon.api() as api:
            api.call(op, json.dumps(about).encode(), topic=TOPIC, to=[other.key])
            return json.loads(api.next_event("answer")[1])

    def places_with(self, marker):
        """Which of this host's files, file names and replies have the marker."""
        found = {"replies": json.dumps([self.daemon.call("kept", payloads=True), self.daemon.call("status"),
                                        self.listed()]).encode()}
        for path in self.daemon.folder.rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                found[str(path.relative_to(self.daemon.folder))] = path.read_bytes() if path.is_file() else b""
        return {place.split("/")[0] for place, data in found.items() if marker in place or marker.encode() in data}


def start_hosts(case, *names):
    os.chmod(case.folder, 0o755)
    hosts = [Host(daemon) for daemon in case.network_of(*names)]
    for host in hosts:
        case.addCleanup(host.kill)
        host.start()
    for host in hosts:
        eventually(lambda: len(host.daemon.call("get", keys=[TOPIC])["values"]) == len(hosts), "all services")
    return hosts
