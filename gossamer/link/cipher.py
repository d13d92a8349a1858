"""Encrypt what an experiment sends through a broker or to a gateway, with AES-256-GCM (SPEC.md 9.7)."""

from __future__ import annotations

import hmac
import os
from typing import Final

from gossamer.spec.constants import AEAD_NONCE_BYTES, AEAD_TAG_BYTES

CIPHER_BYTES: Final = AEAD_NONCE_BYTES + AEAD_TAG_BYTES  # What encryption adds to a message.


class LinkCipher:
    """Encrypt and decrypt messages with the link key, which is derived from a run key."""

    def __init__(self, run_key: bytes) -> None:
        from cryptography.exceptions import InvalidTag  # Imported here, because most runs have no broker.
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        self._aead = AESGCM(hmac.digest(run_key, b"link", "sha256"))
        self._wrong_tag = InvalidTag

    def encrypt(self, message: bytes, context: bytes) -> bytes:
        """Return a new random nonce, the ciphertext and its tag. `context` is authenticated but not included."""
        nonce = os.urandom(AEAD_NONCE_BYTES)
        return nonce + self._aead.encrypt(nonce, message, context)

    def decrypt(self, encrypted: bytes, context: bytes) -> bytes | None:
        """Return the message, or None unless it was encrypted with this key and context."""
        if len(encrypted) < CIPHER_BYTES:
            return None
        try:
            return self._aead.decrypt(encrypted[:AEAD_NONCE_BYTES], encrypted[AEAD_NONCE_BYTES:], context)
        except self._wrong_tag:
            return None
