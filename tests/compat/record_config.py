"""Records the configuration of a release: three files that use every key (at its least, at its most,
and with ordinary values), and what the release took them for."""
import hashlib
import json
import pathlib
import tempfile
import tomllib

from release import Build, run

HERE = pathlib.Path(__file__).resolve().parent
# Names that must have a shape of their own; N counts the entries of a list.
ENTRIES = {
    "listen.addresses": "10.0.0.{n}", "discovery.interfaces": "eth{n}", "wire.codecs": "codec{n}",
    "wire.plugins": "/usr/lib/codec{n}.so", "api.publishers": "user{n}",
    "api.administrators": "@group{n}", "files.senders": "role{n}",
    "api.runners": "runner{n}", "api.keepers": "keeper{n}", "flood.topics": "t{n}/*",
    "flood.routed": "r{n}/*",
}
KEEPER = "4cvsf4myi6rwwhmvo52pxiidw56jprtpwpbtewvjnjqyz5e5evqa"
# Given to a daemon too: nothing here leads off the machine.
USUAL = {
    "node.name": "alpha", "node.state_dir": "/srv/hearsay", "node.tags": {"role": "web"},
    "network.file": "/etc/hearsay/token", "listen.addresses": ["192.0.2.1", "2001:db8::1"],
    "listen.port": 4328, "listen.receive_buffer": "1MiB", "listen.send_buffer": 262144,
    "listen.offload": False, "link.migration": False,
    "discovery.seeds": ["localhost", "127.0.0.1:4327", "[::1]:99"], "discovery.beacon": False,
    "discovery.beacon_interval": "2min", "discovery.interfaces": ["eth0"],
    "discovery.remember": False, "discovery.scan": ["127.1.2.0/24", "127.2.0.0/16"],
    "link.heartbeat_interval": "1s", "link.probe_after": "1500ms", "link.dead_after": "4s",
    "flood.lifetime": "1h", "flood.clock_skew_max": "90s", "flood.batch_delay": "5ms",
    "flood.redundancy": 1, "flood.adaptive": False, "limits.links": 8, "limits.members": 100, "limits.store": "1GiB",
    "limits.dedup_entries": 2048, "limits.streams": 99, "limits.verify_per_second": 1000,
    "limits.publisher_rate": 500, "limits.workers": 2, "wire.codecs": ["protobuf", "flatbuffers"],
    "wire.plugins": ["/usr/lib/hearsay/codec-protobuf.so"], "wire.datagram_size": 1452,
    "api.socket": "/run/other.sock", "api.group": "adm", "api.publishers": ["alice", "@wheel"],
    "api.administrators": ["root"], "api.clients": 12, "api.subscriber_queue": "128KiB",
    "log.level": "debug", "network.keeper": KEEPER,
    "files.senders": ["ops"], "files.folder": "/srv/files", "files.room": "50GiB", "files.rate": "20MB",
    "files.port": 4329, "flood.rate": "1MB", "files.group": "adm",
    "flood.leaf": True, "flood.auto_leaf": False, "flood.topics": ["alarm/*"], "flood.site_tag": "role",
    "flood.routed": ["telemetry/*"], "flood.one_sequence": True, "api.memory": "64MiB",
    "api.backlog": "10MiB",
    "api.runners": ["@wheel"], "api.keepers": ["root"],
    "api.topic": [{"match": "db/*", "read": ["alice"], "write": ["@wheel"]}],
    "api.account": [{"users": ["alice", "@wheel", 10001], **{
        right: [f"{right}*"] for right in ("publish", "read", "ask", "answer", "work", "manage", "get", "set")}}],
}


def keys_of(build: Build) -> list[tuple[str, str, int, int, bool]]:
    """Path, kind, least, most, and whether a reload changes it."""
    with tempfile.TemporaryDirectory() as folder:
        program = pathlib.Path(folder) / "print_keys"
        run("c++", "-std=c++20", "-I", build.source, "-I", build.build / "generated",
            HERE / "print_keys.cc", build.build / "config/libhearsay_config.a",
            build.build / "crypto/libhearsay_crypto.a", "-lsodium", "-ltomlplusplus", "-o", program)
        rows = [line.split() for line in run(program).splitlines()]
    return [(path, kind, int(least), int(most), reload == "1")
            for path, kind, least, most, reload in rows]


def at_bound(path: str, kind: str, amount: int, is_most: bool) -> object:
    """A value as large as the bound says."""
    if path == "network.keeper":
        return KEEPER if amount else ""
    if kind == "text":
        is_path = path in ("node.state_dir", "network.file", "api.socket", "files.folder")
        return ("/" + "x" * (amount - 1) if is_path else "x" * amount) if amount else ""
    if kind == "duration":
        return f"{amount // 1_000_000}ms"  # the bound is in nanoseconds
    if kind == "flag":
        return is_most
    if kind == "level":
        return "debug" if is_most else "error"
    if kind == "tags":
        return {f"tag{number}": "x" for number in range(amount)}
    if path == "api.account":
        return [{"users": [10_000 + number]} for number in range(amount)]
    if kind == "topics":
        return [{"match": f"topic{number}/*", "read": ["alice"]} for number in range(amount)]
    if kind == "hosts":
        return [f"host{number}:{number + 1}" for number in range(amount)]
    if kind == "ranges":
        return [f"10.{number}.0.0/16" for number in range(amount)]
    if kind == "names":
        return [ENTRIES[path].format(n=number + 1) for number in range(amount)]
    return amount


def inline(value: object) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {inline(entry)}" for key, entry in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(inline(entry) for entry in value) + "]"
    return json.dumps(value)


def toml_of(values: dict[str, object]) -> str:
    text, last = "", ""
    for path, value in values.items():
        section, _, name = path.partition(".")
        if section != last:
            text += f"[{section}]\n"
            last = section
        text += f"{name} = {inline(value)}\n"
    return text


def packaged_file_of(source: pathlib.Path) -> dict[str, object]:
    """What the package's hearsay.toml sets, and the digest of its bytes."""
    content = (source / "packaging/hearsay.toml").read_bytes()
    return {"settings": {section: keys for section, keys in tomllib.loads(content.decode()).items() if keys},
            "sha256": hashlib.sha256(content).hexdigest()}


def record_config(build: Build, folder: pathlib.Path) -> None:
    keys = keys_of(build)
    assert {path for path, *_ in keys} == set(USUAL), "USUAL needs a value for each key"
    files = {
        "usual": {path: USUAL[path] for path, *_ in keys},
        "least": {path: at_bound(path, kind, least, False) for path, kind, least, _, _ in keys},
        "most": {path: at_bound(path, kind, most, True) for path, kind, _, most, _ in keys},
    }
    folder.mkdir()
    for name, values in files.items():
        file = folder / f"{name}.toml"
        file.write_text(toml_of(values))
        shown = json.loads(run(build.command, "config", "show", file, "--json"))["config"]
        (folder / f"{name}.json").write_text(json.dumps(shown, indent=1) + "\n")
    (folder / "packaged.json").write_text(json.dumps(packaged_file_of(build.source), indent=1) + "\n")
    (folder / "reloadable.txt").write_text(
        "".join(f"{path}\n" for path, *_, reloads in keys if reloads))
