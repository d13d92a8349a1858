"""Encrypt as boards do, with AES-256-GCM of the package `cryptography` (SPEC.md 15.14)."""

from __future__ import annotations

import hmac
import secrets
import struct
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from gossamer.spec.constants import AEAD_NONCE_BYTES, KEY_BYTES, NONCE_BYTES, SEAL_BYTES, SEALED
from gossamer.spec.wire import Frame

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

_KEYS_KEPT: Final = 4
_JOB: Final = struct.Struct(f"<?{KEY_BYTES}s{AEAD_NONCE_BYTES}s")  # the authenticated data follows
_ENVELOPE_BYTES: Final = 1 + NONCE_BYTES + 4


@lru_cache(maxsize=_KEYS_KEPT)
def _cipher(key: bytes) -> tuple[AESGCM, type[Exception]]:
    """Return the cipher with a key, and what it raises for a wrong tag."""
    from cryptography.exceptions import InvalidTag  # here, because most commands never encrypt
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    return AESGCM(key), InvalidTag


@lru_cache(maxsize=_KEYS_KEPT)
def _sealing_key(key: bytes) -> bytes:
    return hmac.digest(key, b"seal", "sha256")


def _run(opens: bool, key: bytes, nonce: bytes, aad: bytes, data: bytes) -> bytes:
    """Return the ciphertext with its tag, or the plaintext; nothing if the tag is wrong."""
    cipher, wrong_tag = _cipher(key)
    try:
        return cipher.decrypt(nonce, data, aad) if opens else cipher.encrypt(nonce, data, aad)
    except wrong_tag:
        return b""


def serve(job: bytes, data: bytes) -> bytes:
    """Be the cipher of a board on this PC (GS_LINE_AEAD in firmware/port/pc/gs_line.h)."""
    opens, key, nonce = _JOB.unpack_from(job)
    return _run(opens, key, nonce, job[_JOB.size :], data)


def seal(type_: int, src: int, dst: int, message: bytes, key: bytes) -> bytes:
    """Return the payload of a sealed message of the owner, whose nonce and counter are random."""
    drawn = secrets.token_bytes(_ENVELOPE_BYTES - 1)
    nonce, aad = struct.pack("<H", src) + drawn, struct.pack("<BH", type_, dst)
    return bytes([SEALED]) + drawn + _run(False, _sealing_key(bytes(key)), nonce, aad, message)


def unseal(frame: Frame, key: bytes) -> bytes:
    """Return the message in a sealed frame, given the key that tags frames; nothing if it cannot be decrypted."""
    sealed = bytes(frame.payload)
    if len(sealed) <= SEAL_BYTES:
        return b""
    nonce = struct.pack("<H", frame.src) + sealed[1:_ENVELOPE_BYTES]
    aad = struct.pack("<BH", frame.type, frame.dst)
    return _run(True, _sealing_key(bytes(key)), nonce, aad, sealed[_ENVELOPE_BYTES:])
