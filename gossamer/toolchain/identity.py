"""Pack what tells a node who it is: gs_identity_t of firmware/port/bare/gs_board.h."""

from __future__ import annotations

import struct
from typing import Final

_IDENTITY: Final = struct.Struct("<4sII32s")
MAGIC: Final = b"GSID"


def pack_identity(node: int, image_bytes: int, key: bytes) -> bytes:
    """Return a node's id, the bytes of its experiment image, and the run key [32], as its flash has them."""
    return _IDENTITY.pack(MAGIC, node, image_bytes, key)
