"""Sealed messages in one network with a host of a release. Before 0.2.0 it can neither seal nor open them."""
import json
import subprocess
import sys
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Listener
from support.sealing import files_below, new_marker, places_with
from support.waiting import PATIENCE, eventually


def key_of(host: FullHost) -> str:
    return str(host.call("key")["node"])


def python(build: Build, host: FullHost, statement: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-c", f"import hearsay\n{statement}"], text=True, capture_output=True,
                          env={"PYTHONPATH": str(build.python), "HEARSAY_SOCKET": str(host.socket)},
                          timeout=3 * PATIENCE, check=False)


def old_daemon_refuses(new: Build, old: FullHost, to: str, secret: str) -> None:
    for words in (["publish", "t", secret], ["publish", "t", secret, "--lifetime", "7d"], ["publish", "t", "--lines"],
                  ["ask", "t", secret], ["run", "--", "echo", secret], ["run", "--later", "7d", "--", "echo", secret]):
        done = old.command(words[0], "--sealed", "--to", to, *words[1:], build=new)
        assert done.returncode == 1 and "hearsayd is older than this command" in done.stderr, done
    for call in (f"Client().publish('t', {secret!r}", f"ask('t', {secret!r}", f"run(['echo', {secret!r}]"):
        done = python(new, old, f"hearsay.{call}, to={to!r}, sealed=True)")
        assert done.returncode == 1 and "too old to seal" in done.stderr, done


def old_recipient_is_named(sender: FullHost, keys: list[str], secret: str) -> None:
    to = [word for key in keys for word in ("--to", key)]
    for words in (["publish", "named", secret], ["publish", "named", secret, "--lifetime", "7d"], ["ask", "t", secret]):
        done = sender.command(*words, "--sealed", *to)
        assert done.returncode == 1 and "not sent to old: hearsayd is too old there" in done.stderr, done
    for later in ([], ["--later", "7d"]):
        done = sender.command("run", "--sealed", *to, *later, "--", "echo", secret)
        assert (done.returncode, done.stdout) == (
            1, f"recipient: exit 0\n  {secret}\ntoo old for it, upgrade hearsay: old\n"), done
    done = python(sender.build, sender, f"""
print(sorted((one.label, one.status) for one in hearsay.run(['echo', {secret!r}], to={keys}, sealed=True)))
answers = hearsay.ask('t', {secret!r}, to={keys}, sealed=True)
print([one.label for one in answers], answers.missing)
hearsay.Client().publish('named', {secret!r}, to={keys}, sealed=True)""")
    assert done.stdout == "[('old', 'too_old'), ('recipient', 'ok')]\n['recipient'] ['old']\n", done
    assert "TooOld: hearsayd is too old to open a sealed message on old" in done.stderr, done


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


def old_recipient_is_named_when_offline(sender: FullHost, old: FullHost, secret: str) -> None:
    key = key_of(old)
    old.stop()
    eventually(lambda: sender.call("recipients", to=[key])["recipients"][0]["away"], "the old host to be missed")
    done = sender.command("publish", "missed", secret, "--sealed", "--to", key)
    assert done.returncode == 1 and done.stderr.count("not sent to old") == 1, done
    done = python(sender.build, sender, f"hearsay.Client().publish('missed', {secret!r}, to={key!r}, sealed=True)")
    assert "TooOld" in done.stderr, done


def upgraded_host_opens(new: Build, host: FullHost, secret: str) -> None:
    """What it was too old for, and has stored."""
    host.build = new
    host.start()
    got = read(host, "named")
    assert (got["payload"], got["sealed"]) == (secret, True), got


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
    if old.seals:
        seal_and_open(old, new)
        seal_and_open(new, old)
        return "each build relayed, kept and opened what the other had sealed: messages, questions and runs"
    secret, unsent = new_marker(), new_marker()
    seen = ["an old recipient was named", "the old daemon refused to seal"]
    with tempfile.TemporaryDirectory() as place, network(place, old=old, sender=new, recipient=new) as hosts:
        released, sender, recipient = hosts
        listeners = [Listener(host.name, host.socket, ["*"]) for host in (released, recipient)]
        recipient.start_runs(key_of(sender))
        recipient.spawn(new.command, "answer", "t", "--exec", "cat")
        recipient.wait_until_it_answers("t")
        recipient.wait_for_links(2)
        addresses = [host.daemon.members()["recipient"]["addresses"] for host in (released, sender)]
        assert addresses[0] == addresses[1], f"the old host takes a feature bit for an address: {addresses}"
        old_daemon_refuses(new, released, key_of(recipient), unsent)
        old_recipient_is_named(sender, [key_of(released), key_of(recipient)], secret)
        if old.knows_keepers:
            third_host_relays(sender, recipient, secret)
            seen.append("it relayed a message, a question and its answer")
        if old.keeps_messages:
            third_host_keeps(sender, released, recipient, secret)
            seen.append("it kept one for a recipient that was offline")
        for listener in listeners:
            listener.receive()
        assert listeners[0].messages == [], listeners[0].messages
        assert {head.get("sealed") for head, _ in listeners[1].messages} == {True}, listeners[1].messages
        old_recipient_is_named_when_offline(recipient, released, secret)
        assert not places_with(secret, files_below(released.folder))
        assert not any(places_with(unsent, files_below(host.folder)) for host in hosts)
        seen.append("no file, log or subscriber there had the text")
        if old.keeps_messages:
            upgraded_host_opens(new, released, secret)
            seen.append("once upgraded, it opened what was kept for it")
    if old.keeps_messages:
        old_handlers_report_sealed(old, new)
        seen.append("the report of its handlers was sealed by a new daemon")
    return "; ".join(seen)
