"""Sealed messages in one network with a host of a release."""
import json
import signal
import tempfile

from full_host import FullHost, network
from release import Build
from support.sealing import files_below, new_marker, places_with, publish_sealed
from support.waiting import eventually


def key_of(host: FullHost) -> str:
    return str(host.call("key")["node"])


def read(recipient: FullHost, topic: str) -> dict[str, object]:
    return dict(json.loads(recipient.run("subscribe", topic, "--since", "10min", "--count", "1", "--json")))


def third_host_relays(sender: FullHost, recipient: FullHost, secret: str) -> None:
    for host, other in ((sender, recipient), (recipient, sender)):
        host.command("disconnect", other.name)
    for host in (sender, recipient):
        host.wait_for_links(1)
    sender.run("publish", "relayed", secret, "--sealed", "--to", key_of(recipient))
    got = read(recipient, "relayed")
    assert (got["payload"], got["sealed"], got["hops"]) == (secret, True, 2), got
    asked = sender.run("ask", "t", secret, "--sealed", "--to", key_of(recipient))
    assert asked == f"recipient: {secret}\n", asked


def third_host_keeps(sender: FullHost, third: FullHost, recipient: FullHost, secret: str) -> None:
    key = key_of(recipient)
    recipient.stop()
    sent = json.loads(sender.run("publish", "kept", secret, "--sealed", "--to", key, "--lifetime", "7d", "--json"))
    eventually(lambda: third.call("kept", message=sent["message"])["kept"], "the third host to keep it")
    sender.stop()
    recipient.start().call("connect", address=third.daemon.address())
    assert read(recipient, "kept")["payload"] == secret


def old_handlers_report_sealed(old: Build, new: Build) -> None:
    """They outlive the upgrade of the daemon while they run something."""
    secret = new_marker()
    with tempfile.TemporaryDirectory() as place, network(place, sender=new, target=new, bystander=new) as hosts:
        sender, target, bystander = hosts
        target.build = old
        target.start_runs(key_of(sender))
        sender.run("run", "--sealed", "--to", key_of(target), "--later", "7d", "--", "echo", secret)
        reports = eventually(lambda: bystander.call("kept", topics=["hearsay/ran/*"])["kept"], "the report")
        assert [report.get("sealed") for report in reports] == [True], reports
        bystander.stop()
        assert not places_with(secret, files_below(bystander.folder))


def seal_and_open(sending: Build, receiving: Build) -> None:
    """The host between them has the recipient's build, and must not learn the text."""
    secret = new_marker()
    with tempfile.TemporaryDirectory() as place, \
            network(place, between=receiving, sender=sending, recipient=receiving) as hosts:
        between, sender, recipient = hosts
        recipient.start_runs(key_of(sender))
        recipient.spawn(receiving.command, "answer", "t", "--exec", "cat")
        recipient.wait_until_it_answers("t")
        recipient.wait_for_links(2)
        for later in ([], ["--later", "7d"]):
            said = sender.run("run", "--sealed", "--to", key_of(recipient), *later, "--", "echo", secret)
            assert said == f"recipient: exit 0\n  {secret}\n", said
        third_host_relays(sender, recipient, secret)
        third_host_keeps(sender, between, recipient, secret)
        between.stop()
        assert not places_with(secret, files_below(between.folder))


def sealed(old: Build, new: Build) -> str:
    """Each version opens what the other seals, and relays and stores it without reading it."""
    seal_and_open(old, new)
    seal_and_open(new, old)
    old_handlers_report_sealed(old, new)
    return "each build relayed, kept and opened what the other had sealed: messages, questions and runs"


def sealed_streams(old: Build, new: Build) -> str:
    """The release gets a sealed stream in its own format, also after a downgrade, and passes on shared batches."""
    payloads = [b"%d" % number for number in range(300)]

    def send(topic: str, *recipients: str) -> int:
        return int(publish_sealed(sender.daemon, payloads, topic=topic, to=recipients))

    def check(topic: str, *recipients: FullHost) -> None:
        for host in recipients:
            lines = host.run("subscribe", topic, "--since", "10min", "--count", str(len(payloads)), "--lines")
            assert sorted(lines.encode().split(), key=int) == payloads, (topic, host.name)

    with tempfile.TemporaryDirectory() as place, network(place, between=old, sender=new, recipient=new) as hosts:
        between, sender, recipient = hosts
        key = key_of(recipient)
        for host, other in ((sender, recipient), (recipient, sender)):
            host.command("disconnect", other.name)
        assert send("both", key, key_of(between)) == send("new", key) == len(payloads)
        check("both", between, recipient)
        check("new", recipient)
        counters = between.call("status")["counters"]
        assert counters["refused_bad_body"] == counters["refused_sealed"] == 0, counters

        # Batches are shared while the release is away. It returns, and is then the only host that has them.
        sender.call("connect", address=recipient.daemon.address())
        between.stop()
        sender.wait_for(between, "left")
        eventually(lambda: send("probe", key) < 30, "the messages to share batches")
        recipient.stop(signal.SIGKILL)
        assert send("shared", key) < 30
        between.start().call("connect", address=sender.daemon.address())
        sender.wait_for(between, "alive")
        sender.run("publish", "last", "")
        between.run("subscribe", "last", "--since", "10min", "--count", "1")
        eventually(lambda: between.call("status")["counters"]["refused_bad_body"], "the release to have the batches")
        sender.stop()
        recipient.start().call("connect", address=between.daemon.address())
        check("shared", recipient)

        sender.start().call("connect", address=recipient.daemon.address())
        sender.wait_for(recipient, "alive")
        recipient.stop()
        sender.wait_for(recipient, "left")
        send("downgraded", key)
        recipient.restart_as(old).call("connect", address=sender.daemon.address())
        check("downgraded", recipient)
    return "the release opened the streams that were for it, also after a downgrade, and passed on shared batches"
