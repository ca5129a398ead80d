"""Batches with wire::kFlagCopy. Until it has caught up, the release signs each message with headers a second time
without them. A host has to store and relay such a copy, and to deliver nothing of it."""
import contextlib
import pathlib
import signal
import sys
import tempfile

from full_host import FullHost, network
from release import Build
from support.api import Api
from support.waiting import PATIENCE, SLACK, eventually

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "interop"))

from protocol import batch
from protocol.names import Identity, Network
from protocol.peer import Peer

COUNT = 20  # messages while the publisher is alone, and again once it has caught up
LIFETIME = 600
QUIET = 2  # seconds; a gap follows an inquiry, which takes one


class Witness(Peer):
    """A neighbour that notes the payloads of the copies that it is sent."""

    def __init__(self, token: str) -> None:
        super().__init__(Identity(), Network.from_token(token))
        self.copied: list[bytes] = []

    def deliver(self, uid: bytes, header: batch.Header, body: bytes, hops: int) -> None:
        if header.flags & batch.COPY:
            self.copied += batch.payloads_in(body)


def sync_state_of(host: FullHost) -> str:
    return host.call("status")["sync"]["state"]


def publish_while_catching_up(source: FullHost, neighbour: FullHost) -> list[bytes]:
    """The publisher restarts, and cannot catch up while its only neighbour is paused."""
    sent: list[bytes] = []

    def publish() -> None:
        sent.append(b"%d" % len(sent))
        api.call("publish", sent[-1], topic="t", lifetime=LIFETIME, headers={"number": sent[-1].decode()})

    source.stop()
    neighbour.daemon.process.send_signal(signal.SIGSTOP)
    with source.start().daemon.api() as api:
        for _ in range(COUNT):
            publish()
        assert sync_state_of(source) == "searching", sync_state_of(source)
        neighbour.daemon.process.send_signal(signal.SIGCONT)
        eventually(lambda: publish() or sync_state_of(source) == "current", "the publisher to catch up")
        for _ in range(COUNT):
            publish()
    return sent


def require_once(reader: Api, sent: list[bytes], is_ordered: bool) -> None:
    """A copy would come without the header, and a gap as an event of its own."""
    events = [reader.read_event() for _ in sent]
    got = [(head["event"], payload, head.get("headers"), head.get("repeat")) for head, payload in events]
    wanted = [("message", payload, {"number": payload.decode()}, False) for payload in sent]
    assert got == wanted if is_ordered else sorted(got, key=repr) == sorted(wanted, key=repr), got
    assert reader.is_silent(QUIET), reader.read_event()


def copies_stored_by(host: FullHost) -> list[bytes]:
    with contextlib.closing(Witness(host.call("network.token")["token"])) as witness:
        witness.dial(("127.0.0.1", host.daemon.port()))
        witness.run_until(lambda: len(witness.copied) >= COUNT, PATIENCE * SLACK)
        return witness.copied


def copies(old: Build, new: Build) -> str:
    """The release sends batches with kFlagCopy while it catches up. This tree relays them, with no repeat or gap."""
    with tempfile.TemporaryDirectory() as place, network(place, reading=new, source=old) as (reading, source), \
            FullHost(new, place, "late") as late:
        readers = {is_ordered: reading.enter_context(reading.daemon.api()) for is_ordered in (False, True)}
        for is_ordered, reader in readers.items():
            reader.call("subscribe", topics=["t"], ordered=is_ordered)
        sent = publish_while_catching_up(source, reading)
        for is_ordered, reader in readers.items():
            require_once(reader, sent, is_ordered)
        source.stop()

        late.start().call("network.join", token=reading.call("network.token")["token"],
                          seeds=[reading.daemon.address()])
        eventually(lambda: late.call("status")["counters"]["messages_delivered"] >= len(sent), "the history")
        with late.daemon.api() as reader:
            reader.call("subscribe", topics=["t"], ordered=True, since=LIFETIME)
            require_once(reader, sent, is_ordered=True)
        for host in (reading, late):
            counters = host.call("status")["counters"]
            assert (counters["messages_delivered"], counters["batches_missed"]) == (len(sent), 0), counters
        reading.stop()
        copied = copies_stored_by(late)
        assert len(copied) >= COUNT and set(copied) <= set(sent), f"the copies that were relayed have {copied}"
    return (f"the release sent at least {len(copied)} copies, which two new hosts stored and relayed; their readers "
            f"got each of {len(sent)} messages once, and no gap")
