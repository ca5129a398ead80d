#!/usr/bin/env python3
"""Fails when a source file breaks a rule that a reviewer should not have to check.

The rules: one-way includes, third-party headers only in the folder that owns them, nothing in
the protocol core that reads a clock, makes a thread or throws, and the methods of a class in one
file.
"""
import collections
import graphlib
import pathlib
import re
import sys

# A room (a folder with all below it that is no room of its own) may include itself and what is
# listed here, nothing else. docs/internals/ARCHITECTURE.md says what each is for.
LIBRARIES = {"base", "crypto", "wire", "config", "config/text", "config/settings"}
SHARED = {"base", "api", "config", "config/text", "config/settings", "os", "client", "platform"}
GOSSIP = "daemon/gossip/"
MESSAGING = "daemon/messaging/"


def parts(names):
    return LIBRARIES | {GOSSIP + name for name in names.split()}


def statements(names: str) -> set[str]:
    return parts("types core store neighbour statements") | {f"{GOSSIP}statements/{name}" for name in names.split()}


def messages(names: str) -> set[str]:
    below = statements("membership access values durable sync") | parts("direct")
    return below | {f"{GOSSIP}messages/{name}" for name in names.split()}


def rooms(names):
    return LIBRARIES | {"api", "os"} | {"daemon/" + name for name in names.split()}


def messaging(names):
    return parts("types") | {"api"} | {MESSAGING + name for name in names.split()}


def with_messaging(names):
    return rooms(names) | messaging("port hosts durable groups queues requests") | {"daemon/messaging"}


def connection_part(names):
    return with_messaging("api/access api/answers api/lines api/output node " + names)


def above(names):
    return SHARED | set(names.split())


