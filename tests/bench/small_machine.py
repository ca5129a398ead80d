"""small_machine: what a host like a Raspberry Pi needs: instructions, memory, writes to its card.

Half an hour, as the disk is watched for longer than values take to be renewed; needs root. ARM is counted
for each hearsay-VERSION-ARCH.tar.gz that lies in build/ or up to two folders below."""
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import time

from support import harness
from support.handlers import Handlers
from support.host import BUILD, ROOT
from support.sharing import FileHost
from support.waiting import eventually

HEARSAYD = BUILD / "daemon/hearsayd"
RATE, COUNTED_SECONDS, NEIGHBOURS = 50, 6, 8
IDLE_SECONDS = 26 * 60
GOALS = {"million_instructions_a_second": 100, "peak_mb": 256, "kb_written_a_day": 1000}


@contextlib.contextmanager
def hosts():
    harness.HEARSAYD = HEARSAYD
    case = harness.Case()
    case.setUp()
    try:
        yield case
    finally:
        for daemon in case.daemons:
            daemon.stop(9)
        case.doCleanups()
        subprocess.run(["rm", "-rf", case.folder], check=True)


def join(small, others):
    small.call("network.join", token=others[0].call("network.token")["token"],
               seeds=[other.address() for other in others])
    eventually(lambda: len(harness.alive(small)) == len(others) + 1, "all to meet")


def by_callgrind(folder):
    """The words that start the daemon, and a function that says how many instructions it has done."""
    def count(pid):
        subprocess.run(["callgrind_control", "--dump", str(pid)], check=True, capture_output=True)
        return sum(int(re.search(r"^summary: (\d+)", part.read_text(), re.M)[1]) for part in folder.glob("counts.*"))
    return ["valgrind", "-q", "--tool=callgrind", f"--callgrind-out-file={folder}/counts", HEARSAYD], count


def by_qemu(folder, qemu, processor, program):
    version = int(re.search(r"version (\d+)", subprocess.check_output([qemu, "--version"], text=True))[1])
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", f"-DPLUGIN_VERSION={1 if version < 9 else 2}",
                    "-o", folder / "count.so", ROOT / "tests/bench/count_instructions.c"], check=True)
    (folder / "count").write_bytes(bytes(8))
    return (["env", f"INSTRUCTIONS_FILE={folder}/count", qemu, "-cpu", processor, "-plugin", folder / "count.so",
             *program], lambda _: int.from_bytes((folder / "count").read_bytes(), sys.byteorder))


def unpacked(archive, folder):
    subprocess.run(["tar", "-xzf", archive, "-C", folder, "--strip-components=1"], check=True)
    return [folder / "lib/hearsayd", "--library-path", folder / "lib", folder / "libexec/hearsayd"]


def counters():
    yield "this processor", by_callgrind
    if os.uname().machine == "x86_64":
        yield "amd64 without AES, SSSE3, AVX", lambda at: by_qemu(at, "qemu-x86_64", "qemu64", [HEARSAYD])
    for arch, qemu, processor in (("arm64", "qemu-aarch64", "cortex-a53"), ("armhf", "qemu-arm", "cortex-a7")):
        found = [file for depth in range(3) for file in ROOT.glob(f"build/{'*/' * depth}hearsay-*-{arch}.tar.gz")]
        if found:
            yield arch, lambda at: by_qemu(at, qemu, processor, unpacked(found[0], at))


def instructions(counter):
    """Outside the kernel. Its neighbours publish in turn, each message under a signature of its own."""
    with hosts() as case:
        others = case.network_of(*(f"n{number}" for number in range(NEIGHBOURS)))
        small = case.daemon("small")
        words, count = counter(small.folder)
        small.process = subprocess.Popen([*words, "--config", small.config_file], stderr=subprocess.DEVNULL)
        eventually(small.answers, "the counted daemon", 120)
        join(small, others)
        with small.api() as subscriber:
            subscriber.call("subscribe", topics=["t"])
            for seconds in (3, COUNTED_SECONDS):  # in the first the trees take shape
                before, began = count(small.process.pid), time.monotonic()
                for number in range(RATE * seconds):
                    time.sleep(max(0, began + number / RATE - time.monotonic()))
                    others[number % NEIGHBOURS].call("publish", bytes(100), topic="t")
                for _ in range(RATE * seconds):
                    subscriber.next_event("message")
            return {"million_instructions_a_second": (count(small.process.pid) - before) / COUNTED_SECONDS / 1e6,
                    "neighbours": small.call("status")["links"]}


def memory():
    """More passes through than the machine has, and eight subscribers read nothing."""
    with hosts() as case, contextlib.ExitStack() as stack:
        small, other = case.network_of("small", "other")
        subscribers = [stack.enter_context(small.api()) for _ in range(9)]
        for subscriber in subscribers:
            subscriber.call("subscribe", topics=["t"])
        for _ in range(600):
            other.call("publish", os.urandom(1 << 20), topic="t")
            subscribers[0].next_event("message")
        status = pathlib.Path(f"/proc/{small.process.pid}/status").read_text()
        return {"peak_mb": int(re.search(r"VmHWM:\s*(\d+)", status)[1]) / 1024}


def writes(seconds=IDLE_SECONDS):
    """Sectors that reach an ext4 of its own, journal and logs included. The host has three values that were set at
    different times, a kept message, a handler and hearsay-files."""
    with hosts() as case:
        others = case.network_of("a", "b")
        small, card = case.daemon("small"), f"{case.folder}/card"
        subprocess.run(["mkfs.ext4", "-q", "-b4096", "-Elazy_itable_init=0,lazy_journal_init=0", card, "64M"],
                       check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop,noatime", card, small.folder], check=True)
        case.addCleanup(subprocess.run, ["umount", "--lazy", small.folder])
        device = small.folder.stat().st_dev

        def written():
            subprocess.run(["sync", "--file-system", small.folder], check=True)
            figures = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text()
            return 512 * int(figures.split()[6])

        small.write_config()
        join(small.start(), others)
        handlers, files = Handlers(small), FileHost(small)
        handlers.write("note", "true")
        case.addCleanup(handlers.start().process.kill)
        files.configure()
        case.addCleanup(files.kill)
        files.start()
        others[0].call("publish", b"x", topic="t", lifetime=86400)
        for key in "abc":
            small.call("set", key=key, value="1")
            time.sleep(30)  # by the last, all that the start has caused is saved
        before = written()
        time.sleep(seconds)
        if len(harness.alive(small)) != 3 or handlers.is_over() or before == 0:
            raise RuntimeError("the idle host has not stayed at work")
        return {"kb_written_a_day": (written() - before) / 1000 * 86400 / seconds}


def run(_lab, _namespace):
    rows = [{"case": name, **instructions(counter)} for name, counter in counters()]
    rows += [{"case": "600 MiB pass", **memory()}, {"case": "idle", **writes()}]
    return [{"name": "small_machine", "system": "hearsay", **row} for row in rows]


def targets(rows):
    for row in rows:
        for key in GOALS.keys() & row.keys():
            yield f"{row['case']}: {key.replace('_', ' ')} at most {GOALS[key]}: {row[key]:.0f}", row[key] <= GOALS[key]
