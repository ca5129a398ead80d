"""Messages with headers beside a host of a release. One before 0.3.0 knows none."""
import json
import tempfile

from full_host import FullHost, network
from release import Build
from sealed import key_of, python
from support.api import Api

# Names that a careless reader of the line would take for the message's own.
HEADERS = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "size": "1", "topic": '"}'}
COUNT = 300

Message = tuple[bytes, dict[str, str] | None]


def read(api: Api, count: int, kind: str = "message") -> list[Message]:
    return [(payload, head.get("headers")) for head, payload in (api.next_event(kind) for _ in range(count))]


def as_seen_by(host: FullHost, headers: dict[str, str] | None) -> dict[str, str] | None:
    return headers if host.build.has_headers else None


def messages(sender: FullHost, old: FullHost, new: FullHost) -> None:
    with sender.daemon.api() as api, old.daemon.api() as at_old, new.daemon.api() as at_new:
        for reader in (at_old, at_new):
            reader.call("subscribe", topics=["t"], ordered=True)
        sent: list[Message] = [(b"%d" % number, HEADERS | {"n": str(number)} if number % 3 else None)
                               for number in range(COUNT)]
        sent[100] = (b"x" * 300_000, HEADERS)
        for payload, headers in sent:
            api.call("publish", payload, topic="t", headers=headers)
        assert read(at_new, COUNT) == sent, "the new host got something else"
        assert read(at_old, COUNT) == [(payload, as_seen_by(old, headers)) for payload, headers in sent], \
            "the old host got something else"
        to = [key_of(old), key_of(new)]
        for op, options, can in (("publish", {"to": to}, old.build.knows_keepers),
                                 ("publish", {"lifetime": 7200}, old.build.keeps_messages),
                                 ("publish.sealed", {"to": to}, old.build.seals),
                                 ("publish.sealed", {"to": to, "lifetime": 7200}, old.build.seals)):
            payload = b"y" * 65_000
            too_old = api.call(op, payload, topic="t", headers=HEADERS, **options)["too_old"]
            assert too_old == ([] if can else ["old"]), (op, options, too_old)
            assert read(at_new, 1) == [(payload, HEADERS)], (op, options)
            assert not can or read(at_old, 1) == [(payload, as_seen_by(old, HEADERS))], (op, options)
        assert at_old.is_silent(0.5) and at_new.is_silent(0), "a message too many"
    # The receive buffers of these daemons are small.
    findings = [text for text in old.call("status")["health"] if "kernel dropped" not in text]
    assert not findings, findings


def questions(old: FullHost, new: FullHost) -> None:
    for asking, answering in ((old, new), (new, old)):
        with asking.daemon.api() as asker, answering.daemon.api() as responder:
            responder.call("answer", topics=["q"])
            for op in ("ask", "ask.sealed") if old.build.seals else ("ask",):
                asker.call(op, b"?", topic="q", to=[key_of(answering)],
                           **{"headers": HEADERS} if asking.build.has_headers else {})
                head, payload = responder.next_event("question")
                assert (payload, head.get("headers")) == (b"?", as_seen_by(old, HEADERS)), head
                responder.call("reply", b"!", question=head["question"],
                               **{"headers": HEADERS} if answering.build.has_headers else {})
                assert read(asker, 1, "answer") == [(b"!", as_seen_by(old, HEADERS))], op


def old_programs(old: Build, new: FullHost) -> None:
    new.call("publish", b"hello", topic="u", headers=HEADERS)
    done = new.command("subscribe", "u", "--since", "1min", "--count", "1", "--json", build=old)
    assert json.loads(done.stdout)["topic"] == "u" and "hello" in done.stdout, done
    done = python(old, new, "m = next(iter(hearsay.subscribe('u', since=60)))\nprint(m.topic, m.payload)")
    assert done.stdout == "u b'hello'\n", done


def headers(old: Build, new: Build) -> str:
    with tempfile.TemporaryDirectory(prefix="hearsay-compat-") as folder, \
            network(folder, sender=new, old=old, new=new) as (sender, old_host, new_host):
        messages(sender, old_host, new_host)
        if old.has_headers:
            messages(old_host, sender, new_host)
        if old.knows_keepers:
            questions(old_host, new_host)
        old_programs(old, new_host)
    if old.has_headers:
        return f"{COUNT} messages and one of each other kind went each way, in order and with their headers"
    return (f"{COUNT} messages came in order, with their headers on a new host and bare on the old one; of each other "
            "kind it got the bare payload or was named as too old; old programs read messages that have headers")
