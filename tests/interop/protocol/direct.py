"""Section 27: what a direct link carries, and the letters that go with it."""
import struct

from .names import hash_of, label
from .records import short_text

SEGMENT_SIZE = 1142


def entry(nonce, created_ms, topic, letter, payload):
    return (struct.pack("<QQ", nonce, created_ms) + short_text(topic) + struct.pack("<H", len(letter)) + letter
            + struct.pack("<I", len(payload)) + payload)


def signed_bytes(network_id, sender, recipient, session, number, body):
    return (label("hearsay/v1/direct/batch") + network_id + sender + recipient + struct.pack("<QI", session, number)
            + hash_of(body))


def segment(number, batch, index):
    return struct.pack("<IIH", number, len(batch), index) + batch[index * SEGMENT_SIZE:][:SEGMENT_SIZE]


def unsigned_plaintext(number, body, index):
    """Extra 62, with its head and its zeros. The batch is the body alone."""
    frame = segment(number, body, index)
    return struct.pack("<HB5x", len(frame), 62) + frame + bytes(-len(frame) % 8)


def uid_of(sender, nonce):
    return hash_of(label("hearsay/v1/direct/id"), sender, struct.pack("<Q", nonce))[:16]


def marked_question(patience_ms, epoch, host, session, number, nonce):
    """A question for one responder, without words, that names an epoch and how it was first sent."""
    return struct.pack("<BIBBBQ", 2, patience_ms, 0, 16 | 64 | 128, 0, epoch) + host[:8] + struct.pack(
        "<QIQ", session, number, nonce)


def cancellation(question, hosts):
    return b"\4" + question + bytes([len(hosts)]) + b"".join(host[:8] for host in hosts) + b"\1"
