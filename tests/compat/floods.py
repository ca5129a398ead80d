"""Busy streams through hosts of this tree and of a release."""
import contextlib
import json
import time

from mixed import BuiltHost, join_all, lan, meet
from release import Build
from support.topologies import counter
from support.traffic import Publisher, Reader, account, is_exactly_once

REFUSALS = ("refused_malformed_frames", "refused_bad_path", "refused_bad_signature", "refused_inconsistent")
PLAIN_BATCHES_MIN = 23  # for 1,000 messages of 1,000 bytes, of which a batch that is not wide holds 44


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


def batches_for_a_thousand(host: BuiltHost, publisher: Publisher) -> int:
    before = counter(host, "batches_published")
    publisher.offer(1000)
    return int(counter(host, "batches_published") - before)


def wide_batches(old: Build, new: Build) -> str:
    """Only the release is left to serve the last host, so the batches pass between the versions in both directions."""
    with lan({"new1": new, "new2": new, "old": old, "new3": new}) as (first, second, late, last):
        token = first.run("network", "create", "office")
        second.run("network", "join", input=token)
        meet([first, second])
        publisher = Publisher(first, "stream", rate=0, size=1000)
        wide = 0
        while wide < 10:
            assert publisher.offered < 35_000, "the stream has not become wide, and would soon fill the stores"
            wide += batches_for_a_thousand(first, publisher) < PLAIN_BATCHES_MIN / 2
        late.run("network", "join", input=token)
        publisher.offer(1000)  # while it joins
        meet([first, second, late])
        time.sleep(0.2)  # the publisher looks at the members every 100 ms
        assert min(batches_for_a_thousand(first, publisher) for _ in range(10)) >= PLAIN_BATCHES_MIN
        on_old = account((publisher, [Reader(host, "stream") for host in (second, late)]))
        assert is_exactly_once(on_old), on_old
        first.stop()
        second.stop()
        last.run("network", "join", input=token)
        on_new = account((publisher, [Reader(last, "stream")]))
        assert is_exactly_once(on_new), on_new
        for host in (late, last):
            refused = {name: counter(host, name) for name in REFUSALS}
            assert not any(refused.values()), f"{host.name}: {refused}"
    return (f"{on_old['accepted']} messages, 10,000 of them in wide batches, came once to a late host of the release "
            f"in {on_old['drain_s']} s, and from it to one of this tree in {on_new['drain_s']} s")
