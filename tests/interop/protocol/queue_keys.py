"""What a keyed queue adds to the messages of durable queues (PROTOCOL.md, 28)."""
import base64
import hashlib
import struct


def line_hash(key):
    return 1 << 62 | int.from_bytes(hashlib.blake2b(key, digest_size=32).digest()[:8], "little") >> 3


def stamp(number, publisher, queues):
    prefix = base64.b32encode(publisher).decode().lower()[:12]
    return ",".join([f"{number} {prefix}", *queues]).encode()


def counted(items):
    return struct.pack("<I", len(items)) + b"".join(items)


def text(value):
    return struct.pack("<I", len(value)) + value


def message(kind, queue, created, body):
    return bytes([1, kind]) + text(queue) + struct.pack("<QQ", created, 0) + body


def empty_page(serial, session, order=None):
    """`order` is the echo, and whether the sender refills."""
    changes = counted([]) * 3 + b"\1"
    page = struct.pack("<QQ?", serial, session, False) + changes + counted([]) + b"\0" + counted([]) + b"\0\0"
    return page + (struct.pack("<Q?", *order) if order else b"")


def empty_ack(serial, session, term, order=None):
    """`order` is the round, whether the sender is complete, and the holders that it awaits."""
    ack = struct.pack("<QQQ", serial, session, term) + counted([]) + struct.pack("<QQ?", 0, 0, False) + counted([])
    return ack + (struct.pack("<Q?", *order[:2]) + counted(order[2]) if order else b"")


def outlined_job(reader, session, end, job, topic, publisher, created_ms, key):
    """A page of jobs with one outline. `job` is a uid and an index."""
    untouched = struct.pack("<BIQIBQ", 0, 0, 0, 0, 0, 0)
    outline = job[0] + struct.pack("<I", job[1]) + untouched + text(topic) + publisher + struct.pack("<Q", created_ms)
    return (struct.pack("<QQQQ", reader, session, 0, end) + counted([]) + counted([outline])
            + counted([struct.pack("<Q", line_hash(key))]))


def find_order(serial, topic, job_id):
    """Asks for the job with that id, in any phase."""
    key = hashlib.blake2b(topic + b"\0" + job_id, digest_size=32).digest()[:16]
    return struct.pack("<QBB", serial, 3, 0) + counted([key + struct.pack("<I", 0)]) + struct.pack("<QI??", 0, 0, 0, 0)


def cancel_order(serial, key):
    """Cancels the jobs of one key. An order to list nothing comes first, for holders of 0.6.0."""
    def order(verb):
        return struct.pack("<QBB", serial, verb, 0) + counted([]) + struct.pack("<QI??", 0, 0, 0, 0)
    return order(0) + order(2) + text(key) + text(b"")


def update_after_grant(member, serial, granted_ago_ms):
    """An update without members asked, answers, claims, states, failures, echoes, leases, stops or a cut."""
    return struct.pack("<BBQQQ", 1, 0, member, serial, 0) + struct.pack("<HHBIHBHIHI", *[0] * 9, granted_ago_ms)


def held_range(job, key, member):
    """The ranges of an update in which that member holds one keyed job in its first attempt."""
    state = struct.pack("<BIQIBQ", 1, 1, member, 1, 0, 0)
    return counted([b"\3" + job[0] + struct.pack("<Q", line_hash(key)) + state + struct.pack("<II", job[1], 1)])
