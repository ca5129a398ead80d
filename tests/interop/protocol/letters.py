"""Sections 21 and 25: letters, and the sealed messages that they carry."""
import dataclasses
import hashlib
import os
import struct

from nacl import bindings, exceptions

from .errors import Refused, demand
from .names import keyed_hash, label
from .records import Cut, short_text

MESSAGE, QUESTION, ANSWER = 1, 2, 3
SEALED_WORD = "!sealed"
RECIPIENTS_MAX = 700
USER_MAX = 64
TRIES_MAX = 8
SLOT = 80
NONCE = bytes(12)
HEADERS_NONCE = b"\1" + bytes(11)
SHARED_KEY, HEADERS, FOR_ONE, AGAIN = 2, 8, 16, 32  # flags of the tail
LABEL = label("hearsay/v1/sealed")


@dataclasses.dataclass(frozen=True)
class Letter:
    """A message, a question or an answer. Stricter than the daemon: it refuses a damaged tail."""
    kind: int
    patience_ms: int = 0
    words: tuple = ()
    asker: bytes = bytes(32)
    question: bytes = bytes(20)  # uid and index
    outcome: int = 0
    is_again: bool = False
    user: str = ""
    recipients: tuple = ()  # the first 8 bytes of each; none: it is not sealed
    headers: bytes = b""  # encoded, and sealed if it is
    is_for_one: bool = False
    shared_head: bytes = b""

    def encoded(self):
        out = bytes([self.kind])
        if self.kind == ANSWER:
            out += self.asker + self.question + bytes([self.outcome, self.is_again])
        else:
            out += struct.pack("<IB", self.patience_ms, len(self.words))
            out += b"".join(short_text(word) for word in self.words)
        flags = bool(self.recipients) | HEADERS * bool(self.headers) | FOR_ONE * self.is_for_one
        flags |= AGAIN * (self.kind == QUESTION and self.is_again) | SHARED_KEY * bool(self.shared_head)
        if self.user or flags:
            out += bytes([flags]) + short_text(self.user)
        out += self.recipient_list() if self.recipients else b""
        if self.shared_head:
            return out + (bytes(2) if self.kind == MESSAGE else b"") + self.shared_head
        return out + (struct.pack("<H", len(self.headers)) + self.headers if self.headers else b"")

    def recipient_list(self):
        return struct.pack("<H", len(self.recipients)) + b"".join(self.recipients)

    @classmethod
    def decoded(cls, data):
        cut = Cut(data)
        kind = cut.byte()
        demand(kind in (MESSAGE, QUESTION, ANSWER), "a letter of another kind")
        if kind == ANSWER:
            letter = cls(kind, asker=cut.take(32), question=cut.take(20), outcome=cut.byte(),
                         is_again=cut.byte() != 0)
        else:
            patience_ms, count = struct.unpack("<IB", cut.take(5))
            letter = cls(kind, patience_ms, tuple(cut.text(255) for _ in range(count)))
        if not cut.rest:
            return letter
        flags = cut.byte()
        letter = dataclasses.replace(letter, user=cut.text(USER_MAX), is_for_one=bool(flags & FOR_ONE))
        if kind == QUESTION:
            letter = dataclasses.replace(letter, is_again=letter.is_for_one and bool(flags & AGAIN))

        def number():
            return int.from_bytes(cut.take(2), "little")
        if flags & 1:
            if kind != ANSWER and letter.words != (SEALED_WORD,):
                return letter
            count = number()
            demand(1 <= count <= RECIPIENTS_MAX, "a sealed letter with a wrong count of recipients")
            letter = dataclasses.replace(letter, recipients=tuple(cut.take(8) for _ in range(count)))
            if flags & SHARED_KEY:  # it is the end of the tail
                return dataclasses.replace(letter, shared_head=cut.rest[-33 - SLOT * count:])
        else:  # further hosts and names are skipped
            cut.take(8 * number() if flags & 2 else 0)
            for _ in range(number() if flags & 4 else 0):
                cut.take(32)
                cut.text(255)
        return dataclasses.replace(letter, headers=cut.take(number())) if flags & HEADERS else letter


def context_of(network_id, publisher, topic, letter):
    return (network_id + publisher + bytes([letter.kind]) + short_text(topic) + letter.question
            + (b"" if letter.shared_head else letter.recipient_list()))


def keys_of(content_key):
    both = keyed_hash(content_key, LABEL, size=64)
    return both[:32], both[32:]


def slot_for(node_id, content_key, ephemeral):
    """crypto_box_seal spelled out, so that a vector can choose the ephemeral key."""
    theirs = bindings.crypto_sign_ed25519_pk_to_curve25519(node_id)
    ours = bindings.crypto_scalarmult_base(ephemeral)
    nonce = hashlib.blake2b(ours + theirs, digest_size=24).digest()
    return ours + bindings.crypto_box(content_key, nonce, theirs, ephemeral)


def seal(context, node_ids, text, draw=os.urandom):
    """The payload. `draw` gives the content key, then an ephemeral key for each recipient."""
    content_key = draw(32)
    key, check = keys_of(content_key)
    head = b"\1" + check + b"".join(slot_for(each, content_key, draw(32)) for each in node_ids)
    return head + bindings.crypto_aead_chacha20poly1305_ietf_encrypt(
        text, LABEL + context + head, NONCE, key)


def seal_headers(context, letter, payload, content_key, headers):
    head = payload[:33 + SLOT * len(letter.recipients)]
    return bindings.crypto_aead_chacha20poly1305_ietf_encrypt(
        headers, LABEL + context + head, HEADERS_NONCE, keys_of(content_key)[0])


def shared_head(node_ids, content_key, draw=os.urandom):
    return b"\2" + keys_of(content_key)[1] + b"".join(slot_for(each, content_key, draw(32)) for each in node_ids)


def seal_shared(context, content_key, nonce, headers, text):
    """The payload for a letter with the head of that content key."""
    key, _ = keys_of(content_key)
    return struct.pack("<BQ", 2, nonce) + bindings.crypto_aead_chacha20poly1305_ietf_encrypt(
        struct.pack("<H", len(headers)) + headers + text, context, struct.pack("<QI", nonce, 0), key)


def unseal(context, letter, payload, identity, wants_headers=False):
    head_size = 33 + SLOT * len(letter.recipients)
    demand(len(payload) >= head_size + 16, "a sealed payload that is too short")
    demand(payload[0] == 1, "a sealed payload of another version")
    head, ciphertext = payload[:head_size], payload[head_size:]
    ciphertext, nonce = (letter.headers, HEADERS_NONCE) if wants_headers else (ciphertext, NONCE)
    public = bindings.crypto_sign_ed25519_pk_to_curve25519(identity.id)
    secret = bindings.crypto_sign_ed25519_sk_to_curve25519(identity.seed + identity.id)
    own = [33 + SLOT * i for i, each in enumerate(letter.recipients) if each == identity.id[:8]]
    for at in own[:TRIES_MAX]:
        try:
            key, check = keys_of(bindings.crypto_box_seal_open(head[at:at + SLOT], public, secret))
            if check == head[1:33]:
                return bindings.crypto_aead_chacha20poly1305_ietf_decrypt(
                    ciphertext, LABEL + context + head, nonce, key)
        except exceptions.CryptoError:
            continue
    raise Refused("a sealed payload that does not open")
