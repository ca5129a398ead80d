"""A program built without sanitizers can use a library built with them only if their runtime is loaded first."""
import os
import re
import subprocess
import sys

from support.host import BUILD


def preload():
    """The environment for that; empty in other builds."""
    library = os.environ.get("HEARSAY_LIBRARY", BUILD / "client/libhearsay.so")
    linked = subprocess.check_output(["ldd", library], text=True)
    runtime = re.search(r"=> (\S+/lib[at]san\S+)", linked)
    # The runtime looks for the C++ library's functions when it starts.
    return {"LD_PRELOAD": f"{runtime[1]} libstdc++.so.6"} if runtime else {}


def load_into_python():
    """Starts this script again if needed. Its children get the original environment."""
    no_leak_check = ":detect_leaks=0"  # Python does not free everything at its exit
    options = os.environ.get("ASAN_OPTIONS", "")
    if os.environ.pop("HEARSAY_PRELOADED", None):
        del os.environ["LD_PRELOAD"]
        os.environ["ASAN_OPTIONS"] = options.removesuffix(no_leak_check)
    elif needed := preload():
        os.execve(sys.executable, sys.orig_argv,
                  {**os.environ, **needed, "HEARSAY_PRELOADED": "1", "ASAN_OPTIONS": options + no_leak_check})