MAY_INCLUDE = {
    "base": set(),
    "api": {"base"},
    "crypto": {"base"},
    "wire": {"base", "crypto"},
    "wire/protobuf": {"base", "crypto", "wire"},
    "config/settings": {"base", "api", "crypto"},
    "config/text": {"base", "crypto", "config/settings"},
    "config": {"base", "api", "crypto", "config/text", "config/settings"},
    "daemon/gossip/types": LIBRARIES,
    "daemon/gossip/core": parts("types"),
    "daemon/gossip/store": parts("types core"),
    "daemon/gossip/neighbour": parts("types core store"),
    "daemon/gossip/direct": parts("types core store neighbour"),
    "daemon/gossip/statements": parts("types core store neighbour"),
    "daemon/gossip/statements/membership": statements(""),
    "daemon/gossip/statements/access": statements("membership"),
    "daemon/gossip/statements/values": statements("membership access"),
    "daemon/gossip/statements/durable": statements("membership access"),
    "daemon/gossip/statements/sync": statements("membership access values durable"),
    "daemon/gossip/messages/batch": messages(""),
    "daemon/gossip/messages/flow": messages("batch"),
    "daemon/gossip/messages/delivery": messages("batch"),
    "daemon/gossip/messages/publish": messages("batch flow delivery"),
    "daemon/gossip/messages/flood": messages("batch flow delivery publish"),
    "daemon/gossip/messages/repair": messages("batch flow delivery publish flood"),
    "daemon/gossip/routes": messages("batch flow delivery publish flood repair"),
    "daemon/gossip/overlay": parts("types core neighbour statements statements/membership"),
    "daemon/gossip/paths": parts("types core neighbour statements statements/membership"),
    "daemon/gossip/engine": messages("batch flow delivery publish flood repair") | parts("routes overlay paths"),
    "os": {"base", "config", "config/text", "config/settings"},
    "os/process": {"base", "config/text", "os"},
    "daemon/loop": rooms(""),
    "daemon/state": rooms("loop"),
    "daemon/net/udp": rooms("loop"),
    "daemon/net": rooms("net/udp loop gossip/types"),
    "daemon/messaging/port": messaging(""),
    "daemon/messaging/hosts": messaging("port"),
    "daemon/messaging/durable": messaging("port"),
    "daemon/messaging/groups": messaging("port hosts durable"),
    "daemon/messaging/queues": messaging("port hosts durable groups"),
    "daemon/job_store": rooms("gossip/engine") | messaging("port groups queues durable"),
    "daemon/messaging/requests": messaging("port hosts"),
    "daemon/messaging": messaging("port hosts durable groups queues requests"),
    "daemon/node": rooms("net net/udp state loop gossip/engine") | messaging("port hosts"),
    "daemon/health": rooms("node"),
    "daemon/api/lines": rooms("") | messaging("port"),
    "daemon/api/access": rooms("api/lines loop") | messaging("port"),
    "daemon/api/output": with_messaging("api/access api/lines node"),
    "daemon/api/answers": with_messaging("api/access api/lines api/output health node"),
    "daemon/api/values": connection_part(""),
    "daemon/api/runs": connection_part("loop state"),
    "daemon/api/programs": connection_part("api/runs"),
    "daemon/api/publishing": connection_part("api/programs api/runs loop"),
    "daemon/api": connection_part("api/values api/runs api/programs api/publishing job_store loop state"),
    "daemon": rooms("api node loop"),
    "client": {"base", "api", "config"},  # of config the version alone
    "platform": SHARED - {"platform"} | {"os/process"},
    "platform/metrics": {"base", "api", "client", "platform"},
    "addons/duties": above("os/process"),
    "addons/files/local": {"base", "api", "config/text", "os"},
    "addons/files/store": above("addons/files/local"),
    "addons/files/transfer": above("addons/files/local addons/files/store"),
    "addons/files": above("addons/files/local addons/files/store addons/files/transfer"),
    "addons/services/names": set(),
    "addons/services/view": SHARED,
    "addons/services/checker": above("os/process addons/services/names addons/services/view"),
    "addons/services/dns": {"base", "config/text", "os", "addons/services/names"},
    "addons/handlers": above("os/process addons/duties addons/files/local"),
    "addons/web": above("platform/metrics addons/duties addons/files/local addons/services/view"),
    "cli/shared": above("crypto os/process addons/files/local"),
    "cli/doctor": above("os/process cli/shared"),
    "cli/exec": above("os/process addons/duties cli/shared"),
    "cli/image": above("os/process addons/files/local cli/shared"),
    "cli/backup": above("crypto cli/image cli/shared"),
    "cli": above("crypto os/process platform/metrics addons/duties addons/files/local addons/services/view "
                 "cli/backup cli/doctor cli/exec cli/image cli/shared"),
}
# Mechanisms that exist once: their calls, and the folder that has them.
ONLY_IN = {
    r"v?fork|posix_spawnp?|popen|system|setuid|setgid": "os/process/",
    r"signalfd|getopt_long": "os/",
}
# Third-party headers, and the only folders allowed to see each.
OWNERS = {
    "uv.h": {"daemon/loop", "daemon/node"},
    "sodium": {"crypto"},
    "sqlite3.h": {"daemon/job_store"},
    "openssl/": {"addons/files/store", "addons/files/transfer"},
    "utf8proc.h": {"addons/files/store"},
    "flatbuffers/": {"wire"},
    "google/protobuf/": {"wire/protobuf"},
    "toml++/": {"config"},
    "nlohmann/": {"daemon/api/lines", "platform", "addons/web"},
    "microhttpd.h": {"addons/web"},
    "curl/": {"addons/services/checker"},
    "ldns/": {"addons/services/dns"},
    "CLI/": {"cli", "cli/exec", "cli/shared"},
}
BANNED_IN_CORE = re.compile(
    r"::now\(\)|random_device|\bthrow\b|\bgetenv\b|#include <sys/"
    r"|#include <(thread|mutex|atomic|fstream|iostream|random)>"
    r"|std::(thread|mutex|atomic)\b"
    # One owner each, but for records, and batches that have left the store (docs/decisions/core.md#shared-records).
    r"|std::shared_ptr\b(?!<const (gossip::)?Record>|<(const )?LeavingBatch>|<Table>)"
)
BANNED_IN_MESSAGING = re.compile(r'::now\(\)|#include <(thread|mutex|fstream|random)>|#include "api/json/')
# What api/ alone spells: reserved topics and keys, and requests for the replies that it has structs for.
# The topic of a summary of withdrawals belongs to the wire format, and no program sees it.
RESERVED_NAME = re.compile(r'"(hearsay/(?!v1/|withdrawn")|duty/|service[/*])[a-z/*]*"')
# The core cannot include api/, so config/text/acl.h repeats what the ACLs treat specially.
ACL_NAME = re.compile(r"inline constexpr std::string_view kAcl")
SHARED_REPLY = re.compile(r'(\bask\(|"op"[:,] ?)'
                          r'"(status|members|links|get|kept|select|recipients|runs|topics|network\.(rules|show))"')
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
    for calls, folder in ONLY_IN.items():
        call = re.search(rf"(?<![\w.>])(?<!Random )(?<!Random::)({calls})\(", re.sub(r"//.*|^ *\* .*", "", line))
        if call and home and not (home + "/").startswith(folder):
            yield f"only {folder} may call {call[1]}()"
    may_spell = home == "api" or (home == "config/text" and ACL_NAME.match(line))
    if home and not may_spell and any(rule.search(line.split("//")[0]) for rule in (RESERVED_NAME, SHARED_REPLY)):
        yield f"api/ has a name or a struct for this: {line.strip()}"
    if home and home.startswith(GOSSIP) and BANNED_IN_CORE.search(line.split("//")[0]):
        yield f"not in the core: {line.strip()}"
    if home and (home + "/").startswith(MESSAGING) and BANNED_IN_MESSAGING.search(line.split("//")[0]):
        yield f"not in daemon/messaging: {line.strip()}"


