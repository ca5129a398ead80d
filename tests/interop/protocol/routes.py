"""Section 30: the values, batches and letters of routes."""
import struct

from .batch import MIXED, parts_in

FOLLOWS_PART = 3
RUN_SEQ_PART = 4
NO_AGE = 2**32 - 1
INTEREST_KEY = b"hearsay/route/reads"


def epoch_of(node_epoch, route, is_of_letters=False):
    return node_epoch | route << 47 | is_of_letters << 63


def interest(asks, patterns, leaf_filter):
    lines = [str(int(asks)), *(f"{since_s} {pattern}" for since_s, pattern in patterns),
             *(f"f {pattern}" for pattern in leaf_filter)]
    return "\n".join(lines).encode()


def statement_key(epoch):
    return f"hearsay/route/{epoch}".encode()


def statement(first, lifetime_ms, members, patterns):
    numbers = [first, lifetime_ms, *(int.from_bytes(member[:8], "little") for member in members)]
    return "\n".join([" ".join(map(str, numbers)), *patterns]).encode()


def follows(streams):
    """Of (route, whether it is of letters, seq)."""
    return b"".join(struct.pack("<BQ", route | is_of_letters << 7, seq) for route, is_of_letters, seq in streams)


def run_seq(number):
    return struct.pack("<Q", number)


def shown_numbers(header, body):
    """The `epoch` and `seq` that programs see."""
    part = dict(parts_in(body)).get(RUN_SEQ_PART, b"") if header.flags & MIXED else b""
    number = int.from_bytes(part, "little") if len(part) == 8 else 0
    return (header.epoch % 2**47, number) if number else (header.epoch % 2**63, header.seq)


def routed_batch(age_ms, batch):
    header = batch.header
    return (struct.pack("<IB", age_ms, 0) + batch.signature + header.publisher
            + struct.pack("<QQQIHH", header.epoch, header.seq, header.created_ms, header.lifetime_ms, header.kind,
                          header.flags)
            + batch.root + bytes([len(header.topic)]) + header.topic + struct.pack("<H", header.chunk_count)
            + b"".join(struct.pack("<HIH", len(piece.data), piece.first_message, piece.lead) for piece in batch.pieces)
            + b"".join(piece.data for piece in batch.pieces))


def letter_to(host):
    """The letter (21) that goes with a request or a reply; without a host it is for all."""
    return b"\4" + bytes(20) + (b"\1" + host[:8] if host else b"\0\1")


def request(publisher, epoch, number, ages_ms, ranges):
    return (b"\1" + publisher + struct.pack("<QIIIB", epoch, number, *ages_ms, len(ranges))
            + b"".join(struct.pack("<QQ", *each) for each in ranges))


def mix(x):
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9 % 2**64
    x = (x ^ x >> 27) * 0x94d049bb133111eb % 2**64
    return x ^ x >> 31


def digest(numbers):
    result = 0
    for number in numbers:
        result ^= mix(number - 1) ^ mix(number)
    return result


def reply(publisher, epoch, number, head_and_dated, looked_to, last_sent, is_final, held):
    return (b"\2" + publisher + struct.pack("<QI", epoch, number)
            + b"".join(struct.pack("<QI", *each) for each in head_and_dated)
            + struct.pack("<QQBQ", looked_to, last_sent, is_final, held))
