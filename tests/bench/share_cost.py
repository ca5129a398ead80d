"""The part of `share` that needs two hosts and no limit on bandwidth: the bytes of an update, and the CPU time of a
transfer, each beside rsync to its daemon, without encryption or compression.

Bytes are those of both directions on the link, headers included. CPU time is that of both hosts: the command and the
two services, or all rsync processes. It is the median of three alternating runs, on disk, from a cached original.
HEARSAY_BENCH_CPU_MB sets their size (1000)."""
import os
import pathlib
import random
import resource
import shutil
import statistics

from load import times
from support.file_hosts import FileHosts
from support.lab import Lab, end_on_signals
from support.lab import run as run_program
from support.waiting import eventually

TREE_SIZE = 20 * 10**6
SMALL_FILE = 5000
CPU_SIZE = times("CPU_MB", 1000) * 10**6
PATIENCE = 600


def write_small_files(top):
    files = [top / "assets" / f"part{number // 100:02}" / f"file{number:04}.dat"
             for number in range(TREE_SIZE // SMALL_FILE)]
    for file in files:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(os.urandom(SMALL_FILE))
    return files


# Each of these writes the first version, yields, and makes the second.

def rename_a_subdirectory(top):
    write_small_files(top)
    yield
    (top / "assets").rename(top / "static")


def insert_one_byte(top):
    data = os.urandom(TREE_SIZE)
    (top / "image").write_bytes(data)
    yield
    (top / "image").write_bytes(data[:1000] + b"x" + data[1000:])


def rewrite_a_twentieth_of_the_files(top):
    files = write_small_files(top)
    yield
    for file in random.Random(1).sample(files, len(files) // 20):
        file.write_bytes(os.urandom(SMALL_FILE + 1))


EDITS = [rename_a_subdirectory, insert_one_byte, rewrite_a_twentieth_of_the_files]


class Pair:
    """Host 0 sends to host 1, by either tool."""

    def __init__(self, lan):
        self.lan = lan
        self.targets = {"hearsay": lan.folder(1), "rsync": lan.disk / "rsync"}
        self.targets["rsync"].mkdir()
        config = lan.disk / "rsyncd.conf"
        config.write_text(f"reverse lookup = no\n[in]\npath = {self.targets['rsync']}\nread only = no\nuid = 0\n")
        self.servers = {"hearsay": list(lan.services.values())}
        if shutil.which("rsync"):
            self.servers["rsync"] = [lan.spawn(1, "rsync", "--daemon", "--no-detach", f"--config={config}",
                                               "--log-file=/dev/null")]
            eventually(lambda: ":873 " in run_program(*lan.hosts[1].inside(["ss", "-lnt"])), "rsync's port", 30)

    def send(self, tool, original):
        lan = self.lan
        process = lan.share(original) if tool == "hearsay" else lan.spawn(
            0, "rsync", "-a", "--delete", original, f"{lan.address(1)}::in/")
        if process.wait(PATIENCE) != 0:
            raise RuntimeError(f"{tool} has ended with {process.returncode}")

    def check(self, tool, original):
        run_program("diff", "-rq", original, self.targets[tool] / original.name, timeout=PATIENCE)

    def bytes_on_link(self):
        return self.lan.bytes_on_cable(0) + self.lan.bytes_on_cable(1)

    def cpu_seconds(self, tool):
        """Of the commands that have ended, and of that tool's servers with their children."""
        servers = [pathlib.Path(f"/proc/{server.pid}") for server in self.servers[tool]]
        eventually(lambda: not any((server / "task" / server.name / "children").read_text() for server in servers),
                   "the server's children to end")
        ticks = sum(int(field) for server in servers for field in (server / "stat").read_text().split()[13:17])
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return ticks / os.sysconf("SC_CLK_TCK") + commands.ru_utime + commands.ru_stime


def measure_update(pair, edit):
    top = pair.lan.disk / edit.__name__
    top.mkdir()
    steps = edit(top)
    next(steps)
    for tool in pair.servers:
        pair.send(tool, top)
    next(steps, None)
    for tool in pair.servers:
        before = pair.bytes_on_link()
        pair.send(tool, top)
        yield {"system": f"{tool}, {edit.__name__.replace('_', ' ')}",
               "mb_sent": (pair.bytes_on_link() - before) / 1e6}
        pair.check(tool, top)


def measure_cpu(pair):
    seconds = {tool: [] for tool in pair.servers}
    for number in range(3):
        file = pair.lan.original(f"large{number}", CPU_SIZE)
        for tool, runs in seconds.items():
            before = pair.cpu_seconds(tool)
            pair.send(tool, file)
            runs.append(pair.cpu_seconds(tool) - before)
            pair.check(tool, file)
        for folder in (pair.lan.disk, pair.lan.folder(0), *pair.targets.values()):
            (folder / file.name).unlink(missing_ok=True)
    for tool, runs in seconds.items():
        yield {"system": f"{tool}, one large file", "cpu_s_per_gb": statistics.median(runs) / CPU_SIZE * 1e9,
               "memory_mb": pair.lan.memory_mb() if tool == "hearsay" else None}


def run():
    lab = Lab()
    lab.prefix += "c"  # beside the lab of the other part, whose hosts have the same names
    with lab, FileHosts(lab, 2) as lan:
        pair = Pair(lan)
        rows = [row for edit in EDITS for row in measure_update(pair, edit)] + list(measure_cpu(pair))
    end_on_signals()  # which a lab turns off as it closes
    return [{"name": "share", "nodes": 2, **row} for row in rows]


def targets(rows):
    for row in rows:
        if not row["system"].startswith("hearsay"):
            continue
        if "mb_sent" in row:
            yield f"{row['system']}: at most 2 MB: {row['mb_sent']:.2f}", row["mb_sent"] <= 2
        if "cpu_s_per_gb" in row:
            yield f"at most 4 CPU seconds per GB: {row['cpu_s_per_gb']:.1f}", row["cpu_s_per_gb"] <= 4
            yield f"below 32 MB, updates included: {row['memory_mb']:.1f}", row["memory_mb"] < 32
