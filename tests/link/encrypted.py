"""Messages at a broker as SPEC.md 9.7 describes them, written without the code under test."""

import hmac
import os

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from tests.link_fakes import KEY


def cipher(key=KEY):
    return AESGCM(hmac.digest(key, b"link", "sha256"))


def envelope(session, number, frame, key=KEY):
    head = session.to_bytes(4, "little") + number.to_bytes(4, "little")
    nonce = os.urandom(12)
    return head + nonce + cipher(key).encrypt(nonce, frame, head)


def frame_of(message, key=KEY):
    """Return the frame or the batch in a message. A receipt has none."""
    return b"" if len(message) == 16 else cipher(key).decrypt(message[8:20], message[20:], message[:8])


def type_of(message):
    """Return the type of a message's frame, or 0 for a receipt."""
    return int.from_bytes(frame_of(message)[1:2])


def record(data, key=KEY):
    """Return bytes as a node sends them to its gateway."""
    nonce = os.urandom(12)
    return b"\x81" + (len(data) + 28).to_bytes(2, "little") + nonce + cipher(key).encrypt(nonce, data, b"line")


def data_of(records):
    """Decrypt the bytes of one direction of a connection."""
    data = b""
    while len(records) >= (end := 3 + int.from_bytes(records[1:3], "little")):
        assert records[0] == 0x81
        data += cipher().decrypt(records[3:15], records[15:end], b"line")
        records = records[end:]
    return data
