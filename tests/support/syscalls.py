"""Watches running programs with strace, slows or fails their syncs, and says what is not yet on disk."""
import os
import pathlib
import re
import shutil
import subprocess
import unittest

from support.waiting import PATIENCE, eventually

SYNCS = "fsync,fdatasync,syncfs"
CHANGES = "write,pwrite64,writev,pwritev,ftruncate,openat,?mkdir,mkdirat,?rename,?renameat,renameat2,?unlink,unlinkat"
CALL = re.compile(r"(\d+) +([\d.]+) (\w+)\((.*)\) += (.*)")
# A path: as text, behind a descriptor, or both.
PATH = re.compile(r'(?:\w+<([^>]*)>, )?"([^"]*)"')


def strace_words(log, inject):
    if not shutil.which("strace"):
        raise unittest.SkipTest("strace is not installed")
    # With -z a call is printed when it has succeeded, and before the program learns of that.
    return ["strace", "-fyz", "-qq", "-ttt", "-s0", "-o", str(log), "-e", "signal=none",
            "-e", f"trace={SYNCS},{CHANGES}", "-e", f"inject={SYNCS}:{inject}"]


def is_traced(pid):
    threads = pathlib.Path(f"/proc/{pid}/task").glob("*/status")
    try:
        return not any("TracerPid:\t0\n" in thread.read_text() for thread in threads)
    except OSError:  # a thread has ended
        return False


class Disk:
    """What a power cut may take, by the calls in a log of strace. It assumes no more than POSIX promises."""

    def __init__(self, log):
        self.log, self.offset = pathlib.Path(log), 0
        self.data, self.entries = {}, {}  # path: when it was changed, if that has not been synced
        self.changed = set()
        self.saved = set()  # those of them that have been safe since; they may have changed again
        self.syncs = []  # (thread, path)
        self.synced_until = {}  # path: when its latest finished sync began

    def read(self):
        text = self.log.read_bytes()[self.offset:]
        text = text[:text.rfind(b"\n") + 1]
        self.offset += len(text)
        for call in filter(None, map(CALL.match, text.decode().splitlines())):
            self.take(int(call[1]), float(call[2]), call[3], call[4])
        return self

    def take(self, thread, began, name, arguments):
        paths = [os.path.normpath(os.path.join(*parts)) for parts in PATH.findall(arguments)]
        opened = "".join(re.findall(r"^\d+<([^>]*)>", arguments))
        if name in SYNCS.split(","):
            self.syncs.append((thread, opened))
            self.synced_until[opened] = began
            for dirty, owner in ((self.data, str), (self.entries, os.path.dirname)):
                for path, when in list(dirty.items()):
                    if when <= began and (name == "syncfs" or owner(path) == opened):
                        del dirty[path]
            self.saved.update(filter(self.is_safe, self.changed))
        elif "write" in name or name == "ftruncate":
            self.data[opened] = began
            self.changed.add(opened)
        elif name != "openat" or "O_CREAT" in arguments:
            self.entries[paths[0]] = began
            unsynced = self.data.pop(paths[0], None) if name != "openat" else None
            if name.startswith("rename") and unsynced:
                self.data[paths[-1]] = unsynced
            self.entries[paths[-1]] = began
            self.changed.update(paths)

    def forget_changes(self):
        self.read()
        self.changed, self.saved = set(), set()

    def is_safe(self, path):
        """Its content, its name and the names of all folders above it."""
        path = pathlib.Path(path)
        return str(path) not in self.data and not any(str(each) in self.entries for each in (path, *path.parents))


class Trace(Disk):
    """Attached to those processes for as long as its `with` lasts. `inject` is as in strace(1)."""

    def __init__(self, log, processes, inject):
        super().__init__(log)
        pids = [process.pid for process in processes]
        self.strace = subprocess.Popen([*strace_words(log, inject), *(f"-p{pid}" for pid in pids)],
                                       stderr=subprocess.PIPE, text=True)
        eventually(lambda: self.strace.poll() is not None or all(map(is_traced, pids)), "strace to attach")
        if self.strace.poll() is not None:
            raise unittest.SkipTest(self.strace.communicate()[1].strip())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.strace.terminate()
        self.strace.communicate(timeout=PATIENCE)