def classes_in_pieces(paths: list[pathlib.Path]) -> list[str]:
    """A class that has outgrown its file has a second job: that is a class of its own."""
    homes = collections.defaultdict(set)
    for path in paths:
        for name in METHOD.findall(path.read_text()):
            homes[path.parent, name].add(path.name)
    return [f"{folder}: the methods of {name} stand in {' and '.join(sorted(files))}, not in one file"
            for (folder, name), files in sorted(homes.items()) if len(files) > 1]


def cycles(rules: dict[str, set[str]]) -> list[str]:
    """Between top-level folders, between add-ons, or between single folders. Includes are held to the
    rules, so the code has no cycle if the rules have none."""
    for part in (r"[^/]+", r"(?:addons/)?[^/]+", r".+"):
        graph = collections.defaultdict(set)
        for home, targets in rules.items():
            own = re.match(part, home)[0]
            graph[own] |= {re.match(part, target)[0] for target in targets} - {own}
        try:
            graphlib.TopologicalSorter(graph).prepare()
        except graphlib.CycleError as error:
            return ["folders may not include each other: " + " <- ".join(error.args[1])]
    return []


def main():
    errors = cycles(MAY_INCLUDE)
    tops = sorted({folder.split("/")[0] for folder in MAY_INCLUDE} | {"tests"}
                  | {path.parent.name for path in pathlib.Path().glob("*/CMakeLists.txt")})
    for path in sorted(p for top in tops for p in pathlib.Path(top).rglob("*.[hc]*")):
        if path.suffix not in {".h", ".hpp", ".c", ".cc"}:
            continue
        lines = path.read_text().splitlines()
        home = folder_of(str(path))
        if home is None and not str(path).startswith(TESTS):
            errors.append(f"{path}: its folder is missing in MAY_INCLUDE")
        for number, line in enumerate(lines, 1):
            errors += [f"{path}:{number}: {p}" for p in problems_in(home, line)]
    errors += classes_in_pieces([path for top in tops if top != "tests"
                                 for path in pathlib.Path(top).rglob("*.cc")])
    print("\n".join(errors) or "tidy")
    return bool(errors)


if __name__ == "__main__":
    sys.exit(main())
