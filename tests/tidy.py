#!/usr/bin/env python3
"""Fails when a source file breaks a rule that a reviewer should not have to check.

The rules: one-way includes, third-party headers only in the folder that owns them, nothing in
the protocol core that reads a clock, makes a thread or throws, and the methods of a class in one
file.
"""
import collections
import pathlib
import re
import sys

# A room (a folder with all below it that is no room of its own) may include itself and what is
# listed here, nothing else. docs/ARCHITECTURE.md says what each is for.
LIBRARIES = {"base", "crypto", "wire", "config", "config/text", "config/settings"}
GOSSIP = "daemon/gossip/"


def parts(names):
    return LIBRARIES | {GOSSIP + name for name in names.split()}


def rooms(names):
    return LIBRARIES | {"os"} | {"daemon/" + name for name in names.split()}


MAY_INCLUDE = {
    "base": set(),
    "crypto": {"base"},
    "wire": {"base", "crypto"},
    "wire/protobuf": {"base", "crypto", "wire"},
    "config/settings": {"base", "crypto"},
    "config/text": {"base", "crypto", "config/settings"},
    "config": {"base", "crypto", "config/text", "config/settings"},
    "daemon/gossip/told": LIBRARIES,
    "daemon/gossip/core": parts("told"),
    "daemon/gossip/store": parts("told core"),
    "daemon/gossip/neighbour": parts("told core store"),
    "daemon/gossip/statements": parts("told core store neighbour"),
    "daemon/gossip/messages": parts("told core store neighbour statements"),
    "daemon/gossip/overlay": parts("told core neighbour statements"),
    "daemon/gossip/engine": parts("told core store neighbour statements messages overlay"),
    "os": LIBRARIES,
    "daemon/loop": rooms(""),
    "daemon/state": rooms("loop"),
    "daemon/net/udp": rooms("loop"),
    "daemon/net": rooms("net/udp loop gossip/told"),
    "daemon/node": rooms("net net/udp state loop gossip/engine gossip/told"),
    "daemon/api/lines": rooms("gossip/told"),
    "daemon/api/answers": rooms("api/lines node gossip/told"),
    "daemon/api/questions": rooms("api/answers api/lines node gossip/told"),
    "daemon/api": rooms("api/answers api/lines api/questions node loop state gossip/told"),
    "daemon": rooms("api node loop"),
    "addons/files/local": {"base", "daemon/loop"},  # of that file_descriptor.h alone
    "addons/files/store": {"base", "cli/shared", "addons/files/local"},
    "addons/files/transfer": {"base", "config/text", "addons/files/local", "addons/files/store"},
    "addons/files": {"base", "client", "cli/shared", "config", "config/text", "config/settings",
              "addons/files/local", "addons/files/store", "addons/files/transfer"},
    "client": {"base", "config"},  # of config the version alone
    "addons/services/view": {"base", "client", "config", "config/text"},
    "addons/services/process": set(),
    "addons/services/names": set(),
    "addons/duties": {"config/text", "addons/services/process", "addons/services/view"},
    "addons/services/checker": {"config", "config/text", "addons/services/names", "addons/services/process", "addons/services/view"},
    "addons/services/dns": {"base", "config", "config/text", "addons/services/names"},
    "platform/metrics": {"base"},
    "cli/shared": {"base", "client", "config", "config/text", "config/settings", "addons/files/local"},
    "cli/doctor": {"base", "cli/shared", "config/text", "config/settings"},
    "cli/exec": {"base", "client", "cli/shared"},
    "cli": {"base", "client", "addons/files/local", "cli/doctor", "cli/exec",
                       "cli/shared", "platform/metrics", "config", "config/text",
                       "config/settings"},
    "addons/handlers": {"base", "client", "cli/exec", "cli/shared", "config",
                 "config/text", "config/settings"},
    "addons/web": {"base", "client", "platform/metrics", "config", "config/text"},
}
for user in ("cli", "cli/exec", "addons/handlers", "addons/web"):
    MAY_INCLUDE[user] |= {"addons/duties", "addons/services/process", "addons/services/view"}
