"""Recognize the files that `board build` and `fleet build` write for boards."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from gossamer.spec.constants import IMAGE_MAGIC
from gossamer.toolchain.identity import MAGIC as IDENTITY_MAGIC
from gossamer.util.outputs import starting_with

_STARTS: Final = {
    "gossamer-*.elf": rb"\x7fELF",
    "gossamer-*.bin": rb"\xe9",  # an image for the ROM's loader
    "experiment.bin": re.escape(IMAGE_MAGIC.to_bytes(4, "little")),
    "identity-*.bin": IDENTITY_MAGIC,
    "partitions.*.csv": rb"# Name,      Type, SubType,  Offset,   Size.*\nexperiment, +0x40, 0x01,",
    "sdkconfig.*": rb"# For \S+, on top of sdkconfig\.defaults\.",
}


def is_built(path: Path) -> bool:
    """Tell whether a file is a program, an image, an identity or a module's configuration. Raises OSError."""
    return any(path.match(name) and starting_with(start)(path) for name, start in _STARTS.items())
