"""Records the fragments in which a release sends a message as bundles (docs/internals/PROTOCOL.md, "Bundles")."""
import json
import pathlib
import struct
import sys
import tempfile
import time

from full_host import FullHost
from support.waiting import PATIENCE

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "interop"))

from protocol.handshake import FLATBUFFERS
from protocol.names import Identity, Network
from protocol.peer import Peer
from protocol.sealed import plaintext_of

READS, FRAGMENT = 1, 12  # extras
FLAG_READS_EXTRAS, FLAG_PROBES_PATHS = 2, 8192  # a daemon refuses a handshake without the second
# Over 16 chunks, so it takes two bundles, and each needs a range proof.
PAYLOAD = "".join(f"{number:05} " for number in range(3000))


class BundlePeer(Peer):
    """A neighbour that sends extras and collects fragments. It acknowledges every packet and reads no other frame."""

    def __init__(self, token, daemon):
        super().__init__(Identity(), Network.from_token(token))
        self.fragments = []
        self.dial(("127.0.0.1", daemon.port()))
        for caller, *_ in self.callers.values():
            caller.flags = FLAG_READS_EXTRAS | FLAG_PROBES_PATHS
        assert self.run_until(lambda: any(link.heard for link in self.links.values()), PATIENCE), self.refused

    def say_presence(self):
        """Stays off the member list, so that the daemon expects no feature of it."""

    def send_extra(self, extra, body):
        link, = self.links.values()
        plaintext = bytearray(plaintext_of([body]))
        plaintext[2] = extra
        self.send(link.address, link.session.seal(FLATBUFFERS, bytes(plaintext)))

    def ask_for_bundles(self):
        self.send_extra(READS, struct.pack("<Q", 1 << FRAGMENT))
        self.run_until(lambda: False, 1)  # nothing confirms that it was read

    def handle_sealed(self, source, packet):
        if packet.codec != FLATBUFFERS:
            return  # a path probe
        link = self.links[packet.session]
        rest = link.session.open(packet)
        link.heard, link.auth_i = True, None
        link.to_ack.add(packet.counter)
        while rest:
            size, extra = struct.unpack_from("<HB", rest)
            if extra == FRAGMENT:
                self.fragments.append(rest[8:8 + size])
            rest = rest[8 + size + -size % 8:]

    def whole_bundles(self):
        ends = [(struct.unpack_from("<2xHH", fragment), len(fragment) - 6) for fragment in self.fragments]
        return sum(offset + size == bundle_size for (offset, bundle_size), size in ends)


def record_bundles(build, file: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as place, FullHost(build, place, "alpha") as host:
        host.start().call("network.open", name="fair")
        token = host.call("network.token")["token"]
        peer = BundlePeer(token, host.daemon)
        host.callback(peer.close)
        peer.ask_for_bundles()
        message = host.call("publish", PAYLOAD.encode(), topic="bundled", lifetime=3600)["message"]
        assert peer.run_until(lambda: peer.whole_bundles() >= 2, PATIENCE), f"{peer.whole_bundles()} bundles came"
    file.write_text(json.dumps({"time": int(time.time()), "token": token, "message": message, "payload": PAYLOAD,
                                "fragments": [fragment.hex() for fragment in peer.fragments]}, indent=1) + "\n")
