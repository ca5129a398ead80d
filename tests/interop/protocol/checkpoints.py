"""Extras 49 to 51 (sections 6 and 13). A stream is a pair of a publisher and an epoch."""
import struct


def _stream(stream):
    return struct.pack("<32sQ", *stream)


def _ranges(ranges):
    return bytes([len(ranges)]) + b"".join(struct.pack("<QQ", *each) for each in ranges)


def request(joined_ago_us, asked_us, stream, inquiry, numbers):
    return struct.pack("<QQ", joined_ago_us, asked_us) + _stream(stream) + struct.pack("<IQQ", inquiry, *numbers)


def checkpoint(stream, inquiry, old_to, described, classes):
    topics = b"".join(bytes([len(pattern)]) + pattern + _ranges(ranges) for pattern, ranges in classes.items())
    return _stream(stream) + struct.pack("<IQ", inquiry, old_to) + _ranges(described) + topics


def start_reply(stream, start, origin, query, age_us, path):
    return _stream(stream) + struct.pack("<Q40sQQB", start, _stream(origin), query, age_us, 1) + bytes(path)
