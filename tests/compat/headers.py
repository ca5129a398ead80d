"""Messages, requests and replies with headers, between hosts of both versions."""
import contextlib
import tempfile

from full_host import FullHost, network
from release import Build
from sealed import key_of
from support.api import Api

# Names that a careless reader of the line would take for the message's own.
HEADERS = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "size": "1", "topic": '"}'}
COUNT = 300

Message = tuple[bytes, dict[str, str] | None]


def read(api: Api, count: int, kind: str = "message") -> list[Message]:
    return [(payload, head.get("headers")) for head, payload in (api.next_event(kind) for _ in range(count))]


def messages(sender: FullHost, *hosts: FullHost) -> None:
    with contextlib.ExitStack() as stack:
        api, *readers = (stack.enter_context(host.daemon.api()) for host in (sender, *hosts))
        for reader in readers:
            reader.call("subscribe", topics=["t"], ordered=True)
        sent: list[Message] = [(b"%d" % number, HEADERS | {"n": str(number)} if number % 3 else None)
                               for number in range(COUNT)]
        sent[100] = (b"x" * 300_000, HEADERS)
        for payload, headers in sent:
            api.call("publish", payload, topic="t", headers=headers)
        for host, reader in zip(hosts, readers):
            assert read(reader, COUNT) == sent, f"{host.name} got something else"
        to = [key_of(host) for host in hosts]
        for op, options in (("publish", {"to": to}), ("publish", {"lifetime": 7200}), ("publish.sealed", {"to": to}),
                            ("publish.sealed", {"to": to, "lifetime": 7200})):
            payload = b"y" * 65_000
            assert api.call(op, payload, topic="t", headers=HEADERS, **options)["too_old"] == [], (op, options)
            assert all(read(reader, 1) == [(payload, HEADERS)] for reader in readers), (op, options)
        assert all(reader.is_silent(0.5) for reader in readers), "a message too many"


def questions(old: FullHost, new: FullHost) -> None:
    for asking, answering in ((old, new), (new, old)):
        with asking.daemon.api() as asker, answering.daemon.api() as responder:
            responder.call("answer", topics=["q"])
            for op in ("ask", "ask.sealed"):
                asker.call(op, b"?", topic="q", to=[key_of(answering)], headers=HEADERS)
                head, payload = responder.next_event("question")
                assert (payload, head.get("headers")) == (b"?", HEADERS), head
                responder.call("reply", b"!", question=head["question"], headers=HEADERS)
                assert read(asker, 1, "answer") == [(b"!", HEADERS)], op


def headers(old: Build, new: Build) -> str:
    """Each version reads the other's headers."""
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder, \
            network(folder, sender=new, old=old, new=new) as (sender, old_host, new_host):
        messages(sender, old_host, new_host)
        messages(old_host, sender, new_host)
        questions(old_host, new_host)
    return f"{COUNT} messages and one of each other kind went each way, in order and with their headers"
