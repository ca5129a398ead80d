"""Section 26: headers."""
import re
import struct

from .errors import demand
from .records import Cut, short_text

COUNT_MAX = 16
SIZE_MAX = 2048


def encoded(headers):
    return b"".join(short_text(name) + struct.pack("<H", len(value.encode())) + value.encode()
                    for name, value in headers.items())


def decoded(data):
    """Stricter than the daemon, which delivers the message without them: it refuses damaged ones."""
    headers, cut = {}, Cut(data)
    while cut.rest:
        name = cut.text(64)
        value = cut.take(int.from_bytes(cut.take(2), "little"))
        text = value.decode(errors="replace")
        demand(re.fullmatch(r"[a-z0-9_.-]+", name) and name not in headers, "a header's name that is none")
        demand(text.encode() == value and not re.search("[\0-\x1f\x7f-\x9f]", text), "a value that is no text")
        headers[name] = text
    demand(len(headers) <= COUNT_MAX and len(data) - 3 * len(headers) <= SIZE_MAX, "too many headers")
    return headers
