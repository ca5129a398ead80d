"""Hosts with hearsay-files beside their daemon, for the tests of `hearsay share`."""
import json
import os
import pathlib
import random
import re
import socket
import struct
import subprocess

from support.harness import Case
from support.host import BUILD
from support.waiting import PATIENCE, eventually

PIECE = 128 << 10
MIB = 1 << 20


def noise(size, seed=1):
    return random.Random(seed).randbytes(size)


def contents(top):
    """All that is to arrive of a file or folder."""
    if top.is_symlink():
        return "link", os.readlink(top)
    if top.is_dir():
        return {each.name: contents(each) for each in top.iterdir()}
    return bool(top.stat().st_mode & 0o100), top.read_bytes()


def overwrite(file, offset, data):
    with file.open("r+b") as opened:
        opened.seek(offset)
        opened.write(data)


class FileHost:
    def __init__(self, daemon):
        self.daemon = daemon
        self.name = daemon.name
        self.folder = daemon.folder / "files"
        self.service = None
        self.keys = {"folder": str(self.folder), "port": 0, "senders": ["*"]}

    def configure(self, **keys):
        self.write_config(**keys)
        self.daemon.call("reload")

    def write_config(self, **keys):
        self.keys.update(keys)
        (self.daemon.folder / "conf.d").mkdir(exist_ok=True)
        (self.daemon.folder / "conf.d/files.toml").write_text("[files]\n" + "".join(
            f"{key} = {json.dumps(value)}\n" for key, value in self.keys.items() if value is not None))

    def start(self, *wrapper):
        with (self.daemon.folder / "log").open("a") as log:
            self.service = subprocess.Popen(
                [*wrapper, BUILD / "files/hearsay-files", "--socket", self.daemon.folder / "api"], stderr=log)
        eventually(self.answers, f"hearsay-files on {self.name}")

    def answers(self):
        with self.daemon.api() as api:
            api.call("ask", b"", topic="hearsay/files", to=[self.name])
            return api.next_event("answer")[0]["status"] == "ok"

    def kill(self):
        if self.service:
            self.service.kill()
            self.service.wait(PATIENCE)

    def switch_off(self):
        self.kill()
        self.daemon.stop()

    def switch_on(self, neighbour):
        self.daemon.start().call("connect", address=neighbour.daemon.address())
        self.start()

    def run(self, *words, seconds=5 * PATIENCE):
        return subprocess.run(self.daemon.command_line(*words), stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=seconds, check=False)

    def do(self, *words, **options):
        done = self.run(*words, **options)
        assert done.returncode == 0, done
        return done.stdout

    def desk(self, *parcels):
        """The last reply of the service's own socket; cheaper than the command, for waiting."""
        with socket.socket(socket.AF_UNIX) as line:
            line.settimeout(PATIENCE)
            line.connect(str(self.folder / ".hearsay/socket"))
            line.sendall(b"".join(struct.pack("<I", len(parcel)) + parcel for parcel in parcels))
            with line.makefile("rb") as replies:
                while not (reply := json.loads(replies.read(struct.unpack("<I", replies.read(4))[0]))):
                    pass
        return reply

    def listed(self):
        return self.desk(b'{"op":"list"}')

    def sent(self):
        return self.listed()["bytes_sent"]

    def file(self, name):
        """The newest of that name."""
        return next((file for file in self.listed()["files"] if file["name"] == name), {})

    def wait_for(self, name, state="whole"):
        eventually(lambda: self.file(name).get("state") == state, f"{name} to be {state} on {self.name}", 2 * PATIENCE)

    def wait_for_bytes(self, name, count):
        eventually(lambda: self.file(name).get("bytes_here", 0) >= count, f"some of {name} on {self.name}")

    def names(self):
        return sorted(set(os.listdir(self.folder)) - {".hearsay"})

    def parts(self):
        return list(self.folder.glob(".hearsay/shares/*/part"))

    def memory_mb(self):
        """The most that it has ever had."""
        return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{self.service.pid}/status").read_text())[1]) / 1000


class SharingCase(Case):
    def hosts(self, **keys_by_name):
        """Each with its keys of [files]; None: its service is not started."""
        self.file_hosts = [FileHost(daemon) for daemon in self.network_of(*keys_by_name)]
        for host, keys in zip(self.file_hosts, keys_by_name.values()):
            host.configure(**keys or {})
            if keys is not None:
                host.start()
        return self.file_hosts

    def tearDown(self):
        for host in getattr(self, "file_hosts", []):
            host.kill()
        super().tearDown()

    def original(self, name, data=b""):
        file = pathlib.Path(self.folder, "originals", name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(data)
        return file

    def assert_has(self, host, original, name=None):
        self.assertTrue(contents(host.folder / (name or original.name)) == contents(original), host.name)

    def assert_refused(self, done, words, code=1):
        reason = done.stderr.partition("hearsay: to allow it, run on ")[0]
        self.assertEqual((done.returncode, len(reason.splitlines())), (code, 1), done)
        self.assertIn(words, done.stderr)