for user in MAY_INCLUDE:
    if user.startswith(("addons", "cli")):
        MAY_INCLUDE[user] |= {"base", "config/text", "os"}
# Third-party headers, and the only folders allowed to see each.
OWNERS = {
    "uv.h": {"daemon/loop", "daemon/node"},
    "sodium": {"crypto"},
    "openssl/": {"addons/files/store", "addons/files/transfer"},
    "utf8proc.h": {"addons/files/store"},
    "flatbuffers/": {"wire"},
    "google/protobuf/": {"wire/protobuf"},
    "toml++/": {"config"},
    "nlohmann/": {"daemon/api/lines", "cli/shared", "platform/metrics", "addons/web"},
    "microhttpd.h": {"addons/web"},
    "curl/": {"addons/services/checker"},
    "ldns/": {"addons/services/dns"},
    "CLI/": {"cli", "cli/exec", "cli/shared"},
}
BANNED_IN_CORE = re.compile(
    r"::now\(\)|random_device|\bthrow\b|\bgetenv\b|#include <sys/"
    r"|#include <(thread|mutex|atomic|fstream|iostream|random)>"
    r"|std::(thread|mutex|atomic)\b"
    # One owner each, but for records, which never change (docs/decisions/0014).
    r"|std::shared_ptr\b(?!<const (gossip::)?Record>)"
)
TESTS = "tests/"
COLUMNS_MAX = 100
METHOD = re.compile(r"^(?=\S)(?:[^(=/\n]*[ &*>])?((?:[A-Z]|hearsay_)\w*(?:::[A-Z]\w*)*)::~?\w+\(", re.MULTILINE)


def folder_of(path):
    matches = [folder for folder in MAY_INCLUDE if path.startswith(folder + "/")]
    return max(matches, key=len, default=None)


def problems_in(home, line):
    if len(line) > COLUMNS_MAX:
        yield f"longer than {COLUMNS_MAX} columns"
    if match := re.match(r'#include "([^"]+)"', line):
        target = folder_of(match[1])
        if home and target not in {None, home} | MAY_INCLUDE[home]:
            yield f"{home} may not include {target}"
        if home and match[1].startswith(TESTS):
            yield "only tests may include tests"
    if home and (match := re.match(r"#include <([^>]+)>", line)):
        owners = next((o for prefix, o in OWNERS.items() if match[1].startswith(prefix)), {home})
        if home not in owners:
            yield f"only {', '.join(sorted(owners))} may include <{match[1]}>"
    if home and home.startswith(GOSSIP) and BANNED_IN_CORE.search(line.split("//")[0]):
        yield f"not in the core: {line.strip()}"


def classes_in_pieces(paths: list[pathlib.Path]) -> list[str]:
    """A class that has outgrown its file has a second job: that is a class of its own."""
    homes = collections.defaultdict(set)
    for path in paths:
        for name in METHOD.findall(path.read_text()):
            homes[path.parent, name].add(path.name)
    return [f"{folder}: the methods of {name} stand in {' and '.join(sorted(files))}, not in one file"
            for (folder, name), files in sorted(homes.items()) if len(files) > 1]


def main():
    errors = []
    tops = sorted({folder.split("/")[0] for folder in MAY_INCLUDE} | {"tests"})
    for path in sorted(p for top in tops for p in pathlib.Path(top).rglob("*.[hc]*")):
        if path.suffix not in {".h", ".hpp", ".c", ".cc"}:
            continue
        lines = path.read_text().splitlines()
        home = folder_of(str(path))
        for number, line in enumerate(lines, 1):
            errors += [f"{path}:{number}: {p}" for p in problems_in(home, line)]
    errors += classes_in_pieces([path for top in tops if top != "tests"
                                 for path in pathlib.Path(top).rglob("*.cc")])
    print("\n".join(errors) or "tidy")
    return bool(errors)


if __name__ == "__main__":
    sys.exit(main())
