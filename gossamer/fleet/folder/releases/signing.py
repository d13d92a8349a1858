"""Sign releases with the owner's key: ECDSA on P-256, by the package `cryptography` (SPEC.md 15.20)."""

from __future__ import annotations

import hashlib
import struct
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature

from gossamer.errors import RunError
from gossamer.fleet.image.image import image_crc
from gossamer.spec.constants import COORDINATOR, RELEASE_VERSION, Block
from gossamer.spec.image import parse_image

OWNER_KEY: Final = "owner.key"
HEAD_BYTES: Final = 4096  # of a half of the partition, ahead of its layers
_OWNER: Final = struct.Struct("<4sII65s3x")  # magic, release, its image's CRC, public key
_TICKET: Final = struct.Struct("<4sB?BxIH2xII32sI32s")
_NEW_KEY: Final = "run `gossamer fleet build --new-key` and flash every board again"


@dataclass(frozen=True)
class Parcel:
    """Hold what travels of a release. `weights` are those of a backbone, or nothing."""

    number: int
    image: bytes
    weights: bytes = b""

    @property
    def layers(self) -> tuple[bytes, bytes]:
        """Return the layers in the order in which boards number them."""
        return self.image, self.weights

    @property
    def content(self) -> bytes:
        """Return the layers as they lie in a board's flash."""
        return self.image + b"\xff" * (-len(self.image) % 16) + self.weights


@dataclass(frozen=True)
class OwnerKey:
    """Hold the private key, which no board ever gets."""

    _key: ec.EllipticCurvePrivateKey

    @classmethod
    def new(cls) -> Self:
        """Generate a key."""
        return cls(ec.generate_private_key(ec.SECP256R1()))

    @classmethod
    def read(cls, path: Path) -> Self:
        """Read a PEM file. Raises RunError, which never shows the key."""
        try:
            key = serialization.load_pem_private_key(path.read_bytes(), None)
        except OSError as error:
            mend = f"restore it, or {_NEW_KEY}"
            raise RunError(f"the owner's key cannot be read: {error.strerror}", str(path), mend) from error
        except ValueError, TypeError, UnsupportedAlgorithm:
            key = None
        if not isinstance(key, ec.EllipticCurvePrivateKey) or not isinstance(key.curve, ec.SECP256R1):
            mend = f"restore it, or delete it, {_NEW_KEY}"
            raise RunError("is not an unencrypted P-256 key in PEM format", str(path), mend)
        return cls(key)

    def pem(self) -> bytes:
        """Return the contents of its file."""
        form = serialization.PrivateFormat.PKCS8
        return self._key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())

    @property
    def public(self) -> bytes:
        """Return the public key [65] as boards hold it."""
        form = serialization.PublicFormat.UncompressedPoint
        return self._key.public_key().public_bytes(serialization.Encoding.X962, form)

    def record(self, number: int, image: bytes) -> bytes:
        """Return what follows a board's identity: the public key, and the release that is flashed with it."""
        return _OWNER.pack(b"GOWN", number, image_crc(image), self.public)

    def ticket(self, parcel: Parcel, *, is_open: bool, judge: int = COORDINATOR, tolerance: int = 100) -> bytes:
        """Return a signed ticket. Unless it `is_open`, only the board `judge` takes it, and does not pass it on.

        That board rolls back if it loses more than `tolerance` points or diverges; above 100, for neither reason.
        """
        front = parse_image(parcel.image).blocks.get(Block.FRONT, b"")
        backbone_crc = int.from_bytes(front[4:8], "little")
        layers = [part for layer in parcel.layers for part in (len(layer), hashlib.sha256(layer).digest())]
        signed = _TICKET.pack(b"GREL", RELEASE_VERSION, is_open, tolerance, parcel.number, judge, backbone_crc, *layers)
        r, s = decode_dss_signature(self._key.sign(signed, ec.ECDSA(hashes.SHA256())))
        return signed + r.to_bytes(32) + s.to_bytes(32)
