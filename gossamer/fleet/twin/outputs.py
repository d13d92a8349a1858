"""Find out from an image whether its boards pass commands to each other (SPEC.md 15.23)."""

from __future__ import annotations

import struct
from typing import Final

from gossamer.spec.constants import Block, Output
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import parse_image

_ROW_HEAD: Final = struct.Struct("<xBH4x")


def shares_outputs(image: bytes) -> bool:
    """Tell whether an image has a shared output. An invalid image has none, and is left for the boards to refuse."""
    try:
        blocks = parse_image(image).blocks
    except MalformedError:
        return False
    rows = blocks.get(Block.ACTIONS, b"")
    classes = len(blocks.get(Block.CLASSES, b"")) // 4
    while len(rows) >= _ROW_HEAD.size:
        flags, boards = _ROW_HEAD.unpack_from(rows)
        if flags & Output.SHARED:
            return True
        row_bytes = _ROW_HEAD.size + 2 * boards + classes
        rows = rows[row_bytes + -row_bytes % 4 :]
    return False
