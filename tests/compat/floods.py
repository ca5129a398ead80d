"""Busy streams through hosts of this tree and of a release."""
import contextlib
import json
import time

from mixed import BuiltHost, join_all, lan
from release import Build
from support.topologies import counter
from support.traffic import Publisher, Reader, account, is_exactly_once

REFUSALS = ("refused_malformed_frames", "refused_bad_path", "refused_bad_signature", "refused_inconsistent")


def use_codec(host: BuiltHost, codec: str, plugins: list[str]) -> None:
    host.stop()
    with (host.folder / "hearsay.toml").open("a") as config:
        config.write(f'[wire]\ncodecs = ["{codec}"]\nplugins = {json.dumps(plugins)}\n')
    host.start()
    host.wait_ready()


def flood(publishers: list[BuiltHost], hosts: list[BuiltHost]) -> int:
    """Messages of one chunk, of a bundle's worth, and some that are fetched."""
    started = [Publisher(host, f"flood/{host.name}/{size}", rate, size)
               for host in publishers for size, rate in ((200, 500), (20_000, 20), (300_000, 1))]
    flows = [(publisher, [Reader(host, publisher.topic) for host in hosts]) for publisher in started]
    with contextlib.ExitStack() as running:
        for publisher in started:
            running.enter_context(publisher)
        time.sleep(2)
    found = account(*flows)
    assert is_exactly_once(found), found
    return int(found["accepted"])


def floods_in_both_codecs(old: Build, new: Build) -> str:
    """All hosts load this tree's plugin, so its interface is shown to be that of the release, too."""
    plugin = str(new.build / "wire/protobuf/codec-protobuf.so")
    said = []
    for codec, plugins in (("flatbuffers", []), ("protobuf", [plugin])):
        with lan({"new1": new, "old1": old, "new2": new, "old2": old, "new3": new}) as hosts:
            for host in hosts:
                use_codec(host, codec, plugins)
            join_all(hosts)
            accepted = flood(hosts[:2], hosts)
            for host in hosts:
                assert {link["codec"] for link in host.ask(op="links")["links"]} == {codec}, host.name
                refused = {name: counter(host, name) for name in REFUSALS}
                assert not any(refused.values()), f"{host.name}, {codec}: {refused}"
            said.append(f"{accepted} in {codec}")
    return f"messages of an old and a new busy publisher came once on each of 5 hosts: {', '.join(said)}"
